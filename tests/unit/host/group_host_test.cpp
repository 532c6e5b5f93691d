// GroupHost, with real threads, files and sockets.
#include <libraft/group_host.hpp>
#include <libraft/storage/wal_storage.hpp>

#include "support/catch.hpp"
#include "support/certificates.hpp"
#include "support/host_cluster.hpp"

#include <atomic>
#include <condition_variable>
#include <future>
#include <stdexcept>

namespace libraft::test::hosts {
namespace {

using namespace std::chrono_literals;

/// Holds the threads that pass it, until it opens.
class Barrier {
 public:
  void pass() {
    std::unique_lock lock(mutex_);
    ++arrived;
    opened_.wait(lock, [this] { return is_open_; });
  }
  void open() {
    const std::lock_guard lock(mutex_);
    is_open_ = true;
    opened_.notify_all();
  }

  std::atomic<int> arrived = 0;

 private:
  std::mutex mutex_;
  std::condition_variable opened_;
  bool is_open_ = false;
};

/// A counter that waits at the barrier for the command "hang" and for each snapshot, and throws for "throw".
class Troubled final : public StateMachine {
 public:
  explicit Troubled(std::shared_ptr<Barrier> barrier) : barrier_(std::move(barrier)) {}

  void apply(ApplyBatch& batch) override {
    for (const AppliedCommand& command : batch) {
      if (command.command() == "hang") barrier_->pass();
      if (command.command() == "throw" && barrier_->arrived++ == 0) throw std::runtime_error("a bug");
    }
    counter_.apply(batch);
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override {
    struct Task final : SnapshotTask {
      explicit Task(std::shared_ptr<Barrier> at) : barrier(std::move(at)) {}
      std::error_code save(SnapshotSink& sink, const StopFlag&) override {
        barrier->pass();
        return sink.write("1");
      }
      std::shared_ptr<Barrier> barrier;
    };
    return std::make_unique<Task>(barrier_);
  }
  std::error_code restore(SnapshotReader& snapshot) override {
    barrier_->pass();
    return counter_.restore(snapshot);
  }

 private:
  const std::shared_ptr<Barrier> barrier_;
  Counter counter_;
};

struct TroubledHost : HostCluster {
  TroubledHost() = default;
  ~TroubledHost() { barrier->open(); }
  TroubledHost(const TroubledHost&) = delete;
  TroubledHost& operator=(const TroubledHost&) = delete;

  [[nodiscard]] HostSetup troubled_setup() const {
    HostSetup setup = setup_alone();
    setup.make_state_machine = [at = barrier](GroupId) { return std::make_unique<Troubled>(at); };
    return setup;
  }

