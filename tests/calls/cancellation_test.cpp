// A cancelled call frees what it holds, on nodes and through hosts.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

namespace libraft::test::calls {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kPlaces = 64;
constexpr std::size_t kCallers = 24;

/// Calls that wait until they are cancelled.
class Impatient {
 public:
  /// `call` takes a token.
  template <class Call>
  explicit Impatient(const Call& call) {
    for (asio::cancellation_signal& signal : signals_) {
      call(asio::bind_cancellation_slot(signal.slot(), [aborted = aborted_](std::error_code error, const auto&...) {
        if (error == asio::error::operation_aborted) ++*aborted;
      }));
    }
  }
  /// Returns true if all calls were still open.
  [[nodiscard]] bool cancel() {
    for (asio::cancellation_signal& signal : signals_) signal.emit(asio::cancellation_type::terminal);
    return hosts::comes_true([this] { return *aborted_ == kCallers; }, 20s);
  }

 private:
  std::vector<asio::cancellation_signal> signals_{kCallers};
  std::shared_ptr<std::atomic<std::size_t>> aborted_ = std::make_shared<std::atomic<std::size_t>>(0);
};

struct FewPlaces : hosts::HostCluster {
  GroupHost& start_small(std::size_t id) {
    HostSetup setup = setup_of(id);
    setup.adjust = [quick = setup.adjust](NodeOptions& options) {
      quick(options);
      if (options.group != GroupId{}) options.inbox_messages_max = kPlaces;
    };
    return start(std::move(setup));
  }
};

}  // namespace

TEST_CASE_METHOD(FewPlaces, "cancelled readers of the feed leave their places, also on another host") {
  for (const Peer& peer : peers) start_small(peer.id.value);
  PlacementOptions one_voter;
  one_voter.replicas = 1;
  one_voter.timeout = 60s;
  REQUIRE_FALSE(running[1]->placement().create_groups({{1}}, one_voter));
  const LogIndex last = running[1]->submit({1}, Bytes("up")).value().index;
  const FeedOptions patient{.wait = 10min};
  const auto come_and_go = [&](const auto& watch, const auto& read) {
    for (std::size_t begun = 0; begun < 3 * kPlaces; begun += kCallers) {
      Impatient readers(watch);
      REQUIRE(read());  // it follows them to the replica
      REQUIRE(readers.cancel());
      REQUIRE(read());
    }
  };
  for (const Peer& peer : peers) {
    const GroupHost& host = *running[peer.id.value];
    REQUIRE(host.query({1}, ""));
    come_and_go([&](auto token) { host.async_read_commands({1}, {last.value + 100}, patient, std::move(token)); },
                [&] { return host.read_commands({1}, last).has_value(); });
    const std::shared_ptr<RaftNode> node = host.group({1});
    if (!node) continue;
    come_and_go([&](auto token) { node->async_read_commands({last.value + 100}, patient, std::move(token)); },
                [&] { return node->read_commands(last).has_value(); });
  }
}

TEST_CASE_METHOD(FewPlaces, "cancelled calls do not go on waiting for a leader") {
  GroupHost& host = start_small(1);
  REQUIRE_FALSE(host.create({{1}}));
  const std::shared_ptr<RaftNode> node = host.group({1});
  const ReadOptions local{.consistency = Consistency::local, .timeout = 1h};
  const SubmitOptions patient{.timeout = 1h};
  const auto check = [&](const auto& call) {
    Impatient calls(call);
    REQUIRE(hosts::comes_true([&] { return node->metrics().requests_waiting == kCallers; }));
    REQUIRE(calls.cancel());
    REQUIRE(hosts::comes_true([&] { return node->metrics().requests_waiting == 0; }));
  };
  check([&](auto token) { node->async_wait_applied({99}, 1h, std::move(token)); });
  check([&](auto token) { node->async_wait_leader(1h, std::move(token)); });
  check([&](auto token) { node->async_query("", local, std::move(token)); });
  check([&](auto token) { node->async_submit(Bytes("up"), patient, std::move(token)); });

  CHECK(Impatient([&](auto token) { host.async_query({1}, "", local, std::move(token)); }).cancel());
  CHECK(Impatient([&](auto token) { host.async_submit({1}, Bytes("up"), patient, std::move(token)); }).cancel());
  StopOptions stop;
  stop.drain_timeout = 1h;  // a stop waits for each call that the host still has
  CHECK_FALSE(host.stop(stop));
}

}  // namespace libraft::test::calls
