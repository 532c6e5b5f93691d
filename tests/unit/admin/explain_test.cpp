#include "admin/explain.hpp"

#include "admin/diagnosis.hpp"
#include "cluster_status.hpp"
#include "support/catch.hpp"

#include <chrono>

using namespace libraft;
using namespace std::chrono_literals;

namespace {

struct Explained : test::ClusterStatus {
  std::string text(std::optional<LogIndex> entry = {}) const {
    return admin::Diagnosis(status, {}, labels).lines() + admin::explain(status, labels, entry);
  }
  /// Returns the line of a problem.
  static std::string line(const std::string& cause, ProblemKind kind) {
    return cause + ". " + std::string(guide_to(kind).advice) + "\n";
  }
};

}  // namespace

TEST_CASE_METHOD(Explained, "a healthy cluster is explained in two lines") {
  lead();
  CHECK(text() == "n1 leads in term 5.\n3 of 3 voters are available. 1 of them may fail.\n");
}

TEST_CASE_METHOD(Explained, "the leader says who is silent, who catches up, and what may still fail") {
  lead();
  status.progress[1] = {id("n3"), ProgressState::probe, {0}, {51}, false, 4200ms, {}};
  CHECK(text() == line("n1 reports that n3 does not answer", ProblemKind::unreachable) +
                      "n1 leads in term 5.\n"
                      "2 of 3 voters are available. If one of them fails, the cluster stops serving requests.\n");
  status.progress[0].availability = Availability::silent;
  status.progress[0].silent_for = 1s;
  CHECK_THAT(text(),
             test::contains_text("1 of 3 voters is available. The cluster needs 2 of them to serve requests.\n"));
  status.commit = {5000};
  status.progress[0] = {id("n2"), ProgressState::replicate, {71}, {72}, true, 1ms, {}, 250ms};
  status.progress[1] = {id("n3"), ProgressState::snapshot, {0}, {51}, true, 1ms, {}};
  for (PeerProgress& follower : status.progress) follower.availability = Availability::catching_up;
  status.progress[1].is_behind = true;
  CHECK(text().starts_with(
      line("n1 reports that n3 lags (it receives a snapshot)", ProblemKind::behind) +
      line("n1 reports that n2 lags (it lacks 4929 committed entries, and takes 250 ms to acknowledge some)",
           ProblemKind::catching_up)));
}

TEST_CASE_METHOD(Explained, "a new leader does not count followers that have not answered yet") {
  lead();
  status.progress[1] = {id("n3"), ProgressState::probe, {0}, {71}, true, 10ms, {}};
  status.progress[1].availability = Availability::catching_up;
  CHECK(text() == line("n1 reports that n3 lags (the leader does not know yet how much of the log it has)",
                       ProblemKind::catching_up) +
                      "n1 leads in term 5.\n"
                      "2 of 3 voters are available. If one of them fails, the cluster stops serving requests.\n");
}

TEST_CASE_METHOD(Explained, "a wrong clock, a relay, other options and a priority that has to wait are explained") {
  lead();
  status.option_differences = {{id("n3"), "election_timeout", "1000 ms", "10000 ms"},
                               {id("n3"), "stamps_commands", "true", "false"}};
  status.clock_error = -30s;
  status.configuration.attributes = {{id("n3"), 9}};
  PeerProgress& remote = status.progress[1];
  remote.availability = Availability::relayed;
  remote.relayed_by = id("n2");
  CHECK(text() == line("n1 has a clock that is 30 s behind", ProblemKind::clock_off) +
                      line("n1 reports that n3 answers only through n2", ProblemKind::relayed) +
                      line("n1 reports that n3 has election_timeout = 1000 ms, but its leader has 10000 ms",
                           ProblemKind::options_differ) +
                      line("n1 reports that n3 has stamps_commands = true, but its leader has false",
                           ProblemKind::options_differ) +
                      "n1 leads in term 5.\n"
                      "n3 has a higher priority than n1, and gets leadership when it has been available for a while.\n"
                      "2 of 3 voters are available. If one of them fails, the cluster stops serving requests.\n");
}

TEST_CASE_METHOD(Explained, "during a change, the old and the new voters are counted") {
  lead();
  status.configuration.outgoing_voters = status.configuration.voters;
  status.configuration.voters.pop_back();
  CHECK_THAT(text(),
             test::contains_text("The members are changing. Until this is done, the cluster needs a majority of "
                                 "the old voters and a majority of the new voters.\n"
                                 "3 of 3 old voters are available. 1 of them may fail.\n"
                                 "2 of 2 new voters are available. If one of them fails, the cluster stops serving "
                                 "requests.\n"));
}

