// The effects of crashes and failures. The rules that also hold for real files are tested in unit/storage.
#include <libraft/error.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "support/catch.hpp"

using namespace libraft;
using testkit::FaultFileSystem;
using testkit::FileCall;
using testkit::PendingChange;

namespace {

std::unique_ptr<File> opened(FaultFileSystem& disk, const std::string& path, OpenMode mode = OpenMode::write) {
  auto file = disk.open(path, mode);
  REQUIRE(file);
  return *std::move(file);
}

/// Returns the contents of `path` after crashes with the seeds 0 to seeds-1. "-": no file. Restores the disk, but
/// closes its files.
std::set<std::string> outcomes(FaultFileSystem& disk, const std::string& path, std::uint64_t seeds = 300) {
  std::set<std::string> found;
  const auto before = disk.image();
  for (std::uint64_t seed = 0; seed < seeds; ++seed) {
    disk.restore(before);
    disk.crash(seed);
    found.insert(disk.contents(path).value_or("-"));
  }
  disk.restore(before);
  return found;
}

/// Returns the contents of `path` for all subsets of the pending changes. "-": no file. Restores the disk, but closes
/// its files.
std::set<std::string> all_outcomes(FaultFileSystem& disk, const std::string& path) {
  std::set<std::string> found;
  const auto before = disk.image();
  const std::size_t count = disk.pending().size();
  for (std::uint64_t subset = 0; subset < std::uint64_t{1} << count; ++subset) {
    std::vector<bool> kept;
    for (std::size_t i = 0; i < count; ++i) kept.push_back((subset >> i & 1) != 0);
    disk.restore(before);
    disk.crash_keeping(kept);
    found.insert(disk.contents(path).value_or("-"));
  }
  disk.restore(before);
  return found;
}

std::vector<PendingChange::Kind> pending_kinds(const FaultFileSystem& disk) {
  std::vector<PendingChange::Kind> kinds;
  for (const PendingChange& change : disk.pending()) kinds.push_back(change.kind);
  return kinds;
}

}  // namespace

TEST_CASE("a synced write survives every crash, an unsynced one may be lost") {
  FaultFileSystem disk;
  disk.put("f", "old");
  const auto file = opened(disk, "f");
  CHECK_FALSE(file->write_at(0, "new"));
  CHECK(disk.contents("f") == "new");
  CHECK(disk.durable_contents("f") == "old");
  CHECK(outcomes(disk, "f") == std::set<std::string>{"old", "new"});

  disk.crash(1);
  const auto again = opened(disk, "f");
  CHECK_FALSE(again->write_at(0, "now"));
  CHECK_FALSE(again->sync());
  CHECK(outcomes(disk, "f") == std::set<std::string>{"now"});
}

TEST_CASE("a kill loses no change and makes none durable") {
  FaultFileSystem disk;
  disk.put("f", "old");
  disk.put("g", "old");
  const auto file = opened(disk, "f");
  CHECK_FALSE(file->write_at(0, "new"));
  const auto failing = opened(disk, "g");
  CHECK_FALSE(failing->write_at(0, "new"));
  disk.fail_next(FileCall::sync, errc::io_error);
  CHECK(failing->sync() == errc::io_error);
  disk.kill();
  CHECK(file->sync() == errc::io_error);
  for (const char* name : {"f", "g"}) {
    CHECK(disk.contents(name) == "new");
    CHECK(disk.durable_contents(name) == "old");
  }
  disk.crash(1);
  CHECK(disk.contents("f") == "new");
  CHECK(disk.contents("g") == "old");
}

TEST_CASE("a crash keeps any subset of the sectors of unsynced writes") {
  FaultFileSystem disk;
  disk.put("f", std::string(1024, '.'));
  const auto file = opened(disk, "f");
  CHECK_FALSE(file->write_at(500, std::string(24, 'x')));
  std::string neither(1024, '.');
  std::string left = neither;
  left.replace(500, 12, 12, 'x');
  std::string right = neither;
  right.replace(512, 12, 12, 'x');
  std::string both = left;
  both.replace(512, 12, 12, 'x');
  CHECK(outcomes(disk, "f") == std::set<std::string>{neither, left, right, both});
}

