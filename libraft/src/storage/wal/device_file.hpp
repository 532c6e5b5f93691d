// DeviceFile: a file whose reads show what the device has, and not what the cache has.
#pragma once

#include <libraft/error.hpp>
#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace libraft::wal {

/// Lets the readers of records and snapshots, which call read_at(), verify the device. It cannot be written.
class DeviceFile final : public File {
 public:
  explicit DeviceFile(std::unique_ptr<File> file) : file_(std::move(file)) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return file_->read_from_device(offset, into);
  }
  Result<std::uint64_t> size() override { return file_->size(); }
  bool is_removed() override { return file_->is_removed(); }
  std::error_code write_at(std::uint64_t, std::string_view) override { return errc::invalid_argument; }
  std::error_code truncate(std::uint64_t) override { return errc::invalid_argument; }
  std::error_code sync() override { return errc::invalid_argument; }

 private:
  std::unique_ptr<File> file_;
};

[[nodiscard]] inline Result<std::unique_ptr<File>> open_on_device(FileSystem& files, const std::string& path) {
  auto file = files.open(path, OpenMode::read);
  if (!file) return file.error();
  return std::make_unique<DeviceFile>(*std::move(file));
}

}  // namespace libraft::wal
