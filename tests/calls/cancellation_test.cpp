// A cancelled call frees what it holds, on nodes and through hosts.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/use_future.hpp>

#include <atomic>
#include <cstddef>
#include <future>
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

  const OrderedClient ordered = node->ordered_client(1h);
  check([&](auto token) { ordered.async_query("", std::move(token)); });
  CHECK_FALSE(ordered.has_ended());
  check([&](auto token) { ordered.async_submit("up", std::move(token)); });
  CHECK(hosts::comes_true([&] { return ordered.has_ended(); }));

  const OrderedClient routed = host.ordered_client({1}, 1h);
  CHECK(Impatient([&](auto token) { routed.async_query("", std::move(token)); }).cancel());
  CHECK(Impatient([&](auto token) { routed.async_submit("up", std::move(token)); }).cancel());
  CHECK(Impatient([&](auto token) { host.async_query({1}, "", local, std::move(token)); }).cancel());
  CHECK(Impatient([&](auto token) { host.async_submit({1}, Bytes("up"), patient, std::move(token)); }).cancel());
  StopOptions stop;
  stop.drain_timeout = 1h;  // a stop waits for each call that the host still has
  CHECK_FALSE(host.stop(stop));
}

TEST_CASE_METHOD(FewPlaces, "a cancelled command of an ordered client stays for a later call that depends on it") {
  GroupHost& host = start_small(1);
  REQUIRE_FALSE(host.create({{1}}));
  const std::shared_ptr<RaftNode> node = host.group({1});
  const OrderedClient ordered = node->ordered_client(1h);
  Impatient earlier([&](auto token) { ordered.async_submit("up", std::move(token)); });
  std::future<Applied> later = ordered.async_submit("up", asio::use_future);
  Impatient plain([&](auto token) { node->async_submit("up", SubmitOptions{.timeout = 1h}, std::move(token)); });
  REQUIRE(hosts::comes_true([&] { return node->metrics().requests_waiting == 2 * kCallers + 1; }));
  REQUIRE((earlier.cancel() && plain.cancel()));
  REQUIRE(hosts::comes_true([&] { return node->metrics().requests_waiting <= kCallers + 1; }));
  for (const std::size_t id : {2u, 3u}) start_small(id);
  create_on_all({{1}});
  CHECK(later.get().reply.view() == std::to_string(kCallers + 1));
}

TEST_CASE_METHOD(FewPlaces, "cancelled comparisons leave their places while the state machine is busy") {
  struct Busy final : StateMachine {
    explicit Busy(std::shared_future<void> until) : end(std::move(until)) {}
    void apply(ApplyBatch& batch) override {
      for ([[maybe_unused]] const AppliedCommand& command : batch) end.wait();
    }
    std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of({}); }
    std::error_code restore(SnapshotReader&) override { return {}; }
    std::shared_future<void> end;
  };
  std::promise<void> busy;  // its destructor ends the wait
  HostSetup setup = setup_alone();
  setup.make_state_machine = [end = busy.get_future().share()](GroupId) { return std::make_unique<Busy>(end); };
  GroupHost& host = start(std::move(setup));
  REQUIRE_FALSE(host.create({{1}}));
  const std::shared_ptr<RaftNode> node = host.group({1});
  REQUIRE(hosts::comes_true([&] { return node->read_index().has_value(); }));
  const LogIndex before = node->status().commit;
  node->async_submit("up", SubmitOptions{.timeout = 1h}, [](std::error_code, const Applied&) {});
  REQUIRE(hosts::comes_true([&] { return node->status().commit > before; }));
  const std::uint64_t others = node->metrics().requests_waiting;
  Impatient calls([&](auto token) { node->async_verify(1h, std::move(token)); });
  REQUIRE(hosts::comes_true([&] { return node->metrics().requests_waiting == others + kCallers; }));
  REQUIRE(calls.cancel());
  CHECK(hosts::comes_true([&] { return node->metrics().requests_waiting == others; }));
}

}  // namespace libraft::test::calls
