// CommandQueue: the routed commands that wait for the worker, by group.
//
// A commit costs little more for ten commands than for one. So a busy worker lets the commands of each group gather.
#pragma once

#include "base/memory/queue.hpp"
#include "routing/host_rpc.hpp"
#include "routing/outbox.hpp"

#include <algorithm>
#include <cstddef>
#include <unordered_map>
#include <utility>
#include <vector>

namespace libraft::routing {

struct IncomingCall {
  Caller caller;
  host_rpc::Call call;
};

/// Stops the lingering for a while if hardly any commands meet, as with few clients on many groups.
class LingerTrial {
 public:
  /// That many commands of one group leave.
  void note(std::size_t commands, bool have_lingered) {
    pause_ -= std::min(pause_, commands);
    if (!have_lingered) return;
    joined_ += commands - 1;
    if (++batches_ < kBatches) return;
    doublings_ = joined_ < kJoinedMin ? std::min(doublings_ + 1, kDoublingsMax) : 0;
    if (doublings_ != 0) pause_ = kBatches << doublings_;
    batches_ = joined_ = 0;
  }
  [[nodiscard]] bool is_paused() const { return pause_ != 0; }

 private:
  static constexpr std::size_t kBatches = 128;
  static constexpr std::size_t kJoinedMin = kBatches / 8;
  static constexpr unsigned kDoublingsMax = 6;

  std::size_t batches_ = 0;
  std::size_t joined_ = 0;
  std::size_t pause_ = 0;  // in commands
  unsigned doublings_ = 0;
};

/// Invariant: `order_` has each group of `calls_`, in the order of their oldest calls.
class CommandQueue {
 public:
  void add(IncomingCall&& incoming, TimePoint now) {
    const GroupId group = incoming.call.group;
    if (last_ == nullptr || last_->front().call.group != group) last_ = &calls_[group];
    if (last_->empty()) order_.push_back({group, now});
    bytes_ += bytes_of(incoming);
    base::borrow(*last_).push_back(std::move(incoming));
  }
  /// Returns the calls of the group that has waited longest.
  [[nodiscard]] std::vector<IncomingCall> take() {
    auto found = calls_.extract(order_.front().group);
    order_.pop_front();
    last_ = nullptr;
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
  std::vector<IncomingCall>* last_ = nullptr;  // spares most lookups
  base::Queue<Turn> order_;
  std::size_t bytes_ = 0;
};

}  // namespace libraft::routing