  std::shared_ptr<Barrier> barrier = std::make_shared<Barrier>();
};

}  // namespace

TEST_CASE_METHOD(HostCluster, "hosts spread the leaders, keep their groups apart, and reopen them") {
  start_all();
  create_on_all(range(1, 12));
  for (std::uint64_t group = 1; group <= 12; ++group) CHECK(count_up(*running[2], group) == "1");
  CHECK(count_up(*running[3], 5) == "2");
  const std::map<NodeId, std::size_t> even{{{1}, 4}, {{2}, 4}, {{3}, 4}};
  CHECK(comes_true([&] {
    const HostSummary summary = running[1]->summary();
    return summary.leaders == even && summary.asleep == 12 && summary.unhealthy == 0;
  }));
  const HostSummary summary = running[1]->summary();
  CHECK(summary.groups == 12);
  CHECK(summary.states == std::map<NodeState, std::size_t>{{NodeState::running, 12}});
  CHECK(summary.without_leader == 0);

  running = {};
  start_all();
  CHECK(running[1]->groups() == range(1, 12));
  CHECK(count_up(*running[1], 5) == "3");
  CHECK(count_up(*running[1], 6) == "2");
}

TEST_CASE_METHOD(HostCluster, "sleeping groups go on without a host, and name it as their problem") {
  start_all();
  create_on_all(range(1, 6));
  REQUIRE(comes_true([&] { return running[1]->summary().asleep == 6; }));
  CHECK_FALSE(running[3]->stop());
  CHECK(running[3]->groups().empty());
  CHECK(running[3]->create({{7}}) == errc::stopped);
  for (std::uint64_t group = 1; group <= 6; ++group) CHECK(count_up(*running[1], group) == "1");
  CHECK(comes_true([&] {
    const std::vector<UnhealthyGroup> found = running[1]->unhealthy();
    return !found.empty() && found.front() == UnhealthyGroup{{1}, "node 3 does not answer"};
  }));
}

TEST_CASE_METHOD(HostCluster, "hosts with TLS replicate") {
  const Certificates certificates("1 2 3");
  for (std::size_t id = 1; id <= 3; ++id) {
    HostSetup setup = setup_of(id);
    setup.tls = certificates.of(std::to_string(id));
    if (!check_tls_files(*setup.tls).empty()) {
      CHECK(start_host(setup).error() == errc::invalid_options);  // a build without TLS
      return;
    }
    start(setup);
  }
  create_on_all(range(1, 2));
  CHECK(count_up(*running[3], 2) == "1");
  CHECK(comes_true([&] { return running[3]->summary().certificate_expiry.has_value(); }));
}

TEST_CASE_METHOD(HostCluster, "a group that one host has removed gets its data back from the others") {
  start_all();
  create_on_all(range(1, 2));
  CHECK(count_up(*running[3], 1) == "1");
  const std::shared_ptr<RaftNode> old = running[3]->group({1});
  const std::uint64_t applied = running[3]->summary().metrics.entries_applied;
  CHECK_FALSE(running[3]->remove({{1}, {9}}));
  CHECK(running[3]->group({1}) == nullptr);
  CHECK(old->submit(Bytes("up")).error() == errc::stopped);
  CHECK(running[3]->summary().metrics.entries_applied >= applied);
  CHECK_FALSE(running[3]->create({{1}}));
  CHECK(count_up(*running[1], 1) == "2");
  CHECK(count_up(*running[3], 1) == "3");
  CHECK(running[3]->group({1})->status().identity.incarnation != old->status().identity.incarnation);
}

TEST_CASE_METHOD(HostCluster, "a host never founds a group that it has removed or that exists elsewhere") {
  CHECK_FALSE(start(setup_alone()).create(range(1, 2)));
  CHECK(count_up(*running[1], 1) == "1");
  CHECK_FALSE(running[1]->remove({{1}}));
  running = {};
  GroupHost& host = start(setup_alone());
  CHECK(host.groups() == range(2, 2));
  CHECK_FALSE(host.create({{1}, {3}}));
  CHECK_FALSE(host.create({{4}}, {.groups_exist = true}));
  CHECK(count_up(host, 3) == "1");
  // A node without voters never campaigns.
  CHECK(host.group({1})->status().configuration.voters.empty());
  CHECK(host.group({4})->status().configuration.voters.empty());
  CHECK(host.summary().without_leader >= 2);
}

TEST_CASE_METHOD(HostCluster, "threads create and remove groups while another one serves") {
  GroupHost& host = start(setup_alone());
  REQUIRE_FALSE(host.create({{1}}));
  const auto churn = [&host](std::uint64_t first) {
    std::error_code error = host.create(range(first, first + 39));
    return error ? error : host.remove(range(first, first + 39));
  };
  auto one = std::async(std::launch::async, churn, 10);
  auto overlapping = std::async(std::launch::async, churn, 30);
  for (int count = 1; count <= 20; ++count) CHECK(count_up(host, 1) == std::to_string(count));
  CHECK_FALSE(one.get());
  CHECK_FALSE(overlapping.get());
  running = {};
  CHECK(start(setup_alone()).groups() == range(1, 1));
}

TEST_CASE_METHOD(HostCluster, "a node outlives its host, and may end in a handler") {
  REQUIRE_FALSE(start(setup_alone()).create({{1}}));
  std::shared_ptr<RaftNode> node = running[1]->group({1});
  running = {};
  CHECK(start_host(setup_alone()).error() == errc::locked);
  std::promise<std::error_code> result;
  std::promise<void> returned;
  RaftNode& last = *node;
  last.async_propose(Bytes("up"), [&, held = std::move(node)](std::error_code error, const Applied&) mutable {
    returned.get_future().wait();
    held.reset();
    result.set_value(error);
  });
  returned.set_value();
  CHECK(result.get_future().get() == errc::stopped);
  CHECK(comes_true([&] { return static_cast<bool>(start_host(setup_alone())); }));
}

TEST_CASE_METHOD(HostCluster, "a host without its peers starts more groups than may elect") {
  HostSetup setup = setup_of(1);
  setup.budget.elections_max = 2;
  const auto begin = std::chrono::steady_clock::now();
  CHECK_FALSE(start(setup).create(range(1, 100)));
  const auto took = std::chrono::steady_clock::now() - begin;
  CHECK(took >= 500ms);  // the third group waits for half of an election timeout
  CHECK(took < 20s);     // but not each wave does
  CHECK(running[1]->summary().without_leader == 100);
}

TEST_CASE_METHOD(HostCluster, "the groups of a dead host elect through few places, beside groups that cannot win") {
  for (std::size_t id = 1; id <= 3; ++id) {
    HostSetup setup = setup_of(id);
    setup.budget.elections_max = 2;
    start(setup);
  }
  create_on_all(range(1, 30));
  for (std::uint64_t group = 1; group <= 30; ++group) CHECK(count_up(*running[1], group) == "1");
  REQUIRE_FALSE(running[1]->create(range(31, 50)));
  REQUIRE_FALSE(running[2]->create(range(51, 70)));
  CHECK(comes_true([&] { return running[1]->summary().elections_waiting > 0; }));
  running[3].reset();
  for (std::uint64_t group = 1; group <= 30; ++group) CHECK(count_up(*running[1], group) == "2");
}

TEST_CASE_METHOD(HostCluster, "a host takes the snapshots that its log wants") {
  HostSetup setup = setup_alone();
  setup.adjust_log = [](SharedLogOptions& log) {
    log.segment_bytes = 4096;
    log.log_bytes_goal = 64u << 10;
  };
  GroupHost& host = start(setup);
  REQUIRE_FALSE(host.create(range(1, 2)));
  CHECK(count_up(host, 1) == "1");
  for (int i = 0; i < 100; ++i) REQUIRE(host.group({2})->submit(Bytes(std::string(2000, 'x'))));
  CHECK(comes_true([&] { return host.group({2})->status().snapshot != LogId{}; }));
}

TEST_CASE_METHOD(HostCluster, "a host says what is wrong with its setup") {
  const auto reason_of = [this](const auto& change) {
    HostSetup setup = setup_of(1);
    change(setup);
    std::string reason;
    CHECK(start_host(setup, &reason).error() == errc::invalid_options);
    CHECK_THROWS_WITH(start_host(setup).value(), contains_text(reason));
    CHECK(lines->has("the host did not start: " + reason));
    return reason;
  };
  CHECK_THAT(reason_of([](HostSetup& it) { it.id = {9}; }), contains_text("does not list this node"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.members.push_back(it.members[1]); }), contains_text("twice"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.folder = ""; }), contains_text("`folder` is empty"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.make_state_machine = {}; }), contains_text("`make_state_machine`"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.budget.groups_max = 0; }), contains_text("must be positive"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.budget.request_bytes = 0; }), contains_text("must be positive"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.budget.transfers_max = 0; }), contains_text("must be positive"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.budget.restores_max = 0; }), contains_text("must be positive"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.budget.snapshots_max = 0; }), contains_text("from 1 to 1024"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.budget.cache_bytes = 1; }), contains_text("at least 4 KiB"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.listen = "nonsense"; }), contains_text("transport"));
  REQUIRE_FALSE(start(setup_of(1)).create(range(1, 2)));
  running = {};
  CHECK_THAT(reason_of([](HostSetup& it) { it.budget.groups_max = 1; }), contains_text("the log has 2 groups"));
  CHECK_THAT(reason_of([](HostSetup& it) { it.adjust = [](NodeOptions& options) { options.group = {}; }; }),
             contains_text("group 1 did not start: `adjust` must not change"));
}

