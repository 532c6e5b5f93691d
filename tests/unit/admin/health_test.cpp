#include "admin/health.hpp"

#include "cluster_status.hpp"
#include "support/catch.hpp"

using namespace libraft;

namespace {

std::string problems(const std::vector<admin::Check>& checks) {
  std::string text;
  for (const admin::Check& check : checks) {
    if (!check.problem.empty()) text += check.name + ": " + check.problem + "\n";
  }
  return text;
}

}  // namespace

TEST_CASE_METHOD(test::ClusterStatus, "only a failed node is not alive") {
  CHECK(problems(admin::live_checks(status)).empty());
  status.state = NodeState::failed;
  status.failure = Failure{{}, "the disk is broken"};
  CHECK(problems(admin::live_checks(status)) == "node: it has failed: the disk is broken\n");
}

TEST_CASE_METHOD(test::ClusterStatus, "a node is ready if it runs, belongs to the cluster and knows the leader") {
  CHECK(problems(admin::ready_checks(status)) == "leader: it knows no leader\n");
  status.leader = id("n2");
  CHECK(problems(admin::ready_checks(status)).empty());
  status.is_removed = true;
  CHECK(problems(admin::ready_checks(status)) == "member: it is no member, because the cluster has removed it\n");
  status.state = NodeState::starting;
  CHECK(problems(admin::ready_checks(status)) == "node: it is starting\n");
}

TEST_CASE_METHOD(test::ClusterStatus, "a node whose protocol thread is stuck is neither alive nor ready") {
  status.leader = id("n2");
  status.is_stuck = true;
  CHECK(problems(admin::live_checks(status)) == "node: it is stuck: its protocol thread does not run\n");
  CHECK(problems(admin::ready_checks(status)) == "node: it is stuck: its protocol thread does not run\n");
}

TEST_CASE_METHOD(test::ClusterStatus, "a node that repairs its data is alive but not ready") {
  status.leader = id("n2");
  status.repair = "entry 7 is damaged";
  CHECK(problems(admin::live_checks(status)).empty());
  CHECK(problems(admin::ready_checks(status)) == "storage: it repairs its data: entry 7 is damaged\n");
}
