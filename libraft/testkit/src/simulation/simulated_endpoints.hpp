// SimulatedEndpoints: the transports of all groups on all hosts, with the peer events of shared_tcp.
//
// The messages take the links of SimulatedNetwork, with all their faults. A group learns
// - at once that it starts or ends on a peer, alone or with its process, if the links to that peer work;
// - after two beats that a peer is paused, or cut off in either direction;
// - with the next beat that its messages were dropped.
#pragma once

#include "simulation/simulated_events.hpp"
#include "simulation/simulated_network.hpp"
#include "simulation/simulated_runtime.hpp"

#include <libraft/transport.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <vector>

namespace libraft::testkit {

class SimulatedEndpoints final : private EventTarget {
 public:
  /// `machines` has the runtime of each host, by id.
  SimulatedEndpoints(EventHeap& heap, SimulatedNetwork& network, const std::vector<const SimulatedRuntime*>& machines,
                     Duration beat);

  [[nodiscard]] std::unique_ptr<Transport> transport(NodeId host, GroupId group);

 private:
  class GroupTransport;

  /// What a group knows about one of its peers.
  struct Known {
    std::optional<std::uint64_t> start;  ///< Group::start on the peer; zero: unreachable; nullopt: not told yet
    bool has_dropped = false;            ///< since the last beat
    bool is_saturated = false;
  };
  struct Group {
    MessageSink* sink = nullptr;
    std::uint64_t start = 0;  ///< differs for each start of a transport, and is not zero
    std::map<NodeId, Known> peers;
  };
  struct Endpoint final : MessageSink {
    void receive(std::span<Message> messages) override;
    void peer_changed(NodeId peer, PeerEvent event) override;

    NodeId id;
    const SimulatedRuntime* machine = nullptr;
    std::map<GroupId, Group> groups;  ///< those that run
    Group* sender = nullptr;          ///< while it sends
    std::vector<int> silent_beats;    ///< by peer
  };

  void on_event(std::uint64_t what) override;
  void notify_soon(GroupId group);
  void beat(Endpoint& from);
  void notify(const Endpoint& from, GroupId id, Group& group);
  [[nodiscard]] bool is_silent(const Endpoint& from, const Endpoint& to) const;

  EventHeap& heap_;
  SimulatedNetwork& network_;
  const Duration beat_;
  std::vector<Endpoint> endpoints_;  // by id
  std::uint64_t starts_ = 0;
  std::set<GroupId> changed_;  // until the next notice
};

}  // namespace libraft::testkit
