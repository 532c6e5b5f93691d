// Hosts whose state machines have no snapshots.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"
#include "support/unsaved_counter.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>

namespace libraft::test::hosts {
namespace {

HostSetup with_unsaved_counters(HostSetup setup) {
  setup.make_state_machine = [](GroupId) { return std::make_unique<UnsavedCounter>(); };
  return setup;
}

}  // namespace

TEST_CASE_METHOD(HostCluster, "a group without snapshots keeps its entries when the shared log asks for a snapshot") {
  HostSetup setup = with_unsaved_counters(setup_alone());
  setup.adjust_log = [](SharedLogOptions& options) { options.segment_bytes = options.log_bytes_goal = 64u << 10; };
  lines->level = LogLevel::debug;
  REQUIRE_FALSE(start(setup).create({{1}}));
  REQUIRE(count_up(*running[1], 1) == "1");
  for (int count = 0; count < 20; ++count) REQUIRE(running[1]->group({1})->submit(Bytes(std::string(30'000, 'x'))));
  REQUIRE(comes_true([this] { return lines->has("has no snapshots"); }));
  CHECK(running[1]->group({1})->backup().error() == errc::no_snapshot);
  running = {};
  const auto is_notice = [](const std::string& line) { return line.find("has no snapshots") != std::string::npos; };
  CHECK(std::count_if(lines->lines.begin(), lines->lines.end(), is_notice) == 1);
  CHECK(count_up(start(setup), 1) == "22");
}

TEST_CASE_METHOD(HostCluster, "without snapshots, a plan names that obstacle, and an old replica keeps its entries") {
  for (const Peer& peer : peers) start(with_unsaved_counters(setup_of(peer.id.value)));
  REQUIRE_FALSE(running[1]->placement().create_groups({{1}}));
  REQUIRE(count_up(*running[1], 1) == "1");
  running[1].reset();
  REQUIRE(count_up(*running[2], 1) == "2");
  running = {};

  Placement& placement = start(with_unsaved_counters(setup_of(1))).placement();
  const RecoveryPlan plan = placement.plan_recovery().value();
  REQUIRE(plan.groups.back().group == GroupId{1});
  CHECK(plan.groups.back().survivor == NodeId{});
  CHECK(plan.groups.back().reason.find("Implement begin_snapshot()") != std::string::npos);
  running = {};

  Placement& repaired = start(setup_of(1)).placement();
  REQUIRE(repaired.recover(repaired.plan_recovery().value()));
  std::string reason;
  GroupHost& old = start(with_unsaved_counters(setup_of(2)));
  CHECK(count_up(*running[1], 1) == "2");
  REQUIRE(comes_true([&] { return old.set_aside().size() == 2; }));
  const std::string id = old.set_aside().back().id;
  CHECK(old.back_up_set_aside(id, &reason).error() == errc::no_snapshot);
  running[2].reset();
  CHECK(start(setup_of(2)).back_up_set_aside(id));
}

}  // namespace libraft::test::hosts
