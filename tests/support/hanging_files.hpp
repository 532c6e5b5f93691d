// A disk that hangs.
#pragma once

#include "storage/forwarding_files.hpp"

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace libraft::test {

/// The syncs in one folder can hang.
class HangingFiles final : public storage::ForwardingFileSystem {
 public:
  explicit HangingFiles(const std::shared_ptr<FileSystem>& below) : ForwardingFileSystem(*below), kept_(below) {}

  /// With an empty text, all syncs go on.
  void hang_in(std::string folder) {
    const std::lock_guard lock(mutex_);
    hung_ = std::move(folder);
    changed_.notify_all();
  }

 private:
  struct HangingFile final : storage::ForwardingFile {
    HangingFile(std::unique_ptr<File> below, HangingFiles& of, std::string at)
        : ForwardingFile(std::move(below)), files(of), path(std::move(at)) {}
    std::error_code sync() override {
      std::unique_lock lock(files.mutex_);
      files.changed_.wait(lock, [this] { return files.hung_.empty() || !path.starts_with(files.hung_); });
      lock.unlock();
      return ForwardingFile::sync();
    }
    HangingFiles& files;
    std::string path;
  };

  std::unique_ptr<File> wrap(const std::string& path, std::unique_ptr<File> file) override {
    return std::make_unique<HangingFile>(std::move(file), *this, path);
  }

  std::shared_ptr<FileSystem> kept_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::string hung_;
};

}  // namespace libraft::test
