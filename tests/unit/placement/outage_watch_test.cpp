// How the leader of a group judges its voters, and what the planner makes of that.
#include "placement/planner/outage_watch.hpp"

#include "planned_cluster.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

namespace libraft::placement {
namespace {

/// Host 1 leads group 1, whose voters are the hosts 1 to 3. All five hosts answer the placement.
struct WatchedVoters : Planned {
  WatchedVoters() {
    for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
    create(1);
    for (std::uint64_t id = 4; id <= 5; ++id) add_host(id);
    hosts.may_replace = true;
    leader.identity.group = {1};
    leader.identity.node = {1};
    elect();
  }

  /// The leader sees `suspect` and `lost` in this way for some seconds, and all others as available.
  void pass(int seconds, std::uint64_t suspect, Availability availability) {
    for (; seconds > 0; --seconds) {
      leader.progress.clear();
      for (std::uint64_t id = 2; id <= 5; ++id) {
        PeerProgress& each = leader.progress.emplace_back();
        each.id = {id};
        each.versions.emplace();
        each.availability = id == suspect || id == lost ? availability : Availability::available;
      }
      std::vector<Command> verdicts;
      watch->begin_round(map, now += std::chrono::seconds(1));
      watch->look_at_voters(map, first(), leader, verdicts);
      for (const Command& verdict : verdicts) apply(verdict);
      for (const Command& command : plan(map, hosts, {})) apply(command);
    }
  }

  /// The new host of a move has five seconds.
  void elect() {
    watch.emplace(
        OutageWatch::Delays{std::chrono::milliseconds(100), std::chrono::milliseconds(500), std::chrono::seconds(10)});
  }

  std::optional<OutageWatch> watch;
  Status leader;
  TimePoint now;
  std::uint64_t lost = 0;
};

}  // namespace

TEST_CASE_METHOD(WatchedVoters, "a voter of no use is replaced after the delay, although its host is well") {
  const Availability cause = GENERATE(Availability::silent, Availability::impaired, Availability::too_old);
  pass(10, 3, cause);
  CHECK(first().future().has({3}));
  pass(1, 3, cause);
  CHECK_FALSE(first().future().has({3}));
  settle();
  CHECK(first().useless.empty());
}

TEST_CASE_METHOD(WatchedVoters, "a voter that flaps is replaced if it is of no use for most of the time") {
  const int good_seconds = GENERATE(1, 4);
  for (int flap = 0; flap < 10; ++flap) {
    pass(4, 3, Availability::silent);
    pass(good_seconds, 3, Availability::available);
  }
  CHECK(first().future().has({3}) == (good_seconds == 4));
}

TEST_CASE_METHOD(WatchedVoters, "neither a new leader of the group nor a restart resets the outage of a voter") {
  const bool restarts = GENERATE(false, true);
  for (int turn = 0; turn < 4; ++turn) {
    CHECK(first().future().has({3}));
    if (!restarts) elect();
    pass(restarts ? 3 : 4, 3, Availability::silent);
    if (!restarts) continue;
    apply(ReportLoading{{3}, true});
    pass(2, 3, Availability::silent);
    apply(ReportLoading{{3}, false});
  }
  pass(2, 3, Availability::silent);
  CHECK_FALSE(first().future().has({3}));
  settle();
  CHECK(first().outages_ms.empty());
}

TEST_CASE_METHOD(WatchedVoters, "the map forgets the outage of a voter that serves again") {
  pass(7, 3, Availability::silent);
  CHECK(first().outages_ms == std::map<NodeId, std::uint64_t>{{{3}, 6000}});
  CHECK(encode_map(map).view().front() == 6);
  CHECK(decode_map(encode_map(map)).value() == map);
  elect();
  pass(7, 3, Availability::available);
  CHECK(first().outages_ms.empty());
  CHECK(encode_map(map).view().front() == 5);
}

TEST_CASE_METHOD(WatchedVoters, "a voter stays while it makes progress, or has an excuse") {
  Availability availability = Availability::silent;
  SECTION("it catches up") {
    availability = Availability::catching_up;
  }
  SECTION("its host starts its groups") {
    apply(ReportLoading{{3}, true});
  }
  SECTION("its host is in maintenance") {
    apply(SetMaintenance{{3}, true});
  }
  SECTION("half of the hosts are silent") {
    for (const std::uint64_t id : {3u, 4u, 5u}) apply(NoteHealth{{id}, HostEntry::Health::silent});
  }
  pass(60, 3, availability);
  CHECK(first().useless.empty());
  CHECK_FALSE(first().target);
}

TEST_CASE_METHOD(WatchedVoters,
                 "a move gives way to another target, and the map remembers the first until a rebalance") {
  pass(11, 3, Availability::silent);
  const NodeId blocked = first().future().voters.back();
  REQUIRE(blocked > NodeId{3});
  lost = 3;
  pass(6, blocked.value, Availability::silent);
  CHECK(first().future().voters == std::vector<NodeId>{{1}, {2}, {4 + 5 - blocked.value}});
  settle();
  CHECK(first().useless == std::vector{blocked});
  apply(BeginRebalance{});
  CHECK(first().useless.empty());
}

}  // namespace libraft::placement
