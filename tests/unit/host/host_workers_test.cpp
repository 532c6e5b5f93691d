// Hosts with many workers and several folders.
#include <libraft/group_host.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/testkit/fault_file_system.hpp>
#include "support/latch.hpp"

#include "support/catch.hpp"
#include "support/certificates.hpp"
#include "support/host_cluster.hpp"
#include "support/slow_build.hpp"

#include <asio/post.hpp>

#include <filesystem>
#include <future>
#include <string>
#include <vector>

namespace libraft::test::hosts {

/// Counts each group up three times, through each host once and all at the same time.
static void count_all_up(HostCluster& cluster, std::uint64_t groups) {
  std::vector<std::future<void>> clients;
  clients.reserve(3);
  for (std::size_t id = 1; id <= 3; ++id) {
    clients.push_back(std::async(std::launch::async, [&cluster, id, groups] {
      for (std::uint64_t group = 1; group <= groups; ++group) count_up(*cluster.running[id], group);
    }));
  }
  for (std::future<void>& client : clients) client.get();
}

TEST_CASE_METHOD(HostCluster, "hosts with different numbers of workers work together, and change them between starts") {
  constexpr std::uint64_t kGroups = kIsSlowBuild ? 8 : 32;
  const Certificates certificates("1 2 3");
  const bool has_tls = GENERATE(false, true) && check_tls_files(certificates.of("1")).empty();
  const auto start_with = [&](std::size_t id, std::size_t workers) {
    running[id].reset();
    HostSetup setup = setup_of(id);
    setup.budget.workers = workers;
    if (has_tls) setup.tls = certificates.of(std::to_string(id));
    start(setup);
  };
  start_with(1, 16);
  start_with(2, 3);
  start_with(3, 1);
  create_on_all(range(1, kGroups));
  count_all_up(*this, kGroups);
  start_with(1, 2);
  start_with(3, 16);
  count_all_up(*this, kGroups);
  for (std::uint64_t group = 1; group <= kGroups; ++group) CHECK(count_up(*running[3], group) == "7");
  CHECK(comes_true([&] { return running[3]->summary().asleep == kGroups; }));
}

TEST_CASE_METHOD(HostCluster, "the groups of sixteen workers run at the same time") {
  constexpr int kWorkers = 16;
  test::Latch all_run(kWorkers);
  test::Latch all_ended(kWorkers);
  HostSetup setup = setup_alone();
  setup.budget.workers = kWorkers;
  GroupHost& host = start(setup);
  REQUIRE_FALSE(host.create(range(1, kWorkers)));
  for (const GroupId group : host.groups()) {
    asio::post(host.group(group)->get_executor(), [&] {
      all_run.arrive_and_wait();
      all_ended.count_down();
    });
  }
  all_ended.wait();
  running = {};
}

struct SpreadHost : HostCluster {
  [[nodiscard]] HostSetup setup_with(const std::vector<std::string>& names) const {
    HostSetup setup = setup_alone();
    for (const std::string& name : names) setup.more_folders.push_back(folder / name);
    return setup;
  }
  [[nodiscard]] std::size_t groups_in(const std::string& name) const {
    std::string reason;
    return inspect_shared_log(*posix_file_system(), folder / name + "/log", reason).value().groups.size();
  }
  /// Returns the reason why the host does not start.
  [[nodiscard]] static std::string refusal_of(const HostSetup& setup) {
    std::string reason;
    CHECK(start_host(setup, &reason).error() == errc::invalid_options);
    return reason;
  }
  /// Leaves two groups in the first folder and two in "b", each with the count 1.
  void fill() {
    REQUIRE_FALSE(start(setup_with({"b"})).create(range(1, 4)));
    for (std::uint64_t group = 1; group <= 4; ++group) REQUIRE(count_up(*running[1], group) == "1");
    running = {};
  }
};

TEST_CASE_METHOD(SpreadHost, "a host spreads its groups over its folders, which may be added, moved and reordered") {
  fill();
  CHECK(groups_in("1") == 2);
  CHECK(groups_in("b") == 2);
  std::filesystem::rename(folder / "b", folder / "moved");
  GroupHost& host = start(setup_with({"c", "moved"}));
  CHECK(host.groups() == range(1, 4));
  for (std::uint64_t group = 1; group <= 4; ++group) CHECK(count_up(host, group) == "2");
  REQUIRE_FALSE(host.create(range(5, 6)));
  REQUIRE_FALSE(host.remove({{2}}));
  running = {};
  CHECK(groups_in("c") == 2);
  CHECK(groups_in("moved") == 1);
}

TEST_CASE_METHOD(SpreadHost, "a host takes no missing folder for a new one") {
  fill();
  CHECK_THAT(refusal_of(setup_with({})), contains_text(folder / "b is missing or empty"));
  CHECK_THAT(refusal_of(setup_with({"b", "b"})), contains_text("repeats the folder"));
  HostSetup swapped = setup_with({"1"});
  swapped.folder = folder / "b";
  CHECK_THAT(refusal_of(swapped), contains_text("is one of the `more_folders`"));

  const std::string lost = GENERATE("1", "b", "1/log", "b/log");
  std::filesystem::rename(folder / lost, folder / "unmounted");
  HostSetup setup = setup_with({"b"});
  CHECK_THAT(refusal_of(setup), contains_text("set `cluster_exists`"));
  SECTION("until it is back") {
    std::filesystem::remove_all(folder / lost);
    std::filesystem::rename(folder / "unmounted", folder / lost);
    CHECK(start(setup).groups() == range(1, 4));
  }
  SECTION("or counts as lost") {
    setup.cluster_exists = true;
    CHECK(start(setup).groups().size() == 2);
    running = {};
    CHECK(start(setup_with({"b"})).groups().size() == 2);
  }
}

TEST_CASE_METHOD(SpreadHost, "a further folder without groups shows that the first one is missing") {
  REQUIRE_FALSE(start(setup_with({})).create(range(1, 2)));
  running = {};
  start(setup_with({"b"}));
  running = {};
  std::filesystem::rename(folder / "1", folder / "unmounted");
  CHECK_THAT(refusal_of(setup_with({"b"})), contains_text("does not know the folder"));
}

TEST_CASE_METHOD(SpreadHost, "a host refuses a copy of a folder, and a group that two folders have") {
  constexpr auto kAll = std::filesystem::copy_options::recursive;
  fill();
  std::filesystem::copy(folder / "b", folder / "copy", kAll);
  CHECK_THAT(refusal_of(setup_with({"b", "copy"})), contains_text("are the same folder, or copies"));
  start(setup_with({"b", "c"}));
  running = {};
  std::filesystem::remove_all(folder / "c/log");
  std::filesystem::copy(folder / "b/log", folder / "c/log", kAll);
  CHECK_THAT(refusal_of(setup_with({"b", "c"})), contains_text("group 2 is in both"));
}

TEST_CASE_METHOD(SpreadHost, "a host starts after a power failure at any call of adding a folder") {
  for (std::uint64_t call = 1;; ++call) {
    CAPTURE(call);
    testkit::FaultFileSystem files;
    HostSetup setup = setup_with({"b", "c"});
    setup.adjust_log = [&files](SharedLogOptions& log) {
      log.files = &files;
      log.segment_bytes = 32u << 10;
    };
    files.power_off_at(call);
    if (start_host(setup)) break;
    files.crash(call);
    std::string reason;
    CHECK(start_host(setup, &reason));
    CHECK(reason.empty());
  }
}

}  // namespace libraft::test::hosts
