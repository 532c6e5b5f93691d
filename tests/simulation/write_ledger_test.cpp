// The ledger of a simulated cluster of hosts: which writes it demands of a group after an old image has served.
#include "placed/checks/write_ledger.hpp"

#include "host_scene.hpp"
#include "support/catch.hpp"

#include <cstdint>
#include <string>

namespace libraft::testkit::placed {
namespace {

/// Host 1 starts from an image that has all writes, and executes one that the group lacks in the end. Returns the rule
/// that this breaks, or an empty string.
std::string rule_broken_by_fork(std::uint64_t real_voters, bool executes_as_only_voter) {
  constexpr GroupId kGroup{1};
  constexpr Incarnation kFounder{7};
  Stage stage{counted_service(), 1};
  WriteLedger ledger(stage);
  Configuration members;
  members.founder = kFounder;
  for (NodeId id{1}; id.value <= real_voters; ++id.value) members.voters.push_back({id, "host"});
  ledger.on_committed(kGroup, LogIndex{1}, members);

  std::uint64_t last = 0;
  const auto write = [&](StateId before, LogIndex index, NodeId host, bool is_only_voter) {
    last = ledger.begin(kGroup, {host, {}});
    const StateId state =
        ledger.advance(before, last, {index, Term{1}},
                       {.host = host, .founder = kFounder, .placement = {}, .is_only_voter = is_only_voter});
    ledger.end(last, {}, index, {});
    return state;
  };
  const StateId in_image = write(0, LogIndex{2}, NodeId{1}, true);
  ledger.expect_fork(kGroup, NodeId{1});
  write(in_image, LogIndex{3}, NodeId{1}, executes_as_only_voter);
  write(in_image, LogIndex{4}, NodeId{real_voters}, real_voters == 1);
  ledger.check_last(last);
  return stage.verdicts.first().value_or(BrokenRule()).invariant;
}

TEST_CASE("a group that has grown since an image need not have the writes of that image") {
  CHECK(rule_broken_by_fork(3, true).empty());
}

TEST_CASE("a group must have the writes that a rolled-back host executes as one of its voters") {
  CHECK(rule_broken_by_fork(3, false) == "iM3");
  CHECK(rule_broken_by_fork(1, true) == "iM3");
}

}  // namespace
}  // namespace libraft::testkit::placed
