// The conformance suites for storages. They check the rules in storage.hpp.
#pragma once

#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/storage.hpp>
#include <libraft/testkit/conformance.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

namespace libraft::testkit {

/// @addtogroup test_your_service
/// @{

/// The medium on which a storage under test keeps its data, such as a directory.
struct StorageMedium {
  /// Creates a storage on this medium. Each call returns a new instance on the same data, which is not open yet.
  std::function<std::unique_ptr<Storage>()> make;

  /// Simulates a power failure: from now on, nothing reaches the medium. Leave it empty if the medium cannot do this.
  std::function<void()> cut_power;
  /// Restores the power after the storage was destroyed. Some data that was not durable is lost, depending on `seed`.
  /// Set both of these functions or none.
  std::function<void(std::uint64_t seed)> restore_power;

  /// Makes the medium full, or gives it room again. Leave it empty if the medium cannot do this.
  std::function<void(bool full)> set_full;
};

/// Creates a new, empty medium.
using StorageFactory = std::function<StorageMedium()>;

/// Checks whether a storage follows the rules of libraft::Storage. It works for every kind of storage.
///
/// ```cpp
/// run_storage_conformance([] {
///   auto folder = std::make_shared<TemporaryFolder>();
///   StorageMedium medium;
///   medium.make = [folder] { return std::make_unique<MyStorage>(folder->path()); };
///   return medium;
/// }, report);
/// ```
///
/// Each check uses a new medium. Checks that the medium does not support are skipped. The suite takes a few seconds.
LIBRAFT_EXPORT void run_storage_conformance(const StorageFactory& factory, const ConformanceReport& report);

/// Creates a storage on `files`, always at the same path.
using FileStorageFactory = std::function<std::unique_ptr<Storage>(FileSystem& files)>;

/// Checks a storage that keeps its files on a FileSystem, with power failures and errors at every call to the file
/// system.
///
/// ```cpp
/// run_file_storage_conformance(
///     [](FileSystem& files) { return std::make_unique<MyStorage>(files, "data"); }, report);
/// ```
///
/// It first runs run_storage_conformance() on a FaultFileSystem. Then it repeats a sequence of writes and snapshots.
/// Each time, another call fails, finds the disk full, or loses power. The power can also fail again during recovery.
/// The suite takes a few seconds.
LIBRAFT_EXPORT void run_file_storage_conformance(const FileStorageFactory& make, const ConformanceReport& report);

/// The limits of run_crash_state_conformance(). The time grows about twelvefold with each additional operation.
struct CrashStateBounds {
  /// The maximum number of operations in a sequence. The suite tries all sequences up to this length.
  std::size_t operations_max = 3;
  /// Up to this number of pending changes, the suite tries all 2^n combinations that may survive. Beyond it, it tries a
  /// selection: none, all, each prefix, all but one or two, only one or two, and random combinations.
  std::size_t pending_max = 10;
  /// The number of random combinations when there are too many to try all of them.
  std::size_t drawn = 200;
  /// In sequences up to this length, the power also fails at each call during recovery and during the next write.
  std::size_t second_crash_operations_max = 2;
  /// In sequences up to this length, each call of the last operation also fails with an I/O error and with a full disk.
  std::size_t failure_operations_max = 2;
  /// Unless it is zero, the disk has sectors of this many bytes, and a power failure also garbles each sector that a
  /// pending write touches, with the older data in it. It must be a multiple of 512. Set it if your storage never
  /// writes to the only copy of acknowledged data.
  std::size_t garbled_sector_bytes = 0;
};

/// Checks that a storage recovers from every state that a power failure can leave on the disk.
///
/// The suite runs all short sequences of storage operations. After each call to the file system, the power fails, and
/// the suite tries every combination of changes that may have reached the disk. A storage that passes keeps its
/// promises through a power failure at any moment, as far as the model of FaultFileSystem reaches. The suite does not
/// test damaged files, because only your format can detect them. After no power failure may the storage report
/// LogLoss::last. If it keeps a memo, each state must have the old or the new one.
///
/// ```cpp
/// run_crash_state_conformance(
///     [](FileSystem& files) { return std::make_unique<MyStorage>(files, "data"); }, CrashStateBounds{}, report);
/// ```
///
/// It reports six checks, and `covered` says how many states it tried. The time depends on `bounds`.
LIBRAFT_EXPORT void run_crash_state_conformance(const FileStorageFactory& make, const CrashStateBounds& bounds,
                                                const ConformanceReport& report);

/// @}

}  // namespace libraft::testkit
