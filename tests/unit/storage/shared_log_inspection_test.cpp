// inspect_shared_log() reports what a start would find.
#include "shared_log_fixture.hpp"

namespace libraft::test::shared_logs {

TEST_CASE("the inspection of a shared log lists its groups and their damage, and changes nothing") {
  Groups groups;
  groups.open();
  for (const std::uint64_t group : {3u, 1u, 2u}) {
    groups.run(group, Do().format());
    groups.run(group,
               Do().hard_state(2, NodeId{group}).entry(testkit::sample_entry(1, 1, "of " + std::to_string(group))));
  }
  groups.run(2, Do().snapshot(1, 1, "the state"));
  groups.close();
  std::string reason;
  const InspectedLog whole = inspect_shared_log(groups.disk, "data", reason).value();
  CHECK(!whole.is_damaged);
  CHECK(whole.remarks.empty());
  REQUIRE(whole.groups.size() == 3);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    InspectedGroup group = whole.groups[id - 1];
    group.state.log_bytes = 1;
    CHECK(group.id == GroupId{id});
    CHECK(group.state == groups.models[id].expected().recovered);
    CHECK(group.damage.empty());
  }

  const std::string segment = groups.damage("of 1");
  const std::string snapshot = groups.damage("the state");
  const testkit::DiskDigest before = groups.disk.digest();
  const InspectedLog damaged = inspect_shared_log(groups.disk, "data", reason).value();
  CHECK(damaged.is_damaged);
  CHECK(mentions(damaged.remarks, segment + ": byte "));
  CHECK(mentions(damaged.groups.at(0).damage, "entry 1 of group 1"));
  CHECK(mentions(damaged.groups.at(1).damage, snapshot));
  CHECK(damaged.groups.at(2).damage.empty());
  CHECK(groups.disk.digest() == before);

  for (const char* const path : {"data/mark.1", "data/mark.2"}) groups.disk.erase(path);
  CHECK(inspect_shared_log(groups.disk, "data", reason).error() == errc::corrupt_data);
  CHECK(mentions(reason, "both copies are damaged or missing"));
}

}  // namespace libraft::test::shared_logs
