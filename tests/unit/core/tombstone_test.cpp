// The votes of a replica whose host has removed an earlier one.
#include "core/input.hpp"
#include "support/catch.hpp"
#include "support/core_cluster.hpp"

namespace libraft::test::tombstone {
namespace {

constexpr Incarnation kFounder{7};
constexpr Incarnation kOwnDisk{22};
constexpr core::Tombstone kRemoved{Term{1}, {LogIndex{5}, Term{1}}, kFounder};

/// Node 2 has entry 1, in a configuration with this founder and this incarnation for it.
bool votes_for(LogId candidate_last, Incarnation founder = kFounder, Incarnation recorded = {}) {
  Configuration members;
  members.voters = {{NodeId{1}, ""}, {NodeId{2}, "", recorded}, {NodeId{3}, ""}};
  members.founder = founder;
  Identity identity;
  identity.node = NodeId{2};
  identity.incarnation = kOwnDisk;
  CoreStart start;
  start.recovered = recovered_from(identity, members, {Term{1}, {}}, log_of({1}));
  Core node = core::make_core({}, start, kRemoved);
  Effects effects;
  const RequestVote request{Term{3}, candidate_last, true};
  node.step({}, received(1, 2, request), effects);
  return node.status().vote == NodeId{1};
}

}  // namespace

TEST_CASE("a replica votes for no log that is older than that of the removed one") {
  CHECK_FALSE(votes_for({LogIndex{4}, Term{1}}));
  CHECK(votes_for(kRemoved.last));
  CHECK(votes_for({LogIndex{2}, Term{2}}));
}

TEST_CASE("a tombstone binds neither another history nor a replica whose incarnation is recorded") {
  constexpr LogId kOlder{LogIndex{4}, Term{1}};
  CHECK(votes_for(kOlder, Incarnation{8}));
  CHECK(votes_for(kOlder, kFounder, kOwnDisk));
  CHECK_FALSE(votes_for(kOlder, kFounder, Incarnation{21}));
}

}  // namespace libraft::test::tombstone
