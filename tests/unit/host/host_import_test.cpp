// Groups on hosts that start from existing data.
#include "storage/backup.hpp"
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <libraft/storage/make_backup.hpp>
#include <libraft/storage/open_backup.hpp>

#include <fstream>
#include <iterator>

namespace libraft::test::hosts {

TEST_CASE_METHOD(HostCluster, "hosts create groups from imported states, in a new cluster and in a running one") {
  start_all();
  Counter filled;
  std::string reason;
  int attempts = 0;
  // Each call imports a count that is higher by one.
  const auto restore = [&](GroupId group, const PlacementOptions& options) {
    ApplyBatch batch({AppliedCommand({}, Bytes("up"))}, {});
    filled.apply(batch);
    const std::string path = folder / ("backup-" + std::to_string(++attempts));
    REQUIRE(make_backup(filled, path, {.group = group}));
    return running[1]->placement().restore(*open_backup(path).value(), options, &reason);
  };
  REQUIRE_FALSE(restore({5}, {}));
  CHECK(count_up(*running[2], 5) == "2");
  REQUIRE_FALSE(restore({9}, {.groups = range(9, 9)}));
  CHECK(count_up(*running[3], 9) == "3");

  CHECK(restore({}, {}) == errc::invalid_argument);
  CHECK(restore({5}, {}) == errc::invalid_argument);
  CHECK(reason.starts_with("the cluster has a group 5 already"));
  CHECK(count_up(*running[3], 5) == "3");

  CHECK(restore({5}, {.replaces_groups = true}) == errc::invalid_argument);
  CHECK(restore({9}, {.groups = range(5, 5), .replaces_groups = true}) == errc::invalid_argument);
  CHECK(reason == "the backup has no group 5");
  REQUIRE_FALSE(restore({5}, {.groups = range(5, 5), .replaces_groups = true}));
  CHECK(running[1]->placement().status().groups.front().voters.size() == 3);
  CHECK(routed_count(*running[2], 5) == "8");
  for (const Peer& peer : peers) CHECK(running[peer.id.value]->set_aside().size() == 1);
}

TEST_CASE_METHOD(HostCluster, "a group from a backup below the floor rises to the floor, also against a hold") {
  Counter empty;
  const std::string path = folder / "old.backup";
  REQUIRE(make_backup(empty, path, {.group = {5}}));
  BackupInfo info = verify_backup(*open_backup(path).value()).value();
  CHECK(info.snapshot.configuration.value.versions.cluster == kOldestClusterVersion);
  std::ifstream made(path, std::ios::binary);
  made.seekg(static_cast<std::streamoff>(info.size - info.snapshot.size));
  const std::string state(std::istreambuf_iterator<char>(made), {});
  info.snapshot.configuration.value.versions.cluster = 6;
  std::ofstream(path, std::ios::binary) << storage::head_of_backup(info.source, info.snapshot) << state;

  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.adjust = [usual = setup.adjust](NodeOptions& options) {
      usual(options);
      options.hold_versions = true;
    };
    start(std::move(setup));
  }
  REQUIRE_FALSE(running[1]->placement().restore(*open_backup(path).value()));
  CHECK(routed_count(*running[2], 5) == "1");
  CHECK(count_up(*running[3], 5) == "2");
  CHECK(running[3]->group({5})->status().versions.cluster == kOldestClusterVersion);
}

}  // namespace libraft::test::hosts