TEST_CASE("a crash may keep the size of a file without its bytes") {
  FaultFileSystem disk;
  disk.put("f", "");
  CHECK_FALSE(opened(disk, "f")->write_at(0, "ab"));
  CHECK(outcomes(disk, "f") == std::set<std::string>{"", std::string(2, '\0'), "ab"});
}

TEST_CASE("an unsynced truncation is kept or lost independently of later writes") {
  FaultFileSystem disk;
  disk.put("f", "abcd");
  const auto file = opened(disk, "f");
  CHECK_FALSE(file->truncate(2));
  CHECK_FALSE(file->write_at(2, "X"));
  const auto found = outcomes(disk, "f");
  CHECK(found.count("abcd") == 1);
  CHECK(found.count("ab") == 1);
  CHECK(found.count("abX") == 1);
  CHECK(found.count("abXd") == 1);
}

TEST_CASE("a name is durable only after its directory was synced") {
  FaultFileSystem disk;
  REQUIRE_FALSE(disk.create_directories("d"));
  const auto file = opened(disk, "d/f", OpenMode::create);
  CHECK_FALSE(file->write_at(0, "x"));
  CHECK_FALSE(file->sync());
  CHECK(outcomes(disk, "d/f") == std::set<std::string>{"-", "x"});
  disk.crash(1);
  CHECK_FALSE(disk.remove("d/f"));
  CHECK(outcomes(disk, "d/f") == std::set<std::string>{"-", "x"});
  disk.crash(0);
  CHECK_FALSE(disk.remove("d/f"));
  CHECK_FALSE(disk.sync_directory("d"));
  CHECK(outcomes(disk, "d/f") == std::set<std::string>{"-"});
}

TEST_CASE("a rename is atomic, but does not sync the file") {
  FaultFileSystem disk;
  disk.put("f", "old");
  const auto file = opened(disk, "f.tmp", OpenMode::create);
  CHECK_FALSE(file->write_at(0, "new"));
  CHECK_FALSE(disk.rename("f.tmp", "f"));
  CHECK(outcomes(disk, "f") == std::set<std::string>{"old", "", std::string(3, '\0'), "new"});
  disk.crash(1);
  CHECK(disk.paths() == std::vector<std::string>{"f"});
}

