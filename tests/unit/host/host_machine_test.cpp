// What concerns a host as a whole: its id, its log, its volume and its end.
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include "host/process.hpp"
#include "support/catch.hpp"
#include "support/hanging_files.hpp"
#include "support/host_cluster.hpp"

#include <asio/use_future.hpp>

#include <array>
#include <functional>
#include <future>
#include <memory>

namespace libraft::test::hosts {
namespace {

/// Host 1 has two folders on a disk that can hang. Its groups sleep for longer than any test.
struct HostsWithHangingDisk : HostCluster {
  HostsWithHangingDisk() {
    for (const Peer& peer : peers) {
      HostSetup setup = setup_of(peer.id.value);
      setup.adjust = [quick = setup.adjust](NodeOptions& options) {
        quick(options);
        options.sleep_interval = std::chrono::hours(1);
        options.disk_stall_max = std::chrono::seconds(2);
        options.preferred_leader = NodeId{1};
      };
      if (peer.id == NodeId{1}) {
        setup.more_folders = {second};
        setup.adjust_log = [this](SharedLogOptions& options) { options.files = &files; };
      }
      start(std::move(setup));
    }
  }
  ~HostsWithHangingDisk() {
    files.hang_in({});
    running = {};
  }
  HostsWithHangingDisk(const HostsWithHangingDisk&) = delete;
  HostsWithHangingDisk& operator=(const HostsWithHangingDisk&) = delete;

  const std::string second = folder / "second";
  HangingFiles files{posix_file_system()};
};

/// Calls a function for each command, and another one when it ends.
struct CallingMachine final : StateMachine {
  ~CallingMachine() override { on_end(); }
  void apply(ApplyBatch& batch) override {
    for ([[maybe_unused]] const AppliedCommand& command : batch) on_command();
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of({}); }
  std::error_code restore(SnapshotReader&) override { return {}; }

  std::function<void()> on_command;
  std::function<void()> on_end;
};

/// Keeps all commands, and answers each query with their size.
class Hoarder final : public StateMachine {
 public:
  void apply(ApplyBatch& batch) override {
    for (AppliedCommand& command : batch) kept_ += command.command();
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes(kept_)); }
  std::error_code restore(SnapshotReader& snapshot) override {
    const auto all = read_all(snapshot, 1u << 30);
    if (all) kept_ = all->view();
    return all.error();
  }
  Result<Bytes> query(std::string_view /*request*/) override { return Bytes(std::to_string(kept_.size())); }

 private:
  std::string kept_;
};

}  // namespace

TEST_CASE_METHOD(HostCluster, "the groups of a host keep one reserve of space, and restart on a full volume") {
  constexpr std::uint64_t kGroups = 16;
  constexpr std::uint64_t kVolumeBytes = 8u << 20;
  testkit::FaultFileSystem files;
  files.set_bytes_max(kVolumeBytes);
  HostSetup setup = setup_alone();
  setup.make_state_machine = [](GroupId) { return std::make_unique<Hoarder>(); };
  setup.adjust_log = [&files](SharedLogOptions& log) {
    log.files = &files;
    log.segment_bytes = 64u << 10;
  };
  auto host = start_host(setup).value();
  REQUIRE(!host->create(range(1, kGroups)));

  const Bytes command(std::string(8u << 10, 'c'));
  std::uint64_t acknowledged = 0;
  std::error_code error;
  while (!(error = host->group({1 + acknowledged % kGroups})->submit(command).error())) ++acknowledged;
  CHECK(error == errc::no_space);
  // An eighth of the whole volume is slack, and the next snapshots need room too.
  const std::uint64_t state_bytes = acknowledged * command.size();
  CHECK(state_bytes > kVolumeBytes / 8);
  CHECK(host->group({1})->status().space.value_or(DiskSpace()).reserve_bytes > kVolumeBytes / 8);

  host.reset();
  host = start_host(setup).value();
  std::uint64_t found = 0;
  for (const GroupId group : range(1, kGroups)) {
    REQUIRE(host->group(group)->wait_leader(std::chrono::seconds(60)));  // even a single voter must store its vote
    found += std::stoull(std::string(host->group(group)->query("").value().reply.view()));
  }
  CHECK(found == state_bytes);
}