TEST_CASE_METHOD(HostCluster, "a host refuses a group that it cannot create, and creates the others") {
  HostSetup setup = setup_alone();
  setup.budget.groups_max = 3;
  setup.make_state_machine = [](GroupId group) -> std::unique_ptr<StateMachine> {
    if (group.value == 2) throw std::runtime_error("no such shard");
    return group.value == 9 ? nullptr : std::make_unique<Counter>();
  };
  GroupHost& host = start(setup);
  std::string reason;
  CHECK(host.create({{1}, {0}}) == errc::invalid_argument);
  CHECK(host.create(range(1, 4)) == errc::overloaded);
  CHECK(host.create({{9}}) == errc::invalid_options);
  CHECK(host.groups().empty());
  CHECK(host.create({{3}, {2}, {1}, {3}}, {}, &reason) == errc::state_machine_failed);
  CHECK(reason == "group 2 did not start: an exception was thrown: no such shard");
  CHECK_FALSE(host.create({{1}, {3}, {4}}, {}, &reason));
  CHECK(reason.empty());
  CHECK(host.groups() == std::vector<GroupId>{{1}, {3}, {4}});
  std::promise<std::error_code> in_handler;
  host.group({1})->async_wait_leader(60s, [&](std::error_code, NodeId) { in_handler.set_value(host.remove({{3}})); });
  CHECK(in_handler.get_future().get() == errc::would_deadlock);
}

