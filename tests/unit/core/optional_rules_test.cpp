// The rules that CoreStart can enable, on a single core. tests/unit/node has them in whole groups.
#include "core/input.hpp"
#include "core/queries.hpp"
#include "support/catch.hpp"
#include "support/core_cluster.hpp"
#include "support/protocol_digest.hpp"

#include <libraft/codec.hpp>

#include <chrono>
#include <functional>

namespace libraft::test::optional_rules {
namespace {

using namespace std::chrono_literals;
using Permit = Effects::Permit;

constexpr LogId kLast{LogIndex{1}, Term{1}};

/// Node 2 of three voters, which has applied its only entry.
struct Voter {
  explicit Voter(const std::function<void(CoreStart&)>& enable = {}) : core({}, start(enable)) {}

  static CoreStart start(const std::function<void(CoreStart&)>& enable) {
    Configuration members;
    for (const std::uint64_t id : {1U, 2U, 3U}) members.voters.push_back({NodeId{id}, ""});
    Identity identity;
    identity.node = NodeId{2};
    CoreStart begin;
    begin.recovered = recovered_from(identity, members, {kLast.term, {}}, log_of({1}));
    begin.applied = kLast.index;
    if (enable) enable(begin);
    return begin;
  }
  const Effects& step(const Event& event) {
    core::step(core, now, event, effects);
    return effects;
  }
  const Effects& time_out() {
    now = core.next_deadline();
    return step(TimeAdvanced{});
  }
  const Effects& hear_leader() { return step(received(1, 2, AppendEntries{kLast.term, kLast, {}, kLast.index})); }

  Core core;
  TimePoint now;
  Effects effects;
};

void may_quiesce(CoreStart& start) {
  start.quiescence_interval = 60s;
}
void gate_campaigns(CoreStart& start) {
  start.gates_campaigns = true;
}

}  // namespace

TEST_CASE("a quiescent follower has its deadlines on the clock of the driver, and probes its leader when it wakes") {
  Voter voter(may_quiesce);
  voter.hear_leader();
  voter.step(RoundEnded{.is_busy = true});
  CHECK_FALSE(core::is_quiescent(voter.core));
  const std::uint64_t awake = core::protocol_digest(voter.core);
  voter.step(RoundEnded{});
  CHECK(core::protocol_digest(voter.core) != awake);
  CHECK(voter.core.next_deadline() == TimePoint(120s));

  REQUIRE(voter.time_out().messages.size() == 1);
  CHECK(voter.effects.messages.front().message.route.to == NodeId{1});
  CHECK(voter.effects.messages.front().message.body == MessageBody(ProbeRequest{}));
  CHECK(voter.core.status().leader == NodeId{1});
  CHECK(voter.core.next_deadline() == TimePoint(120s + 150ms));
  CHECK(core::awake_time(voter.core, voter.now) == TimePoint(250ms));
}

TEST_CASE("the pause after a snapshot that failed also passes while the core is quiescent") {
  Voter voter(may_quiesce);
  voter.step(SnapshotRequested{});
  REQUIRE(voter.effects.take_snapshot);
  voter.step(SnapshotSaved{errc::no_space, {}});
  voter.hear_leader();
  voter.step(RoundEnded{});
  REQUIRE(core::is_quiescent(voter.core));
  voter.now += 60s;
  voter.step(SnapshotRequested{});
  CHECK(voter.effects.take_snapshot);
}

TEST_CASE("a longer election timeout does not make a leader recent again that has timed out") {
  Voter voter;
  voter.hear_leader();
  voter.time_out();
  voter.step(LiveOptionsChanged{{.election_timeout = 60s}});
  voter.step(received(3, 2, PreVote{Term{2}, kLast}));
  REQUIRE(voter.effects.messages.size() == 1);
  CHECK(std::get<PreVoteReply>(voter.effects.messages.front().message.body).granted);
}

TEST_CASE("an auxiliary RPC wakes a quiescent core until the next heartbeat") {
  Voter voter(may_quiesce);
  voter.hear_leader();
  voter.step(RoundEnded{});
  REQUIRE(core::is_quiescent(voter.core));
  CHECK(voter.step(received(3, 2, RpcRequest{})) == Effects{});
  voter.step(RoundEnded{});
  CHECK_FALSE(core::is_quiescent(voter.core));
}

TEST_CASE("a passive event writes and sends nothing, although the election timeout has passed") {
  Voter voter;
  voter.now += 60s;
  Effects expected;
  expected.needs_time = true;
  CHECK(voter.step(HealthChanged{{.impairment = Impairment::no_space}}) == expected);
  CHECK_FALSE(voter.step(TimeAdvanced{}).messages.empty());
}

TEST_CASE("Core::step reads and writes the wire of version 9 until version 10 is committed") {
  Voter voter;
  voter.core.step(voter.now, received(3, 2, PreVote{}), voter.effects);
  CHECK(voter.effects.messages.at(0).message.body == MessageBody(PreVoteReply{kLast.term, {}}));
  const auto reply_to = [&voter](const AppendEntries& request) {
    voter.core.step(voter.now, received(1, 2, request), voter.effects);
    return std::get<AppendEntriesReply>(voter.effects.messages.at(0).message.body);
  };
  Configuration risen = voter.core.configuration().value;
  risen.versions.cluster = 10;
  std::string data;
  encode(risen, data);
  const LogId rise{{2}, kLast.term};
  const Entries entries({{rise, EntryKind::configuration, Bytes(std::move(data))}});
  CHECK(reply_to({kLast.term, kLast, entries, kLast.index}) ==
        AppendEntriesReply{kLast.term, true, rise.index, {0x0707}, {}});
  CHECK(reply_to({kLast.term, rise, {}, rise.index}).announcement == Announcement{CoreStart{}.versions});
}

TEST_CASE("a gated core campaigns only with a permit, and releases it after an eighth of an election timeout") {
  Voter voter(gate_campaigns);
  voter.hear_leader();
  CHECK(voter.time_out().permit == Permit::request_urgently);
  CHECK(voter.effects.messages.empty());
  CHECK(voter.core.next_deadline() == kNever);

  voter.now += 5s;
  const TimePoint permitted_at = voter.now;
  CHECK(voter.step(CampaignPermitted{}).needs_time);
  CHECK(voter.step(TimeAdvanced{}).permit == Permit::keep);
  CHECK(voter.core.status().role == Role::pre_candidate);
  CHECK(voter.time_out().permit == Permit::release);
  CHECK(voter.now == permitted_at + 125ms);
  CHECK(voter.time_out().permit == Permit::request);
}

TEST_CASE("a permit that comes after the leader has returned begins no campaign") {
  Voter voter(gate_campaigns);
  REQUIRE(voter.time_out().permit == Permit::request);
  CHECK(voter.hear_leader().permit == Permit::release);
  const Core before = voter.core;
  CHECK_FALSE(voter.step(CampaignPermitted{}).needs_time);
  CHECK(voter.core == before);
}

TEST_CASE("the preferred leader campaigns when the voters have answered, unless it has heard a leader") {
  const bool has_leader = GENERATE(false, true);
  Voter voter([](CoreStart& start) { start.preferred_leader = NodeId{2}; });
  REQUIRE(core::awaits_voters(voter.core));
  if (has_leader) voter.hear_leader();
  CHECK(voter.step(VotersAnswered{}).needs_time != has_leader);
  voter.step(TimeAdvanced{});
  CHECK(voter.core.status().role == (has_leader ? Role::follower : Role::pre_candidate));
  CHECK_FALSE(core::awaits_voters(voter.core));
}

}  // namespace libraft::test::optional_rules
