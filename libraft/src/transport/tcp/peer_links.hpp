// PeerLinks: the connections that this node makes to one peer.
#pragma once

#include "transport/tcp/link.hpp"

#include <libraft/logger.hpp>

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>

namespace libraft::transport {

/// A time during which a peer cannot be reached.
struct Outage {
  std::string refusal;   ///< the last one that was logged
  bool is_over = false;  ///< and the log says so
};

/// Returns true if the note takes long enough to delay a heartbeat behind it.
[[nodiscard]] inline bool has_large_note(const Message& message) {
  constexpr std::size_t kSmallNoteBytesMax = 16u << 10;
  return message.note.size() > kSmallNoteBytesMax;
}

/// Entries, snapshots and large notes have a connection of their own, so that votes, heartbeats and replies never wait
/// behind them, not even in the buffers of the system.
///
/// Invariant: the owner knows whether both connections are open, once the first attempt has ended. An outage is logged
/// once, and its end as well.
class PeerLinks final : public Link::Listener {
 public:
  /// `report` gets `reachable` and `unreachable`, perhaps before the constructor returns.
  PeerLinks(Shared& shared, const Peer& peer, std::function<void(PeerEvent)> report);
  ~PeerLinks();
  PeerLinks(const PeerLinks&) = delete;
  PeerLinks& operator=(const PeerLinks&) = delete;

  [[nodiscard]] const Peer& peer() const { return peer_; }
  /// Returns the connection for a message of this kind.
  [[nodiscard]] Connection& connection_for(const Message& message);
  /// Returns the connection for heartbeats.
  [[nodiscard]] Connection& urgent() { return urgent_->connection(); }
  /// Ends a pause between two attempts to connect, because the peer seems to be back.
  void hurry();

 private:
  void on_link_open() override;
  void on_link_failed(const Problem& problem) override;
  void log(LogLevel level, const std::string& what) const;

  Shared& shared_;
  const Peer peer_;
  const std::function<void(PeerEvent)> report_;
  NameLookup name_;
  const std::shared_ptr<Link> urgent_;
  const std::shared_ptr<Link> bulk_;
  std::optional<bool> is_reachable_;  ///< as the owner knows it
  std::optional<Outage> outage_;
  std::chrono::steady_clock::time_point opened_;
};

}  // namespace libraft::transport
