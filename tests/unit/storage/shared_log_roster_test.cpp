// The roster of the shared log has each acknowledged vote, or the log refuses to be salvaged.
#include "shared_log_survivors.hpp"

#include "support/joint_entry.hpp"
#include "support/slow_build.hpp"

namespace libraft::test::shared_logs {

TEST_CASE("the roster of a shared log has each vote and each removal") {
  Survivors groups;
  for (const std::uint64_t group : {1u, 2u, 3u, 4u}) {
    groups.run(group, Do().format());
    groups.run(group, Do().memo(std::string(2000, 'm')));
  }
  for (std::uint64_t term = 1; term <= (kIsSlowBuild ? 30 : 120); ++term) {
    INFO("term " << term);
    const std::uint64_t group = 1 + term % 3;
    const testkit::StorageCommand vote = Do().hard_state(term, NodeId{group});
    if (term == 3) REQUIRE(!groups.remove(4));
    groups.run(group, vote);
    const testkit::DiskImage voted = groups.disk.image();
    Survivors copy;
    copy.close();
    copy.models = groups.models;
    copy.disk.restore(voted);
    copy.disk.crash(0);
    for (const std::string& path : copy.segments()) copy.disk.erase(path);
    // Either copy is enough.
    for (const std::string& path : copy.paths_with(term % 2 == 0 ? ".1" : ".2"))
      copy.disk.overwrite(path, 50, "damage");
    copy.open();
    copy.examine();
  }
  CHECK(groups.paths_with(".1").size() == 2);
  CHECK(!groups.disk.contents("data/roster.1.1"));
}

TEST_CASE("the roster of a shared log has each acknowledged change of the voters") {
  Survivors groups;
  groups.begin_with_votes();
  groups.run(1, Do().entry(joint_entry({{2}, {1}})));
  groups.crash(0);
  for (const std::string& path : groups.segments()) groups.disk.erase(path);
  groups.open();
  const std::vector<IndexRange> both{{{1}, {2}}};
  CHECK(groups.examine().unreadable.at(1) == both);
}

TEST_CASE("a crash while the shared log writes its roster leaves one with each acknowledged vote") {
  Survivors groups;
  groups.run(1, Do().format());
  groups.run(1, Do().memo(std::string(9000, 'm')));
  groups.close();
  const testkit::DiskImage before = groups.disk.image();
  bool is_done = false;
  for (std::uint64_t call = 1; !is_done; ++call) {
    INFO("call " << call);
    groups.close();
    groups.disk.restore(before);
    groups.open();
    Storage& storage = groups[1];
    groups.disk.power_off_at(groups.disk.calls() + call);
    std::uint64_t term = 0;
    while (term < 3 && !perform(storage, Do().hard_state(term + 1, NodeId{1}))) ++term;  // two appends, and new files
    is_done = !groups.disk.power_is_off();
    groups.crash(call % 3 == 2 ? call : call % 3);
    for (const std::string& path : groups.segments()) groups.disk.erase(path);
    groups.open();
    REQUIRE(groups[1].open().value()->hard_state.term >= Term{term});
  }
}

TEST_CASE("the scrub of the shared log replaces a damaged roster") {
  Survivors groups;
  groups.begin_with_votes();
  groups.run(1, Do().memo("large" + std::string(4000, 'm')));
  groups.run(1, Do().idle());
  groups.disk.overwrite("data/roster.1.1", 100, "damage");
  for (int i = 0; i < 2; ++i) REQUIRE(groups[1].scrub(1u << 20));
  groups.run(1, Do().idle());
  CHECK(!groups.disk.contents("data/roster.1.1"));
  groups.crash(0);
  REQUIRE(groups.disk.erase("data/roster.2.2"));
  groups.damage(text_of(1, 1));
  const testkit::DiskImage damaged = groups.disk.image();
  groups.survive(damaged);

  groups.disk.overwrite("data/roster.2.1", 100, "damage");
  groups.require_refusal("data/roster.2.*: both copies are damaged or missing");
}

TEST_CASE("a salvaged shared log makes a write durable whose sync had failed") {
  Survivors groups;
  groups.begin_with_votes();
  groups.damage(text_of(2, 1));
  groups.disk.fail_next(testkit::FileCall::sync, errc::io_error);
  REQUIRE(groups.attempt(1, Do().entry(testkit::sample_entry(2, 2, "only in the cache"))) == errc::io_error);
  groups.close();

  groups.open();
  REQUIRE(groups[1].read(LogIndex{2}, LogIndex{2}, 1000));
  groups.crash(0);
  groups.open();
  const auto entries = groups[1].read(LogIndex{2}, LogIndex{2}, 1000);
  REQUIRE(entries);
  CHECK(entries->at(0).data.view() == "only in the cache");
}

TEST_CASE("an inspection names a damaged roster, and a roster alone is no new log") {
  Survivors groups;
  groups.begin_with_votes();
  groups.run(1, Do().memo(std::string(4000, 'm')));
  groups.close();
  std::string reason;
  CHECK(inspect_shared_log(groups.disk, "data", reason).value().remarks.empty());
  groups.disk.overwrite("data/roster.1.2", 100, "damage");
  CHECK(inspect_shared_log(groups.disk, "data", reason).value().remarks ==
        "data/roster.1.2: the file is damaged or missing. A start replaces it.");

  for (const std::string& path : groups.segments()) groups.disk.erase(path);
  for (const std::string& path : kMarkPaths) groups.disk.erase(path);
  groups.require_refusal("both copies are damaged or missing");
}

TEST_CASE("a shared log without room for its roster votes, and trusts no outdated roster") {
  Survivors groups;
  groups.begin_with_votes();
  groups.run(1, Do().memo(std::string(4000, 'm')));
  groups.disk.set_full();
  groups.run(1, Do().hard_state(3, NodeId{3}));
  const bool has_room_again = GENERATE(false, true);
  if (has_room_again) {
    groups.disk.set_bytes_max(testkit::FaultFileSystem::kUnlimited);
    groups.run(1, Do().idle());
  }
  groups.crash(0);
  groups.damage(text_of(1, 1));
  if (has_room_again) {
    groups.survive(groups.disk.image());
  } else {
    groups.require_refusal("The superblock has no manifest");
  }
}

TEST_CASE("a salvaged shared log keeps its roster on a full disk, and refuses a vote for which that has no room") {
  Survivors groups;
  groups.begin_with_votes();
  groups.crash(0);
  groups.damage(text_of(2, 1));  // it keeps the damaged file until its group is repaired
  groups.open();
  groups.append(1, 2);
  groups.disk.set_full();
  groups.run(1, Do().hard_state(3, NodeId{3}));
  groups.run(1, Do().memo(std::string(4000, 'm')));
  groups.run(1, Do().idle());
  CHECK(perform(groups[1], Do().hard_state(4, NodeId{3})) == errc::no_space);
  CHECK(!groups.mark().appendix.empty());
  groups.disk.set_bytes_max(testkit::FaultFileSystem::kUnlimited);
  if (GENERATE(false, true)) groups.run(1, Do().hard_state(4, NodeId{3}));
  groups.crash(0);
  groups.open();
  CHECK(groups.examine().unreadable.size() == 1);
}

TEST_CASE("a vote waits for space if a superblock of a shared log was cut or deleted") {
  Survivors groups;
  groups.run(1, Do().format());
  groups.append(1, 1);
  const bool is_cut = GENERATE(false, true);
  for (const std::string& path : groups.disk.paths()) {
    if (!path.ends_with("/mark.1")) continue;
    REQUIRE(!(is_cut ? groups.disk.open(path, OpenMode::write).value()->truncate(1) : groups.disk.remove(path)));
  }
  groups.disk.set_full();
  CHECK(perform(groups[1], Do().hard_state(4, NodeId{3})) == errc::no_space);
  groups.disk.set_bytes_max(testkit::FaultFileSystem::kUnlimited);
  groups.run(1, Do().hard_state(4, NodeId{3}));
  groups.verify_after_crash();
}

TEST_CASE("the roster of a shared log on a full disk takes the room of its old files") {
  Survivors groups;
  groups.run(1, Do().format());
  groups.run(1, Do().memo(std::string(5000, 'm')));
  groups.run(1, Do().idle());  // writes the files of the roster
  groups.append(1, 1);
  groups.disk.set_full();
  for (std::uint64_t term = 1; term <= 10; ++term) {
    groups.run(1, Do().hard_state(term, NodeId{3}));
    CHECK(!groups.mark().appendix.empty());
  }
  CHECK(!groups.disk.contents("data/roster.1.1"));
}

TEST_CASE("a shared log whose mark has no roster opens and gets one") {
  Survivors groups;
  groups.begin_with_votes();
  groups.close();
  storage::Superblock older = groups.mark();
  older.appendix.clear();
  for (const std::string& path : kMarkPaths)
    groups.disk.put(path, storage::encode_superblock_file({99, older, std::nullopt}));
  const testkit::DiskImage whole = groups.disk.image();
  groups.damage(text_of(1, 1));
  groups.require_refusal("The superblock has no manifest");

  groups.disk.restore(whole);
  groups.open();
  groups.verify();
  groups.crash(0);
  groups.damage(text_of(1, 1));
  groups.survive(whole);
}

TEST_CASE("a shared log is not salvaged from the segments of another log") {
  Survivors other;
  other.run(1, Do().format());
  for (int i = 0; i < 10; ++i) other.append(1, 1);
  Survivors groups;
  groups.begin_with_votes();
  groups.close();
  const std::string path = groups.segments().at(0);
  groups.disk.put(path, *other.disk.contents(path));
  groups.require_refusal("the record belongs to another log than the superblock");
}

}  // namespace libraft::test::shared_logs
