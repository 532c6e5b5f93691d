// VersionCheck on steps of a leader that the test makes up.
#include "checks/version_check.hpp"
#include "support/catch.hpp"
#include "unit/testkit/checks_stage.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace libraft::test::version_rules {
namespace {

constexpr std::uint32_t kBelowFloor = kOldestClusterVersion - 1;

/// Node 1 leads three voters in term 2. Its log has one configuration with `version`, or is empty.
class SilentCluster {
 public:
  explicit SilentCluster(std::uint32_t version = kUnsetClusterVersion) {
    CoreStart start;
    start.versions = {{kNewestClusterVersion, 0}, kNewestClusterVersion};
    last_ = version == kUnsetClusterVersion ? 0 : 1;
    start.recovered.configurations = {{{{last_}, {last_}}, members(version)}};
    check_.on_core_started(kOne, {}, start, {});
  }

  /// These return the broken rule, or an empty string.
  std::string append_command() { return append(Stage::entry(++last_, 2, "x")); }
  std::string append_version(std::uint32_t version) { return append(Stage::members(++last_, 2, members(version))); }

 private:
  static Configuration members(std::uint32_t version) {
    Configuration members;
    members.voters = {{kOne, "a"}, {kTwo, "b"}, {kThree, "c"}};
    members.versions.cluster = version;
    return members;
  }
  std::string append(const Entry& entry) {
    CoreStatus status;
    status.role = Role::leader;
    status.term = {2};
    Effects effects;
    effects.persist.emplace().entries = Entries(std::vector{entry});
    check_.on_core_step(kOne, {Event(), effects, status, status});
    const auto& broken = ledger_.verdicts.first();
    return broken ? broken->invariant : std::string();
  }

  testkit::Ledger ledger_;
  testkit::VersionCheck check_{ledger_};
  std::uint64_t last_ = 0;
};

}  // namespace

TEST_CASE("iV6: on old data, a leader appends the rise to the floor before any command or other configuration") {
  CHECK(SilentCluster(kBelowFloor).append_command() == "iV6");
  CHECK(SilentCluster(kBelowFloor).append_version(kBelowFloor) == "iV6");
  SilentCluster risen(kBelowFloor);
  CHECK(risen.append_version(kOldestClusterVersion).empty());
  CHECK(risen.append_command().empty());
}

TEST_CASE("iV1: silent members keep a cluster from rising above the floor") {
  CHECK(SilentCluster(kBelowFloor).append_version(kNewestClusterVersion) == "iV1");
  CHECK(SilentCluster(kOldestClusterVersion).append_version(kNewestClusterVersion) == "iV1");
}

TEST_CASE("iV5: a cluster with silent members begins exactly at the floor") {
  CHECK(SilentCluster().append_version(kBelowFloor) == "iV5");
  CHECK(SilentCluster().append_version(kOldestClusterVersion).empty());
  CHECK(SilentCluster().append_version(kNewestClusterVersion) == "iV5");
}

}  // namespace libraft::test::version_rules
