// On a full disk too, a node acts on a vote only when no intact copy of the superblock lacks it.
#include <libraft/storage/data_folder.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/shared_log.hpp>

#include "base/to_size.hpp"
#include "storage/shared/shared_log.hpp"
#include "support/joint_entry.hpp"
#include "support/temporary_directory.hpp"
#include "wal_fixture.hpp"

namespace libraft::test::superblock_copies {
namespace {

using testkit::Do;

constexpr HardState kVote{{4}, NodeId{3}};

/// Adds two faults that FaultFileSystem lacks.
class FaultyCopies final : public storage::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;

  std::string refused;  ///< this file finds no room to be overwritten, as on a file system that copies on write
  std::map<std::string, std::string> on_device;  ///< by path: the contents that the cache hides after a failed sync

 private:
  class FaultyCopy final : public storage::ForwardingFile {
   public:
    FaultyCopy(std::unique_ptr<File> file, std::string path, const FaultyCopies& faults)
        : ForwardingFile(std::move(file)), path_(std::move(path)), faults_(faults) {}
    std::error_code write_at(std::uint64_t at, std::string_view bytes) override {
      if (!faults_.refused.empty() && path_.starts_with(faults_.refused)) return errc::no_space;
      return ForwardingFile::write_at(at, bytes);
    }
    Result<std::size_t> read_from_device(std::uint64_t at, std::span<char> into) override {
      const auto hidden = faults_.on_device.find(path_);
      if (hidden == faults_.on_device.end()) return ForwardingFile::read_from_device(at, into);
      return hidden->second.copy(into.data(), into.size(), base::to_size(at));
    }

   private:
    std::string path_;  // may be the temporary name
    const FaultyCopies& faults_;
  };

  std::unique_ptr<File> wrap(const std::string& path, std::unique_ptr<File> file) override {
    return std::make_unique<FaultyCopy>(std::move(file), path, *this);
  }
};

/// A wal_storage, or the only group of a shared log. It begins in term 3.
struct EitherLog {
  explicit EitherLog(bool shares) : is_shared(shares) {
    REQUIRE(restart());
    REQUIRE_FALSE(perform(*storage, Do().format()));
    REQUIRE_FALSE(perform(*storage, Do().hard_state(3, std::nullopt)));
  }

  void crash() {
    disk.power_off();
    storage.reset();
    log.reset();
    disk.crash(0);
  }

  Result<std::optional<RecoveredState>> restart() {
    crash();
    if (is_shared) {
      log =
          storage::shared::hosted_log("data", {.files = &files, .segment_bytes = kSegmentBytes}, {.has_thread = false});
      REQUIRE_FALSE(log->open());
    }
    storage = is_shared ? log->storage(GroupId{1}) : wal_storage("data", {&files, kSegmentBytes});
    return storage->open();
  }

  /// Leaves the files as a crash does after the batch has reached the log and `copies` copies of the superblock.
  void interrupt(const testkit::StorageCommand& command, std::size_t copies) {
    const std::string old = disk.contents(kMarkPaths[0]).value();
    REQUIRE_FALSE(perform(*storage, command));
    crash();
    for (std::size_t i = copies; i < kMarkPaths.size(); ++i) disk.put(kMarkPaths.at(i), old);
  }

  void remove(const std::string& path) {
    REQUIRE_FALSE(disk.remove(path));
    REQUIRE_FALSE(disk.sync_directory("data"));
  }

  void make_room() {
    files.refused.clear();
    files.on_device.clear();
    disk.set_bytes_max(testkit::FaultFileSystem::kUnlimited);
  }

  /// Deletes the log and the other copy of the superblock.
  RecoveredState salvage_from(std::size_t copy) {
    crash();
    make_room();
    remove(segment_path(1));
    remove(kMarkPaths.at(1 - copy));
    const auto opened = restart();
    return opened ? opened->value() : storage->salvage().value()->damage().state;
  }

  static constexpr std::uint64_t kSegmentBytes = 64u << 10;
  const bool is_shared;
  testkit::FaultFileSystem disk;
  FaultyCopies files{disk};
  std::unique_ptr<SharedLog> log;
  std::unique_ptr<Storage> storage;
};

}  // namespace

