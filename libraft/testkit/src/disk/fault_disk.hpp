// DiskModel: the contents of a disk, its pending changes, and the effect of a crash. It is a plain value without locks.
#pragma once

#include <libraft/testkit/fault_file_system.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit {

/// A SplitMix64 generator, which gives the same numbers on every machine.
class DiskRandom {
 public:
  explicit DiskRandom(std::uint64_t seed) : state_(seed) {}

  std::uint64_t next() {
    std::uint64_t z = (state_ += 0x9e3779b97f4a7c15);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    return z ^ (z >> 31);
  }
  std::uint64_t below(std::uint64_t bound) { return next() % bound; }

 private:
  std::uint64_t state_;
};

using FileNumber = std::uint64_t;

/// Invariant: `names_` equals `durable_names_` with `pending_names_` applied in order. The same does not hold for the
/// contents of a file after a failed sync.
class DiskModel {
 public:
  DiskModel();

  [[nodiscard]] std::optional<FileNumber> find(const std::string& path) const;
  [[nodiscard]] bool has_name(FileNumber file) const;
  [[nodiscard]] bool is_directory(const std::string& path) const { return directories_.count(path) != 0; }
  [[nodiscard]] const std::string& contents(FileNumber file) const { return files_.at(file).current; }
  [[nodiscard]] std::optional<std::string> durable_contents(const std::string& path) const;
  /// The first durable name of a file.
  [[nodiscard]] std::optional<std::string> durable_path(FileNumber file) const;
  [[nodiscard]] std::vector<std::string> paths() const;
  [[nodiscard]] std::vector<std::string> names_in(const std::string& directory) const;
  [[nodiscard]] std::uint64_t bytes_used() const;

  /// `path` must not exist, but its directory must.
  FileNumber create(const std::string& path);
  void rename(const std::string& from, const std::string& to);
  void remove(const std::string& path) { change_name({NameChange::Kind::remove, path, {}, names_.at(path)}); }
  void add_directory(const std::string& path) {
    if (directories_.insert(path).second) add_directory(parent_of(path));
  }
  void write(FileNumber file, std::uint64_t offset, std::string_view bytes);
  void truncate(FileNumber file, std::uint64_t size);

  void sync(FileNumber file);
  /// Pending changes will never become durable, but stay readable until a crash.
  void fail_sync(FileNumber file) { files_.at(file).pending.clear(); }
  void sync_directory(const std::string& path);

  void overwrite(FileNumber file, std::uint64_t offset, std::string_view bytes);
  void shorten(FileNumber file, std::uint64_t size);
  /// `offset` must lie within the file.
  void spoil_sector(FileNumber file, std::uint64_t offset);
  [[nodiscard]] bool is_readable(FileNumber file, std::uint64_t offset, std::uint64_t bytes) const;
  /// Removes the name durably. The file stays usable until a crash.
  void erase(const std::string& path);
  /// Does the same for all files and directories.
  void erase_all();
  /// Keeps a subset of the pending changes: none for seed 0, all for seed 1, else a random one.
  void crash(std::uint64_t seed);

  /// Returns the changes that a crash keeps or loses independently. Skips files without a name.
  [[nodiscard]] std::vector<PendingChange> pending() const;
  /// Keeps the pending changes whose flag in `kept` is true, in the order of pending(). Missing flags count as false.
  void crash_keeping(const std::vector<bool>& kept);
  /// A digest of all names and contents, as a reader sees them.
  [[nodiscard]] DiskDigest digest() const;

  [[nodiscard]] static std::string parent_of(const std::string& path);

 private:
  struct DataChange {
    bool is_truncation = false;
    std::uint64_t offset = 0;  ///< for a truncation, the new size
    std::string bytes;
  };
  struct FileState {
    std::string durable;
    std::string current;
    std::vector<DataChange> pending;
    std::set<std::uint64_t> bad_sectors;  ///< their offsets
  };
  using Names = std::map<std::string, FileNumber>;
  struct NameChange {
    enum class Kind { create, rename, remove } kind = Kind::create;
    std::string path;  ///< for a rename, the old name
    std::string to;
    FileNumber file = 0;

    [[nodiscard]] std::string directory() const { return parent_of(kind == Kind::rename ? to : path); }
  };
  /// Decides what a crash keeps.
  class Survival;

  static void apply(std::string& contents, const DataChange& change);
  static void apply(Names& names, const NameChange& change);
  static void apply_partly(std::string& contents, const DataChange& change, Survival& survival);
  /// Calls `visit(from, to)` for each sector that a write touches.
  template <class Visit>
  static void for_each_sector(const DataChange& change, Visit visit);
  [[nodiscard]] std::map<FileNumber, std::string> possible_names() const;
  void change_name(NameChange change);
  void settle_names();
  void forget_unreachable();

  FileNumber next_file_ = 1;
  std::map<FileNumber, FileState> files_;
  Names names_;
  Names durable_names_;
  std::vector<NameChange> pending_names_;
  std::set<std::string> directories_;
};

}  // namespace libraft::testkit
