// Channel: the transport between hosts. It carries their RPCs, and the messages of the placement group.
#pragma once

#include "routing/host_rpc.hpp"

#include <libraft/export.hpp>
#include <libraft/transport.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <system_error>
#include <vector>

namespace libraft::routing {

/// The other hosts, and whether each can be reached. One counts as reachable until the transport denies it.
using Hosts = std::map<NodeId, bool>;

/// The channel answers from its start, but connects to nobody before its first use. Thread-safe.
class LIBRAFT_EXPORT Channel final : private MessageSink {
 public:
  /// Any thread calls these, one at a time. They must neither block nor call the channel.
  struct Listener {
    virtual void on_rpc(const Routing& route, bool is_request, host_rpc::Body&& body) = 0;
    virtual void on_hosts(const Hosts& hosts) = 0;

   protected:
    ~Listener() = default;
  };

  /// `first_hosts` count until the placement group has members.
  Channel(std::unique_ptr<Transport> transport, const Identity& self, std::vector<Peer> first_hosts);
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;
  ~Channel() { stop(); }

  [[nodiscard]] std::error_code start(Listener& listener);
  /// Destroys the transport. Afterwards, the listener gets nothing, and messages are dropped.
  void stop();
  /// Connects to the other hosts, unless that has happened.
  void connect();

  /// From now on, the route of each RPC names this founder of the placement group.
  void set_founder(Incarnation founder) { founder_ = founder.value; }
  /// Does nothing if there is a founder already.
  void set_first_founder(Incarnation founder) {
    std::uint64_t none = 0;
    founder_.compare_exchange_strong(none, founder.value);
  }
  [[nodiscard]] Incarnation founder() const { return {founder_}; }
  /// A host without an entry only waits for that placement. It has no history yet, so it takes part in the recovery of
  /// any cluster that lists it: the RPCs of a recovery then name no founder.
  void set_has_history(bool has_history) { has_history_ = has_history; }
  /// Returns the founder that this host names in an RPC of that kind.
  [[nodiscard]] Incarnation founder_for(const host_rpc::Body& body) const {
    return has_history_ || !host_rpc::is_of_recovery(body) ? founder() : Incarnation{};
  }
  /// Lets calls use the kinds of this committed version of the placement group, which each of its hosts can read.
  void set_cluster_version(std::uint32_t version) { cluster_version_ = version; }
  [[nodiscard]] Hosts hosts();

  void request(NodeId to, const host_rpc::Body& body);
  /// Sends a request to an address that the placement group may not have. If that has another one for this id, the
  /// channel drops all other requests for it until end_visit(), because they may not be meant for that host.
  void visit(const Peer& host, const host_rpc::Body& body);
  void end_visit(NodeId host);
  void reply(const Routing& request, const host_rpc::Body& body);
  [[nodiscard]] std::size_t message_bytes_max() const { return limits_.message_bytes_max; }
  /// Returns the transport for the node of the placement group. Only one may run at a time, and it shares `channel`.
  [[nodiscard]] static std::unique_ptr<Transport> placement_transport(std::shared_ptr<Channel> channel);

 private:
  class PlacementTransport;

  void receive(std::span<Message> messages) override;
  void peer_changed(NodeId peer, PeerEvent event) override;
  [[nodiscard]] Message request_with(NodeId to, const host_rpc::Body& body) const;
  void send(std::span<Message> messages);
  void set_peers(std::span<const Peer> peers);
  /// Call it with `transport_mutex_`.
  void update_transport();

  const Identity self_;
  const std::vector<Peer> first_hosts_;
  const TransportLimits limits_;
  std::atomic<std::uint64_t> founder_ = 0;
  std::atomic<bool> has_history_ = true;
  std::atomic<std::uint32_t> cluster_version_ = kOldestClusterVersion;

  std::mutex transport_mutex_;  // before `sink_mutex_`, because a transport may report while it sends
  std::unique_ptr<Transport> transport_;
  std::vector<Peer> peers_;
  std::map<NodeId, Peer> visited_;  // only those that `peers_` lacks at this address
  std::atomic<bool> is_connected_ = false;

  std::mutex sink_mutex_;
  // By sink_mutex_:
  Listener* listener_ = nullptr;
  MessageSink* placement_ = nullptr;
  Hosts hosts_;
};

}  // namespace libraft::routing
