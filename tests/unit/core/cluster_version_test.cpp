// When a leader raises the versions of its cluster.
#include "core/queries.hpp"
#include "support/catch.hpp"
#include "support/membership.hpp"

#include <libraft/codec.hpp>

namespace libraft::test {
namespace {

/// Returns the versions of a cluster that began with {9, 1}, after its learner has announced what it supports. The
/// leader is the only voter, and supports {10, 2}.
Versions versions_beside(Versions learner) {
  CoreStart start;
  start.recovered.identity.node = {1};
  start.recovered.configurations = {{{}, {peers({1}), {}, peers({2}), {}, {}, {9, 1}}}};
  start.versions = {{10, 2}, 10};
  Core leader({}, start);
  const TimePoint now = leader.next_deadline();
  const auto step = [&](const Event& event) {
    Effects effects;
    leader.step(now, event, effects);
    while (effects.persist) leader.step(now, Persisted{effects.persist->id}, effects);
  };
  step(TimeAdvanced{});
  const CoreStatus status = leader.status();
  REQUIRE(status.role == Role::leader);
  AppendEntriesReply reply{status.term, true, status.log_last.index, {}, {}, 0};
  reply.announcement = Announcement{{learner, learner.cluster}};
  step(received(2, 1, reply));
  return leader.configuration().value.versions;
}

}  // namespace

TEST_CASE("a member that is too old for one version of the cluster holds the other one back too") {
  CHECK(versions_beside({8, 2}) == Versions{9, 1});
  CHECK(versions_beside({10, 0}) == Versions{9, 1});
  CHECK(versions_beside({9, 2}) == Versions{9, 2});
  CHECK(versions_beside({10, 1}) == Versions{10, 1});
}

TEST_CASE("a leader raises old data to the floor in its next configuration, and appends no command before that") {
  const std::uint32_t old_version = GENERATE(2u, 6u, 8u, 9u);
  const bool holds = GENERATE(false, true);
  const bool is_joint = GENERATE(false, true);
  Configuration old{peers({1, 2, 3}), is_joint ? peers({1, 2, 4}) : peers({}), {}, {}, {7}, {old_version, 1}};
  std::string data;
  encode(old, data);
  const std::vector<Entry> log{{{{1}, {1}}, EntryKind::configuration, Bytes(data)}};
  CoreStart start;
  start.recovered = recovered_from({{}, {}, {1}, {}}, {peers({1, 2, 3})}, {{1}, {}}, log);
  start.versions = {{10, 5}, holds ? kUnsetClusterVersion : 10};
  start.state_machine_floor = 3;
  start.first_attributes = {{{2}, 5}};
  Core leader({.pre_vote = false}, start);
  const TimePoint now = leader.next_deadline();
  const auto step = [&](const Event& event) {
    Effects effects;
    leader.step(now, event, effects);
    const auto proposal = effects.proposal;
    while (effects.persist) leader.step(now, Persisted{effects.persist->id}, effects);
    return proposal;
  };
  const auto propose = [&] { return step(Propose{{Bytes("a")}, {}})->error; };
  step(TimeAdvanced{});
  step(received(2, 1, RequestVoteReply{{2}, true}));
  REQUIRE(leader.status().awaits_floor);
  CHECK(propose() == errc::overloaded);

  // Node 3 stays silent.
  AppendEntriesReply reply{{2}, true, leader.status().log_last.index, {}, {}, 0};
  reply.announcement = Announcement{start.versions};
  step(received(2, 1, reply));
  const ConfigurationAt risen = leader.configuration();
  CHECK(risen.at == LogId{{3}, {2}});
  CHECK(risen.value.versions == Versions{9, 3});
  CHECK(risen.value.voters == old.voters);
  CHECK(risen.value.outgoing_voters == old.outgoing_voters);
  CHECK(attributes_of(risen.value, {2}).priority == (old_version < 7 ? 5 : 1));
  CHECK_FALSE(leader.status().awaits_floor);
  CHECK_FALSE(core::is_at_floor(leader));
  CHECK_FALSE(propose());
}

}  // namespace libraft::test
