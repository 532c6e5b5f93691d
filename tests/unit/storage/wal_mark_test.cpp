// The mark of the durable storage: the log knows where it ended. Also files that are deleted while they are in use.
#include "base/digest.hpp"
#include "base/little_endian.hpp"
#include "support/joint_entry.hpp"
#include "support/temporary_directory.hpp"
#include "wal_fixture.hpp"

#include <filesystem>
#include <stdexcept>

namespace libraft::test {

using Catch::Matchers::Equals;
using Catch::Matchers::StartsWith;
using testkit::Do;
using testkit::FileCall;

TEST_CASE("a log that ends before its mark is damaged") {
  WalBench wal;
  wal.run(Do().entries(1, 3, 1));
  wal.run(Do().entries(4, 6, 1));
  SECTION("after a clean stop") {
    wal.storage->close();
  }
  SECTION("after an idle time") {
    REQUIRE_FALSE(wal.storage->tend());
    REQUIRE_FALSE(wal.storage->tend());
    wal.crash();
  }
  const RecordPlace fourth = wal.entry_places().at(4);
  wal.disk.overwrite(fourth.path, fourth.offset, std::string(4096, '\0'));
  const auto before = wal.disk.digest();
  CHECK(wal.storage->open().error() == errc::corrupt_data);
  CHECK_THAT(wal.storage->error_detail(), StartsWith(fourth.path + ": byte " + std::to_string(fourth.offset)));
  CHECK(wal.salvage().damage().unreadable == std::vector<IndexRange>{{{4}, {6}}});
  wal.storage->close();
  CHECK(wal.disk.digest() == before);
}

TEST_CASE("behind the mark, a damaged record before later writes is not taken for the end of the log") {
  WalBench wal;
  for (std::uint64_t index = 1; index <= 4; ++index) wal.run(Do().entries(index, index, 1));
  wal.crash();
  wal.flip(wal.entry_places().at(2));
  CHECK(wal.storage->open().error() == errc::corrupt_data);
}

TEST_CASE("a deleted newest segment is noticed, and so are all segments") {
  WalBench wal;
  for (std::uint64_t index = 1; index <= 2; ++index) wal.run(Do().entry(large_entry(index, 1)));
  wal.crash();
  wal.remove(segment_path(2));
  CHECK(wal.storage->open().error() == errc::corrupt_data);
  CHECK(wal.storage->error_detail() ==
        segment_path(2) + ": the file is missing. The log had reached entry 2 of term 1");
  wal.remove(segment_path(1));
  CHECK(wal.storage->open().error() == errc::corrupt_data);
  CHECK(wal.storage->error_detail() == "data: the log files are missing, but there is a superblock");
}

TEST_CASE("an acknowledged vote survives the loss of the log and of one mark") {
  WalBench wal;
  wal.run(Do().hard_state(4, std::nullopt));
  wal.run(Do().hard_state(4, NodeId{3}));
  wal.crash();
  wal.remove(segment_path(1));
  wal.remove(kMarkPaths[GENERATE(0u, 1u)]);
  CHECK(wal.salvage().damage().state.hard_state == HardState{{4}, NodeId{3}});
}

TEST_CASE("an acknowledged change of the voters survives the loss of the log") {
  WalBench wal;
  wal.run(Do().hard_state(1, NodeId{1}));
  wal.run(Do().entry(joint_entry({{1}, {1}})));
  wal.crash();
  wal.remove(segment_path(1));
  CHECK(wal.salvage().damage().state.configurations.back().at == LogId{{1}, {1}});
}

TEST_CASE("a commit costs one sync, and tend() writes the mark only once the log is idle") {
  WalBench wal;
  const std::uint64_t before = wal.disk.calls(FileCall::sync);
  for (std::uint64_t index = 1; index <= 5; ++index) {
    wal.run(Do().entries(index, index, 1));
    REQUIRE_FALSE(wal.storage->tend());
  }
  CHECK(wal.disk.calls(FileCall::sync) == before + 5);
  for (int i = 0; i < 3; ++i) REQUIRE_FALSE(wal.storage->tend());
  wal.storage->close();
  CHECK(wal.disk.calls(FileCall::sync) == before + 5 + 2);
}

TEST_CASE("marks that an older release has left behind raise no alarm") {
  WalBench wal;
  wal.run(Do().hard_state(1, NodeId{1}).entries(1, 9, 1));
  const WalBench::MarkCopies stale = wal.marks();
  const std::vector<testkit::StorageCommand> commands{
      Do().hard_state(2, std::nullopt).truncate(3), Do().entries(3, 4, 2), Do().entry(large_entry(5, 2)),
      Do().entry(large_entry(6, 2)), Do().snapshot(5, 2, "the state").start(5, 2)};
  for (const testkit::StorageCommand& command : commands) {
    wal.run(command);
    wal.storage->close();
    wal.put_marks(stale);
    CHECK_THAT(wal.difference(), Equals(""));
    CHECK_THAT(wal.storage->error_detail(), Equals(""));
  }
  wal.storage->close();
  for (const std::string& path : kMarkPaths) wal.remove(path);
  CHECK_THAT(wal.difference(), Equals(""));
  CHECK_THAT(wal.storage->error_detail(), Equals(""));
}

TEST_CASE("the mark of an earlier incarnation is replaced, and that of another node is refused") {
  const auto marks_of = [](const Identity& identity) {
    testkit::FaultFileSystem disk;
    const auto storage = wal_storage("data", {.files = &disk, .segment_bytes = 4096});
    REQUIRE(storage->open());
    REQUIRE_FALSE(storage->format(identity, testkit::sample_configuration()));
    return WalBench::MarkCopies{*disk.contents(kMarkPaths[0]), *disk.contents(kMarkPaths[1])};
  };
  WalBench wal;
  wal.storage->close();
  Identity other = testkit::sample_identity();
  other.incarnation.value += 1;
  wal.put_marks(marks_of(other));
  CHECK_THAT(wal.difference(), Equals(""));
  wal.storage->close();
  other.node.value += 1;
  wal.put_marks(marks_of(other));
  CHECK(wal.storage->open().error() == errc::identity_mismatch);
  CHECK(wal.storage->salvage().error() == errc::identity_mismatch);
}

TEST_CASE("a mark of a newer release is refused") {
  WalBench wal;
  wal.storage->close();
  std::string mark = wal.marks()[0];
  const std::size_t covered = base::get_number(mark, 0) - 8;
  mark[8] = 2;
  base::put_number(mark.data() + covered, base::digest64(std::string_view(mark).substr(0, covered)));
  wal.put_marks({mark, mark});
  CHECK(wal.storage->open().error() == errc::unsupported_version);
  CHECK(wal.storage->salvage().error() == errc::unsupported_version);
}

TEST_CASE("one bad copy of the mark is restored and reported") {
  WalBench wal;
  REQUIRE_FALSE(wal.storage->write_memo("the memo"));
  wal.storage->close();
  const std::string path = kMarkPaths[GENERATE(0u, 1u)];
  SECTION("a flipped bit") {
    wal.flip(path, 100);
  }
  SECTION("a deleted file") {
    wal.remove(path);
  }
  SECTION("a bad sector") {
    wal.files.offsets[path] = 0;
  }
  std::string reason;
  CHECK_THAT(inspect_wal(
                 wal.files, "data", [](const WalRecord&) {}, reason)
                 .value(),
             StartsWith(path));
  CHECK_THAT(wal.difference({}, "the memo"), Equals(""));
  CHECK_THAT(wal.storage->error_detail(), StartsWith(path));
  wal.crash();
  CHECK_THAT(wal.difference({}, "the memo"), Equals(""));
  CHECK_THAT(wal.storage->error_detail(), Equals(""));
}

TEST_CASE("a loss is suspected until the next entry") {
  WalBench wal;
  wal.run(Do().entries(1, 3, 1));
  SECTION("if both marks are damaged") {
    wal.storage->close();
    for (const std::string& path : kMarkPaths) wal.flip(path, 100);
    std::string reason;
    CHECK(inspect_wal(
              wal.disk, "data", [](const WalRecord&) {}, reason)
              .error() == errc::corrupt_data);
  }
  SECTION("if the log ends in damaged bytes behind the mark") {
    REQUIRE_FALSE(testkit::perform(*wal.storage, Do().entries(4, 6, 1)));
    wal.crash();
    const RecordPlace fourth = wal.entry_places().at(4);
    wal.disk.overwrite(fourth.path, fourth.offset, std::string(fourth.bytes, GENERATE('\0', '?')));
  }
  for (int start = 0; start < 2; ++start) {
    CHECK_THAT(wal.difference({{}, true}), Equals(""));
    wal.run(Do().hard_state(2, std::nullopt));
    wal.crash();
  }
  wal.open();
  wal.run(Do().entries(4, 4, 2));
  wal.crash();
  CHECK_THAT(wal.difference(), Equals(""));
}

TEST_CASE("a crash at any call of an update leaves the old mark or the new one") {
  const std::string before(1500, 'a');
  const std::string after(6000, 'b');  // the files must grow
  const int bad_copy = GENERATE(-1, 0, 1);
  for (std::uint64_t call = 1, cuts = 1; cuts > 0; ++call) {
    cuts = 0;
    for (std::uint64_t seed = 0; seed < 8; ++seed) {
      CAPTURE(bad_copy, call, seed);
      WalBench wal;
      wal.run(Do().entries(1, 3, 1));
      REQUIRE_FALSE(wal.storage->write_memo(before));
      wal.storage->close();
      if (bad_copy >= 0) wal.flip(kMarkPaths[static_cast<std::size_t>(bad_copy)], 100);
      wal.disk.power_off_at(wal.disk.calls() + call);
      const bool is_done = wal.storage->open() && !wal.storage->write_memo(after);
      cuts += wal.disk.power_is_off() ? 1u : 0u;
      wal.disk.clear_faults();
      wal.crash(seed < 2 ? seed : seed + 8 * call);
      const bool is_new = is_done || wal.open().memo != before;
      REQUIRE_THAT(wal.difference({}, is_new ? after : before), Equals(""));
    }
  }
}

TEST_CASE("a write error tears at most one superblock, and the next start restores it") {
  const std::string before(1500, 'a');
  const std::string after(1500, 'b');
  const unsigned torn = GENERATE(0u, 1u);
  WalBench wal;
  REQUIRE_FALSE(wal.storage->write_memo(before));
  wal.disk.fail_next(testkit::FileCall::write_at, errc::io_error, torn);
  REQUIRE(wal.storage->write_memo(after) == errc::io_error);
  wal.storage->close();
  const std::string& kept = torn == 0 ? before : after;
  CHECK_THAT(wal.difference({}, kept), Equals(""));
  CHECK_THAT(wal.storage->error_detail(), StartsWith(kMarkPaths[torn]));
  wal.storage->close();
  wal.flip(kMarkPaths[1 - torn], 100);
  CHECK_THAT(wal.difference({}, kept), Equals(""));
}

TEST_CASE("a full disk refuses a memo or a vote that needs a larger mark, and keeps nothing of it") {
  WalBench wal;
  REQUIRE_FALSE(wal.storage->write_memo(std::string(3400, 'a')));
  wal.disk.set_full();
  wal.run(Do().hard_state(1, NodeId{3}));
  CHECK(wal.storage->write_memo(std::string(9000, 'b')) == errc::no_space);
  CHECK(testkit::perform(*wal.storage, Do().hard_state(2, NodeId{1}).configurations(1, 6, 2)) == errc::no_space);
  wal.run(Do().configurations(1, 6, 1));
  for (int i = 0; i < 5; ++i) CHECK_FALSE(wal.storage->tend());
  CHECK_THAT(wal.difference({}, std::string(3400, 'a')), Equals(""));
}

TEST_CASE("a vote waits for space if a superblock of a WAL was cut or deleted") {
  WalBench wal;
  wal.run(Do().entries(1, 3, 1));
  const bool is_cut = GENERATE(false, true);
  for (const std::string& path : wal.disk.paths()) {
    if (!path.ends_with("/mark.1")) continue;
    REQUIRE(!(is_cut ? wal.disk.open(path, OpenMode::write).value()->truncate(1) : wal.disk.remove(path)));
  }
  wal.disk.set_full();
  CHECK(testkit::perform(*wal.storage, Do().hard_state(4, NodeId{3})) == errc::no_space);
  wal.disk.set_bytes_max(testkit::FaultFileSystem::kUnlimited);
  wal.run(Do().hard_state(4, NodeId{3}));
  CHECK_THAT(wal.difference(), Equals(""));
}

TEST_CASE("tend() retries a mark that it cannot write, with growing pauses") {
  WalBench wal;
  wal.run(Do().entries(1, 3, 1));
  const std::uint64_t before = wal.disk.calls(FileCall::write_at);
  for (int i = 0; i < 100; ++i) {
    wal.disk.fail_next(FileCall::write_at, errc::io_error);
    REQUIRE_FALSE(wal.storage->tend());
  }
  CHECK(wal.disk.calls(FileCall::write_at) - before == 6);
  wal.disk.clear_faults();
  for (int i = 0; i < 100; ++i) REQUIRE_FALSE(wal.storage->tend());
  wal.crash();
  wal.flip(wal.entry_places().at(3));
  CHECK(wal.storage->open().error() == errc::corrupt_data);
}

TEST_CASE("close() writes nothing after a final error") {
  WalBench wal;
  wal.run(Do().entries(1, 3, 1));
  wal.disk.fail_next(FileCall::sync, errc::io_error);
  REQUIRE(testkit::perform(*wal.storage, Do().entries(4, 4, 1)) == errc::io_error);
  const std::uint64_t calls = wal.disk.calls();
  wal.storage->close();
  CHECK(wal.disk.calls() == calls);
}

TEST_CASE("an exception in a write is final, and close() then writes nothing") {
  WalBench wal;
  wal.run(Do().entries(1, 3, 1));
  wal.files.before_open = [] { throw std::runtime_error("no driver"); };
  const Entry beyond_the_segment = testkit::sample_entry(4, 1, std::string(64u << 10, 'a'));
  CHECK_THROWS_AS(testkit::perform(*wal.storage, Do().entry(beyond_the_segment)), std::runtime_error);
  CHECK(wal.storage->tend() == errc::io_error);
  CHECK(wal.storage->error_detail() == "an exception has ended a write: no driver");
  const std::uint64_t calls = wal.disk.calls();
  wal.storage->close();
  CHECK(wal.disk.calls() == calls);
  CHECK_THAT(wal.difference(), Equals(""));
}

TEST_CASE("no write is acknowledged into a deleted file") {
  const TemporaryDirectory parent;
  const std::string folder = parent / "data";
  const auto storage = wal_storage(folder, {.segment_bytes = 4096});
  REQUIRE(storage->open());
  REQUIRE_FALSE(testkit::perform(*storage, Do().format()));
  REQUIRE_FALSE(testkit::perform(*storage, Do().entries(1, 3, 1)));
  const bool writes = GENERATE(true, false);
  const auto use = [&] { return writes ? testkit::perform(*storage, Do().entries(4, 4, 1)) : storage->tend(); };
  SECTION("a deleted folder is final") {
    std::filesystem::remove_all(folder);
    CHECK(use() == errc::io_error);
    CHECK_THAT(storage->error_detail(), contains_text("was deleted, moved or unmounted"));
    CHECK(storage->salvage().error() == errc::io_error);
    storage->close();
    CHECK_FALSE(std::filesystem::exists(folder));
  }
  SECTION("the entries of a deleted segment can be fetched again") {
    std::filesystem::remove(folder + "/0000000000000001.wal");
    CHECK(use() == errc::corrupt_data);
    CHECK(storage->salvage().value()->damage().unreadable == std::vector<IndexRange>{{{1}, {3}}});
  }
}

TEST_CASE("tend() notices that another folder has taken the place of its own") {
  const TemporaryDirectory parent;
  const auto storage = wal_storage(parent / "data", {.segment_bytes = 4096});
  REQUIRE(storage->open());
  REQUIRE_FALSE(testkit::perform(*storage, Do().format()));
  CHECK_FALSE(storage->tend());
  std::filesystem::rename(parent / "data", parent / "moved");
  std::filesystem::copy(parent / "moved", parent / "data");
  CHECK(storage->tend() == errc::io_error);
}

}  // namespace libraft::test
