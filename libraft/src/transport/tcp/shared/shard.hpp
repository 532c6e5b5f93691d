// Shard: the connections of a shared endpoint that run on one worker, and the way of calls to them.
#pragma once

#include "threads/worker.hpp"
#include "transport/tcp/engine.hpp"
#include "transport/tcp/shared/switchboard.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

namespace libraft::transport {

/// A started group. Only the endpoint changes it, and the caller uses it for one call at a time.
struct Ticket {
  std::shared_ptr<GroupGate> gate;
  std::uint64_t batch = 0;                   ///< of its shard, to which the next two fields refer
  std::size_t messages = 0;                  ///< how many the group has in that batch
  std::optional<std::size_t> peers_at = {};  ///< the position of its set_peers among the changes
  const GroupTable::Group* group = nullptr;  ///< only for the worker of its shard
};

/// Any thread may call it. A group that runs on the same worker encodes its messages at once, and other calls wait in a
/// batch. The shard writes after the groups that are ready now, so that their messages share its system calls.
///
/// Invariant: the calls of each group take effect in their order.
class Shard final : private threads::Worker::Actor {
 public:
  using Change = std::function<void(Switchboard&)>;

  Shard(std::shared_ptr<threads::Worker> worker, const Identity& self, const TcpOptions& options,
        std::function<void(LogLevel, std::string_view)> log, Switchboard::Siblings siblings);
  /// Call stop() on all shards first.
  ~Shard() override;
  Shard(const Shard&) = delete;
  Shard& operator=(const Shard&) = delete;

  [[nodiscard]] Engine& engine() { return engine_; }
  [[nodiscard]] Port& port() { return switchboard_.port(); }
  /// Ends all connections, and waits for that. Later calls have no effect.
  void stop();

  /// Has `change` called on the worker. Later calls with `ticket`, if given, follow it.
  void add(Change change, Ticket* ticket = nullptr);
  void set_peers(Ticket& ticket, std::span<const Peer> peers);
  void send(Ticket& ticket, std::span<Message> messages);
  /// Takes messages that another shard cannot send.
  void forward(std::span<Message> messages);

 private:
  struct Waiting {
    Change change;
    std::size_t after_messages;  ///< how many messages of the batch come before it
  };

  void queue(Ticket& ticket, std::span<Message> messages);
  void renew(Ticket& ticket) const;
  void wake();
  void take();

  const std::shared_ptr<threads::Worker> worker_;
  // On the worker.
  GroupTable groups_;
  Engine engine_;
  Switchboard switchboard_;
  std::vector<Message> taken_;
  bool is_taking_ = false;
  bool is_flush_posted_ = false;
  bool is_stopped_ = false;

  std::mutex mutex_;
  // By mutex_:
  std::vector<Waiting> changes_;
  std::vector<Message> waiting_;
  std::uint64_t batch_ = 1;  // only the worker changes it
  bool is_awake_ = false;
};

}  // namespace libraft::transport