TEST_CASE_METHOD(HostCluster, "a stored group whose state machine cannot be made fails alone") {
  REQUIRE_FALSE(start(setup_alone()).create(range(1, 2)));
  running = {};
  HostSetup setup = setup_alone();
  setup.make_state_machine = [](GroupId group) {
    if (group.value == 1) throw std::runtime_error("the database is damaged");
    return std::make_unique<Counter>();
  };
  GroupHost& host = start(setup);
  CHECK(count_up(host, 2) == "1");
  REQUIRE(host.unhealthy().size() == 1);
  CHECK_THAT(host.unhealthy().front().problem, contains_text("the database is damaged"));
  CHECK_FALSE(host.remove({{1}}));
}

TEST_CASE_METHOD(HostCluster, "a host refuses the folder of a single node") {
  const HostSetup setup = setup_alone();
  const auto storage = wal_storage(setup.folder);
  REQUIRE(storage->open());
  REQUIRE_FALSE(storage->format({{7}, {}, {1}, {1}}, {}));
  std::string reason;
  CHECK(start_host(setup, &reason).error() == errc::invalid_options);
  CHECK_THAT(reason, contains_text("has the data of a single node"));
}

TEST_CASE_METHOD(TroubledHost, "a failed group is unhealthy and logged, until create restarts it") {
  GroupHost& host = start(troubled_setup());
  REQUIRE_FALSE(host.create(range(1, 2)));
  CHECK_FALSE(host.group({2})->submit(Bytes("throw")));
  CHECK(count_up(host, 1) == "1");
  REQUIRE(comes_true([&] { return host.unhealthy().size() == 1; }));
  CHECK(host.unhealthy().front().group == GroupId{2});
  CHECK_THAT(host.unhealthy().front().problem, contains_text("a bug"));
  CHECK(lines->has("group 2: the node failed"));
  CHECK_FALSE(lines->has("is a leader"));
  CHECK_FALSE(host.create(range(1, 2)));
  CHECK(count_up(host, 2) == "2");
}

TEST_CASE_METHOD(TroubledHost, "stuck state machines hold up no other group") {
  HostSetup setup = troubled_setup();
  setup.adjust = [usual = setup.adjust](NodeOptions& options) {
    usual(options);
    if (options.group.value == 1) options.close_timeout = 100ms;
  };
  GroupHost& host = start(setup);
  REQUIRE_FALSE(host.create(range(1, 9)));
  for (const GroupId group : range(1, 8)) host.group(group)->async_submit(Bytes("hang"), [](auto, const auto&) {});
  REQUIRE(comes_true([&] { return barrier->arrived == 8; }));
  CHECK(count_up(host, 9) == "1");
  CHECK_FALSE(host.create({{10}}));
  std::string reason;
  CHECK(host.remove({{1}, {10}}, &reason) == errc::timeout);
  CHECK_THAT(reason, contains_text("group 1 cannot stop"));
  CHECK(host.groups() == range(1, 9));
  barrier->open();
  CHECK_FALSE(host.remove({{1}}));
  CHECK(host.groups() == range(2, 9));
}

