// Routed calls keep the promises of those of a node. Each test is one situation that the random calls seldom meet.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <libraft/ordered_client.hpp>

#include <asio/use_future.hpp>

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>
#include <stdexcept>
#include <thread>

namespace libraft::test::calls {
namespace {

using namespace std::chrono_literals;
using hosts::comes_true;

/// A command is the size of its reply. Each replica waits while its flag is set.
struct Replier final : StateMachine {
  explicit Replier(std::shared_ptr<std::atomic<bool>> flag) : is_paused(std::move(flag)) {}
  void apply(ApplyBatch& batch) override {
    static_cast<void>(comes_true([this] { return !*is_paused; }));
    for (AppliedCommand& each : batch) each.reply(std::string(std::stoul(std::string(each.command())), 'r'));
  }
  Result<Bytes> query(std::string_view) override { throw std::runtime_error("a bad query"); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes("state")); }
  std::error_code restore(SnapshotReader&) override { return {}; }

  const std::shared_ptr<std::atomic<bool>> is_paused;
};

/// Three hosts with one group, which host 1 leads. The calls go to host 2.
struct Routed : hosts::HostCluster {
  explicit Routed(Duration election_timeout = 1s) {
    for (const Peer& peer : peers) start_replier(peer.id.value, election_timeout);
    create_on_all({{1}});
    // The tests count entries, so the leader must have written those for the versions and for the disks of the voters.
    REQUIRE(comes_true([this] {
      const Status status = running[1]->group({1})->status();
      const auto has_disk = [](const Peer& voter) { return voter.incarnation != Incarnation{}; };
      return may_fail(status) == 1 && status.versions.cluster == kNewestClusterVersion &&
             std::ranges::all_of(status.configuration.voters, has_disk);
    }));
    patient.timeout = 60s;
    first_index = home().submit({1}, Bytes("1"), patient).value().index.value;
  }
  void start_replier(std::uint64_t id, Duration election_timeout = 1s) {
    HostSetup setup = setup_of(id);
    setup.adjust = [election_timeout, usual = setup.adjust](NodeOptions& options) {
      usual(options);
      options.core.election_timeout = election_timeout;
      options.sleep_interval = 2 * election_timeout;
    };
    setup.make_state_machine = [flag = id == 1 ? is_leader_paused : std::make_shared<std::atomic<bool>>()](GroupId) {
      return std::make_unique<Replier>(flag);
    };
    start(std::move(setup));
  }
  [[nodiscard]] GroupHost& home() const { return *running[2]; }
  [[nodiscard]] std::uint64_t commit() const { return running[1]->group({1})->status().commit.value; }
  /// Half of them are ordered. Returns when they are committed, while the leader answers none.
  [[nodiscard]] std::vector<std::future<Applied>> submit_unanswered(std::size_t count, std::size_t reply_bytes) {
    const OrderedClient client = home().ordered_client({1}, 60s);
    const std::uint64_t before = client.async_submit(Bytes("1"), asio::use_future).get().index.value;
    *is_leader_paused = true;
    const Bytes command(std::to_string(reply_bytes));
    std::vector<std::future<Applied>> results;
    while (results.size() < count) {
      results.push_back(client.async_submit(command, asio::use_future));
      results.push_back(home().async_submit({1}, command, patient, asio::use_future));
    }
    REQUIRE(comes_true([&] { return commit() >= before + count; }));
    return results;
  }

  const std::shared_ptr<std::atomic<bool>> is_leader_paused = std::make_shared<std::atomic<bool>>();
  SubmitOptions patient;
  /// Of the constructor's command. A follower may answer before commit() shows it.
  std::uint64_t first_index = 0;
};

struct RoutedWithDefaultTimeout : Routed {
  RoutedWithDefaultTimeout() : Routed(4s) {}
};

}  // namespace

