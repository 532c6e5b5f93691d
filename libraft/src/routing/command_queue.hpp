// CommandQueue: the routed commands that wait for the worker, by group.
//
// A commit costs little more for ten commands than for one. So a busy worker lets the commands of each group gather.
#pragma once

#include "base/memory/queue.hpp"
#include "routing/serve.hpp"

#include <cstddef>
#include <unordered_map>
#include <utility>
#include <vector>

namespace libraft::routing {

/// Invariant: `order_` has each group of `calls_`, in the order of their oldest calls.
class CommandQueue {
 public:
  void add(IncomingCall&& incoming, TimePoint now) {
    const GroupId group = incoming.call.group;
    const auto found = calls_.find(group);
    if (found == calls_.end()) order_.push_back({group, now});
    const std::size_t bytes = bytes_of(incoming);
    base::borrow(found == calls_.end() ? calls_[group] : found->second).push_back(std::move(incoming));
    bytes_ += bytes;
  }
  /// Returns the calls of the group that has waited longest.
  [[nodiscard]] std::vector<IncomingCall> take() {
    auto found = calls_.extract(order_.front().group);
    order_.pop_front();
    if (!found) return {};  // add() has run out of memory
    for (const IncomingCall& each : found.mapped()) bytes_ -= bytes_of(each);
    return std::move(found.mapped());
  }

  [[nodiscard]] std::size_t groups() const { return order_.size(); }
  /// Returns when the oldest call has arrived. There must be one.
  [[nodiscard]] TimePoint since() const { return order_.front().since; }
  [[nodiscard]] bool is_full() const { return bytes_ > kBytesMax; }

 private:
  static constexpr std::size_t kBytesMax = 4u << 20;

  struct Turn {
    GroupId group;
    TimePoint since;
  };

  [[nodiscard]] static std::size_t bytes_of(const IncomingCall& each) { return sizeof each + each.call.data.size(); }

  std::unordered_map<GroupId, std::vector<IncomingCall>> calls_;
  base::Queue<Turn> order_;
  std::size_t bytes_ = 0;
};

}  // namespace libraft::routing
