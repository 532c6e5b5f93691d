// A file system that counts the syncs of a storage.
#pragma once

#include <libraft/file_system.hpp>

#include <atomic>
#include <cstdint>
#include <memory>

namespace libraft::bench {

/// Returns the file system of the operating system. Each sync of a file increments `syncs`, which must outlive it.
[[nodiscard]] std::unique_ptr<FileSystem> counting_files(std::atomic<std::uint64_t>& syncs);

}  // namespace libraft::bench
