// Shared endpoints and their groups on loopback.
#pragma once

#include <libraft/transport/shared_tcp.hpp>

#include "transport/tcp/shared/notice.hpp"
#include "transport/tcp/shared/shared_tcp.hpp"
#include "unit/transport/tcp_fixture.hpp"

#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test {

struct TellingLogger final : Logger {
  [[nodiscard]] bool is_enabled(LogLevel) const noexcept override { return true; }
  void log(LogLevel level, std::string_view line) noexcept override { sink.log(level, line); }

  TellingSink sink;
};

/// A started endpoint.
struct SharedHost {
  /// Without `shards`, it has one on the shared pool.
  explicit SharedHost(std::uint64_t node, TcpOptions options = {}, std::size_t shards = 0) : id{node} {
    if (options.listen.empty()) options.listen = address_of(node);
    std::vector<std::shared_ptr<threads::Worker>> workers(shards);
    for (auto& worker : workers)
      worker = std::make_shared<threads::Worker>(std::make_shared<threads::ThreadPool>(threads::ThreadPool::Options()));
    endpoint = transport::sharded_tcp(std::move(options), std::move(workers));
    const std::error_code error = endpoint->start(kTcpCluster, id, logger);
    INFO(endpoint->error_detail());
    REQUIRE_FALSE(error);
  }

  /// Waits for a line of the log that contains `part`.
  [[nodiscard]] bool logs(const std::string& part) const {
    return logger->sink.wait([&](const Told& told) { return told.lines_with(part) > 0; });
  }

  NodeId id;
  std::shared_ptr<TellingLogger> logger = std::make_shared<TellingLogger>();
  std::unique_ptr<transport::ShardedTcp> endpoint;
};

/// A started group with one peer.
class SharedGroup {
 public:
  using Events = std::vector<PeerEvent>;

  SharedGroup(SharedHost& host, GroupId group, NodeId peer)
      : self_{kTcpCluster, group, host.id, {100 + group.value}},
        peer_(peer),
        transport_(host.endpoint->transport_on(group.value)) {
    if (transport_->start(self_, sink)) FAIL(transport_->error_detail());
    look_at(address_of(peer.value));
  }

  [[nodiscard]] Transport& transport() { return *transport_; }
  void look_at(const std::string& address) { transport_->set_peers(std::vector<Peer>{{peer_, address}}); }

  [[nodiscard]] Message message(MessageBody body) const {
    return {{self_.cluster, self_.group, self_.node, peer_, self_.incarnation, {}}, std::move(body)};
  }
  /// Sends `count` copies in one call.
  void send(MessageBody body, std::size_t count = 1) {
    std::vector<Message> messages(count, message(std::move(body)));
    transport_->send(messages);
  }

  [[nodiscard]] Events events() {
    Events all;
    for (const auto& [peer, event] : sink.told().events) all.push_back(event);
    return all;
  }
  /// Waits until the newest event is `event`.
  [[nodiscard]] bool learns(PeerEvent event) {
    return sink.wait(
        [&](const Told& told) { return !told.events.empty() && told.events.back() == std::pair(peer_.value, event); });
  }
  /// Waits until there are as many events as `expected`, and compares them.
  [[nodiscard]] bool has_learnt(const Events& expected) {
    return sink.wait([&](const Told& told) { return told.events.size() >= expected.size(); }) && events() == expected;
  }
  [[nodiscard]] bool receives(std::size_t count) {
    return sink.wait([&](const Told& told) { return told.messages.size() >= count; });
  }

  TellingSink sink;  // before the transport, which stops in its destructor

 private:
  const Identity self_;
  const NodeId peer_;
  const std::unique_ptr<Transport> transport_;
};

/// The two links of an endpoint, accepted by a peer that reads and writes only what the test tells it.
struct RawLinks {
  /// Tells the links apart by what `group` sends over them.
  RawLinks(RawNode& node, SharedGroup& group) {
    const std::uint64_t from = group.message(heartbeat()).route.from.value;
    urgent = node.accept(from, transport::kAllGroups);
    bulk = node.accept(from, transport::kAllGroups);
    group.send(heartbeat());
    group.send(append_of(1));
    urgent->accept_notices();
    bulk->accept_notices();
    const bool is_first_urgent = next_message(*urgent).body == heartbeat();
    const bool is_second_urgent = next_message(*bulk).body == heartbeat();
    REQUIRE(is_first_urgent != is_second_urgent);
    if (is_second_urgent) std::swap(urgent, bulk);
  }

  [[nodiscard]] static Message next_message(RawConnection& connection) {
    for (;;) {
      const auto item = connection.next();
      if (!item) throw std::runtime_error("the endpoint closed the connection");
      if (const auto* message = std::get_if<Message>(&*item)) return *message;
    }
  }
  void say_runs(std::initializer_list<std::uint64_t> groups) const {
    std::string encoded;
    for (const std::uint64_t group : groups) transport::write_notice({transport::Notice::Kind::runs, {group}}, encoded);
    urgent->write(transport::frame_of_notices(encoded).view());
  }

  std::unique_ptr<RawConnection> urgent;
  std::unique_ptr<RawConnection> bulk;
};

}  // namespace libraft::test
