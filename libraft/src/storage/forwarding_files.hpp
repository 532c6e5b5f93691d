// The bases of all files and file systems that change a few calls of another one.
#pragma once

#include <libraft/file_system.hpp>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::storage {

/// Passes on all calls. read_from_device() does not go through read_at().
class ForwardingFile : public File {
 public:
  explicit ForwardingFile(std::unique_ptr<File> below) : below_(std::move(below)) {}

  std::error_code write_at(std::uint64_t at, std::string_view bytes) override { return below_->write_at(at, bytes); }
  Result<std::size_t> read_at(std::uint64_t at, std::span<char> into) override { return below_->read_at(at, into); }
  Result<std::uint64_t> size() override { return below_->size(); }
  std::error_code truncate(std::uint64_t size) override { return below_->truncate(size); }
  std::error_code sync() override { return below_->sync(); }
  bool is_removed() override { return below_->is_removed(); }
  void forget_cache(std::uint64_t at, std::uint64_t bytes) override { below_->forget_cache(at, bytes); }
  Result<std::size_t> read_from_device(std::uint64_t at, std::span<char> into) override {
    return below_->read_from_device(at, into);
  }

 private:
  const std::unique_ptr<File> below_;
};

/// Passes on all calls. `below` must outlive this object.
class ForwardingFileSystem : public FileSystem {
 public:
  explicit ForwardingFileSystem(FileSystem& below) : below_(below) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    auto file = below_.open(path, mode);
    if (!file) return file;
    return wrap(path, *std::move(file));
  }
  Result<bool> exists(const std::string& path) override { return below_.exists(path); }
  std::error_code rename(const std::string& from, const std::string& to) override { return below_.rename(from, to); }
  std::error_code remove(const std::string& path) override { return below_.remove(path); }
  std::error_code create_directories(const std::string& path) override { return below_.create_directories(path); }
  Result<std::vector<std::string>> list(const std::string& path) override { return below_.list(path); }
  std::error_code sync_directory(const std::string& path) override { return below_.sync_directory(path); }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override { return below_.lock(path); }
  Result<std::uint64_t> free_bytes(const std::string& path) override { return below_.free_bytes(path); }
  bool lacks_inodes(const std::string& path) override { return below_.lacks_inodes(path); }
  void remove_empty_directory(const std::string& path) override { below_.remove_empty_directory(path); }
  std::uint64_t block_bytes(const std::string& path) override { return below_.block_bytes(path); }

 protected:
  /// Gets each file that open() returns.
  virtual std::unique_ptr<File> wrap(const std::string& /*path*/, std::unique_ptr<File> file) { return file; }

 private:
  FileSystem& below_;
};

}  // namespace libraft::storage