TEST_CASE_METHOD(HostCluster, "a host starts on a full volume, and its groups wait for space or for a stop") {
  constexpr std::uint64_t kGroups = hosting::kStartsMax + 2;  // those that wait must not keep the others from starting
  testkit::FaultFileSystem files;
  files.set_full();
  HostSetup setup = setup_alone();
  setup.adjust_log = [&files](SharedLogOptions& log) {
    log.files = &files;
    log.segment_bytes = 64u << 10;
  };
  const auto require_wait = [&](const GroupHost& host) {
    const std::vector<UnhealthyGroup> waiting = host.unhealthy();
    REQUIRE(waiting.size() == kGroups);
    for (const UnhealthyGroup& each : waiting) CHECK(each.problem == "it waits: its volume is full");
  };
  const auto make_room = [&](const GroupHost& host, const std::string& count) {
    files.set_bytes_max(testkit::FaultFileSystem::kUnlimited);
    REQUIRE(comes_true([&] { return host.unhealthy().empty(); }));
    for (const GroupId group : range(1, kGroups)) CHECK(count_up(host, group.value) == count);
  };
  auto host = start_host(setup).value();
  CHECK(host->create(range(1, kGroups)) == errc::no_space);
  require_wait(*host);
  make_room(*host, "1");

  host.reset();
  for (const std::string& path : files.paths()) {
    if (path.ends_with(".wal")) files.overwrite(path, 0, "damaged");
  }
  files.set_bytes_max(0);  // so that the removal of a spare segment makes no room
  host = start_host(setup).value();
  require_wait(*host);
  CHECK_FALSE(host->stop());
  host = start_host(setup).value();
  make_room(*host, "2");
}

TEST_CASE_METHOD(HostCluster, "the placement group waits for space or for a stop") {
  testkit::FaultFileSystem files;
  files.set_full();
  HostSetup setup = setup_alone();
  setup.adjust_log = [&files](SharedLogOptions& log) {
    log.files = &files;
    log.segment_bytes = 64u << 10;
  };
  const auto host = start_host(setup).value();
  auto creation = std::async(std::launch::async, [&] { return host->placement().create_groups(range(1, 2), {}); });
  CHECK(comes_true([&] { return lines->has("The node waits for space"); }));
  if (GENERATE(false, true)) {
    CHECK_FALSE(host->stop());
    CHECK(creation.get() == errc::interrupted);
  } else {
    files.set_bytes_max(testkit::FaultFileSystem::kUnlimited);
    REQUIRE_FALSE(creation.get());
    CHECK(count_up(*host, 2) == "1");
  }
}

TEST_CASE_METHOD(HostsWithHangingDisk, "a host hands over the quiescent groups of a log that hangs, and only those") {
  create_on_all(range(1, 6));  // the even ones are in the second folder
  const auto leads = [this](std::uint64_t group) { return running[2]->group({group})->leader() == NodeId{1}; };
  REQUIRE(comes_true([&] {
    HostSummary summary = running[1]->summary();
    return summary.roles[Role::leader] == 6 && summary.asleep == 6;
  }));

  files.hang_in(second);
  running[1]->group({2})->async_propose(Bytes("up"), [](std::error_code, const Applied&) {});
  CHECK(comes_true([&] { return running[1]->summary().stalled_logs == std::vector{second}; }));
  CHECK(lines->has("the log in " + second + " has not completed a write for 1 s"));
  CHECK(comes_true([&] { return !leads(2) && !leads(4) && !leads(6); }));
  CHECK(count_up(*running[2], 4) == "1");
  CHECK(comes_true([&] { return leads(1) && leads(3) && leads(5); }));

  files.hang_in({});
  CHECK(comes_true([&] { return running[1]->summary().stalled_logs.empty(); }));
  CHECK(count_up(*running[1], 4) == "2");
}

