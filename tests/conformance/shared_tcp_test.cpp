#include <libraft/testkit/transport_conformance.hpp>
#include <libraft/transport/shared_tcp.hpp>

#include "support/catch.hpp"
#include "support/certificates.hpp"
#include "support/loopback.hpp"

#include <array>
#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <string>
#include <thread>
#include <vector>

namespace libraft::shared_tcp_conformance {
namespace {

/// Counts the messages of the groups beside the one under test, which has the number 0.
struct NeighbourSink final : MessageSink {
  void receive(std::span<Message> messages) override {
    for (const Message& message : messages) {
      ++(message.route.group == GroupId{} ? strays : received_from.at(message.route.from.value));
    }
  }
  void peer_changed(NodeId, PeerEvent) override {}

  std::array<std::atomic<int>, 4> received_from{};  ///< by node
  std::atomic<int> strays = 0;
};

/// Groups that keep sending heartbeats and entries to all peers.
class Neighbours {
 public:
  Neighbours(SharedTcp& endpoint, const Identity& host, std::vector<Peer> peers, NeighbourSink& sink)
      : host_(host), peers_(std::move(peers)) {
    std::erase_if(peers_, [&](const Peer& peer) { return peer.id == host.node; });
    for (std::uint64_t group = 1; group <= 4; ++group) {
      Transport& transport = *(transports_[{group}] = endpoint.transport());
      REQUIRE_FALSE(transport.start({host.cluster, {group}, host.node, {1}}, sink));
      transport.set_peers(peers_);
    }
    thread_ = std::thread([this, &arrived = sink.received_from.at(host.node.value), end = end_.get_future()] {
      // Like a leader, they send more when the last messages have arrived or seem lost. So a slow build keeps up.
      constexpr int kPausesMax = 40;
      int expected = 0;
      for (int pauses = 0; end.wait_for(std::chrono::milliseconds(5)) == std::future_status::timeout; ++pauses) {
        if (arrived < expected && pauses < kPausesMax) continue;
        pauses = 0;
        expected = arrived;
        expected += send();
      }
    });
  }
  Neighbours(const Neighbours&) = delete;
  Neighbours& operator=(const Neighbours&) = delete;
  ~Neighbours() {
    end_.set_value();
    thread_.join();
  }

 private:
  /// Returns the number of messages.
  int send() {
    int count = 0;
    const Entries entries({{{{1}, {1}}, EntryKind::command, Bytes(std::string(10'000, 'n'))}});
    for (const auto& [group, transport] : transports_) {
      for (const Peer& peer : peers_) {
        const Routing route{host_.cluster, group, host_.node, peer.id, {1}, {}};
        std::vector<Message> messages{{route, AppendEntries{{1}, {}, {}, {}, 0}},
                                      {route, AppendEntries{{1}, {}, entries, {}, 0}}};
        transport->send(messages);
        count += 2;
      }
    }
    return count;
  }

  const Identity host_;
  std::vector<Peer> peers_;
  std::map<GroupId, std::unique_ptr<Transport>> transports_;
  std::promise<void> end_;
  std::thread thread_;
};

/// The suite names the cluster only when it starts a transport, so this one gets its endpoint then.
class LateTransport final : public Transport {
 public:
  using Make = std::function<std::unique_ptr<Transport>(const Identity&)>;

  LateTransport(const TcpOptions& options, Make make)
      : make_(std::move(make)), transport_(shared_tcp(options)->transport()) {}

  [[nodiscard]] std::error_code start(const Identity& self, MessageSink& sink) override {
    transport_ = make_(self);
    return transport_->start(self, sink);
  }
  [[nodiscard]] TransportLimits limits() const override { return transport_->limits(); }
  void set_peers(std::span<const Peer> peers) override { transport_->set_peers(peers); }
  void send(std::span<Message> messages) override { transport_->send(messages); }
  void stop() noexcept override { transport_->stop(); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return transport_->newest_cluster_version(); }

 private:
  const Make make_;
  std::unique_ptr<Transport> transport_;
};

enum class Company {
  alone,       ///< the endpoint starts and ends with the group under test
  neighbours,  ///< the endpoint stays, and its other groups send
};

void expect_shared_conformance(Company company, const test::Certificates* certificates) {
  struct Host {
    ClusterId cluster;
    std::unique_ptr<SharedTcp> endpoint;
    std::unique_ptr<Neighbours> neighbours;
  };
  NeighbourSink sink;
  std::map<NodeId, Host> hosts;
  testkit::TransportConformanceSetup setup;
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    setup.members.push_back({{id}, test::loopback_address() + ":" + std::to_string(7000 + id)});
  }
  setup.endpoint = [&](NodeId node, const std::vector<Peer>& members) {
    TcpOptions options{.listen = members.at(node.value - 1).address, .message_bytes_max = 4u << 20};
    if (certificates != nullptr) options.tls = certificates->of(std::to_string(node.value));
    return std::make_unique<LateTransport>(options, [&, options](const Identity& self) {
      if (company == Company::alone) {
        const auto endpoint = shared_tcp(options);
        // The transport of an endpoint that could not start refuses to start, too.
        static_cast<void>(endpoint->start(self.cluster, self.node, nullptr));
        return endpoint->transport();
      }
      Host& host = hosts[self.node];
      if (host.cluster != self.cluster) {
        host = {self.cluster, shared_tcp(options), nullptr};
        REQUIRE_FALSE(host.endpoint->start(self.cluster, self.node, nullptr));
        host.neighbours = std::make_unique<Neighbours>(*host.endpoint, self, setup.members, sink);
      }
      return host.endpoint->transport();
    });
  };
  CHECK(testkit::run_transport_conformance(setup, [](const testkit::ConformanceCheck& check) {
    INFO(check.name << ": " << check.detail);
    CHECK(check.passed);
  }));
  CHECK((sink.received_from[1] > 0) == (company == Company::neighbours));
  CHECK(sink.strays == 0);
}

}  // namespace

TEST_CASE("SharedTcp passes the conformance suite") {
  expect_shared_conformance(Company::alone, nullptr);
}

TEST_CASE("SharedTcp passes the conformance suite while other groups send") {
  expect_shared_conformance(Company::neighbours, nullptr);
}

TEST_CASE("SharedTcp passes the conformance suite with TLS") {
  const test::Certificates certificates("1 2 3");
  expect_shared_conformance(Company::alone, &certificates);
}

TEST_CASE("SharedTcp passes the conformance suite with TLS while other groups send") {
  const test::Certificates certificates("1 2 3");
  expect_shared_conformance(Company::neighbours, &certificates);
}

}  // namespace libraft::shared_tcp_conformance
