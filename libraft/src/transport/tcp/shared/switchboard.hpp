// Switchboard: connects the groups of a shared endpoint with the connections of one shard.
#pragma once

#include "transport/tcp/port.hpp"
#include "transport/tcp/shared/destination.hpp"
#include "transport/tcp/shared/outages.hpp"
#include "transport/tcp/shared/outlet.hpp"
#include "transport/tcp/shared/probe.hpp"

#include <asio/steady_timer.hpp>

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace libraft::transport {

/// Collects what the groups send until finish_batch(), so that each connection writes once for all of them.
///
/// Invariant: after finish_batch(), there is one destination for each pair of node and address that a group names. Each
/// open connection has a line. Use it on the executor only.
class Switchboard final : public Multiplexer {
 public:
  /// The way to the other shards of the endpoint.
  struct Siblings {
    Port::Sharing port;
    std::function<void(std::size_t to, std::span<Message> messages)> forward;
    std::function<void(NodeId peer)> on_visit;  ///< calls hurry() on the others
    Outages& outages;
  };

  /// `groups` is the sink of `shared`.
  Switchboard(Shared& shared, GroupTable& groups, std::size_t queue_bytes_max, Siblings siblings);

  [[nodiscard]] Port& port() { return port_; }
  /// From now on, tells the peers that this process lives, and ends the connections of those that do not.
  void schedule_keepalive();
  /// Ends all connections. Afterwards, only functions that have begun already may still run.
  void close();

  void start_group(const std::shared_ptr<GroupGate>& gate);
  void set_peers(GroupId id, std::span<const Peer> peers);
  void send(std::span<const Message> messages);
  void send_of_group(const GroupTable::Group& group, std::span<const Message> messages);
  void stop_group(GroupId id);
  /// The peer is up, so this node need not wait before it connects again.
  void hurry(NodeId peer);
  void probe(const Peer& peer, Probe::Done done) { probes_.emplace_back(shared_, peer, std::move(done)); }
  /// Call it after the functions above.
  void finish_batch();

 private:
  /// A connection, and what the endpoint keeps for it.
  struct Line {
    Line(Connection& used, GroupTable& groups, std::size_t queue_bytes_max)
        : connection(used.shared_from_this()), outlet(used, groups, queue_bytes_max) {}

    std::shared_ptr<Connection> connection;
    Outlet outlet;
    bool is_unflushed = false;   ///< and listed in `unflushed_`
    bool is_subscribed = false;  ///< the peer has asked about a group, so it learns of each start and stop
    int keepalives_open = 0;     ///< stops at Destination::kLastingKeepalives
    int keepalives_silent = 0;
  };
  /// The address has no name before it.
  using Place = std::pair<NodeId, std::string>;

  void on_open(Connection& connection) override;
  void on_notices(Connection& connection, const Notices& notices) override;
  void on_writing(Connection& connection) override;
  void on_close(Connection& connection) override;

  [[nodiscard]] Destination& destination_for(const Peer& peer);
  [[nodiscard]] std::vector<Destination*> destinations_of(NodeId peer);
  [[nodiscard]] Connection* connection_for(const GroupTable::Group& group, const Message& message);
  void announce(const Notice& notice);
  void send_keepalives();
  void publish_outages();
  /// Returns the line of a connection that is not closed. The next flush() includes it.
  Line& use(Connection& connection);
  void flush();

  Shared& shared_;
  GroupTable& groups_;
  const std::size_t queue_bytes_max_;
  const Siblings siblings_;
  std::vector<std::vector<Message>> forwarded_;  // for each shard, until finish_batch()
  FrameWriter frames_;
  std::unordered_map<const Connection*, Line> lines_;
  std::vector<std::shared_ptr<Connection>> unflushed_;
  std::map<Place, Destination> destinations_;  // after `lines_`, because it closes connections when it is destroyed
  bool may_have_unused_ = false;               ///< destinations
  std::list<Probe> probes_;                    ///< until the keepalive after their end
  Port port_;
  asio::steady_timer next_keepalive_;
  bool is_closed_ = false;
};

}  // namespace libraft::transport
