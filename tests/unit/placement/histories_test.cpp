// The rules that order the histories of a group, choose a survivor, and decide the fate of a replica.
#include "base/descent.hpp"
#include "host/data/set_aside_record.hpp"
#include "placement/map/map_codec.hpp"
#include "placement/survivors.hpp"
#include "placement/verdict.hpp"
#include "support/catch.hpp"

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::placement {
namespace {

using base::Descent;
using Shown = host_rpc::Surveyed;

constexpr Incarnation kFirstHistory{0x1234'5678'9abc'def0};

Incarnation recovery_of(Incarnation parent, std::uint64_t random) {
  return base::child_of(parent, Descent::recovery, {random << 32});
}

/// Group 1 runs on the hosts 1 to 3.
struct MappedGroup {
  MappedGroup() {
    for (std::uint64_t id = 1; id <= 3; ++id) map.hosts[{id}] = {"host"};
    map.groups.put({1}, {.state = GroupEntry::State::running,
                         .factor = 3,
                         .members = {{{1}, {2}, {3}}},
                         .founder = kFirstHistory,
                         .seen_at = {10}});
  }

  [[nodiscard]] const GroupEntry& entry() const { return *map.find(GroupId{1}); }
  template <class Field>
  void set(Field GroupEntry::*field, std::type_identity_t<Field> value) {
    GroupEntry changed = entry();
    changed.*field = std::move(value);
    map.groups.put({1}, std::move(changed));
  }
  Shown& show(std::uint64_t host, std::uint64_t last, Shown::Condition condition = Shown::Condition::intact) {
    return findings.replicas[{host}].emplace_back(Shown{{1}, condition, kFirstHistory, {{last}, {2}}});
  }
  [[nodiscard]] std::vector<Choice> choices() const {
    std::set<GroupId> healthy;
    return choose_survivors(findings, healthy);
  }
  /// Judges a replica of host 1 with three voters.
  [[nodiscard]] Fate fate_of(Incarnation founder) {
    SeenReplica seen{{}, founder};
    seen.status.identity.node = {1};
    seen.status.state = NodeState::running;
    seen.status.log_last = {{20}, {2}};
    seen.status.configuration.voters = {{{1}, "a"}, {{2}, "b"}, {{3}, "c"}};
    return verdict_on(facts_of(seen, &entry(), map)).fate;
  }

  ClusterMap map;
  Findings findings{{}, &map};
};

}  // namespace

TEST_CASE("a recovery supersedes only its parent, and a restored copy nothing") {
  const Incarnation child = recovery_of(kFirstHistory, 1);
  CHECK(base::supersedes(child, kFirstHistory));
  CHECK(!base::supersedes(kFirstHistory, child));
  CHECK(!base::supersedes(recovery_of(kFirstHistory, 2), child));
  CHECK(!base::supersedes(base::child_of(kFirstHistory, Descent::restore, {7}), kFirstHistory));
}

TEST_CASE_METHOD(MappedGroup, "the map takes one recovery of a history, and no report of another history") {
  const Incarnation first = recovery_of(kFirstHistory, 1);
  const Incarnation second = recovery_of(kFirstHistory, 2);
  map.apply(ReplaceGroup{{1}, kFirstHistory, first, {1}}, {20});
  map.apply(ReplaceGroup{{1}, kFirstHistory, second, {2}}, {21});
  map.apply(ReportGroup{{1}, {{{2}, "b"}}, {}, second, {std::uint64_t{1} << 50}, {}}, {22});
  CHECK(entry().founder == first);
  CHECK(entry().members.voters == std::vector<NodeId>{{1}});
  CHECK(decode_map(encode_map(map)).value() == map);
}

TEST_CASE_METHOD(MappedGroup, "a host deletes a replica only if its own history has removed it or was deleted") {
  const Incarnation other = base::child_of(kFirstHistory, Descent::restore, {7});
  CHECK(fate_of(kFirstHistory) == Fate::stays);
  CHECK(fate_of(other) == Fate::set_aside);
  SECTION("after a move") {
    set(&GroupEntry::members, {{{2}, {3}, {4}}});
    set(&GroupEntry::leavers, {{1}});
    CHECK(fate_of(kFirstHistory) == Fate::deleted);
    CHECK(fate_of(other) == Fate::set_aside);
  }
  SECTION("after a deletion") {
    map.apply(DeleteGroup{{1}}, {20});
    CHECK(fate_of(kFirstHistory) == Fate::deleted);
    CHECK(fate_of(other) == Fate::set_aside);
  }
  SECTION("after a recovery") {
    map.apply(ReplaceGroup{{1}, kFirstHistory, recovery_of(kFirstHistory, 1), {2}}, {20});
    CHECK(fate_of(kFirstHistory) == Fate::set_aside);
    CHECK(fate_of(recovery_of(kFirstHistory, 2)) == Fate::set_aside);
  }
}

TEST_CASE_METHOD(MappedGroup,
                 "the survivor has the newest log that is known, and only a group without a quorum gets one") {
  using Condition = Shown::Condition;
  show(1, 5);
  SECTION("also if it is set aside") {
    show(2, 9, Condition::set_aside);
    show(3, 12, Condition::forked);
    CHECK(choices().at(0).survivor == NodeId{2});
  }
  SECTION("not while a log is unknown") {
    show(2, 0, GENERATE(Condition::starting, Condition::unreadable));
    CHECK(choices().at(0).survivor == NodeId{});
  }
  SECTION("not if any host shows a quorum") {
    findings.only_survivor = {1};
    show(2, 9).has_quorum = true;
    CHECK(choices().empty());
  }
  SECTION("not between unrelated histories") {
    findings.map = nullptr;
    show(2, 9).founder = {5};
    CHECK(choices().at(0).kind == Choice::Kind::refused);
  }
}

TEST_CASE_METHOD(MappedGroup, "a plan names a copy that it cannot compare with the survivor") {
  using Condition = Shown::Condition;
  show(1, 5);
  show(2, 4, Condition::set_aside);
  CHECK(choices().at(0).reason == "It has the newest log.");
  if (GENERATE(false, true)) findings.map = nullptr;
  SECTION("of another history") {
    show(3, 9, Condition::set_aside).founder = {5};
  }
  SECTION("that has forked") {
    show(3, 9, Condition::forked);
  }
  CHECK(choices().at(0).survivor == NodeId{1});
  CHECK(choices().at(0).reason ==
        "It has the newest log. Host 3 has a diverged copy, which may have writes that the survivor lacks.");
}

TEST_CASE_METHOD(MappedGroup, "a recovery is under way only while its host can end it") {
  const Incarnation first = recovery_of(kFirstHistory, 1);
  map.apply(ReplaceGroup{{1}, kFirstHistory, first, {1}}, {20});
  Shown& shown = show(1, 5);
  CHECK(choices().at(0).kind == Choice::Kind::under_way);
  SECTION("not if the new history is damaged") {
    shown.founder = first;
    CHECK(choices().at(0).kind == Choice::Kind::under_way);
    shown.condition = Shown::Condition::damaged;
  }
  SECTION("not if the host lacks the parent") {
    map.apply(ReplaceGroup{{1}, first, recovery_of(first, 2), {1}}, {21});
  }
  CHECK(choices().at(0).kind == Choice::Kind::survivor);
}

TEST_CASE_METHOD(MappedGroup, "a map that has missed a step of a growing group keeps its number of voters") {
  set(&GroupEntry::members, {{{1}}});
  map.apply(ReportGroup{{1}, {{{1}, "a"}, {{2}, "b"}}, {}, kFirstHistory, {11}, {}}, {20});
  CHECK(entry().factor == 3);
  map.apply(ReportGroup{{1}, {{{1}, "a"}}, {}, kFirstHistory, {12}, {}}, {21});
  CHECK(entry().factor == 1);
}

TEST_CASE_METHOD(MappedGroup, "a plan chooses no survivor that lacks the room or the snapshots, and says so") {
  show(1, 9).problem = "it has no room";
  show(2, 5);
  CHECK(choices().at(0).survivor == NodeId{});
  CHECK(choices().at(0).reason.find("it has no room") != std::string::npos);
}

TEST_CASE_METHOD(MappedGroup, "a replica is redundant only if it is a prefix of the log that was recovered") {
  const LogId last{{9}, {2}};
  const Incarnation child = recovery_of(kFirstHistory, 1);
  CHECK(!is_redundant(kFirstHistory, last, entry()));
  set(&GroupEntry::founder, child);
  set(&GroupEntry::branch, {kFirstHistory, last});
  CHECK(is_redundant(kFirstHistory, last, entry()));
  CHECK(is_redundant(kFirstHistory, {{8}, {2}}, entry()));
  CHECK(!is_redundant(kFirstHistory, {{10}, {2}}, entry()));
  CHECK(!is_redundant(kFirstHistory, {{8}, {1}}, entry()));
  CHECK(!is_redundant({5}, last, entry()));
  CHECK(decode_map(encode_map(map)).value() == map);
}

TEST_CASE("the commands and the record of a recovery keep their encoding") {
  const std::vector<Command> commands{ReplaceGroup{{7}, {1}, {2}, {3}, 4, 5}, NoteRecovery{{1}, {2}, true}};
  const std::string one("\x01\0\0\0\0\0\0\0", 8);
  const std::string two("\x02\0\0\0\0\0\0\0", 8);
  const std::string four("\x04\0\0\0\0\0\0\0", 8);
  CHECK(encode_commands(commands).view() ==
        "\x01\x02\x0e\x07\x03\x05" + one + two + four + "\x0f" + one + two + "\x01");

  const hosting::SetAsideRecord record{{7}, hosting::SetAsideRecord::Step::kept, 3, {1}, {2}, {{5}, {6}}, true};
  std::string bytes = hosting::encode_record(record);
  CHECK(bytes.substr(0, bytes.size() - 8) == "\x01\x02\x07\x03\x05\x06" + one + two + one.substr(0, 5));
  CHECK(hosting::decode_record(bytes) == record);
  bytes[2] = '\x08';
  CHECK(!hosting::decode_record(bytes));
}

}  // namespace libraft::placement
