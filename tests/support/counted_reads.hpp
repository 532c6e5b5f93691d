// CountedReads: a file system that counts the bytes which are read through it.
#pragma once

#include "storage/forwarding_files.hpp"

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>

namespace libraft::test {

class CountedReads final : public storage::ForwardingFileSystem {
 public:
  using ForwardingFileSystem::ForwardingFileSystem;

  /// Returns the bytes since the last call.
  std::uint64_t take() { return bytes_.exchange(0); }

 private:
  struct CountedFile final : storage::ForwardingFile {
    CountedFile(std::unique_ptr<File> file, std::atomic<std::uint64_t>& sum)
        : ForwardingFile(std::move(file)), bytes(sum) {}
    Result<std::size_t> read_at(std::uint64_t at, std::span<char> into) override {
      const auto got = ForwardingFile::read_at(at, into);
      if (got) bytes += *got;
      return got;
    }
    Result<std::size_t> read_from_device(std::uint64_t at, std::span<char> into) override { return read_at(at, into); }

    std::atomic<std::uint64_t>& bytes;
  };

  std::unique_ptr<File> wrap(const std::string&, std::unique_ptr<File> file) override {
    return std::make_unique<CountedFile>(std::move(file), bytes_);
  }

  std::atomic<std::uint64_t> bytes_{0};
};

}  // namespace libraft::test