TEST_CASE("the same seed gives the same bytes") {
  const auto run = [](std::uint64_t seed) {
    FaultFileSystem disk;
    disk.put("f", "");
    const auto file = opened(disk, "f");
    for (std::uint64_t i = 0; i < 20; ++i) CHECK_FALSE(file->write_at(i * 700, std::string(700, char('a' + i))));
    disk.crash(seed);
    return *disk.contents("f");
  };
  for (std::uint64_t seed = 0; seed < 10; ++seed) CHECK(run(seed) == run(seed));
  CHECK(run(0).empty());
  CHECK(run(1).size() == 14'000);
}

TEST_CASE("after a power failure, all calls fail and open files stay invalid") {
  FaultFileSystem disk;
  disk.put("f", "old");
  auto file = opened(disk, "f");
  auto lock = disk.lock("LOCK");
  REQUIRE(lock);
  disk.power_off_at(disk.calls() + 2);
  CHECK_FALSE(file->write_at(0, "new"));
  CHECK(file->sync() == errc::io_error);
  CHECK(disk.power_is_off());
  CHECK(file->read_at(0, {}).error() == errc::io_error);
  CHECK(disk.open("f", OpenMode::read).error() == errc::io_error);
  CHECK(outcomes(disk, "f") == std::set<std::string>{"old", "new"});

  disk.crash(0);
  CHECK_FALSE(disk.power_is_off());
  CHECK(file->write_at(0, "x") == errc::io_error);
  const auto second = disk.lock("LOCK");
  CHECK(second);
  (*lock).reset();  // a lock of a dead process: releases nothing
  CHECK(disk.lock("LOCK").error() == errc::locked);
}

TEST_CASE("the power can fail a few calls after the next rename") {
  FaultFileSystem disk;
  disk.put("f", "old");
  const auto file = opened(disk, "f");
  disk.power_off_after(FileCall::rename, 2);
  for (int i = 0; i < 5; ++i) CHECK_FALSE(file->write_at(0, "new"));
  CHECK_FALSE(disk.rename("f", "g"));
  CHECK_FALSE(file->sync());
  CHECK(disk.sync_directory("") == errc::io_error);
  CHECK(disk.power_is_off());

  disk.crash(0);
  disk.power_off_after(FileCall::rename, 1);
  disk.clear_faults();
  CHECK_FALSE(disk.rename("f", "g"));
  CHECK_FALSE(disk.sync_directory(""));
}

TEST_CASE("a failed sync loses the data, and the next sync does not bring it back") {
  FaultFileSystem disk;
  disk.put("f", "old");
  const auto file = opened(disk, "f");
  CHECK_FALSE(file->write_at(0, "new"));
  disk.fail_next(FileCall::sync, errc::io_error);
  CHECK(file->sync() == errc::io_error);
  CHECK_FALSE(file->sync());
  CHECK(disk.contents("f") == "new");
  CHECK(outcomes(disk, "f") == std::set<std::string>{"old"});
}

TEST_CASE("calls fail by number and by kind") {
  FaultFileSystem disk;
  disk.put("f", "");
  const auto file = opened(disk, "f");
  CHECK(disk.calls() == 1);
  disk.fail_at(3, errc::no_space);
  CHECK_FALSE(file->write_at(0, "abcd"));
  CHECK(file->write_at(4, "efgh") == errc::no_space);
  CHECK(disk.contents("f") == "abcdef");
  CHECK(disk.bytes_written() == 6);

  disk.fail_next(FileCall::truncate, std::make_error_code(std::errc::read_only_file_system), 1);
  CHECK_FALSE(file->truncate(5));
  CHECK(file->truncate(1) == std::errc::read_only_file_system);
  CHECK_FALSE(file->truncate(3));
  CHECK(disk.contents("f") == "abc");
  CHECK(disk.calls(FileCall::truncate) == 3);

  disk.fail_at(disk.calls() + 1, errc::io_error);
  disk.clear_faults();
  CHECK_FALSE(file->sync());
}

TEST_CASE("a full disk refuses to extend a file, and the file keeps its size") {
  FaultFileSystem disk;
  const auto file = *disk.open("a", OpenMode::create);
  CHECK_FALSE(file->truncate(100));
  disk.set_full();
  CHECK(file->truncate(101) == errc::no_space);
  CHECK(*file->size() == 100);
  CHECK_FALSE(file->write_at(0, std::string(100, 'x')));  // the space was reserved
}

TEST_CASE("a full disk accepts overwrites and data that fits") {
  FaultFileSystem disk;
  disk.put("f", "0123");
  const auto file = opened(disk, "f");
  disk.set_bytes_max(6);
  CHECK(file->write_at(2, "abcdef") == errc::no_space);
  CHECK(disk.contents("f") == "01abcd");
  disk.set_full();
  CHECK_FALSE(file->write_at(0, "ABCDEF"));
  CHECK(file->write_at(6, "x") == errc::no_space);
  CHECK_FALSE(file->truncate(2));
  CHECK_FALSE(file->write_at(2, "xyz"));
  disk.set_bytes_max(FaultFileSystem::kUnlimited);
  CHECK_FALSE(file->write_at(5, "more"));
  CHECK(disk.contents("f") == "ABxyzmore");
  CHECK(disk.bytes_used() == 9);
}

TEST_CASE("bytes can be damaged, and an image can be restored") {
  FaultFileSystem disk;
  disk.put("d/f", "good");
  const auto image = disk.image();
  CHECK(disk.overwrite("d/f", 1, "AA"));
  CHECK_FALSE(disk.overwrite("d/g", 1, "AA"));
  disk.crash(0);
  CHECK(disk.contents("d/f") == "gAAd");
  disk.restore(image);
  CHECK(disk.contents("./d//f") == "good");
}

TEST_CASE("a shortened file stays short, whatever was pending") {
  FaultFileSystem disk;
  disk.put("f", "durable");
  const auto file = opened(disk, "f");
  CHECK_FALSE(file->write_at(2, "PENDING"));
  CHECK_FALSE(file->write_at(20, "later"));
  CHECK(disk.shorten("f", 4));
  CHECK_FALSE(disk.shorten("g", 4));
  CHECK(disk.contents("f") == "duPE");
  CHECK(outcomes(disk, "f") == std::set<std::string>{"dura", "duPE"});
}

TEST_CASE("a spoiled sector cannot be read until it is written") {
  FaultFileSystem disk;
  disk.put("f", std::string(1536, '.'));
  CHECK(disk.spoil_sector("f", 600));
  CHECK_FALSE(disk.spoil_sector("f", 1536));
  disk.crash(0);
  const auto file = opened(disk, "f");
  std::string bytes(2, ' ');
  CHECK(file->read_at(510, bytes));
  CHECK(file->read_at(511, bytes).error() == std::errc::io_error);
  CHECK(file->read_at(1023, bytes).error() == std::errc::io_error);
  CHECK(file->read_at(1024, bytes));
  CHECK_FALSE(file->write_at(512, "w"));
  CHECK(file->read_at(512, bytes));
  CHECK(bytes == "w\xa5");
}

TEST_CASE("pending() has the same order as crash_keeping()") {
  using Kind = PendingChange::Kind;
  FaultFileSystem disk;
  disk.put("f", std::string(600, '.'));
  const auto file = opened(disk, "f");
  CHECK(disk.pending().empty());
  CHECK_FALSE(file->write_at(500, std::string(600, 'x')));
  CHECK_FALSE(file->truncate(3));
  CHECK_FALSE(disk.rename("f", "g"));
  CHECK(pending_kinds(disk) ==
        std::vector{Kind::sector, Kind::sector, Kind::sector, Kind::growth, Kind::truncation, Kind::name});
  CHECK(disk.pending().front().path == "g");
  CHECK(disk.pending().back().path == "g");

  disk.crash_keeping({false, true, false, false, false, true});
  CHECK(disk.pending().empty());
  CHECK(disk.paths() == std::vector<std::string>{"g"});
  CHECK(disk.contents("g") == std::string(512, '.') + std::string(512, 'x'));
}

TEST_CASE("crash_keeping() can leave exactly the subsets of the pending changes") {
  FaultFileSystem disk;
  disk.put("f", "old");
  const auto file = opened(disk, "f");
  CHECK_FALSE(file->write_at(0, "new"));
  CHECK_FALSE(file->write_at(3, "er"));
  CHECK(all_outcomes(disk, "f") ==
        std::set<std::string>{"old", "new", "older", "newer", std::string("old\0\0", 5), std::string("new\0\0", 5)});
  const auto drawn = outcomes(disk, "f");
  const auto all = all_outcomes(disk, "f");
  CHECK(std::includes(all.begin(), all.end(), drawn.begin(), drawn.end()));

  const auto again = opened(disk, "f");
  CHECK_FALSE(again->sync());
  CHECK_FALSE(disk.remove("f"));
  CHECK(all_outcomes(disk, "f") == std::set<std::string>{"newer", "-"});
}

TEST_CASE("the changes of a file without a name are not pending") {
  FaultFileSystem disk;
  {
    const auto file = opened(disk, "f", OpenMode::create);
    CHECK_FALSE(file->write_at(0, "x"));
  }
  CHECK(disk.pending().size() == 3);
  disk.put("f", "y");  // makes the name durable
  CHECK(disk.pending().empty());
}

TEST_CASE("only equal disks have equal digests") {
  FaultFileSystem one;
  FaultFileSystem other;
  CHECK(one.digest() == other.digest());
  one.put("ab", "c");
  other.put("a", "bc");
  CHECK(one.digest() != other.digest());
  const auto before = one.digest();
  one.put("ab", "d");
  CHECK(one.digest() != before);
  one.put("ab", "c");
  CHECK(one.digest() == before);
}
