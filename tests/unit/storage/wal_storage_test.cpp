// Damaged, missing and foreign files of the durable storage. tests/conformance has the rules that all storages follow.
#include <libraft/codec.hpp>
#include <libraft/error.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include "conformance/storage_model.hpp"
#include "packed_log.hpp"
#include "places_to_damage.hpp"
#include "storage/segment/snapshot_format.hpp"
#include "storage/segment/superblock.hpp"
#include "support/catch.hpp"
#include "support/hex.hpp"
#include "support/temporary_directory.hpp"

#include <algorithm>

namespace libraft::test {
namespace {

using Catch::Matchers::StartsWith;
using testkit::Do;
using testkit::FaultFileSystem;
using testkit::Observation;

std::unique_ptr<Storage> small_wal(FileSystem& files) {
  return wal_storage("data", {.files = &files, .segment_bytes = 4096});
}

Observation observe(FileSystem& files) {
  const auto storage = small_wal(files);
  auto seen = testkit::open_and_observe(*storage);
  INFO(storage->error_detail());
  REQUIRE(seen);
  return *std::move(seen);
}

/// Writes `commands` to a new storage.
void write(FileSystem& files, const std::vector<testkit::StorageCommand>& commands) {
  const auto storage = small_wal(files);
  REQUIRE(storage->open());
  for (const testkit::StorageCommand& command : commands) {
    const auto error = testkit::perform(*storage, command);
    INFO(storage->error_detail());
    REQUIRE_FALSE(error);
  }
}

/// Writes `command` and cuts the power, so that the mark does not know the write.
void write_and_crash(FaultFileSystem& disk, const testkit::StorageCommand& command) {
  const auto storage = small_wal(disk);
  REQUIRE(storage->open());
  REQUIRE_FALSE(testkit::perform(*storage, command));
  disk.power_off();
  storage->close();
  disk.crash(0);
}

/// A log in four files, of which the last has free space, and a snapshot.
std::vector<testkit::StorageCommand> long_history() {
  return {Do().format(),
          Do().hard_state(1, NodeId{3}),
          Do().entries(1, 8, 1),
          Do().entry(testkit::sample_entry(9, 1, std::string(22'000, 'a'))),
          Do().hard_state(2, NodeId{1}).truncate(7).entries(7, 9, 2),
          Do().snapshot(4, 1, "the state at 4").start(2, 1),
          Do().entry(testkit::sample_entry(10, 2, std::string(22'000, 'b'))),
          Do().entries(11, 12, 2),
          Do().hard_state(3, std::nullopt)};
}

std::string error_of(FileSystem& files, std::error_code expected) {
  const auto storage = small_wal(files);
  CHECK(storage->open().error() == expected);
  return storage->error_detail();
}

struct MadeRecord {
  storage::RecordType type;
  LogId id;
  std::string data;
};

/// Returns the first log file, packed, with these records as one write.
std::string file_of(const std::vector<MadeRecord>& records) {
  std::string file;
  storage::WriteEncoder encoder({1, 0}, 0, file);
  for (const MadeRecord& record : records) encoder.add(record.type, record.id, record.data);
  return file;
}

std::size_t log_files(const FaultFileSystem& disk) {
  const auto paths = disk.paths();
  return static_cast<std::size_t>(
      std::count_if(paths.begin(), paths.end(), [](const std::string& path) { return path.ends_with(".wal"); }));
}

}  // namespace

TEST_CASE("a changed byte anywhere is reported, or costs nothing") {
  FaultFileSystem disk;
  write(disk, long_history());
  const Observation whole = observe(disk);
  if (GENERATE(false, true)) pack_log(disk);
  const testkit::DiskImage intact = disk.image();
  REQUIRE(log_files(disk) == 4);

  std::size_t reported = 0;
  for (const std::string& path : disk.paths()) {
    disk.restore(intact);
    std::string contents = *disk.contents(path);
    if (path.starts_with("data/mark")) contents.resize(contents.find_last_not_of('\0') + 16);  // the rest is unused
    for (const std::size_t at : places_to_damage(contents)) {
      disk.restore(intact);
      disk.overwrite(path, at, std::string(1, static_cast<char>(contents[at] ^ 0x10)));
      const auto storage = small_wal(disk);
      const auto seen = testkit::open_and_observe(*storage);
      INFO(path << " at byte " << at << ": " << storage->error_detail());
      if (!seen) {
        REQUIRE(seen.error() == errc::corrupt_data);
        REQUIRE_THAT(storage->error_detail(), StartsWith(path + ": "));
        ++reported;
      } else {
        REQUIRE(*seen == whole);
      }
    }
  }
  CHECK(reported > 3800);
}

TEST_CASE("the storage says that the torn end of a packed write does not count") {
  FaultFileSystem disk;
  write(disk, {Do().format()});
  write_and_crash(disk, Do().entries(1, 3, 1));
  pack_log(disk);
  const std::string path = "data/0000000000000001.wal";
  const std::size_t end = disk.contents(path)->find_last_not_of('\0');
  disk.overwrite(path, end, "?");
  const auto storage = small_wal(disk);
  const auto opened = storage->open();
  REQUIRE(opened);
  CHECK((*opened)->last.index == LogIndex{2});
  CHECK_THAT(storage->error_detail(), StartsWith(path + ": byte "));
}

TEST_CASE("a copy of a log inside a command is not taken for a part of the log") {
  FaultFileSystem disk;
  write(disk, {Do().format(), Do().entries(1, 8, 1)});
  const std::string path = "data/0000000000000001.wal";
  const std::string log = disk.contents(path)->substr(0, 1024);
  write_and_crash(disk, Do().entry(testkit::sample_entry(9, 1, log)));
  // The first bytes of the write are lost, so that its remains have to be searched for other writes.
  const std::size_t begin = disk.contents(path)->find(log.substr(0, 100), 1) - 40;
  disk.overwrite(path, begin, std::string(40, '\0'));
  CHECK(observe(disk).entries.size() == 8);
}

TEST_CASE("a missing log file is reported if the log needs it") {
  FaultFileSystem disk;
  write(disk, long_history());
  const testkit::DiskImage intact = disk.image();
  REQUIRE_FALSE(disk.remove("data/0000000000000001.wal"));
  CHECK(error_of(disk, errc::corrupt_data) ==
        "data/0000000000000001.wal: the file is missing. It contained entries up to 6");
  disk.restore(intact);
  REQUIRE_FALSE(disk.remove("data/0000000000000002.wal"));
  CHECK_THAT(error_of(disk, errc::corrupt_data), StartsWith("data/0000000000000002.wal: the file is missing"));
  disk.restore(intact);
  REQUIRE_FALSE(disk.remove("data/snapshot"));
  CHECK(error_of(disk, errc::corrupt_data) == "data/snapshot: the file is missing, but the log starts after entry 2");
  for (const std::string& path : disk.paths()) {
    if (path.ends_with(".wal")) REQUIRE_FALSE(disk.remove(path));
  }
  disk.put("data/snapshot", "anything");
  CHECK(error_of(disk, errc::corrupt_data) == "data: the log files are missing, but there is a snapshot");
}

TEST_CASE("a compaction removes log files, and files that a crash brings back do no harm") {
  FaultFileSystem disk;
  write(disk, long_history());
  const std::string first = *disk.contents("data/0000000000000001.wal");
  {
    const auto storage = small_wal(disk);
    REQUIRE(storage->open());
    REQUIRE_FALSE(testkit::perform(*storage, Do().snapshot(11, 2, "the state at 11").start(11, 2)));
    CHECK(log_files(disk) == 1);
  }
  const Observation compacted = observe(disk);
  CHECK(compacted.entries.size() == 1);
  disk.put("data/0000000000000001.wal", first);
  CHECK(observe(disk) == compacted);
  CHECK(log_files(disk) == 1);
}

TEST_CASE("files that the log no longer needs are used again, and their old content is never read") {
  FaultFileSystem disk;
  std::size_t files_max = 0;
  std::uint64_t last = 0;
  {
    const auto storage = small_wal(disk);
    REQUIRE(storage->open());
    REQUIRE_FALSE(testkit::perform(*storage, Do().format()));
    for (int round = 0; round < 20; ++round) {
      for (int i = 0; i < 4; ++i) {
        REQUIRE_FALSE(testkit::perform(*storage, Do().entries(last + 1, last + 20, 1)));
        last += 20;
      }
      REQUIRE_FALSE(testkit::perform(*storage, Do().snapshot(last - 10, 1, "a state").start(last - 10, 1)));
      files_max = std::max(files_max, disk.paths().size());
    }
  }
  CHECK(files_max < 12);
  const auto storage = small_wal(disk);
  const auto seen = testkit::open_and_observe(*storage);
  CHECK(storage->error_detail().empty());  // remains of an older file are no torn write
  REQUIRE(seen);
  CHECK(seen->entries.size() == 10);
  CHECK(seen->entries.back().id.index == LogIndex{last});
}

TEST_CASE("an emptied log file is damage, not a new storage") {
  FaultFileSystem disk;
  disk.put("data/0000000000000001.wal", "");
  CHECK(error_of(disk, errc::corrupt_data) == "data/0000000000000001.wal: byte 0: the record is damaged");
  disk.put("data/0000000000000001.wal", std::string(4096, '\0'));
  CHECK(error_of(disk, errc::corrupt_data) == "data/0000000000000001.wal: byte 0: the record is damaged");
}

TEST_CASE("a torn write may contain numbers that look like the beginning of writes") {
  FaultFileSystem disk;
  std::string numbers;
  while (numbers.size() < (1u << 20)) numbers.append("\0\0\x10\0\x02\x01\0\0", 8);
  {
    const auto storage = wal_storage("data", {.files = &disk, .segment_bytes = 4u << 20});
    REQUIRE(storage->open());
    REQUIRE_FALSE(testkit::perform(*storage, Do().format()));
  }
  write_and_crash(disk, Do().entry(testkit::sample_entry(1, 1, numbers)));
  const std::string path = "data/0000000000000001.wal";
  if (GENERATE(false, true)) pack_log(disk);
  disk.overwrite(path, disk.contents(path)->rfind(numbers.substr(0, 64)), "?");
  CHECK(observe(disk).entries.empty());
}

TEST_CASE("entries of removed files may have been truncated before") {
  FaultFileSystem disk;
  write(disk, {Do().format(), Do().entries(1, 3, 1), Do().entries(4, 5, 2),
               Do().entry(testkit::sample_entry(6, 2, std::string(18'000, 'a'))),
               // The new leader has older entries than those that it replaces.
               Do().hard_state(3, std::nullopt).truncate(4).entries(4, 4, 1).entries(5, 8, 3),
               Do().snapshot(7, 3, "the state at 7").start(7, 3)});
  CHECK(log_files(disk) == 1);
  CHECK(observe(disk).entries.size() == 1);
}

TEST_CASE("files of an older or newer release are refused with advice") {
  const auto with_version = [](char version) {
    FaultFileSystem disk;
    std::string data = storage::encode_head({}, storage::kFormatVersion);
    data[0] = version;
    disk.put("data/0000000000000001.wal", file_of({{storage::RecordType::segment, {{1}, {}}, data}}));
    return error_of(disk, errc::unsupported_version);
  };
  CHECK(with_version(1) ==
        "data/0000000000000001.wal: byte 0: an older release of libraft wrote this file in format 1, which this "
        "release cannot read. Use the older release again, or start the whole cluster with new folders and without "
        "its data");
  CHECK(with_version(3) ==
        "data/0000000000000001.wal: byte 0: a newer release of libraft wrote this file in format 3. Use that release "
        "again");
}

TEST_CASE("a newer cluster version in any file is refused with advice, and is not salvaged") {
  Configuration newer;
  newer.versions.cluster = kNewestClusterVersion + 1;
  storage::SegmentHead head;
  std::vector<MadeRecord> records{
      {storage::RecordType::segment, {{1}, {}}, storage::encode_head(head, storage::kFormatVersion)}};
  FaultFileSystem disk;
  std::string path = "data/0000000000000001.wal";
  SECTION("the first record of a segment") {
    head.configuration.value = newer;
    records[0].data = storage::encode_head(head, storage::kFormatVersion);
  }
  SECTION("an entry") {
    records.push_back({storage::RecordType::configuration, {{1}, {1}}, {}});
    encode(newer, records[1].data);
  }
  SECTION("the manifest") {
    storage::Superblock manifest;
    manifest.side.genesis = newer;
    path = "data/mark.1";
    disk.put(path, storage::encode_superblock_file({1, manifest, std::nullopt}));
  }
  SECTION("the snapshot") {
    SnapshotMeta meta;
    meta.last = {{1}, {1}};
    meta.configuration.value = newer;
    path = "data/snapshot";
    disk.put(path, storage::encode_trailer({}, meta));
  }
  disk.put("data/0000000000000001.wal", file_of(records));
  const std::string advice = error_of(disk, errc::unsupported_version);
  CHECK_THAT(advice, StartsWith(path + ": "));
  CHECK_THAT(advice, Catch::Matchers::EndsWith("Use that release again"));
  const auto salvaged = small_wal(disk);
  CHECK(salvaged->salvage().error() == errc::unsupported_version);
  CHECK(salvaged->error_detail() == advice);
}

TEST_CASE("an invalid configuration in the log is damage") {
  FaultFileSystem disk;
  disk.put("data/0000000000000001.wal",
           file_of({{storage::RecordType::segment, {{1}, {}}, storage::encode_head({}, storage::kFormatVersion)},
                    {storage::RecordType::configuration, {{1}, {1}}, "\x01no members"}}));
  CHECK(error_of(disk, errc::corrupt_data) == "data/0000000000000001.wal: byte 168: the configuration is invalid");
}

TEST_CASE("configurations follow the log across its files") {
  const auto large = [](std::uint64_t index, std::uint64_t term) {
    return testkit::sample_entry(index, term, std::string(22'000, 'a'));
  };
  const std::vector<testkit::StorageCommand> commands{
      Do().format(),
      Do().configurations(1, 1, 1),
      Do().entry(large(2, 1)).configurations(3, 3, 1),
      Do().entry(large(4, 1)).configurations(5, 5, 1),
      Do().truncate(3).configurations(3, 3, 2),
      Do().entry(large(4, 2)).configurations(5, 6, 2),
      Do().snapshot(1, 1, "the state at 1"),
      Do().snapshot(4, 2, "the state at 4").start(3, 2),
      Do().truncate(6),
      Do().entry(large(6, 3)).configurations(7, 7, 3),
  };
  FaultFileSystem disk;
  testkit::StorageModel model;
  for (std::size_t i = 0; i < commands.size(); ++i) {
    write(disk, {commands[i]});
    model.apply(commands[i]);
    CHECK(testkit::difference(model.expected(), observe(disk)) == "");
  }
  CHECK(disk.paths().front() == "data/0000000000000003.wal");
}

TEST_CASE("a file of another node is never used") {
  FaultFileSystem disk;
  write(disk, long_history());
  FaultFileSystem other;
  {
    const auto storage = small_wal(other);
    REQUIRE(storage->open());
    Identity identity = testkit::sample_identity();
    identity.node.value += 1;
    REQUIRE_FALSE(storage->format(identity, testkit::sample_configuration()));
  }
  disk.put("data/0000000000000005.wal", *other.contents("data/0000000000000001.wal"));
  CHECK(error_of(disk, errc::corrupt_data) == "data/0000000000000005.wal: byte 0: the first record is damaged");
  REQUIRE_FALSE(disk.remove("data/0000000000000005.wal"));
  disk.put("data/0000000000000001.wal", *other.contents("data/0000000000000001.wal"));
  CHECK_THAT(error_of(disk, errc::corrupt_data), StartsWith("data/000000000000000"));
}

TEST_CASE("a start removes the storage's own temporary files and no others") {
  FaultFileSystem disk;
  write(disk, long_history());
  const auto before = disk.paths();
  for (const char* path : {"data/0000000000000009.wal.tmp", "data/snapshot.7.tmp", "data/notes.tmp"}) {
    REQUIRE(disk.open(path, OpenMode::create));
  }
  (void)observe(disk);
  auto expected = before;
  expected.push_back("data/notes.tmp");
  CHECK_THAT(disk.paths(), Catch::Matchers::UnorderedEquals(expected));
}

namespace {

/// Stores the first bytes of a snapshot from a leader, and closes the storage. Returns the path of their file.
std::string interrupt(FaultFileSystem& disk, const testkit::SnapshotData& snapshot, std::size_t bytes) {
  const auto storage = small_wal(disk);
  REQUIRE(storage->open());
  auto writer = storage->receive_snapshot(snapshot.meta);
  REQUIRE(writer);
  REQUIRE_FALSE((*writer)->write(std::string_view(snapshot.bytes).substr(0, bytes)));
  storage->close();
  const auto paths = disk.paths();
  const auto path = std::find_if(paths.begin(), paths.end(), [](const auto& name) { return name.ends_with(".part"); });
  REQUIRE(path != paths.end());
  return *path;
}

}  // namespace

TEST_CASE("a damaged beginning of a received snapshot is noticed at the end, and removed") {
  FaultFileSystem disk;
  write(disk, long_history());
  const testkit::SnapshotData snapshot = testkit::sample_snapshot(9, 2, "the state at 9");
  const std::string path = interrupt(disk, snapshot, 5);
  disk.put(path, "XXXXX");
  const auto storage = small_wal(disk);
  REQUIRE(storage->open());
  for (const bool is_damaged : {true, false}) {
    auto writer = storage->receive_snapshot(snapshot.meta);
    REQUIRE(writer);
    REQUIRE((*writer)->size() == (is_damaged ? 5 : 0));
    REQUIRE_FALSE((*writer)->write(std::string_view(snapshot.bytes).substr((*writer)->size())));
    CHECK((*writer)->finish(snapshot.meta) == (is_damaged ? make_error_code(errc::corrupt_data) : std::error_code{}));
  }
}

TEST_CASE("the beginning of a received snapshot stays unless it is discarded") {
  FaultFileSystem disk;
  write(disk, long_history());
  const testkit::SnapshotData snapshot = testkit::sample_snapshot(9, 2, "the state at 9");
  const std::string path = interrupt(disk, snapshot, 5);
  const auto storage = small_wal(disk);
  REQUIRE(storage->open());
  for (const bool is_needed : {true, false}) {
    auto writer = storage->receive_snapshot(snapshot.meta);
    REQUIRE(writer);
    if (!is_needed) (*writer)->discard();
    writer->reset();
    CHECK(disk.exists(path).value() == is_needed);
  }
}

TEST_CASE("the beginning of a received snapshot is removed when a newer snapshot is published") {
  FaultFileSystem disk;
  write(disk, long_history());
  const std::string path = interrupt(disk, testkit::sample_snapshot(9, 2, "the state at 9"), 5);
  const auto storage = small_wal(disk);
  REQUIRE(storage->open());
  REQUIRE_FALSE(testkit::perform(*storage, Do().snapshot(8, 2, "the state at 8")));
  CHECK(disk.contents(path));
  REQUIRE_FALSE(testkit::perform(*storage, Do().snapshot(9, 2, "another state at 9")));
  CHECK_FALSE(disk.contents(path));
}

TEST_CASE("the storage works on a real disk, and only one storage uses a folder") {
  const TemporaryDirectory folder;
  const auto storage = wal_storage(folder / "a/b/");
  REQUIRE(storage->open());
  for (const testkit::StorageCommand& command : long_history()) REQUIRE_FALSE(testkit::perform(*storage, command));
  const auto second = wal_storage(folder / "a/b");
  CHECK(second->open().error() == errc::locked);
  CHECK(second->error_detail() ==
        folder / "a/b/lock: another node uses this folder. Stop it, or choose another folder for this node");
  storage->close();
  CHECK(testkit::open_and_observe(*second)->entries.size() == 10);
}

// docs/internals/formats.md shows these bytes, and tests/cluster/test_tools.py reads the same file.
TEST_CASE("the bytes of the log are fixed") {
  Configuration members{{{{1}, "a:1", {}}}, {}, {}};
  FaultFileSystem disk;
  const auto storage = small_wal(disk);
  REQUIRE(storage->open());
  REQUIRE_FALSE(storage->format({{7}, {0}, {1}, {0x11}}, members));
  members.voters.front().incarnation = members.founder = {0x11};
  std::string data;
  encode(members, data);
  const std::vector<Entry> entries{{{{1}, {1}}, EntryKind::configuration, Bytes(data)},
                                   {{{2}, {1}}, EntryKind::command, Bytes("add 5")}};
  REQUIRE_FALSE(storage->write({HardState{{1}, NodeId{1}}, {}, {}, entries}));
  const std::string path = "data/0000000000000001.wal";
  CHECK(hex(disk.contents(path)->substr(0x1000, 0xd8)) ==
        "fc4d76a558b40e0d5f33fdc3e4cfbc350800000041018e2f010000000000000000000000000000000100000000000000"
        "da19b3019c15ea59fc4d76a558b40e0d2100000003000c3801000000000000000100000000000000"
        "0201010000000000000003613a311100000000000000000000110000000000000000000000000000"
        "870f6370f7456691da19b3019c15ea59050000000200c227010000000000000002000000000000006164642035000000"
        "90682ba3a8610cce870f6370f7456691280f00004400642000000000000000000000000000000000");

  // The same records, as older releases wrote them.
  storage->close();
  pack_log(disk);
  const std::string vote =
      "f032ef3846b683db6dc182ffa9e1687b0800000041016c13010000000000000000000000000000000100000000000000";
  const std::string configuration =
      "13f701d80a90a965f032ef3846b683db210000000300027401000000000000000100000000000000"
      "0201010000000000000003613a311100000000000000000000110000000000000000000000000000";
  const std::string command =
      "5f63d3b29fdb1cf513f701d80a90a965050000000200bac5010000000000000002000000000000006164642035000000";
  constexpr std::size_t kSecondWriteAt = 0xc0;
  const std::string written = disk.contents(path)->substr(kSecondWriteAt, 0xb0);
  CHECK(hex(written) == vote + configuration + command);
}

TEST_CASE("inspect_wal reports each record with its place") {
  FaultFileSystem disk;
  write(disk, {Do().format(), Do().hard_state(7, NodeId{2}).entry(testkit::sample_entry(1, 7, "hello"))});
  std::vector<std::string> seen;
  std::string reason;
  const auto end = inspect_wal(
      disk, "data",
      [&](const WalRecord& record) {
        seen.push_back(std::string(record.begins_write ? "* " : "") + std::to_string(static_cast<int>(record.kind)) +
                       " index " + std::to_string(record.id.index.value) + " term " +
                       std::to_string(record.id.term.value) + " bytes " + std::to_string(record.bytes));
      },
      reason);
  REQUIRE(end);
  CHECK(end->empty());
  REQUIRE(seen.size() == 3);
  CHECK(seen[0].starts_with("* 64 index 1 term 0"));
  CHECK(seen[1] == "* 65 index 0 term 7 bytes 48");
  CHECK(seen[2] == "2 index 1 term 7 bytes 48");
  CHECK(inspect_wal(
            disk, "nowhere", [](const WalRecord&) {}, reason)
            .error());
}

}  // namespace libraft::test
