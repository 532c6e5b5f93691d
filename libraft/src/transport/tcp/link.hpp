// Link: keeps a connection to one peer.
#pragma once

#include "transport/tcp/connect_race.hpp"
#include "transport/tcp/connection.hpp"
#include "transport/tcp/name_lookup.hpp"

#include <asio/steady_timer.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <random>
#include <vector>

namespace libraft::transport {

/// A connection that ends earlier was no success. Otherwise two nodes that refuse each other's messages would connect
/// without a pause, and fill the log.
inline constexpr std::chrono::seconds kLasting{1};

/// Dials a peer, and dials again after a pause when the connection ends.
///
/// Invariant: until stop(), there is always a connection that takes messages. They wait while it is made. When it
/// fails, they are dropped, because old messages would only delay new ones.
class Link final : public std::enable_shared_from_this<Link>, public Connection::Owner {
 public:
  class Listener {
   public:
    virtual void on_link_open() = 0;
    virtual void on_link_failed(const Problem& problem) = 0;

   protected:
    ~Listener() = default;
  };

  /// `name` must live until stop().
  enum class Use { urgent, bulk };

  Link(Shared& shared, Listener& listener, NameLookup& name, Peer peer, Use use);

  void start();
  /// Ends a pause, because the peer seems to be back.
  void hurry();
  /// Call it when a look-up of the name has ended.
  void on_looked_up(bool has_changed);
  /// After this call, the listener is not called.
  void stop();
  [[nodiscard]] Connection& connection() { return *connection_; }

 private:
  enum class Phase { pausing, looking_up, connecting, idle };

  void dial();
  void connect_by_name();
  void end_attempt();
  void connect(std::vector<Tcp::endpoint> endpoints);
  [[nodiscard]] std::chrono::nanoseconds next_pause();

  void on_open(Connection& connection) override;
  void on_end(Connection& connection, const Problem& problem) override;

  const std::shared_ptr<void> in_use_;  // first, because it must be destroyed last
  Shared& shared_;
  Listener& listener_;
  NameLookup& name_;
  const Peer peer_;
  const Use use_;
  std::shared_ptr<Connection> connection_;
  asio::steady_timer timer_;  ///< ends the pause, or an attempt that takes too long
  std::shared_ptr<ConnectRace> race_;
  std::uint64_t attempt_ = 0;  ///< what belongs to an earlier attempt is ignored when it completes
  Phase phase_ = Phase::idle;
  int failures_ = 0;  ///< since the last connection that lasted
  std::chrono::steady_clock::time_point opened_;
  std::minstd_rand random_;
};

}  // namespace libraft::transport