TEST_CASE_METHOD(HostCluster, "a host whose log fails gives up its sleeping groups before any election timeout") {
  constexpr std::uint64_t kGroups = 6;
  testkit::FaultFileSystem files;
  std::array<std::unique_ptr<GroupHost>, 4> hosts;  // they end before their files
  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.adjust = [quick = setup.adjust](NodeOptions& options) {
      quick(options);
      options.sleep_interval = std::chrono::hours(1);
      options.preferred_leader = NodeId{options.group.value == kGroups ? 2u : 1u};
    };
    setup.adjust_log = [&files, id = peer.id](SharedLogOptions& log) {
      log.files = id == NodeId{1} ? &files : log.files;
      log.segment_bytes = 64u << 10;
    };
    start(std::move(setup));
  }
  create_on_all(range(1, kGroups));
  hosts.swap(running);
  REQUIRE(comes_true([&] { return hosts[1]->summary().roles[Role::leader] == kGroups - 1; }));
  LiveOptions patient;
  patient.election_timeout = std::chrono::minutes(2);
  patient.heartbeat_interval = std::chrono::seconds(1);  // gives each turn of the quick election enough time
  for (const Peer& peer : peers) REQUIRE_FALSE(hosts[peer.id.value]->set_options(patient));
  REQUIRE(comes_true([&] { return hosts[1]->summary().asleep == kGroups; }));

  files.fail_next(testkit::FileCall::sync, std::make_error_code(std::errc::read_only_file_system));
  CHECK(routed_count(*hosts[2], kGroups) == "1");  // host 1 only follows this group
  CHECK(comes_true([&] { return hosts[1]->summary().states[NodeState::failed] == kGroups; }));
  for (std::uint64_t group = 1; group < kGroups; ++group) CHECK(routed_count(*hosts[2], group) == "1");
}

TEST_CASE_METHOD(HostCluster, "a host whose groups sleep knows its free space") {
  testkit::FaultFileSystem files;
  files.set_bytes_max(1u << 30);
  HostSetup setup = setup_alone();
  setup.adjust = [quick = setup.adjust](NodeOptions& options) {
    quick(options);
    options.sleep_interval = std::chrono::hours(1);
  };
  setup.adjust_log = [&files](SharedLogOptions& log) {
    log.files = &files;
    log.segment_bytes = 64u << 10;
  };
  const auto host = start_host(setup).value();
  REQUIRE(!host->create(range(1, 3)));
  // The passes that follow the last write may find the first change. The group that goes was the one that measured.
  for (const std::uint64_t mebibytes : {900u, 800u, 700u, 600u}) {
    if (mebibytes == 600) REQUIRE_FALSE(host->remove({{1}}));
    files.set_bytes_max(mebibytes << 20);
    const auto is_known = [&](const std::optional<DiskSpace>& space) {
      return space && space->free_bytes <= mebibytes << 20;
    };
    REQUIRE(comes_true([&] { return is_known(host->summary().space) && is_known(host->group({3})->status().space); }));
  }
}

TEST_CASE_METHOD(HostCluster, "the sessions of a host stay within its budget, and a repeat still never runs twice") {
  constexpr std::uint64_t kGroups = 2;
  constexpr std::uint64_t kClients = 1000;
  constexpr std::uint64_t kInFlight = 20;
  HostSetup setup = setup_alone();
  setup.budget.groups_max = kGroups;
  setup.budget.cache_bytes = 256u << 10;
  GroupHost& host = start(std::move(setup));
  create_on_all(range(1, kGroups));
  const auto request_of = [](std::uint64_t client) {
    return SubmitOptions{.timeout = std::chrono::seconds(60), .client = std::to_string(client), .sequence = 1};
  };
  std::uint64_t executed = 0;
  for (std::uint64_t client = 0; client < kClients;) {
    std::vector<std::future<Applied>> calls;
    for (; calls.size() < kInFlight; ++client)
      calls.push_back(host.async_submit({1 + client % kGroups}, Bytes("up"), request_of(client), asio::use_future));
    for (std::future<Applied>& call : calls) executed += call.get().index != LogIndex{} ? 1u : 0u;
  }
  CHECK(executed == kClients);
  // A quarter of the budget, and a session has more than 200 bytes.
  CHECK(host.summary().metrics.sessions <= (64u << 10) / 200);
  CHECK(host.summary().metrics.sessions >= 32 * kGroups);
  CHECK(host.submit({1}, Bytes("up"), request_of(0)).error() == errc::session_expired);
  CHECK(routed_count(host, 1) == std::to_string(kClients / kGroups + 1));
}

