// A durable storage on a simulated disk with bad sectors, and a model of what it should contain.
#pragma once

#include <libraft/error.hpp>
#include <libraft/salvage.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include "conformance/storage_model.hpp"
#include "storage/forwarding_files.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test {

inline const std::array<std::string, 2> kMarkPaths{"data/mark.1", "data/mark.2"};

/// Fails each read of a bad sector with EIO, until the file is replaced.
class BadSectors final : public storage::ForwardingFileSystem {
 public:
  static constexpr std::uint64_t kBytes = 512;

  using ForwardingFileSystem::ForwardingFileSystem;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    if (before_open && !path.starts_with("data/mark")) std::exchange(before_open, {})();
    auto file = ForwardingFileSystem::open(path, mode);
    if (!file || !offsets.contains(path)) return file;
    return std::make_unique<BadFile>(*std::move(file), offsets.at(path));
  }
  std::error_code rename(const std::string& from, const std::string& to) override {
    if (offsets.contains(to)) offsets.erase(to);  // erase() writes even to an empty map, beside a scrub
    return ForwardingFileSystem::rename(from, to);
  }
  /// The storage does not learn that the disk fills up, so its writes meet errc::no_space unprepared.
  Result<std::uint64_t> free_bytes(const std::string&) override {
    return std::make_error_code(std::errc::not_supported);
  }

  std::map<std::string, std::uint64_t> offsets;  ///< where the bad sector of a file begins
  std::function<void()> before_open;             ///< runs once, as another thread could; not for the marks

 private:
  class BadFile final : public storage::ForwardingFile {
   public:
    BadFile(std::unique_ptr<File> file, std::uint64_t bad) : ForwardingFile(std::move(file)), bad_(bad) {}
    Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
      if (offset < bad_ + kBytes && offset + into.size() > bad_) return std::make_error_code(std::errc::io_error);
      return ForwardingFile::read_at(offset, into);
    }
    Result<std::size_t> read_from_device(std::uint64_t at, std::span<char> into) override { return read_at(at, into); }

   private:
    std::uint64_t bad_;
  };
};

/// Where a record is.
struct RecordPlace {
  std::string path;
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
};

/// Invariant: `model` has all commands that run() has performed.
struct WalBench {
  /// The smallest segment has room for seven writes of one page.
  explicit WalBench(WalOptions options = {.segment_bytes = 4096}) {
    options.files = &files;
    storage = wal_storage("data", options);
    REQUIRE(storage->open());
    run(testkit::Do().format());
  }

  void run(const testkit::StorageCommand& command) {
    const auto error = testkit::perform(*storage, command);
    INFO(storage->error_detail());
    REQUIRE_FALSE(error);
    model.apply(command);
  }

  /// Ends the storage without the mark that close() writes.
  void crash(std::uint64_t seed = 0) {
    disk.power_off();
    storage->close();
    disk.crash(seed);
  }

  RecoveredState open() {
    const auto opened = storage->open();
    INFO(storage->error_detail());
    REQUIRE((opened && *opened));
    return **opened;
  }

  /// Opens the storage, and describes how it differs from the model.
  std::string difference(const LogLoss& loss = {}, const std::string& memo = {}) {
    const auto opened = storage->open();
    if (!opened || !*opened) return "It does not open. " + storage->error_detail();
    testkit::Observation seen{*opened, {}, {}};
    auto entries = testkit::read_entries(*storage, (*opened)->start.index, (*opened)->last.index);
    if (!entries) return "Its entries are unreadable. " + storage->error_detail();
    seen.entries = *std::move(entries);
    if ((*opened)->snapshot) seen.snapshot = testkit::read_snapshot(*storage).value().bytes;
    testkit::Observation expected = model.expected();
    expected.recovered->log_bytes = (*opened)->log_bytes;
    expected.recovered->loss = loss;
    expected.recovered->memo = memo;
    return testkit::difference(expected, seen);
  }

  Salvage& salvage() {
    const auto salvaged = storage->salvage();
    INFO(storage->error_detail());
    REQUIRE(salvaged);
    return **salvaged;
  }

  /// Returns the contents of the model, as if peers had supplied them.
  Rebuild contents(Salvage& salvaged) const {
    Rebuild made;
    if (model.snapshot() && model.snapshot()->meta != salvaged.damage().state.snapshot) {
      made.snapshot = salvaged.create_snapshot(model.snapshot()->meta).value();
      REQUIRE_FALSE(made.snapshot->write(model.snapshot()->bytes));
      REQUIRE_FALSE(made.snapshot->finish(model.snapshot()->meta));
    }
    made.start = model.start();
    made.next_entries = [rest = model.entries()]() mutable -> Result<std::vector<Entry>> {
      const auto end = rest.begin() + std::min<std::ptrdiff_t>(5, std::ssize(rest));
      std::vector<Entry> some(rest.begin(), end);
      rest.erase(rest.begin(), end);
      return some;
    };
    return made;
  }

  /// Returns the newest record of each index in the intact files.
  std::map<std::uint64_t, RecordPlace> entry_places() {
    std::map<std::uint64_t, RecordPlace> places;
    const auto visit = [&](const WalRecord& record) {
      if (record.kind >= WalRecord::Kind::segment) return;
      places[record.id.index.value] = {"data/" + std::string(record.file), record.offset, record.bytes};
    };
    std::string reason;
    REQUIRE(inspect_wal(disk, "data", visit, reason));
    return places;
  }

  void flip(const std::string& path, std::uint64_t offset) {
    disk.overwrite(path, offset, std::string(1, static_cast<char>(disk.contents(path)->at(offset) ^ 4)));
  }
  void flip(const RecordPlace& record) { flip(record.path, record.offset + record.bytes - 1); }

  using MarkCopies = std::array<std::string, 2>;
  [[nodiscard]] MarkCopies marks() const { return {*disk.contents(kMarkPaths[0]), *disk.contents(kMarkPaths[1])}; }
  /// An older release leaves the marks as they were.
  void put_marks(const MarkCopies& copies) {
    for (std::size_t i = 0; i < copies.size(); ++i) disk.put(kMarkPaths[i], copies[i]);
  }
  void remove(const std::string& path) {
    REQUIRE_FALSE(disk.remove(path));
    REQUIRE_FALSE(disk.sync_directory("data"));
  }

  testkit::FaultFileSystem disk;
  BadSectors files{disk};
  std::unique_ptr<Storage> storage;
  testkit::StorageModel model;
};

inline std::string segment_path(std::uint64_t number) {
  const std::string digits = std::to_string(number);
  return "data/" + std::string(16 - digits.size(), '0') + digits + ".wal";
}

/// Returns an entry that takes six pages, so that it shares the smallest segment with at most one other write.
inline Entry large_entry(std::uint64_t index, std::uint64_t term) {
  return testkit::sample_entry(index, term, std::string(22'000, 'a'));
}

}  // namespace libraft::test
