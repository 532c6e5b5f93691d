// A transport that cannot connect to a peer may pause before the next attempt. Meanwhile it may drop messages or queue
// them: the conformance suite accepts both.
#include <libraft/testkit/transport_conformance.hpp>
#include <libraft/transport/local_transport.hpp>

#include "support/catch.hpp"

#include <algorithm>
#include <map>
#include <mutex>
#include <vector>

using namespace libraft;
using namespace libraft::testkit;

namespace {

enum class WhilePausing { drop, queue };

/// The state that all transports share.
struct World {
  LocalNetwork network;
  WhilePausing while_pausing;

  std::mutex mutex;
  std::map<NodeId, Identity> listening;
  /// The highest number of a request so far. The suite numbers its requests, so this serves as a clock.
  std::uint64_t now = 0;
};

/// Connects to a peer before it sends. If the peer does not accept, the next attempt follows after a pause.
class PausingTransport final : public Transport, MessageSink {
 public:
  PausingTransport(NodeId self, World& world) : world_(world), network_(world.network.endpoint(self)) {}
  ~PausingTransport() override { stop(); }

  [[nodiscard]] TransportLimits limits() const override { return network_->limits(); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return network_->newest_cluster_version(); }

  [[nodiscard]] std::error_code start(const Identity& self, MessageSink& sink) override {
    self_ = self;
    sink_ = &sink;
    if (const std::error_code error = network_->start(self, *this)) return error;
    is_running_ = true;
    const std::lock_guard lock(world_.mutex);
    world_.listening.insert_or_assign(self.node, self);
    return {};
  }

  void set_peers(std::span<const Peer> peers) override { network_->set_peers(peers); }

  void send(std::span<Message> messages) override {
    const std::lock_guard lock(mutex_);
    for (Message& message : messages) {
      const NodeId peer = message.route.to;
      Connection& connection = connections_[peer];
      const bool is_open = connect(peer, connection, term_of(message.body).value);
      if (!is_open && (world_.while_pausing == WhilePausing::drop || connection.queue.size() == kQueueMax)) {
        sink_->peer_changed(peer, PeerEvent::dropped);
        continue;
      }
      connection.queue.push_back(std::move(message));
      if (!is_open) continue;
      network_->send(connection.queue);
      connection.queue.clear();
    }
  }

  void stop() noexcept override {
    network_->stop();
    if (!std::exchange(is_running_, false)) return;
    const std::lock_guard lock(world_.mutex);
    world_.listening.erase(self_.node);
  }

 private:
  static constexpr std::size_t kQueueMax = 100;
  static constexpr std::uint64_t kPause = 3;

  struct Connection {
    Identity other_end;
    bool is_unreachable = false;
    std::uint64_t next_attempt = 0;
    std::vector<Message> queue;
  };

  void receive(std::span<Message> messages) override { sink_->receive(messages); }
  void peer_changed(NodeId, PeerEvent) override {}  // only failed connections count here

  /// Whether there is a connection; makes one if the pause is over.
  bool connect(NodeId peer, Connection& connection, std::uint64_t number) {
    const std::lock_guard lock(world_.mutex);
    world_.now = std::max(world_.now, number);
    const auto found = world_.listening.find(peer);
    const bool accepts = found != world_.listening.end() && found->second.cluster == self_.cluster;
    if (accepts && connection.other_end == found->second) return true;
    if (world_.now < connection.next_attempt) return false;
    if (accepts) {
      connection.other_end = found->second;
    } else {
      connection.next_attempt = world_.now + kPause;
    }
    if (std::exchange(connection.is_unreachable, !accepts) == accepts) {
      sink_->peer_changed(peer, accepts ? PeerEvent::reachable : PeerEvent::unreachable);
    }
    return accepts;
  }

  World& world_;
  std::unique_ptr<Transport> network_;
  Identity self_;
  MessageSink* sink_ = nullptr;
  bool is_running_ = false;
  std::mutex mutex_;
  std::map<NodeId, Connection> connections_;
};

void expect_conformance(WhilePausing while_pausing) {
  LocalNetworkOptions options;
  options.limits = {4096, 8};
  World world{LocalNetwork(options), while_pausing, {}, {}, 0};
  TransportConformanceSetup setup;
  setup.members = {{{1}, "a"}, {{2}, "b"}, {{3}, "c"}};
  setup.endpoint = [&](NodeId self, const std::vector<Peer>&) {
    return std::make_unique<PausingTransport>(self, world);
  };
  setup.deadline = std::chrono::milliseconds(100);
  const bool passed = run_transport_conformance(setup, [](const ConformanceCheck& check) {
    INFO(check.name << ": " << check.detail);
    CHECK(check.passed);
  });
  CHECK(passed);
}

}  // namespace

TEST_CASE("a transport may drop messages while it pauses between two attempts to connect") {
  expect_conformance(WhilePausing::drop);
}

TEST_CASE("a transport may queue messages while it pauses between two attempts to connect") {
  expect_conformance(WhilePausing::queue);
}
