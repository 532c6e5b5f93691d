// GroupTable: the groups that run on a shared endpoint, and the way to their sinks.
#pragma once

#include "platform/compiler.hpp"

#include <libraft/logger.hpp>
#include <libraft/transport.hpp>

#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace libraft::transport {

class Destination;

/// The sink of one group. Any thread may call it.
///
/// Invariant: after close(), no call reaches the sink. So a group stops without waiting for the strand.
class GroupGate {
 public:
  GroupGate(GroupId group, MessageSink& sink, std::size_t shard)
      : group_(group), shard_(shard), sink_address_(&sink), sink_(&sink) {}

  [[nodiscard]] GroupId group() const { return group_; }
  /// Returns the number of the shard that knows the peers of the group.
  [[nodiscard]] std::size_t shard() const { return shard_; }
  void receive(std::span<Message> messages);
  void prefetch() const {
    platform::prefetch(&mutex_);
    platform::prefetch(sink_address_);
  }
  void report(NodeId peer, PeerEvent event);
  /// Waits for a call of the sink that has begun.
  void close();

 private:
  const GroupId group_;
  const std::size_t shard_;
  const void* const sink_address_;
  std::mutex mutex_;
  MessageSink* sink_;  // by mutex_
};

/// The sink of all connections. Use it on the executor only, except for log().
class GroupTable final : public MessageSink {
 public:
  struct Group {
    std::shared_ptr<GroupGate> gate;
    std::vector<Destination*> destinations;  ///< one for each peer, on the shard of the group
  };

  explicit GroupTable(std::function<void(LogLevel, std::string_view)> log) : log_(std::move(log)) {}

  void add(const std::shared_ptr<GroupGate>& gate) { groups_[gate->group()].gate = gate; }
  void remove(GroupId id) { groups_.erase(id); }
  /// Returns null if the group does not run.
  [[nodiscard]] Group* find(GroupId id);

  /// Passes each message to its group. Drops it if the group does not run, which its sender learns from a notice.
  void receive(std::span<Message> messages) override;
  /// A connection reports only its own short queue here. Groups get their events from Destination and Outlet.
  void peer_changed(NodeId, PeerEvent) override {}
  void log(LogLevel level, std::string_view line) override { log_(level, line); }

 private:
  const std::function<void(LogLevel, std::string_view)> log_;
  std::unordered_map<GroupId, Group> groups_;
};

}  // namespace libraft::transport
