// What a host keeps when a replica must stop, and what it does with folders that return, with real threads and files.
#include "storage/forwarding_files.hpp"
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <libraft/backup.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/recover_cluster.hpp>
#include <libraft/storage/shared_log.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <atomic>
#include <filesystem>
#include <fstream>

namespace libraft::test::hosts {
namespace {

std::string count_through(const GroupHost& host, GroupId group) {
  ReadOptions options;
  options.timeout = std::chrono::seconds(60);
  const Result<Applied> done = host.query(group, "", options);
  return done ? std::string(done->reply.view()) : done.error().message();
}

/// Has no room for the record or the copy of a replica of group 1.
class FullForCopies final : public storage::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    if (is_full && path.find("/set_aside/1-") != std::string::npos) return make_error_code(errc::no_space);
    return ForwardingFileSystem::open(path, mode);
  }

  std::atomic<bool> is_full = true;
};

}  // namespace

TEST_CASE("a host shows the size of the replica that a recovery needs, and discards it only by force") {
  const bool is_forced = GENERATE(false, true);
  const std::shared_ptr<FileSystem> disk = posix_file_system();
  FullForCopies files(*disk);
  HostCluster cluster;
  cluster.start_all();
  REQUIRE(!cluster.running[1]->placement().create_groups({{1}}));
  REQUIRE(count_up(*cluster.running[1], 1) == "1");
  REQUIRE(comes_true([&] {
    const std::shared_ptr<RaftNode> replica = cluster.running[1]->group({1});
    return replica && replica->query("");  // so it has the write
  }));
  const LogId last = cluster.running[1]->group({1})->status().log_last;
  cluster.running = {};

  HostSetup setup = cluster.setup_of(1);
  setup.adjust_log = [&files, also = setup.adjust_log](SharedLogOptions& options) {
    if (also) also(options);
    options.files = &files;
  };
  GroupHost& host = cluster.start(std::move(setup));
  host.placement().async_recover(host.placement().plan_recovery().value(), {}, [](auto&&...) {});
  SetAsideReplica needed;
  REQUIRE(comes_true([&] {
    const std::vector<SetAsideReplica> listed = host.set_aside();
    if (!listed.empty()) needed = listed.back();
    return needed.group == GroupId{1};
  }));
  CHECK(needed.bytes > 0);
  CHECK(needed.log_last >= last);
  std::string reason;
  CHECK(host.discard_set_aside(needed.id, &reason) == errc::invalid_argument);
  CHECK_THAT(reason, contains_text("the recovery of group 1 needs " + needed.id));

  if (is_forced) {
    CHECK(!host.force_discard_set_aside(needed.id));
  } else {
    files.is_full = false;
    CHECK(count_through(host, {1}) == "1");
  }
  CHECK(comes_true([&] { return host.set_aside().empty(); }));
}

TEST_CASE_METHOD(HostCluster, "hosts with cluster_exists have all writes when their unmounted disks are back") {
  namespace fs = std::filesystem;
  const auto disk = [this](const Peer& peer) { return folder / ("disk" + std::to_string(peer.id.value)); };
  const auto start_with_disks = [&](bool exists) {
    for (const Peer& peer : peers) {
      HostSetup setup = setup_of(peer.id.value);
      setup.more_folders = {disk(peer)};
      setup.cluster_exists = exists;
      start(std::move(setup));
    }
  };
  start_with_disks(false);
  REQUIRE(!running[1]->placement().create_groups(range(1, 8)));
  REQUIRE(!running[1]->placement().delete_groups({{1}, {3}}));  // so that the new replicas go into the first folder
  const std::vector<GroupId> groups{{2}, {4}, {5}, {6}, {7}, {8}};
  for (const GroupId group : groups) REQUIRE(count_up(*running[1], group.value) == "1");
  const auto all_have_groups = [&] {
    return std::all_of(peers.begin(), peers.end(),
                       [&](const Peer& peer) { return running.at(peer.id.value)->groups() == groups; });
  };
  REQUIRE(comes_true(all_have_groups));
  running = {};

  for (const Peer& peer : peers) fs::rename(disk(peer), disk(peer) + ".away");
  start_with_disks(true);
  REQUIRE(comes_true(all_have_groups));
  running = {};
  for (const Peer& peer : peers) {
    fs::remove_all(disk(peer));
    fs::rename(disk(peer) + ".away", disk(peer));
  }
  start_with_disks(true);
  for (const GroupId group : groups) CHECK(count_through(*running[1], group) == "1");
}

TEST_CASE_METHOD(HostCluster, "the writes that a recovery has left out come back from a replica that is set aside") {
  start_all();
  REQUIRE(!running[1]->placement().create_groups({{1}}));
  REQUIRE(count_up(*running[1], 1) == "1");
  running[1].reset();
  REQUIRE(count_up(*running[2], 1) == "2");
  running = {};

  Placement& placement = start(setup_of(1)).placement();
  const RecoveryPlan plan = placement.plan_recovery().value();
  CHECK(plan.lost == std::vector<NodeId>{{2}, {3}});
  REQUIRE(plan.groups.size() == 2);
  CHECK(plan.groups[1].survivor == NodeId{1});
  REQUIRE(placement.recover(plan));
  CHECK(count_through(*running[1], {1}) == "1");
  CHECK(running[1]->set_aside().empty());

  GroupHost& host = start(setup_of(2));
  REQUIRE(comes_true([&] { return host.set_aside().size() == 2; }));
  const SetAsideReplica kept = host.set_aside().back();
  CHECK(kept.bytes > 0);
  CHECK(host.summary().set_aside == 2);
  CHECK(lines->has("set the replica of group 1 aside as " + kept.id));
  write_backup(host.back_up_set_aside(kept.id).value(), folder / "saved");
  std::string reason;
  CHECK(host.placement().remove_host({2}, {}, &reason) == errc::invalid_argument);
  CHECK(reason.starts_with("host 2 has set a replica of group 1 aside"));
  CHECK(host.discard_set_aside("../" + kept.id) == errc::invalid_argument);
  REQUIRE(!host.discard_set_aside(kept.id));
  CHECK(!std::filesystem::exists(folder / ("2/set_aside/" + kept.id)));

  const auto saved = posix_file_system()->open(folder / "saved", OpenMode::read).value();
  CHECK(placement.restore(*saved, {.groups = {{1}}}) == errc::invalid_argument);  // it has a quorum
  REQUIRE(!placement.delete_groups({{1}}));
  REQUIRE(!placement.restore(*saved, {.groups = {{1}}}));
  CHECK(count_through(host, {1}) == "2");
}

TEST_CASE_METHOD(HostCluster, "a host completes a recovery that release 0.11.0 has left with only its copy") {
  REQUIRE(!start(setup_alone()).create({{1}}));
  REQUIRE(count_up(*running[1], 1) == "1");
  running = {};
  {
    const auto log = shared_log(folder / "1/log");
    REQUIRE(!log->open());
    REQUIRE(!recover_cluster(*log->storage({1}), *wal_storage(folder / "1/recovery/group"),
                             {{}, {7}, peers[0].address, true}));
    std::ofstream(folder / "1/recovery.1").close();
    REQUIRE(!log->remove({1}));
  }
  CHECK(count_up(start(setup_alone()), 1) == "2");
  CHECK(!std::filesystem::exists(folder / "1/recovery.1"));
}

}  // namespace libraft::test::hosts
