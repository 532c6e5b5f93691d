#include "admin/node_json.hpp"

#include "admin/diagnosis.hpp"
#include "cluster_status.hpp"
#include "support/catch.hpp"

#include <libraft/admin/admin_pages.hpp>

using namespace libraft;

namespace {

struct Described : test::ClusterStatus {
  static std::string url_of(const Peer& peer) { return "http://" + peer.address; }
  std::string json() const {
    Metrics metrics;
    metrics.snapshots_installed = 2;
    return admin::status_json(status, metrics, labels, url_of);
  }
};

}  // namespace

TEST_CASE_METHOD(Described, "the status of a follower contains log, term and peers, but no progress") {
  status.voted_for = status.leader = id("n2");
  CHECK(json() ==
        R"({"nodeId":"n1","node":")" + admin::hex_text(id("n1").value) +
            R"(","state":"follower","term":5,"leaderId":"n2","votedFor":"n2","commitIndex":70,)"
            R"("lastApplied":69,"logLen":21,"lastLogIndex":71,"lastLogTerm":5,"logBaseIndex":50,)"
            R"("logBaseTerm":3,"snapshotIndex":60,"snapshotsInstalled":2,"clusterVersion":10,)"
            R"("stateMachineVersion":0,"newestClusterVersion":10,"newestStateMachineVersion":0,)"
            R"("holdsVersions":false,"peers":[)"
            R"({"id":"n2","node":")" +
            admin::hex_text(id("n2").value) +
            R"(","raftUrl":"http://n2:7000","clientUrl":"http://n2:8080"},{"id":"n3","node":")" +
            admin::hex_text(id("n3").value) +
            R"(","raftUrl":"http://n3:7000","clientUrl":""}],"progress":[],"cluster":"00000000000000c1","release":")" +
            std::string(admin::release()) + R"(","problems":[]})");
}

TEST_CASE_METHOD(Described, "the status of a leader contains the progress of each peer") {
  lead();
  status.progress[1] = {id("n3"), ProgressState::probe, {0}, {51}, false, {}, {}, {}};
  CHECK_THAT(json(), test::contains_text(R"("state":"leader","term":5,"leaderId":"n1","votedFor":"")"));
  CHECK_THAT(json(), test::contains_text(R"("nextIndex":{"n2":72,"n3":51},"matchIndex":{"n2":71,"n3":0},)"
                                         R"("roundTripMicros":{"n2":350},"mayFail":0,"peers":)"));
  CHECK_THAT(json(), test::contains_text(R"("clientUrl":"http://n2:8080","answers":true})"));
  CHECK_THAT(json(), test::contains_text(R"("clientUrl":"","answers":false,)"
                                         R"("availability":"silent","problem":"does not answer"})"));
}

TEST_CASE_METHOD(Described, "a leader counts how many voters may fail, and during a change the smaller number") {
  lead();
  CHECK_THAT(json(), test::contains_text(R"("mayFail":1)"));
  status.configuration.outgoing_voters = {status.configuration.voters.front()};
  CHECK_THAT(json(), test::contains_text(R"("mayFail":0)"));
}

TEST_CASE_METHOD(Described, "the status of a failed node contains the reason") {
  status.failure = Failure{{}, "the disk is broken"};
  CHECK_THAT(json(), test::contains_text(R"("failure":"the disk is broken")"));
}

TEST_CASE_METHOD(Described, "the status contains a repair, an abstention and a founding risk") {
  status.repair = "entry 7 is damaged";
  status.abstention = "it lost entry 9";
  status.founding_risk = "it would found a cluster";
  CHECK_THAT(json(), test::contains_text(R"("repair":"entry 7 is damaged","abstention":"it lost entry 9",)"
                                         R"("foundingRisk":"it would found a cluster")"));
}

TEST_CASE("the role is one of three words") {
  CHECK(role_word(Role::leader) == "leader");
  CHECK(role_word(Role::follower) == "follower");
  CHECK(role_word(Role::candidate) == "candidate");
  CHECK(role_word(Role::pre_candidate) == "candidate");
}

TEST_CASE_METHOD(Described, "the members are listed with their roles and their present URLs") {
  status.configuration.learners = {{id("n3"), "n3:7000"}};
  status.configuration.voters.pop_back();
  status.moved = {{id("n3"), "n3:7777"}};
  names.learn(id("n3"), "third", "");
  CHECK(admin::members_json(status, labels, url_of) ==
        R"({"ok":true,"members":[)"
        R"({"id":"n1","role":"voter","raftUrl":"http://n1:7000","clientUrl":"","name":"n1"},)"
        R"({"id":"n2","role":"voter","raftUrl":"http://n2:7000","clientUrl":"http://n2:8080","name":"n2"},)"
        R"({"id":"third","role":"learner","raftUrl":"http://n3:7777","clientUrl":"","name":"n3"}],)"
        R"("changing":false,"cluster":"00000000000000c1","node":")" +
            admin::hex_text(id("n1").value) + "\"}");
}

TEST_CASE_METHOD(Described, "the members name the founder once it is committed, and what a change does to the voters") {
  Configuration& members = status.configuration;
  members.founder = {0xf0};
  members.goal = Membership{{members.voters[0], members.voters[2], {id("n2b"), ""}}, {}};
  names.add(id("n2b"), "n2b");
  CHECK_THAT(admin::members_json(status, labels, url_of),
             test::contains_text(R"("changing":true,"newVoters":["n2b"],"leavingVoters":["n2"],)"
                                 R"("cluster":"00000000000000c1","founder":"00000000000000f0",)"));
  status.configuration_at = {{71}, {5}};
  CHECK(admin::members_json(status, labels, url_of).find("founder") == std::string::npos);
}

TEST_CASE_METHOD(Described, "who asks a follower for a change is sent to the pages of the leader") {
  status.leader = id("n2");
  CHECK(admin::not_leader_json(status, labels, url_of) ==
        R"({"ok":false,"error":"not_leader","message":"not leader","leaderId":"n2","leader":"http://n2:8080",)"
        R"("leaderRaftUrl":"http://n2:7000"})");
}