TEST_CASE_METHOD(Explained, "a node without a leader says who does not answer") {
  status.silent = {id("n3")};
  CHECK(text() == line("n1 knows no leader", ProblemKind::no_leader) +
                      line("n1 reports that n3 does not answer", ProblemKind::unreachable) +
                      "A new leader needs the votes of 2 of the 3 voters.\n");
  status.configuration.outgoing_voters = {status.configuration.voters.front()};
  CHECK_THAT(text(), test::contains_text("It also needs the vote of the only voter that is being replaced.\n"));
  status.configuration.outgoing_voters.clear();
  status.leader = id("n2");
  CHECK(text() == "n2 leads in term 5.\n");
}

TEST_CASE_METHOD(Explained, "a node outside of the cluster says why, and nothing else") {
  status.is_removed = true;
  CHECK(text() == line("n1 is no member, because the cluster has removed it", ProblemKind::removed));
  status.state = NodeState::starting;
  CHECK(text() == line("n1 is starting", ProblemKind::not_running));
  status.state = NodeState::stopped;
  CHECK(text() == line("n1 is stopped", ProblemKind::not_running));
  status.state = NodeState::failed;
  status.failure = Failure{{}, "the disk is broken"};
  CHECK(text() == line("n1 has failed: the disk is broken", ProblemKind::failed));
}

TEST_CASE_METHOD(Explained, "a member with a new disk does not count until the cluster accepts it") {
  lead();
  status.configuration.voters[2].incarnation = {7};
  CHECK_THAT(text(), test::contains_text("2 of 3 voters are available. If one of them fails"));
  status.progress[1].disk = {7};
  CHECK_THAT(text(), test::contains_text("3 of 3 voters are available. 1 of them may fail.\n"));
}

TEST_CASE_METHOD(Explained, "a node that waits to be added, and a change that waits, are explained") {
  lead();
  status.configuration.goal.emplace();
  CHECK_THAT(text(), test::contains_text("The cluster waits until the new members have all data.\n"));
  status = {};
  status.state = NodeState::running;
  status.identity.node = id("n1");
  CHECK(text() ==
        line("n1 knows no leader", ProblemKind::no_leader) + "n1 is not a member yet. Add it on the leader.\n");
}

TEST_CASE_METHOD(Explained, "a replacement that waits names the voter that leaves, and the advice is to cancel it") {
  lead();
  Configuration& members = status.configuration;
  names.add(id("n4"), "n4");
  members.learners = {{id("n4"), ""}};
  members.goal = Membership{{members.voters[0], members.voters[2], members.learners[0]}, {}};
  status.progress.push_back({id("n4"), ProgressState::probe, {0}, {51}, false, 4200ms, {}});
  CHECK_THAT(text(), test::contains_text("The change removes n2 from the voters.\nThe change waits for n4. Start it, "
                                         "correct its address, or cancel the change with 'raftctl cancel'.\n"));
}

TEST_CASE_METHOD(Explained, "a member that a group has removed is not told to stop its host") {
  status.identity.group = {7};
  status.is_removed = true;
  CHECK_THAT(text(), test::contains_text("On a host, remove only this group"));
}

TEST_CASE_METHOD(Explained, "an entry is committed, or waits for a majority") {
  CHECK_THAT(text(LogIndex{69}), test::contains_text("Entry 69 is committed and applied.\n"));
  CHECK_THAT(text(LogIndex{70}),
             test::contains_text("Entry 70 is committed. The state machine has reached entry 69.\n"));
  CHECK_THAT(text(LogIndex{71}), test::contains_text("n1 does not know whether entry 71 is committed.\n"));
  CHECK_THAT(text(LogIndex{72}), test::contains_text("Entry 72 does not exist on n1. Its log ends with entry 71.\n"));
  lead();
  status.progress[0].match = {70};
  CHECK_THAT(text(LogIndex{71}),
             test::contains_text("Entry 71 is not committed yet, because a majority must write it to disk first. "
                                 "Followers that have done so: n3.\n"));
}

TEST_CASE_METHOD(Explained, "nodes without names are shown by their numbers") {
  status.leader = NodeId{2};
  CHECK(admin::explain(status, admin::Labels(nullptr), {}) == "node 2 leads in term 5.\n");
}

TEST_CASE_METHOD(Explained, "a node that repairs its data says what it waits for and what helps") {
  status.repair = "entry 7 is damaged";
  CHECK(text() == line("n1 repairs its data: entry 7 is damaged", ProblemKind::repairing));
}

TEST_CASE_METHOD(Explained, "a node that abstains says why") {
  status.abstention = "it lost entry 9";
  status.leader = id("n2");
  CHECK(text() == line("n1 abstains: it lost entry 9", ProblemKind::abstains) + "n2 leads in term 5.\n");
}

TEST_CASE_METHOD(Explained, "a node whose options could found a second cluster names the setting against it") {
  status.leader = id("n2");
  status.founding_risk = "it would found a cluster";
  CHECK(text() ==
        "n1 has risky settings: it would found a cluster. A kvserver needs KV_CLUSTER_STATE=existing at its next "
        "start.\nn2 leads in term 5.\n");
}
