// The rules that a Policy enables, on a single core. tests/unit/node has them in whole groups.
#include "core/input.hpp"
#include "core/queries.hpp"
#include "support/catch.hpp"
#include "support/core_cluster.hpp"
#include "support/protocol_digest.hpp"

#include <chrono>
#include <vector>

namespace libraft::test::policy {
namespace {

using namespace std::chrono_literals;
using Permit = core::Output::Permit;

constexpr LogId kLast{LogIndex{1}, Term{1}};

/// Node 2 of three voters, which has applied its only entry.
struct Voter {
  explicit Voter(const core::Policy& policy) : core(core::make_core({}, start(), policy)) {}

  static CoreStart start() {
    Configuration members;
    for (const std::uint64_t id : {1U, 2U, 3U}) members.voters.push_back({NodeId{id}, ""});
    Identity identity;
    identity.node = NodeId{2};
    CoreStart begin;
    begin.recovered = recovered_from(identity, members, {kLast.term, {}}, log_of({1}));
    begin.applied = kLast.index;
    return begin;
  }
  core::Output step(const core::Input& input) { return core::step(core, now, input, effects); }
  core::Output time_out() {
    now = core.next_deadline();
    return step(TimeAdvanced{});
  }
  core::Output hear_leader() { return step(received(1, 2, AppendEntries{kLast.term, kLast, {}, kLast.index})); }

  Core core;
  TimePoint now;
  Effects effects;
};

}  // namespace

TEST_CASE("a quiescent follower has its deadlines on the clock of the driver, and probes its leader when it wakes") {
  Voter voter({.quiescence_interval = 60s});
  voter.hear_leader();
  voter.step(core::RoundEnded{.is_busy = true});
  CHECK_FALSE(core::is_quiescent(voter.core));
  const std::uint64_t awake = core::protocol_digest(voter.core);
  voter.step(core::RoundEnded{});
  CHECK(core::protocol_digest(voter.core) != awake);
  CHECK(voter.core.next_deadline() == TimePoint(120s));

  CHECK(voter.time_out().probes == std::vector{NodeId{1}});
  CHECK(voter.core.status().leader == NodeId{1});
  CHECK(voter.core.next_deadline() == TimePoint(120s + 150ms));
  CHECK(core::awake_time(voter.core, voter.now) == TimePoint(250ms));
}

TEST_CASE("the pause after a snapshot that failed also passes while the core is quiescent") {
  Voter voter({.quiescence_interval = 60s});
  voter.step(SnapshotRequested{});
  REQUIRE(voter.effects.take_snapshot);
  voter.step(SnapshotSaved{errc::no_space, {}});
  voter.hear_leader();
  voter.step(core::RoundEnded{});
  REQUIRE(core::is_quiescent(voter.core));
  voter.now += 60s;
  voter.step(SnapshotRequested{});
  CHECK(voter.effects.take_snapshot);
}

TEST_CASE("a longer election timeout does not make a leader recent again that has timed out") {
  Voter voter({});
  voter.hear_leader();
  voter.time_out();
  voter.step(core::OptionsChanged{{.election_timeout = 60s}});
  voter.step(received(3, 2, PreVote{Term{2}, kLast}));
  REQUIRE(voter.effects.messages.size() == 1);
  CHECK(std::get<PreVoteReply>(voter.effects.messages.front().message.body).granted);
}

TEST_CASE("an auxiliary RPC wakes a quiescent core until the next heartbeat") {
  Voter voter({.quiescence_interval = 60s});
  voter.hear_leader();
  voter.step(core::RoundEnded{});
  REQUIRE(core::is_quiescent(voter.core));
  voter.step(core::RpcReceived{NodeId{3}});
  voter.step(core::RoundEnded{});
  CHECK_FALSE(core::is_quiescent(voter.core));
}

TEST_CASE("a notice leaves the effects of the last event, so a driver can pass it while it carries them out") {
  Voter voter({});
  voter.hear_leader();
  const Effects before = voter.effects;
  REQUIRE(before.messages.size() == 1);
  CHECK(voter.step(core::HealthChanged{{.impairment = Impairment::no_space}}).needs_time);
  CHECK(voter.effects == before);
}

TEST_CASE("a gated core campaigns only with a permit, and releases it after an eighth of an election timeout") {
  Voter voter({.gates_campaigns = true});
  voter.hear_leader();
  CHECK(voter.time_out().permit == Permit::request_urgently);
  CHECK(voter.effects == Effects{});
  CHECK(voter.core.next_deadline() == kNever);

  voter.now += 5s;
  const TimePoint permitted_at = voter.now;
  CHECK(voter.step(core::CampaignPermitted{}).needs_time);
  CHECK(voter.step(TimeAdvanced{}).permit == Permit::keep);
  CHECK(voter.core.status().role == Role::pre_candidate);
  CHECK(voter.time_out().permit == Permit::release);
  CHECK(voter.now == permitted_at + 125ms);
  CHECK(voter.time_out().permit == Permit::request);
}

TEST_CASE("a permit that comes after the leader has returned begins no campaign") {
  Voter voter({.gates_campaigns = true});
  REQUIRE(voter.time_out().permit == Permit::request);
  CHECK(voter.hear_leader().permit == Permit::release);
  const Core before = voter.core;
  CHECK_FALSE(voter.step(core::CampaignPermitted{}).needs_time);
  CHECK(voter.core == before);
}

TEST_CASE("the preferred leader campaigns when the voters have answered, unless it has heard a leader") {
  const bool has_leader = GENERATE(false, true);
  Voter voter({.preferred_leader = NodeId{2}});
  REQUIRE(core::awaits_voters(voter.core));
  if (has_leader) voter.hear_leader();
  CHECK(voter.step(core::VotersAnswered{}).needs_time != has_leader);
  voter.step(TimeAdvanced{});
  CHECK(voter.core.status().role == (has_leader ? Role::follower : Role::pre_candidate));
  CHECK_FALSE(core::awaits_voters(voter.core));
}

}  // namespace libraft::test::policy