TEST_CASE_METHOD(Routed, "routed commands get their replies after a failover, also beyond the share of their group") {
  auto results = submit_unanswered(400, 100'000);
  std::thread ending([this] { running[1].reset(); });
  for (auto& result : results) CHECK(result.get().reply.size() == 100'000);
  *is_leader_paused = false;
  ending.join();
}

TEST_CASE_METHOD(Routed, "a routed command enters the log once, however long it waits") {
  const std::uint64_t terms = running[1]->group({1})->status().term.value;
  auto results = submit_unanswered(200, 1);
  const std::uint64_t committed = commit();
  CHECK(results.back().wait_for(3s) == std::future_status::timeout);
  const Status status = running[1]->group({1})->status();
  *is_leader_paused = false;
  for (auto& result : results) CHECK_NOTHROW(result.get());
  CHECK((status.commit.value == committed || status.term.value != terms));
}

TEST_CASE_METHOD(RoutedWithDefaultTimeout,
                 "a routed command enters the log once, while the worker of its leader is busy") {
  const auto is_busy = std::make_shared<std::promise<void>>();
  running[1]->async_submit({1}, Bytes("1"), patient, [is_busy](std::error_code, const Applied&) {
    is_busy->set_value();
    std::this_thread::sleep_for(1500ms);
  });
  is_busy->get_future().wait();
  REQUIRE(home().submit({1}, Bytes("1"), patient));
  // Host 3 would have passed a copy on before this command.
  CHECK(running[3]->group({1})->submit(Bytes("1"), patient).value().index.value == first_index + 3);
}

TEST_CASE_METHOD(RoutedWithDefaultTimeout, "a routed command enters the log once, while it waits at a follower") {
  const std::shared_ptr<RaftNode> former = running[1]->group({1});
  REQUIRE_FALSE(former->transfer_leadership(NodeId{3}, 30s));
  const Applied before = former->submit(Bytes("1"), patient).value();
  *is_leader_paused = true;
  auto result = home().async_submit({1}, Bytes("1"), patient, asio::use_future);
  CHECK(result.wait_for(1500ms) == std::future_status::timeout);
  *is_leader_paused = false;
  CHECK_NOTHROW(result.get());
  const Applied after = former->submit(Bytes("1"), patient).value();
  CHECK((after.index.value == before.index.value + 2 || after.term != before.term));
}

TEST_CASE_METHOD(Routed, "a host that stops lets its routed commands complete, and refuses new ones") {
  auto results = submit_unanswered(32, 1);
  StopOptions options;
  options.drain_timeout = 60s;
  auto stopped = std::async(std::launch::async, [&] { return home().stop(options); });
  CHECK(comes_true([this] { return home().query({9}, "").error() == errc::stopped; }));
  *is_leader_paused = false;
  for (auto& result : results) CHECK_NOTHROW(result.get());
  CHECK_FALSE(stopped.get());
}

TEST_CASE_METHOD(Routed, "a host that stops drains the calls that an ordered client holds back") {
  const OrderedClient client = home().ordered_client({1}, 60s);
  *is_leader_paused = true;
  std::vector<std::future<Applied>> results;
  while (results.size() < 1100) results.push_back(client.async_submit(Bytes("1"), asio::use_future));
  StopOptions options;
  options.drain_timeout = 60s;
  auto stopped = std::async(std::launch::async, [&] { return home().stop(options); });
  CHECK(comes_true([this] { return home().query({9}, "").error() == errc::stopped; }));
  auto late = client.async_submit(Bytes("1"), asio::use_future);
  *is_leader_paused = false;
  for (auto& result : results) REQUIRE_NOTHROW(result.get());
  CHECK_THROWS_WITH(late.get(), Catch::Contains(make_error_code(errc::stopped).message()));
  CHECK_FALSE(stopped.get());
}

TEST_CASE_METHOD(Routed, "a routed query that throws fails one replica, and its group goes on") {
  ReadOptions options;
  options.timeout = 60s;
  CHECK(home().query({1}, "", options).error() == errc::state_machine_failed);
  CHECK(home().submit({1}, Bytes("1"), patient));
  std::size_t failed = 0;
  for (const Peer& peer : peers) failed += running[peer.id.value]->summary().states[NodeState::failed];
  CHECK(failed == 1);
}

TEST_CASE_METHOD(Routed, "closed clients and earlier starts of a host leave no sessions") {
  const auto sessions = [this] { return running[3]->summary().metrics.sessions; };
  std::vector<std::future<Applied>> results;
  const OrderedClient open = home().ordered_client({1}, 60s);
  results.push_back(open.async_submit(Bytes("1"), asio::use_future));
  while (results.size() < 600)
    results.push_back(home().ordered_client({1}, 60s).async_submit(Bytes("1"), asio::use_future));
  for (auto& result : results) CHECK_NOTHROW(result.get());
  // Those of the open client and the router remain, and one of each node that has submitted a release.
  CHECK(comes_true([&] { return running[3]->group({1})->status().applied.value == commit() && sessions() <= 5; }));
  CHECK_NOTHROW(open.async_submit(Bytes("1"), asio::use_future).get());

  const std::uint64_t before = sessions();
  running[2].reset();
  start_replier(2);
  REQUIRE(home().submit({1}, Bytes("1"), patient));
  CHECK(comes_true([&] { return sessions() < before; }));
}

TEST_CASE_METHOD(hosts::HostCluster,
                 "an ordered client that outlives its replica or its host gets errc::stopped, in order") {
  GroupHost& host = start(setup_alone());
  create_on_all({{1}});
  const bool is_of_replica = GENERATE(true, false);
  OrderedClient client = is_of_replica ? host.group({1})->ordered_client(60s) : host.ordered_client({1}, 60s);
  CHECK(client.async_submit(Bytes("up"), asio::use_future).get().reply.view() == "1");
  CHECK_FALSE(client.has_ended());
  is_of_replica ? static_cast<void>(host.remove({{1}})) : running[1].reset();
  CHECK(comes_true([&] { return client.has_ended(); }));

  std::vector<std::pair<int, std::error_code>> results;
  std::promise<void> last;
  for (const int call : {1, 2, 3}) {
    client.async_submit(Bytes("up"), [&, call](std::error_code error, const Applied&) {
      results.emplace_back(call, error);
      if (call == 3) last.set_value();
    });
  }
  last.get_future().wait();
  CHECK(results == decltype(results){{1, errc::stopped}, {2, errc::stopped}, {3, errc::stopped}});
}

}  // namespace libraft::test::calls
