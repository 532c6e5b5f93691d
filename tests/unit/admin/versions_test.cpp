// The versions of the cluster and its members in the admin endpoints.
#include "admin/diagnosis.hpp"
#include "admin/explain.hpp"
#include "admin/metrics_text.hpp"
#include "cluster_status.hpp"
#include "support/catch.hpp"

#include <string>

namespace libraft::test {
namespace {

/// n1 leads. n1 and n2 have the new release, and n3 has the old one.
struct MixedReleases : ClusterStatus {
  MixedReleases() {
    lead();
    status.versions = status.configuration.versions = {9};
    status.own_versions = {{10, 1}, 10};
    status.progress.at(0).versions = status.own_versions;
    status.progress.at(1).versions = MemberVersions{{9}, 9};
  }
  [[nodiscard]] std::string explanation() const {
    return admin::Diagnosis(status, {}, labels).lines() + admin::explain(status, labels, std::nullopt);
  }
};

}  // namespace

TEST_CASE_METHOD(MixedReleases, "the explanation names each member that keeps the version from rising") {
  status.version_hold = "its settings say so";
  CHECK(explanation() ==
        "n1 keeps the cluster at version 9: it holds it back, because its settings say so. The version rises when all "
        "members support and allow it.\n"
        "n1 reports that n3 keeps the cluster at version 9: it supports only version 9. The version rises when all "
        "members support and allow it.\n"
        "n1 leads in term 5.\n"
        "3 of 3 voters are available. 1 of them may fail.\n");
}

TEST_CASE_METHOD(MixedReleases, "the explanation names both versions of a member that is too old") {
  status.versions = status.configuration.versions = {10, 1};
  status.progress.at(1).availability = Availability::too_old;
  CHECK(explanation() ==
        "n1 reports that n3 is refused: it supports only version 9, and the cluster has version 10. Upgrade it, remove "
        "it, or cancel the change that adds it.\n"
        "n1 leads in term 5.\n"
        "2 of 3 voters are available. If one of them fails, the cluster stops serving requests.\n");
}

TEST_CASE_METHOD(MixedReleases, "the explanation names the step for a member of a release before 0.13.0") {
  status.progress.at(1).versions = MemberVersions{{8}, 8};
  status.progress.at(1).availability = Availability::too_old;
  CHECK_THAT(explanation(),
             contains_text(" n3 is refused: it supports only version 8, as a release before 0.13.0 does. "
                           "Stop all nodes of that release, and upgrade them together."));
}

TEST_CASE_METHOD(ClusterStatus, "a follower below the floor explains why its commands wait") {
  status.leader = id("n2");
  status.versions.cluster = GENERATE(8u, 9u);
  const bool waits =
      admin::explain(status, labels, std::nullopt)
          .contains(
              "n1 takes no commands until the cluster has version 9. If that does not happen, upgrade the leader.\n");
  CHECK(waits == (status.versions.cluster == 8));
}

TEST_CASE_METHOD(MixedReleases, "the metrics have the versions of the cluster and of each member") {
  const std::string text = admin::metrics_text(status, {}, labels);
  for (const std::string line :
       {"cluster_version 9", "state_machine_version 0", "newest_cluster_version 10", "newest_state_machine_version 1",
        "holds_versions 0", "follower_newest_cluster_version{follower=\"n2\"} 10",
        "follower_newest_cluster_version{follower=\"n3\"} 9"}) {
    INFO(line);
    CHECK(text.find("\nlibraft_" + line + "\n") != std::string::npos);
  }
}

}  // namespace libraft::test