TEST_CASE("a start on a full disk restores a torn superblock in place, and records the vote that it finds") {
  EitherLog node(GENERATE(false, true));
  const std::size_t torn = GENERATE(0u, 1u);
  CAPTURE(node.is_shared, torn);
  node.interrupt(Do().hard_state(4, NodeId{3}), torn);
  node.disk.overwrite(kMarkPaths.at(torn), 20, "torn");
  node.disk.set_full();
  CHECK(node.restart().value().value().hard_state == kVote);
  CHECK(node.salvage_from(GENERATE(0u, 1u)).hard_state == kVote);
}

TEST_CASE("a start waits for space while a superblock lacks a vote or a change of the voters") {
  EitherLog node(GENERATE(false, true));
  const bool votes = GENERATE(true, false);
  CAPTURE(node.is_shared, votes);
  const testkit::StorageCommand promise = votes ? Do().hard_state(4, NodeId{3}) : Do().entry(joint_entry({{1}, {3}}));
  SECTION("the other copy is missing") {
    node.interrupt(promise, 0);
    node.remove(kMarkPaths[0]);
    node.disk.set_full();
  }
  SECTION("only the other copy can be overwritten") {
    node.interrupt(promise, GENERATE(0u, 1u));
    node.files.refused = kMarkPaths[1];
  }
  SECTION("the copy has it only in the cache") {
    node.files.on_device[kMarkPaths[1]] = node.disk.contents(kMarkPaths[1]).value();
    node.interrupt(promise, 2);
    node.files.refused = kMarkPaths[1];
  }
  CHECK(node.restart().error() == errc::no_space);
  node.make_room();
  REQUIRE(node.storage->open());
  const RecoveredState kept = node.salvage_from(1);
  CHECK(kept.hard_state == (votes ? kVote : HardState{{3}, std::nullopt}));
  CHECK(kept.configurations.back().at == (votes ? LogId{} : LogId{{1}, {3}}));
}

TEST_CASE("a data folder shows its state while its storage waits for space to record a vote") {
  const TemporaryDirectory directory;
  const auto real = posix_file_system();
  FaultyCopies files(*real);
  std::string second_copy;
  DataFolder data(directory.path(), [&](const std::string& folder) {
    second_copy = folder + "/mark.2";
    return wal_storage(folder, {&files, 4096});
  });
  REQUIRE_FALSE(data.open());
  auto stored = data.take_storage();
  REQUIRE(stored->open());
  REQUIRE_FALSE(perform(*stored, Do().format()));
  files.refused = second_copy;
  REQUIRE(perform(*stored, Do().hard_state(4, NodeId{3}).entries(1, 2, 4)) == errc::io_error);
  stored.reset();

  REQUIRE_FALSE(data.open());
  CHECK(data.state()->hard_state == kVote);
  if (GENERATE(false, true)) CHECK(data.inspect().value().last == LogId{{2}, {4}});
  stored = data.take_storage();
  CHECK(stored->open().error() == errc::no_space);
  files.refused.clear();
  CHECK(stored->open().value().value().hard_state == kVote);
}

TEST_CASE("a start needs no space for a missing superblock if the other one has the vote") {
  EitherLog node(GENERATE(false, true));
  CAPTURE(node.is_shared);
  node.interrupt(Do().hard_state(4, NodeId{3}), 2);
  node.remove(kMarkPaths.at(GENERATE(0u, 1u)));
  node.disk.set_full();
  CHECK(node.restart().value().value().hard_state == kVote);
}

TEST_CASE("a vote that reaches only one superblock is not acknowledged") {
  EitherLog node(GENERATE(false, true));
  CAPTURE(node.is_shared);
  node.files.refused = kMarkPaths[1];
  CHECK(perform(*node.storage, Do().hard_state(4, NodeId{3})) == errc::io_error);
}

TEST_CASE("a vote waits for space if a superblock has lost its reserved space before the start") {
  EitherLog node(GENERATE(false, true));
  CAPTURE(node.is_shared);
  node.crash();
  const std::string& path = kMarkPaths.at(GENERATE(0u, 1u));
  const std::string whole = node.disk.contents(path).value();
  node.disk.put(path, whole.substr(0, whole.find_last_not_of('\0') + 1));
  node.disk.set_full();
  REQUIRE(node.restart());
  const testkit::StorageCommand promise = Do().hard_state(4, NodeId{3}).entry(joint_entry({{1}, {4}}));
  CHECK(perform(*node.storage, promise) == errc::no_space);
  node.make_room();
  CHECK_FALSE(perform(*node.storage, promise));
}

}  // namespace libraft::test::superblock_copies
