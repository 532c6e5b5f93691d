// Notices a page that has changed on the disk since this process last wrote or read it.
//
// SQLite has no checksums, and those of its extension "cksumvfs" need another layout of the pages than existing files
// and snapshots have. So the hashes stay in memory, where they take 8 bytes for each page.
#pragma once

#include "connection.hpp"

#include <libraft/divergence.hpp>

#include <sqlite3.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

// The methods of one file, for all its connections. The locks of SQLite ensure that nobody reads a page while it is
// written, except for the header of the database, which is shorter than a page.
class CheckedFile : sqlite3_io_methods {
 public:
  CheckedFile(std::string path, std::function<void()> on_damage)
      : sqlite3_io_methods{}, path_(std::move(path)), on_damage_(std::move(on_damage)) {}

  // Takes over the reads and writes of a file that was just opened, if it is this one.
  void attach(const char* path, sqlite3_file* file) {
    if (path != path_) return;
    std::call_once(is_attached_, [&] {
      real_ = file->pMethods;
      static_cast<sqlite3_io_methods&>(*this) = *real_;
      iVersion = 2;  // version 3 could map the file into memory
      xRead = read;
      xWrite = write;
      xTruncate = truncate;
    });
    file->pMethods = this;
  }

 private:
  static const CheckedFile& of(sqlite3_file* file) { return *static_cast<const CheckedFile*>(file->pMethods); }

  static int read(sqlite3_file* file, void* bytes, int size, sqlite3_int64 offset) {
    const CheckedFile& self = of(file);
    // With SQLITE_DIRECT_OVERFLOW_READ, SQLite reads only the used part of the last page of a long row.
    if (size < self.page_bytes_ && offset > 0 && offset % self.page_bytes_ == 0 && !self.path_.ends_with("-wal")) {
      std::vector<char> page(static_cast<std::size_t>(self.page_bytes_));
      const int code = read(file, page.data(), self.page_bytes_, offset);
      std::copy_n(page.begin(), size, static_cast<char*>(bytes));
      return code;
    }
    const int code = self.real_->xRead(file, bytes, size, offset);
    if (code != SQLITE_OK || size != self.page_bytes_ || self.note(bytes, offset, Access::read)) return code;
    self.on_damage_();
    return SQLITE_IOERR_DATA;
  }

  static int write(sqlite3_file* file, const void* bytes, int size, sqlite3_int64 offset) {
    if (size == of(file).page_bytes_) of(file).note(bytes, offset, Access::write);
    return of(file).real_->xWrite(file, bytes, size, offset);
  }

  static int truncate(sqlite3_file* file, sqlite3_int64 size) {
    const CheckedFile& self = of(file);
    const std::scoped_lock lock(self.mutex_);
    self.hashes_.resize(static_cast<std::size_t>(size / self.page_bytes_));
    return self.real_->xTruncate(file, size);
  }

  enum class Access { read, write };

  // Keeps the hash of a page that is written, or read for the first time. Returns false if another one is known.
  bool note(const void* page, sqlite3_int64 offset, Access access) const {
    const auto hash = libraft::stable_hash({static_cast<const char*>(page), static_cast<std::size_t>(page_bytes_)});
    const auto place = static_cast<std::size_t>(offset / page_bytes_);  // in the WAL, headers lie between the pages
    const std::scoped_lock lock(mutex_);
    if (place >= hashes_.size()) hashes_.resize(place + 1);
    if (access == Access::write || hashes_[place] == 0) hashes_[place] = hash;
    return hashes_[place] == hash;
  }

  const std::string path_;
  const std::function<void()> on_damage_;
  const int page_bytes_ = std::stoi(run(open(":memory:"), "PRAGMA page_size"));  // all nodes have the default
  std::once_flag is_attached_;
  const sqlite3_io_methods* real_ = nullptr;
  mutable std::mutex mutex_;
  mutable std::vector<std::uint64_t> hashes_;  // zero if unknown
};

// Checks the database `file` and its WAL in all connections that are opened from now on. At damage, it calls
// `on_damage`, and fails the read. Call it once, before any other thread uses SQLite.
inline void check_pages(const std::string& file, const std::function<void()>& on_damage) {
  static const std::string path = std::filesystem::weakly_canonical(std::filesystem::absolute(file)).string();
  static CheckedFile database(path, on_damage), wal(path + "-wal", on_damage);
  static sqlite3_vfs* const real = sqlite3_vfs_find(nullptr);
  static sqlite3_vfs checked = *real;
  checked.zName = "checked pages";
  checked.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* opened, int flags, int* granted) {
    const int code = real->xOpen(real, name, opened, flags, granted);
    if (code != SQLITE_OK || name == nullptr) return code;
    database.attach(name, opened);
    wal.attach(name, opened);
    return code;
  };
  sqlite3_vfs_register(&checked, true);
}
