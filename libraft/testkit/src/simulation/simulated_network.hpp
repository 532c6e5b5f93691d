// SimulatedNetwork: sends messages over links that lose, repeat, delay and damage them.
//
// A frame is a message in the encoding of libraft's codec, with a checksum. A damaged frame is passed to the decoder,
// which must not crash, and is then dropped.
#pragma once

#include "simulation/simulated_events.hpp"
#include "simulation/simulation_watchers.hpp"

#include <libraft/bytes.hpp>
#include <libraft/message.hpp>
#include <libraft/testkit/simulation.hpp>
#include <libraft/transport.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit {

/// Connects the nodes 1 to `nodes`. A link is one direction between two nodes.
class SimulatedNetwork final : private EventTarget {
 public:
  SimulatedNetwork(EventHeap& heap, Watchers& watchers, std::uint64_t seed, std::size_t nodes,
                   const LinkFaults& faults);

  /// Delivers messages for `node` to `sink`. Messages for a node without a sink are lost.
  void attach(NodeId node, MessageSink& sink) { sinks_[node.value - 1] = &sink; }
  void detach(NodeId node) { sinks_[node.value - 1] = nullptr; }
  /// The node cannot read messages with anything of a newer cluster version than `newest`.
  void set_release(GroupId group, NodeId node, std::uint32_t newest) { releases_[{group, node}] = newest; }
  /// The process of `node` has ended, so its connections close. Some of the other nodes notice that.
  void close_connections(NodeId node);
  /// Sends a message from the node `from`.
  void send(NodeId from, const Message& message);
  /// Puts a copy of a message that was sent earlier on its link. Its sender need not run any more.
  void duplicate(const Message& message);
  /// Reports the messages of `group` to these watchers instead.
  void watch_group(GroupId group, Watchers& watchers) { group_watchers_[group] = &watchers; }
  /// Returns whether no message is on its way.
  [[nodiscard]] bool is_idle() const { return free_.size() == frames_.size(); }
  /// Returns whether the link is neither down nor clogged.
  [[nodiscard]] bool is_passable(NodeId from, NodeId to) {
    return !is_down(link(from, to)) && !link(from, to).is_clogged;
  }

  // Addresses. A node without a place is reached at any address. Replies need no address, because they return on the
  // connection of their request.
  /// From now on, a request reaches `node` only if its sender has an address for it that begins with `place`.
  void set_place(NodeId node, std::string place);
  [[nodiscard]] const std::string& place(NodeId node) const { return places_[node.value - 1]; }
  [[nodiscard]] bool is_at(NodeId node, std::string_view address) const { return address.starts_with(place(node)); }
  /// Replaces the addresses at which `from` looks for the other nodes.
  void set_peers(NodeId from, std::span<const Peer> peers);

  /// Gets each request that is sent to an address where its receiver is not. May be empty.
  std::function<void(NodeId from, const Peer& to)> on_wrong_address;

  // Faults, see Simulation.
  void set_all(const LinkFaults& faults) {
    for (Link& link : links_) link.faults = faults;
  }
  void set_link(NodeId from, NodeId to, const LinkFaults& faults);
  [[nodiscard]] const LinkFaults& faults(NodeId from, NodeId to) { return link(from, to).faults; }
  void cut(NodeId from, NodeId to, bool is_cut);
  void lose_large(NodeId from, NodeId to, bool is_losing) { link(from, to).loses_large = is_losing; }
  void flap(NodeId from, NodeId to, Duration up, Duration down);
  void clog(NodeId from, NodeId to);
  void release(NodeId from, NodeId to);
  void heal();

 private:
  struct Link {
    Link(std::uint64_t seed, std::uint64_t place);

    LinkFaults faults;
    std::string address;  // of the receiver, as the sender was told; empty: not one of its peers
    bool is_cut = false;
    bool loses_large = false;
    bool is_clogged = false;
    bool is_in_burst = false;
    bool is_reported_dead = false;  // to the sender
    TimePoint flapping_since{};
    Duration up{};    // how long a flapping link works in each period
    Duration down{};  // how long it is down after that; zero: the link does not flap
    std::deque<std::size_t> held;

    RandomStream delay;
    RandomStream tail;
    RandomStream loss;
    RandomStream burst;
    RandomStream duplication;
    RandomStream damage;
    RandomStream hint;
  };
  struct Frame {
    Bytes bytes;
    std::uint64_t checksum = 0;  // of the original bytes
    NodeId from;
    NodeId to;
    bool is_damaged = false;
  };

  void on_event(std::uint64_t what) override;
  [[nodiscard]] static Frame frame_of(NodeId from, const Message& message);
  [[nodiscard]] Link& link(NodeId from, NodeId to) { return links_[(from.value - 1) * sinks_.size() + to.value - 1]; }
  [[nodiscard]] bool is_member(NodeId id) const { return id.value >= 1 && id.value <= sinks_.size(); }
  /// Tells `from` whether it finds `to`, as a transport does that connects to each of its peers.
  void connect(NodeId from, NodeId to);
  void transmit(Link& link, Frame frame);
  void damage(Link& link, Frame& frame);
  [[nodiscard]] bool is_down(const Link& link) const;
  [[nodiscard]] bool loses(Link& link, const Frame& frame);
  void hint(const Frame& frame, PeerEvent event) const;
  [[nodiscard]] Duration draw_delay(Link& link, const Frame& frame);
  void refuse(const Frame& frame);
  [[nodiscard]] std::size_t keep(Frame frame);
  [[nodiscard]] Frame take(std::size_t slot);
  void note(std::string_view kind, NodeId from, NodeId to) const;
  [[nodiscard]] Watchers& watchers_of(const Message& message) const;

  EventHeap& heap_;
  Watchers& watchers_;
  std::map<GroupId, Watchers*> group_watchers_;
  std::vector<MessageSink*> sinks_;  // by node
  std::vector<Link> links_;          // by sender and receiver
  std::vector<Frame> frames_;        // in flight; slots are reused
  std::vector<std::size_t> free_;
  std::map<std::pair<GroupId, NodeId>, std::uint32_t> releases_;
  std::vector<std::string> places_;  // by node
};

[[nodiscard]] SimulatedNetwork& network_of(Simulation& simulation);

/// The transport of one node.
class SimulatedCard final : public Transport {
 public:
  SimulatedCard(SimulatedNetwork& network, NodeId self) : network_(network), self_(self) {}
  ~SimulatedCard() override { stop(); }

  [[nodiscard]] TransportLimits limits() const override { return {}; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  std::error_code start(const Identity&, MessageSink& sink) override {
    network_.attach(self_, sink);
    network_.set_peers(self_, {});
    return {};
  }
  void set_peers(std::span<const Peer> peers) override { network_.set_peers(self_, peers); }
  void send(std::span<Message> messages) override {
    for (const Message& message : messages) network_.send(self_, message);
  }
  void stop() noexcept override { network_.detach(self_); }

 private:
  SimulatedNetwork& network_;
  NodeId self_;
};

}  // namespace libraft::testkit
