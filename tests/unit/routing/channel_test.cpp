#include "routing/channel.hpp"

#include "support/catch.hpp"

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::routing::channel_test {
namespace {

/// Stands for the network and for the host.
struct Ends final : Channel::Listener {
  void on_rpc(const Routing& route, bool /*is_request*/, host_rpc::Body&& body) override {
    received.emplace_back(route, std::move(body));
  }
  void on_hosts(const Hosts& /*hosts*/) override {}

  std::vector<std::pair<Routing, host_rpc::Body>> received;
  std::vector<Message> sent;
  MessageSink* sink = nullptr;
};

class EndsTransport final : public Transport {
 public:
  explicit EndsTransport(Ends& ends) : ends_(ends) {}
  [[nodiscard]] TransportLimits limits() const override { return {}; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] std::error_code start(const Identity& /*self*/, MessageSink& sink) override {
    ends_.sink = &sink;
    return {};
  }
  void set_peers(std::span<const Peer> /*peers*/) override {}
  void send(std::span<Message> messages) override { ends_.sent.append_range(messages); }
  void stop() noexcept override {}

 private:
  Ends& ends_;
};

}  // namespace

TEST_CASE("a host sends plain calls once its placement has version 10, and greets in the wire that each host reads") {
  const std::uint32_t version = GENERATE(0U, 9U, 10U);
  Ends ends;
  Channel channel(std::make_unique<EndsTransport>(ends), {}, {{{2}, "b"}});
  REQUIRE_FALSE(channel.start(ends));
  if (version != 0) channel.set_cluster_version(version);
  const MessageBody old = ReadIndex{{}, 1};
  channel.request({2}, host_rpc::Calls{});
  CHECK(ends.sent.at(0).body == (version == 10 ? MessageBody(RpcRequest{RpcService::host}) : old));
  channel.request({2}, host_rpc::Hello{});
  CHECK(ends.sent.at(1).body == old);
}

TEST_CASE("a host answers a stranger of release 0.13.0 in its wire, with the flags that it expects") {
  Ends ends;
  Channel channel(std::make_unique<EndsTransport>(ends), {}, {});
  REQUIRE_FALSE(channel.start(ends));
  channel.set_cluster_version(10);
  // No ancestors, is_live and is_empty, the four flags, lists_receiver, and two incarnations.
  const Bytes standing(std::string("\3\0\1\0\0\0\1\0\1", 9) + std::string(16, '\7'));
  Message request{{}, ReadIndex{{}, 1}, standing};
  ends.sink->receive({&request, 1});
  const auto& [route, body] = ends.received.at(0);
  CHECK(std::get<host_rpc::Standing>(body).is_live);
  CHECK(std::get<host_rpc::Standing>(body).lists_receiver);
  channel.reply(route, body);
  CHECK(ends.sent.at(0) == Message{{}, ReadIndexReply{{}, 1, false, {}}, standing});
}

}  // namespace libraft::routing::channel_test
