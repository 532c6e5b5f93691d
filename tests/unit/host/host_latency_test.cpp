// A change wakes whoever must act on it, so no step of the placement waits for a timer.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <algorithm>
#include <chrono>
#include <vector>

namespace libraft::test::hosts {
namespace {

/// Returns the time in microseconds.
template <class Call>
std::int64_t time_of(const Call& call) {
  const auto begin = std::chrono::steady_clock::now();
  REQUIRE_FALSE(call());
  return (std::chrono::steady_clock::now() - begin) / std::chrono::microseconds(1);
}

}  // namespace

/// A loaded machine only adds time, so the quickest attempt counts.
TEST_CASE_METHOD(HostCluster, "creating, moving or deleting an empty group takes at most the time of 50 lone writes") {
  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.adjust = {};
    start(std::move(setup));
  }
  GroupHost& host = *running[1];
  Placement& placement = host.placement();
  REQUIRE_FALSE(placement.create_groups({{1}}));
  std::vector<std::int64_t> writes;
  std::vector<std::int64_t> creations;
  std::vector<std::int64_t> moves;
  std::vector<std::int64_t> deletions;
  for (GroupId group{2}; group.value <= 10; ++group.value) {
    writes.push_back(time_of([&] { return host.submit({1}, Bytes("up")).error(); }));
    creations.push_back(time_of([&] { return placement.create_groups({group}, {.replicas = 2}); }));
    const std::vector<NodeId> voters = placement.status().groups.back().voters;
    const NodeId free{6 - voters.at(0).value - voters.at(1).value};
    moves.push_back(time_of([&] { return placement.move_replica({group, voters.at(group.value % 2), free}); }));
    deletions.push_back(time_of([&] { return placement.delete_groups({group}); }));
  }
  CAPTURE(writes, creations, moves, deletions);
  std::ranges::sort(writes);
  const std::int64_t limit = 50 * writes.at(writes.size() / 2);
  CHECK(std::ranges::min(creations) <= limit);
  CHECK(std::ranges::min(moves) <= limit);
  CHECK(std::ranges::min(deletions) <= limit);
}

}  // namespace libraft::test::hosts
