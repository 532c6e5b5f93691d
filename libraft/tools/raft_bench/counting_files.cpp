#include "counting_files.hpp"

#include <libraft/storage/posix_file_system.hpp>

#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::bench {
namespace {

class CountingFiles final : public FileSystem {
 public:
  explicit CountingFiles(std::atomic<std::uint64_t>& syncs) : syncs_(syncs) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    auto file = files_->open(path, mode);
    if (!file) return file.error();
    return std::unique_ptr<File>(std::make_unique<CountingFile>(*std::move(file), syncs_));
  }
  Result<bool> exists(const std::string& path) override { return files_->exists(path); }
  std::error_code rename(const std::string& from, const std::string& to) override { return files_->rename(from, to); }
  std::error_code remove(const std::string& path) override { return files_->remove(path); }
  std::error_code create_directories(const std::string& path) override { return files_->create_directories(path); }
  Result<std::vector<std::string>> list(const std::string& path) override { return files_->list(path); }
  std::error_code sync_directory(const std::string& path) override { return files_->sync_directory(path); }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override { return files_->lock(path); }
  Result<std::uint64_t> free_bytes(const std::string& path) override { return files_->free_bytes(path); }
  std::uint64_t block_bytes(const std::string& path) override { return files_->block_bytes(path); }

 private:
  class CountingFile final : public File {
   public:
    CountingFile(std::unique_ptr<File> file, std::atomic<std::uint64_t>& syncs)
        : file_(std::move(file)), syncs_(syncs) {}
    std::error_code write_at(std::uint64_t offset, std::string_view bytes) override {
      return file_->write_at(offset, bytes);
    }
    Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
      return file_->read_at(offset, into);
    }
    Result<std::uint64_t> size() override { return file_->size(); }
    std::error_code truncate(std::uint64_t size) override { return file_->truncate(size); }
    std::error_code sync() override {
      ++syncs_;
      return file_->sync();
    }
    bool is_removed() override { return file_->is_removed(); }
    void forget_cache(std::uint64_t offset, std::uint64_t bytes) override { file_->forget_cache(offset, bytes); }
    Result<std::size_t> read_from_device(std::uint64_t offset, std::span<char> into) override {
      return file_->read_from_device(offset, into);
    }

   private:
    std::unique_ptr<File> file_;
    std::atomic<std::uint64_t>& syncs_;
  };

  const std::shared_ptr<FileSystem> files_ = posix_file_system();
  std::atomic<std::uint64_t>& syncs_;
};

}  // namespace

std::unique_ptr<FileSystem> counting_files(std::atomic<std::uint64_t>& syncs) {
  return std::make_unique<CountingFiles>(syncs);
}

}  // namespace libraft::bench
