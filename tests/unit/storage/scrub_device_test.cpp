// Damage that only the device has, while the cache still has the right bytes. tests/cluster/test_scrub.py has real
// devices.
#include <libraft/salvage.hpp>
#include <libraft/storage/shared_log.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include "conformance/storage_model.hpp"
#include "storage/forwarding_files.hpp"
#include "storage/shared/shared_log.hpp"
#include "support/catch.hpp"

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

using namespace libraft;
using testkit::Do;

namespace {

/// The first byte of one file is wrong on the device, until the file is replaced or removed.
class DamagedBelowCache final : public storage::ForwardingFileSystem {
 public:
  explicit DamagedBelowCache(testkit::FaultFileSystem& disk) : ForwardingFileSystem(disk), disk_(disk) {}

  std::error_code rename(const std::string& from, const std::string& to) override {
    if (from == damaged || to == damaged) damaged.clear();
    return disk_.rename(from, to);
  }
  std::error_code remove(const std::string& path) override {
    if (path == damaged) damaged.clear();
    return disk_.remove(path);
  }

  void damage(const std::string& ending) {
    for (const std::string& path : disk_.paths()) {
      if (path.ends_with(ending)) damaged = path;
    }
    REQUIRE(!damaged.empty());
  }

  std::string damaged;

 private:
  struct CachedFile final : storage::ForwardingFile {
    using ForwardingFile::ForwardingFile;
    Result<std::size_t> read_from_device(std::uint64_t at, std::span<char> into) override {
      const auto got = read_at(at, into);
      if (at == 0 && !into.empty()) into[0] = static_cast<char>(~into[0]);
      return got;
    }
  };

  std::unique_ptr<File> wrap(const std::string& path, std::unique_ptr<File> file) override {
    return path == damaged ? std::make_unique<CachedFile>(std::move(file)) : std::move(file);
  }

  testkit::FaultFileSystem& disk_;
};

/// A storage with a snapshot of entry 1, the entries 1 and 2, and a memo that gives a shared log its roster files.
struct CachedStorage {
  explicit CachedStorage(bool is_shared) {
    if (is_shared) {
      log = storage::shared::hosted_log("data", {.files = &files, .segment_bytes = 64u << 10}, {.has_thread = false});
      REQUIRE_FALSE(log->open());
    }
    storage = is_shared ? log->storage(GroupId{1}) : wal_storage("data", {&files, 64u << 10});
    REQUIRE(storage->open());
    run(Do().format());
    run(Do().hard_state(1, NodeId{1}).entries(1, 2, 1));
    run(Do().snapshot(1, 1, "state"));
    run(Do().memo(std::string(4000, 'm')));
    run(Do().idle());
  }

  void run(const testkit::StorageCommand& command) const { REQUIRE_FALSE(perform(*storage, command)); }
  [[nodiscard]] std::error_code scrub() const { return storage->scrub(1u << 20).error(); }

  testkit::FaultFileSystem disk;
  DamagedBelowCache files{disk};
  std::unique_ptr<SharedLog> log;
  std::unique_ptr<Storage> storage;
};

}  // namespace

TEST_CASE("a snapshot that was received in part begins anew if that part is unreadable") {
  testkit::FaultFileSystem disk;
  const auto storage = wal_storage("/data", {.files = &disk});
  REQUIRE(storage->open());
  REQUIRE_FALSE(testkit::perform(*storage, Do().format()));
  SnapshotMeta meta;
  meta.last = {{5}, {1}};
  meta.size = 100;
  REQUIRE_FALSE(storage->receive_snapshot(meta).value()->write("the first bytes"));
  REQUIRE(storage->receive_snapshot(meta).value()->size() > 0);
  for (const std::string& path : disk.paths()) {
    if (path.ends_with(".part")) REQUIRE(disk.spoil_sector(path, 0));
  }
  const auto writer = storage->receive_snapshot(meta);
  REQUIRE(writer);
  CHECK((*writer)->size() == 0);
}

TEST_CASE("a salvage does not keep a snapshot that only the cache has intact") {
  CachedStorage cached(GENERATE(false, true));
  cached.files.damage("snapshot");
  REQUIRE(cached.scrub() == errc::corrupt_data);
  cached.storage->close();
  CHECK_FALSE(cached.storage->salvage().value()->damage().state.snapshot);
}

TEST_CASE("a salvage of wal_storage takes entries from the cache that the device has damaged") {
  CachedStorage cached(false);
  cached.files.damage(".wal");
  REQUIRE(cached.scrub() == errc::corrupt_data);
  Salvage& salvage = *cached.storage->salvage().value();
  CHECK(salvage.damage().unreadable.empty());
  CHECK(salvage.read(LogIndex{1}, LogIndex{2}, 1000).value().size() == 2);
}

TEST_CASE("the scrub has a file rewritten that the cache or a second copy has intact") {
  const auto [is_shared, ending] = GENERATE(table<bool, std::string>(
      {{false, "mark.1"}, {false, "mark.2"}, {true, "mark.1"}, {true, "roster.1.2"}, {true, ".wal"}}));
  CAPTURE(is_shared, ending);
  CachedStorage cached(is_shared);
  cached.files.damage(ending);
  CHECK((cached.scrub() == std::errc::bad_message) == (ending == ".wal"));
  cached.run(Do().idle());
  CHECK(cached.files.damaged.empty());
  CHECK_FALSE(cached.scrub());
  CHECK(cached.storage->read(LogIndex{1}, LogIndex{2}, 1000).value().size() == 2);
}
