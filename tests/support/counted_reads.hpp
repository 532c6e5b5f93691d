// CountedReads: a file system that counts the bytes which are read through it.
#pragma once

#include <libraft/file_system.hpp>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test {

/// For one thread.
class CountedReads final : public FileSystem {
 public:
  explicit CountedReads(FileSystem& files) : files_(files) {}

  /// Returns the bytes since the last call.
  std::uint64_t take() { return std::exchange(bytes_, 0); }

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    auto file = files_.open(path, mode);
    if (!file) return file;
    return std::make_unique<CountedFile>(*std::move(file), bytes_);
  }
  Result<bool> exists(const std::string& path) override { return files_.exists(path); }
  std::error_code rename(const std::string& from, const std::string& to) override { return files_.rename(from, to); }
  std::error_code remove(const std::string& path) override { return files_.remove(path); }
  std::error_code create_directories(const std::string& path) override { return files_.create_directories(path); }
  Result<std::vector<std::string>> list(const std::string& path) override { return files_.list(path); }
  std::error_code sync_directory(const std::string& path) override { return files_.sync_directory(path); }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override { return files_.lock(path); }

 private:
  class CountedFile final : public File {
   public:
    CountedFile(std::unique_ptr<File> file, std::uint64_t& bytes) : file_(std::move(file)), bytes_(bytes) {}
    Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
      const auto got = file_->read_at(offset, into);
      if (got) bytes_ += *got;
      return got;
    }
    std::error_code write_at(std::uint64_t at, std::string_view bytes) override { return file_->write_at(at, bytes); }
    Result<std::uint64_t> size() override { return file_->size(); }
    std::error_code truncate(std::uint64_t size) override { return file_->truncate(size); }
    std::error_code sync() override { return file_->sync(); }

   private:
    std::unique_ptr<File> file_;
    std::uint64_t& bytes_;
  };

  FileSystem& files_;
  std::uint64_t bytes_ = 0;
};

}  // namespace libraft::test
