// When a leader raises the versions of its cluster.
#include "core/announcement.hpp"
#include "support/catch.hpp"
#include "support/membership.hpp"

namespace libraft::test {
namespace {

/// Returns the versions of a cluster that began with {4, 1}, after its learner has announced what it supports. The
/// leader is the only voter, and supports {5, 2}.
Versions versions_beside(Versions learner) {
  CoreStart start;
  start.recovered.identity.node = {1};
  start.recovered.configurations = {{{}, {peers({1}), {}, peers({2}), {}, {}, {4, 1}}}};
  start.versions = {{5, 2}, 5};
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
  core::announce({learner, learner.cluster}, reply);
  step(received(2, 1, reply));
  return leader.configuration().value.versions;
}

}  // namespace

TEST_CASE("a member that is too old for one version of the cluster holds the other one back too") {
  CHECK(versions_beside({3, 2}) == Versions{4, 1});
  CHECK(versions_beside({5, 0}) == Versions{4, 1});
  CHECK(versions_beside({4, 2}) == Versions{4, 2});
  CHECK(versions_beside({5, 1}) == Versions{5, 1});
}

}  // namespace libraft::test