TEST_CASE_METHOD(TroubledHost, "the requests of a stuck group leave room for the others") {
  HostSetup setup = troubled_setup();
  setup.budget.request_bytes = 1u << 20;
  GroupHost& host = start(setup);
  REQUIRE_FALSE(host.create(range(1, 2)));
  const Bytes large(std::string(200'000, 'x'));
  const std::shared_ptr<RaftNode> stuck = host.group({1});
  SubmitOptions patient;
  patient.timeout = 60s;
  stuck->async_submit(Bytes("hang"), patient, [](auto, const auto&) {});
  stuck->async_submit(large, patient, [](auto, const auto&) {});
  CHECK(stuck->submit(large).error() == errc::overloaded);
  CHECK(host.group({2})->submit(large, patient));
  barrier->open();
  CHECK(comes_true([&] { return static_cast<bool>(stuck->submit(large)); }));
}

TEST_CASE_METHOD(HostCluster, "a host that has missed the logs of many groups gets their snapshots through one place") {
  const auto start_host_of = [this](std::size_t id) {
    HostSetup setup = setup_of(id);
    setup.budget.transfers_max = setup.budget.restores_max = 1;
    setup.adjust = [usual = setup.adjust](NodeOptions& options) {
      usual(options);
      options.preferred_leader = NodeId{1};
      options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
    };
    start(setup);
  };
  for (std::size_t id = 1; id <= 3; ++id) start_host_of(id);
  create_on_all(range(1, 12));
  for (std::uint64_t group = 1; group <= 12; ++group) CHECK(count_up(*running[3], group) == "1");
  running[3].reset();
  for (std::size_t id = 1; id <= 2; ++id) {
    for (std::uint64_t group = 1; group <= 12; ++group) {
      CHECK(count_up(*running[id], group) == std::to_string(1 + id));
      REQUIRE(running[id]->group({group})->snapshot(60s));
    }
  }
  // Appends may still wait in the queue of a connection to host 3, and would spare it a snapshot.
  for (std::size_t id = 1; id <= 2; ++id) running[id].reset();
  for (std::size_t id = 1; id <= 3; ++id) start_host_of(id);
  CHECK(comes_true([&] { return running[3]->summary().metrics.snapshots_installed == 12; }));
  for (std::uint64_t group = 1; group <= 12; ++group) CHECK(count_up(*running[3], group) == "4");
}

TEST_CASE_METHOD(TroubledHost, "only two groups write a snapshot at a time and hold up no removal") {
  GroupHost& host = start(troubled_setup());
  REQUIRE_FALSE(host.create(range(1, 5)));
  for (std::uint64_t group = 1; group <= 5; ++group) CHECK(count_up(host, group) == "1");
  const auto request_snapshot = [&host](std::uint64_t group) {
    host.group({group})->async_snapshot(60s, [](std::error_code, LogId) {});
  };
  for (std::uint64_t group = 1; group <= 2; ++group) request_snapshot(group);
  REQUIRE(comes_true([&] { return barrier->arrived == 2; }));
  for (std::uint64_t group = 3; group <= 4; ++group) request_snapshot(group);
  for (std::uint64_t group = 1; group <= 4; ++group) CHECK(count_up(host, group) == "2");
  CHECK_FALSE(host.remove({{5}}));
  CHECK(barrier->arrived == 2);
  barrier->open();
  CHECK(comes_true([&] { return host.summary().metrics.snapshots_taken == 4; }));
}

TEST_CASE_METHOD(TroubledHost, "a slow restore holds up neither the start of the host nor the other groups") {
  REQUIRE_FALSE(start(setup_alone()).create(range(1, 2)));
  CHECK(count_up(*running[1], 1) == "1");
  REQUIRE(running[1]->group({1})->snapshot(60s));
  running = {};
  HostSetup setup = troubled_setup();
  setup.start_timeout = 50ms;
  GroupHost& host = start(setup);
  CHECK(comes_true([&] { return host.unhealthy() == std::vector<UnhealthyGroup>{{{1}, "it is starting"}}; }));
  CHECK(count_up(host, 2) == "1");
  barrier->open();
  REQUIRE(comes_true([&] { return host.unhealthy().empty(); }));
  CHECK(count_up(host, 1) == "2");
}

}  // namespace libraft::test::hosts
