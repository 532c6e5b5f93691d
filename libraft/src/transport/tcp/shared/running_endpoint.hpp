// RunningEndpoint: hands the calls of all groups over to the strand of a shared endpoint.
#pragma once

#include "transport/tcp/engine.hpp"
#include "transport/tcp/shared/switchboard.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_set>
#include <vector>

namespace libraft::transport {

/// Any thread may call it. Only start() and the destructor wait.
///
/// Invariant: the strand takes the calls in their order, and all that wait in one batch.
class RunningEndpoint {
 public:
  /// A started group. Only the endpoint changes it, and the caller uses it for one call at a time.
  struct Ticket {
    std::shared_ptr<GroupGate> gate;
    std::uint64_t batch = 0;                   ///< to which the other fields refer
    std::size_t messages = 0;                  ///< how many the group has in that batch
    std::optional<std::size_t> peers_at = {};  ///< the position of its set_peers among the changes
  };

  /// Throws std::system_error if a thread cannot be created.
  RunningEndpoint(const Identity& self, const TcpOptions& options, std::shared_ptr<Logger> logger);
  ~RunningEndpoint();
  RunningEndpoint(const RunningEndpoint&) = delete;
  RunningEndpoint& operator=(const RunningEndpoint&) = delete;

  /// Opens the port. If that fails, `problem` says what to do.
  [[nodiscard]] std::error_code start(std::string& problem);
  [[nodiscard]] const Identity& self() const { return self_; }
  [[nodiscard]] const Streams& streams() const { return engine_.streams(); }

  /// Returns nullopt if the group runs already.
  [[nodiscard]] std::optional<Ticket> start_group(GroupId group, MessageSink& sink);
  void set_peers(Ticket& ticket, std::span<const Peer> peers);
  void send(Ticket& ticket, std::span<Message> messages);
  void stop_group(const Ticket& ticket);

 private:
  struct Change {
    enum class Kind { start, peers, stop };

    Kind kind;
    std::shared_ptr<GroupGate> gate;
    std::size_t after_messages;  ///< how many messages of the batch come before it
    std::vector<Peer> peers = {};
  };

  void renew(Ticket& ticket) const;
  void wake();
  void take();
  void apply(const Change& change);

  const Identity self_;
  GroupTable groups_;  // by the strand
  Engine engine_;
  Switchboard switchboard_;     // by the strand
  std::vector<Message> taken_;  // by the strand

  std::mutex mutex_;
  // By mutex_:
  std::unordered_set<GroupId> started_;
  std::vector<Change> changes_;
  std::vector<Message> waiting_;
  std::uint64_t batch_ = 0;
  bool is_awake_ = false;
};

}  // namespace libraft::transport