TEST_CASE_METHOD(HostCluster, "a host refuses the folder of another host or cluster, and changes nothing") {
  REQUIRE_FALSE(start(setup_alone()).create(range(1, 2)));
  REQUIRE(count_up(*running[1], 1) == "1");
  running = {};

  HostSetup other = setup_alone();
  SECTION("another id") {
    other.id = other.members[0].id = {2};
  }
  SECTION("another cluster") {
    other.cluster = {5};
  }
  other.cluster_exists = GENERATE(false, true);
  std::string reason;
  CHECK(start_host(other, &reason).error() == errc::identity_mismatch);
  CHECK_THAT(reason, contains_text(other.folder + " belongs to host 1 of cluster 0000000000000000, but this is host "));
  CHECK(count_up(start(setup_alone()), 1) == "2");
}

TEST_CASE_METHOD(HostCluster,
                 "a host joins a group whose first voters it is not among, with the options of all hosts") {
  const auto setup_with_first_voter = [this](std::size_t id) {
    HostSetup setup = setup_of(id);
    setup.members.resize(id);
    setup.adjust = [quick = setup.adjust, first = peers[0]](NodeOptions& options) {
      quick(options);
      options.bootstrap.emplace().voters = {first};
    };
    return setup;
  };
  REQUIRE_FALSE(start(setup_with_first_voter(1)).create({{1}}));
  REQUIRE(count_up(*running[1], 1) == "1");
  CHECK(start(setup_with_first_voter(2)).create({{1}}) == errc::invalid_options);
  REQUIRE_FALSE(running[2]->create({{1}}, {.groups_exist = true}));
  REQUIRE_FALSE(running[1]->group({1})->change_membership({{peers[0], peers[1]}, {}}));
  CHECK(running[1]->summary().hosts == std::map<NodeId, std::string>{{{1}, peers[0].address}, {{2}, peers[1].address}});

  running[2].reset();
  CHECK(count_up(start(setup_with_first_voter(2)), 1) == "2");
}

TEST_CASE_METHOD(HostCluster, "a handler or a state machine may destroy its host") {
  const bool is_in_handler = GENERATE(true, false);
  std::promise<void> released;
  const auto destroy = [this, is_released = released.get_future().share()] {
    is_released.wait();
    running[1].reset();
  };
  const auto ended = std::make_shared<std::promise<void>>();
  std::future<void> has_ended = ended->get_future();
  HostSetup setup = setup_alone();
  setup.make_state_machine = [&](GroupId) {
    auto machine = std::make_unique<CallingMachine>();
    machine->on_command = is_in_handler ? std::function<void()>([] {}) : destroy;
    machine->on_end = [ended] { ended->set_value(); };
    return machine;
  };
  REQUIRE_FALSE(start(setup).create({{1}}));
  SubmitOptions options;
  options.timeout = std::chrono::seconds(60);
  running[1]->group({1})->async_submit(Bytes("x"), options, [is_in_handler, destroy](std::error_code, const Applied&) {
    if (is_in_handler) destroy();
  });
  released.set_value();
  REQUIRE(has_ended.wait_for(std::chrono::seconds(60)) == std::future_status::ready);
  // The thread that ends the host releases its folder last.
  CHECK(comes_true([&] { return !start_host(setup_alone()).error(); }));
}

}  // namespace libraft::test::hosts
