// Runs real cores whose members and disks change, and lets the specification check each step.
#include "support/slow_build.hpp"
#include "unit/testkit/specification/cluster.hpp"

using namespace libraft;
using namespace libraft::test::specification;

const std::uint64_t kSeedStep = test::kIsSlowBuild || !test::is_full_run() ? 11 : 1;

TEST_CASE("the specification allows what real cores do while members and disks change") {
  std::uint64_t goals = 0;
  std::uint64_t removals = 0;
  std::uint64_t replaced_disks = 0;
  std::uint64_t forwarded_reads = 0;
  std::uint64_t refusals = 0;
  for (std::uint64_t seed = 1; seed <= 250; seed += kSeedStep) {
    base::CoreSettings options = small_options();
    options.pre_vote = seed % 4 != 0;
    options.check_quorum = seed % 5 != 0;
    if (seed % 2 == 0) {  // a new member then needs no snapshot
      options.append_entries_max = 20;
      options.trailing_entries = 200;
    }
    INFO("seed " << seed);
    Cluster cluster(seed, seed % 7 == 0 ? 1 : 3, options);
    cluster.change_members();
    for (int i = 0; i < 20000; ++i) cluster.act();
    goals += cluster.goals;
    removals += cluster.removals;
    replaced_disks += cluster.replaced_disks;
    forwarded_reads += cluster.forwarded_reads;
    refusals += cluster.refusals;
  }
  if (kSeedStep > 1) return;  // the counts need all seeds
  CHECK(goals > 50);
  CHECK(removals > 10);
  CHECK(replaced_disks > 10);
  CHECK(forwarded_reads > 1000);
  CHECK(refusals > 10);
}

TEST_CASE("the specification allows what real cores do with damaged logs") {
  std::uint64_t repairs = 0;
  std::uint64_t waits = 0;
  for (std::uint64_t seed = 1; seed <= 60; seed += kSeedStep) {
    base::CoreSettings options = small_options();
    options.pre_vote = seed % 4 != 0;
    options.torn_write_patience = seed % 3 == 0 ? Duration::max() : std::chrono::seconds(5);
    INFO("seed " << seed);
    Cluster cluster(seed, seed % 7 == 0 ? 1 : seed % 5 == 0 ? 5 : 3, options);
    if (seed % 2 == 0) cluster.change_members();
    cluster.is_damaging = true;
    for (int i = 0; i < 10000; ++i) cluster.act();
    repairs += cluster.repairs;
    waits += cluster.waits;
  }
  if (kSeedStep > 1) return;  // the counts need all seeds
  CHECK(repairs > 100);
  CHECK(waits > 100);
}
