// Which wire the nodes of a cluster send: that of release 0.13.0, or the plain one.
#include "codec/previous_wire.hpp"
#include "filtered_transport.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"

#include <memory>
#include <set>
#include <utility>
#include <vector>

namespace libraft::test::wires {
namespace {

/// Copies the kinds and fields of version 9 one by one, as a transport of a user may.
class CopyingTransport final : public Transport {
 public:
  explicit CopyingTransport(std::unique_ptr<Transport> below) : below_(std::move(below)) {}
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return 9; }
  [[nodiscard]] TransportLimits limits() const override { return below_->limits(); }
  std::error_code start(const Identity& self, MessageSink& sink) override { return below_->start(self, sink); }
  void set_peers(std::span<const Peer> peers) override { below_->set_peers(peers); }
  void send(std::span<Message> messages) override {
    for (Message& message : messages) {
      if (message.body.index() > MessageBody(ReadIndexReply{}).index()) continue;
      if (auto* const reply = std::get_if<AppendEntriesReply>(&message.body)) reply->announcement.reset();
      message.route.version = 0;
      below_->send({&message, 1});
    }
  }
  void stop() noexcept override { below_->stop(); }

 private:
  std::unique_ptr<Transport> below_;
};

/// Three nodes that run, of which node 1 leads.
struct Wired {
  void start() {
    world.network.drop_if([this](const Message& message) {
      sent.push_back(message);
      const Routing& route = message.route;
      return is_link_cut && std::set{route.from.value, route.to.value} == std::set<std::uint64_t>{1, 2};
    });
    world.create_and_start_all();
    world.pass(5s);
    REQUIRE(world[1].leads());
  }
  void submit_on_follower() {
    const auto done = world[2].submit("a");
    REQUIRE(world.run_until([&] { return done->is_done(); }));
    CHECK(world[2].machine->commands.size() == 1);
  }
  /// Returns the messages since the last call, and those that they relay, except handshakes.
  std::vector<Message> take_sent() {
    std::vector<Message> all;
    for (const Message& message : std::exchange(sent, {})) {
      if (!carries<rpc::Handshake>(message)) all.push_back(message);
      if (!carries<rpc::Relayed>(message)) continue;
      const Message relayed = std::get<rpc::Relayed>(codec::unpack(message).rpc.body).message;
      if (!carries<rpc::Handshake>(relayed)) all.push_back(relayed);
    }
    return all;
  }

  std::vector<Message> sent;
  bool is_link_cut = false;
  NodeWorld world{3, [](NodeOptions& options) { options.preferred_leader = NodeId{1}; }};
};

}  // namespace

TEST_CASE("nodes send plain messages only in a cluster of version 10, directly and on a detour") {
  const bool holds = GENERATE(false, true);
  const bool takes_detour = GENERATE(false, true);
  Wired cluster;
  cluster.world[3].options.hold_versions = holds;
  cluster.start();
  if (!holds) cluster.sent.clear();
  cluster.is_link_cut = takes_detour;
  cluster.world.pass(10s);
  cluster.submit_on_follower();
  const std::vector<Message> sent = cluster.take_sent();
  CHECK(std::ranges::any_of(sent, carries<rpc::Forwarded>));
  CHECK(std::ranges::any_of(sent, carries<rpc::Relayed>) == takes_detour);
  CHECK(std::ranges::none_of(sent, [holds](const Message& message) {
    return holds ? codec::is_too_new_for_previous_wire(message.body) : codec::is_of_previous_wire(message);
  }));
}

TEST_CASE("transports that copy the fields of version 9 carry the announcements and the RPCs") {
  Wired cluster;
  for (const std::uint64_t id : {1U, 2U, 3U}) {
    cluster.world[id].wrap_transport = [](auto below) { return std::make_unique<CopyingTransport>(std::move(below)); };
  }
  cluster.start();
  cluster.submit_on_follower();
  const Status leader = cluster.world[1].status();
  CHECK(leader.versions.cluster == 9);
  REQUIRE(leader.progress.size() == 2);
  for (const PeerProgress& follower : leader.progress) {
    CHECK(follower.versions == MemberVersions{{kNewestClusterVersion, 0}, 9});
    CHECK(follower.election_timeout == cluster.world[2].options.core.election_timeout);
  }
}

}  // namespace libraft::test::wires
