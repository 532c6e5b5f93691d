// Groups on hosts that start from existing data.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <libraft/storage/make_backup.hpp>
#include <libraft/storage/open_backup.hpp>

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
}

}  // namespace libraft::test::hosts
