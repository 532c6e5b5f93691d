// Changes one thing in the steps of real cores that change members, lose disks and read on followers. The specification
// must refuse each changed step.
#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "unit/testkit/specification/cluster.hpp"
#include "unit/testkit/specification/faults.hpp"

#include <libraft/codec.hpp>

using namespace libraft;
using namespace libraft::test::specification;

namespace {

const Peer kStranger{{99}, "node-99", {}};

/// Changes the configuration that a leader has appended.
template <class Change>
bool change_members(Outcome& outcome, const Change& change) {
  if (outcome.after.role != Role::leader || !outcome.effects.persist) return false;
  Entries& entries = outcome.effects.persist->entries;
  if (entries.empty() || entries.back().kind != EntryKind::configuration) return false;
  std::vector<Entry> changed(entries.begin(), entries.end());
  Configuration members = *decode_configuration(changed.back().data);
  const Configuration before = members;
  change(members);
  if (members == before) return false;
  std::string data;
  encode(members, data);
  changed.back().data = Bytes(std::move(data));
  entries = Entries(std::move(changed));
  return true;
}

bool begins_joint(const Configuration& members) {
  return members.goal && !members.outgoing_voters.empty();
}

const Fault kMemberFaults[] = {
    {"voter added",
     [](Outcome& o) { return change_members(o, [](Configuration& c) { c.voters.push_back(kStranger); }); }},
    {"voter removed", [](Outcome& o) { return change_members(o, [](Configuration& c) { c.voters.pop_back(); }); }},
    {"voter listed twice",
     [](Outcome& o) { return change_members(o, [](Configuration& c) { c.voters.push_back(c.voters[0]); }); }},
    {"old voters forgotten",
     [](Outcome& o) {
       return change_members(o, [](Configuration& c) {
         if (begins_joint(c)) c.outgoing_voters.clear();
       });
     }},
    {"old voter removed",
     [](Outcome& o) {
       return change_members(o, [](Configuration& c) {
         if (!c.outgoing_voters.empty()) c.outgoing_voters[0] = kStranger;
       });
     }},
    {"other disk",
     [](Outcome& o) { return change_members(o, [](Configuration& c) { ++c.voters[0].incarnation.value; }); }},
    {"founder", [](Outcome& o) { return change_members(o, [](Configuration& c) { ++c.founder.value; }); }},
    {"other goal",
     [](Outcome& o) {
       return change_members(o, [](Configuration& c) {
         if (c.goal) c.goal->voters.push_back(kStranger);
       });
     }},
    {"goal forgotten", [](Outcome& o) { return change_members(o, [](Configuration& c) { c.goal.reset(); }); }},
    {"learner added",
     [](Outcome& o) { return change_members(o, [](Configuration& c) { c.learners.push_back(kStranger); }); }},
    {"learners forgotten", [](Outcome& o) { return change_members(o, [](Configuration& c) { c.learners.clear(); }); }},
    {"change refused",
     [](Outcome& o) {
       return !o.effects.changes.empty() && !o.effects.changes[0].error &&
              (o.effects.changes[0].error = errc::not_leader, true);
     }},
    // A change refused for its lack of a majority may ask for the present members. Then it could be accepted too.
    {"change accepted",
     [](Outcome& o) {
       return !o.effects.changes.empty() && o.effects.changes[0].error &&
              o.effects.changes[0].error != errc::no_majority && (o.effects.changes[0].error = {}, true);
     }},
    {"change twice",
     [](Outcome& o) {
       return !o.effects.changes.empty() && (o.effects.changes.push_back(ChangeOutcome(o.effects.changes[0])), true);
     }},
    {"removed", [](Outcome& o) { return o.after.is_removed = !o.after.is_removed, true; }},
    {"told removed before the vote",
     [](Outcome& o) { return change_sent<PreVoteReply>(o, [](PreVoteReply& m) { m.removed = !m.removed; }); }},
    {"told removed by the vote",
     [](Outcome& o) { return change_sent<RequestVoteReply>(o, [](RequestVoteReply& m) { m.removed = !m.removed; }); }},
    {"refused",
     [](Outcome& o) {
       return o.effects.refused = PeerRefused{{99}, {1}, PeerRefused::Reason::another_cluster}, true;
     }},
    {"founder of a message",
     [](Outcome& o) { return !o.effects.messages.empty() && ++o.effects.messages[0].message.route.founder.value > 0; }},
    {"members in a snapshot",
     [](Outcome& o) {
       return o.effects.take_snapshot &&
              (o.effects.take_snapshot->configuration.value.voters.push_back(kStranger), true);
     }},
    {"index asked of another node",
     [](Outcome& o) { return sent<ReadIndex>(o) != nullptr && ++o.effects.messages[0].message.route.to.value > 0; }},
    {"index confirmed",
     [](Outcome& o) {
       auto* const m = sent<ReadIndexReply>(o);
       return m != nullptr && !m->confirmed && (*m = {m->term, m->number, true, o.after.commit}, true);
     }},
    {"index too old",
     [](Outcome& o) {
       auto* const m = sent<ReadIndexReply>(o);
       return m != nullptr && m->confirmed && (m->index = {}, true);
     }},
    {"index of another request",
     [](Outcome& o) { return change_sent<ReadIndexReply>(o, [](ReadIndexReply& m) { ++m.number; }); }},
    {"read of another index",
     [](Outcome& o) {
       return !o.effects.reads.empty() && !o.effects.reads[0].error && o.after.role != Role::leader &&
              ++o.effects.reads[0].index.value > 0;
     }},
};

std::set<NodeId> ids_of(const std::vector<Peer>& peers) {
  std::set<NodeId> ids;
  for (const Peer& peer : peers) ids.insert(peer.id);
  return ids;
}

testkit::PlainMembers goal_of(const Configuration& members) {
  return members.goal ? testkit::PlainMembers(*members.goal) : testkit::PlainMembers(members);
}

bool steps_down(const Scene& scene) {
  return scene.step.before.role == Role::leader && scene.step.after.role != Role::leader;
}

/// A node may tell a candidate that is no voter and has no newer log that it is removed. It must do so only if its
/// committed configuration lacks the candidate, and the candidate has a higher term and lacks that entry (§4.2.2).
template <class Request>
bool may_tell_removal(const Scene& scene) {
  const auto* asked = incoming<Request>(scene);
  const CoreStatus& before = scene.step.before;
  if (asked == nullptr || asked->last > before.log_last) return false;
  const Routing& route = std::get<MessageReceived>(scene.step.event).message.route;
  const ConfigurationAt& members = scene.members_before;
  if (testkit::has_voter(members.value, testkit::NodeDisk{route.from, route.from_incarnation})) return false;
  return members.at.index > before.commit || asked->last >= members.at || asked->term <= before.term ||
         testkit::has_member(members.value, route.from);
}

const Choice kMemberChoices[] = {
    // A change that waits may ask for the present members, which are in the log already.
    {"change accepted", steps_down},
    // A joint configuration that replaces a disk could also drop the voter that the goal lacks.
    {"voter removed",
     [](const Scene& s) {
       const Configuration& after = s.members_after.value;
       return begins_joint(after) &&
              ids_of({after.voters.begin(), after.voters.end() - 1}) == ids_of(after.goal->voters);
     }},
    // If the new voters stay the same, a leader can leave joint consensus, or need not begin it.
    {"old voters forgotten",
     [](const Scene& s) { return s.members_after.value.voters == s.members_before.value.voters; }},
    // A configuration needs no goal if its members are those of the new goal, or of one that still holds.
    {"goal forgotten",
     [](const Scene& s) {
       const Configuration& before = s.members_before.value;
       const Configuration& after = s.members_after.value;
       const testkit::PlainMembers now(after);
       const auto& changes = s.step.effects.changes;
       const bool accepts = std::any_of(changes.begin(), changes.end(), [](const auto& each) { return !each.error; });
       const bool has_goal = now == goal_of(after) || (now == goal_of(before) && !accepts);
       return has_goal && (after.outgoing_voters.empty() || !before.goal);
     }},
    // A leader can drop the learners at once if the goal has no use for them.
    {"learners forgotten",
     [](const Scene& s) {
       const Configuration& after = s.members_after.value;
       const auto is_needed = [&](const Peer& learner) {
         const bool is_wanted =
             testkit::lists(after.goal->voters, learner.id) || testkit::lists(after.goal->learners, learner.id);
         return is_wanted && !testkit::has_voter(after, learner.id);
       };
       return after.goal && std::none_of(after.learners.begin(), after.learners.end(), is_needed);
     }},
    // A node whose configuration lacks it can say that it is removed, or wait until it is told.
    {"removed",
     [](const Scene& s) {
       const Configuration& members = s.members_after.value;
       return !members.voters.empty() && !testkit::has_member(members, s.self);
     }},
    // A candidate may believe or ignore a reply of another term, which may be for an earlier election.
    {"removed",
     [](const Scene& s) {
       const auto* reply = incoming<RequestVoteReply>(s);
       const CoreStatus& before = s.step.before;
       return reply != nullptr && reply->removed && before.role == Role::candidate && reply->term != before.term;
     }},
    {"told removed before the vote", may_tell_removal<PreVote>},
    {"told removed by the vote", may_tell_removal<RequestVote>},
    // A leader that steps down can serve a request before that, or refuse it afterwards.
    {"change refused", steps_down},
    {"index confirmed", steps_down},
};

}  // namespace

TEST_CASE("the specification refuses a step that changes members in a wrong way") {
  FaultCounts counts(kMemberFaults, kMemberChoices);
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    base::CoreSettings options = small_options();
    options.pre_vote = seed % 4 != 0;
    options.append_entries_max = 20;
    options.trailing_entries = 200;
    Cluster cluster(seed, 3, options);
    cluster.change_members();
    cluster.watch = [&](const testkit::Specification& specification, const Scene& scene) {
      counts.put(specification, scene);
    };
    for (int i = 0; i < 10000; ++i) cluster.act();
  }
  counts.check();
}
