// RunningEndpoint: one port, and a shard of connections on each worker.
#pragma once

#include "transport/tcp/shared/outages.hpp"
#include "transport/tcp/shared/shard.hpp"

#include <libraft/logger.hpp>

#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

namespace libraft::transport {

/// A group sends its requests over the connections of its own shard. The connections of other nodes go to the shards in
/// turn, and each shard delivers to all groups. So it does not matter how many shards a peer has.
///
/// Any thread may call it. Only start() and the destructor wait.
class RunningEndpoint {
 public:
  /// `workers` are not empty. `logger` may be null.
  RunningEndpoint(const std::vector<std::shared_ptr<threads::Worker>>& workers, const Identity& self,
                  TcpOptions options, std::shared_ptr<Logger> logger);
  ~RunningEndpoint();
  RunningEndpoint(const RunningEndpoint&) = delete;
  RunningEndpoint& operator=(const RunningEndpoint&) = delete;

  /// Opens the port. If that fails, `problem` says what to do.
  [[nodiscard]] Expected<> start();
  [[nodiscard]] const Identity& self() const { return self_; }
  [[nodiscard]] const Engine& engine() const { return shards_.front()->engine(); }

  /// Returns nullopt if the group runs already. Any number is valid for `worker`.
  [[nodiscard]] std::optional<Ticket> start_group(GroupId group, MessageSink& sink, std::size_t worker);
  void set_peers(Ticket& ticket, std::span<const Peer> peers) { shard_of(ticket).set_peers(ticket, peers); }
  void send(Ticket& ticket, std::span<Message> messages) { shard_of(ticket).send(ticket, messages); }
  void stop_group(const Ticket& ticket);
  void probe(const Peer& peer, const Probe::Done& done) {
    shards_.front()->add([peer, done](Switchboard& own) { own.probe(peer, done); });
  }

 private:
  struct Logged {
    std::size_t shard = 0;
    std::chrono::steady_clock::time_point at;
  };

  [[nodiscard]] Shard& shard_of(const Ticket& ticket) { return *shards_[ticket.gate->shard()]; }
  [[nodiscard]] Switchboard::Siblings siblings_of(std::size_t number, std::size_t count);
  void log(std::size_t shard, LogLevel level, std::string_view line);

  const Identity self_;
  const std::shared_ptr<Logger> logger_;
  const std::shared_ptr<Visitors> visitors_;
  Outages outages_;
  std::mutex callback_mutex_;  // the functions of the user run one at a time
  std::mutex log_mutex_;
  std::map<std::string, Logged, std::less<>> logged_;  // by log_mutex_
  std::mutex groups_mutex_;
  std::unordered_set<GroupId> started_;  // by groups_mutex_
  std::vector<std::unique_ptr<Shard>> shards_;
};

}  // namespace libraft::transport
