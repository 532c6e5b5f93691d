// The durable storage: a write-ahead log and snapshots in a folder.
#pragma once

#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace libraft {

/// @addtogroup write_a_storage
/// @{

/// The options of wal_storage(). The defaults suit most services.
struct WalOptions {
  /// The file system that contains the folder, or null for that of the operating system. An object that you pass here
  /// must outlive the storage and its snapshot readers.
  FileSystem* files = nullptr;
  /// The size in bytes of a log file. The storage reserves the space when it creates the file. When the log no longer
  /// needs any entry of a file, the storage uses the file again. It keeps up to four files for this purpose.
  ///
  /// With 16 MiB, the storage begins a new file so rarely that the cost is hardly noticeable. If many nodes share a
  /// disk, choose a smaller size. The minimum is 8 blocks (see FileSystem::block_bytes). If the volume is short
  /// of space, the storage makes smaller files and keeps none for reuse.
  std::uint64_t segment_bytes = 16u << 20;
  /// The maximum size in bytes of the damaged data that a repair keeps for inspection. It removes the oldest first.
  ///
  /// 64 MiB hold the files of a few repairs. Of a larger file, the storage keeps the part around the damage.
  std::uint64_t damaged_bytes_max = 64u << 20;
};

/// Returns the durable storage that most services should use. It keeps everything in `folder`, which it creates.
///
/// ```cpp
/// components.storage = libraft::wal_storage("/var/lib/orders/raft");
/// ```
///
/// - **Speed.** Each write appends to a log file whose space is reserved, and needs one sync.
/// - **Padding.** Each write is padded to a multiple of FileSystem::block_bytes, mostly 4 KiB. So no later write
///   shares a block with it, and a power failure cannot damage it.
/// - **Crashes.** If a crash interrupted the last write, `open` removes the incomplete write, and the node logs a
///   warning. If anything else is damaged, `open` returns `errc::corrupt_data`, and Storage::error_detail names the
///   file and the position. The node then repairs the storage from its peers (see Storage::salvage).
/// - **Memory.** Snapshots are written to and read from files. In memory, the storage holds only the current write and
///   a small index, with about one file position for every 64 KiB of log.
/// - **Sharing.** Each node needs its own folder. A second storage on the same folder fails with `errc::locked`.
///
/// docs/internals/formats.md describes the files. The program `raft_wal` prints and verifies them.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<Storage> wal_storage(std::string folder, WalOptions options = {});

/// One record of a log file, as inspect_wal() reports it. docs/internals/formats.md describes the records.
struct WalRecord {
  /// The kind of a record. The log file contains this number.
  enum class Kind : std::uint8_t {
    noop = 1,           ///< a log entry without a command
    command = 2,        ///< a log entry with a command
    configuration = 3,  ///< a log entry with the members of the cluster
    segment = 64,       ///< the first record of each file: the state of the storage when the file begins
    hard_state = 65,    ///< a new term or vote
    truncation = 66,    ///< removes entry `id.index` and all later ones
    start = 67,         ///< removes entry `id` and all earlier ones
  };
  std::string_view file;      ///< the name of the file, without the folder
  std::uint64_t offset = 0;   ///< the position in the file
  std::uint64_t bytes = 0;    ///< the size in the file
  Kind kind = Kind::noop;     ///< the kind
  LogId id;                   ///< the entry that the record is about; for `hard_state`, the term
  bool begins_write = false;  ///< true for the first record of each write
  std::string_view data;      ///< the command; for other kinds of records, their data
};

/// Reads all records in the folder of a wal_storage(), in order, verifies them, and passes each one to `visit`. It
/// leaves out the padding, and changes nothing.
///
/// If a crash interrupted the last write, or one copy of the mark is damaged, returns a sentence that says so,
/// otherwise an empty string. After other damage, returns an error, and `reason` names the file and the position. Do
/// not call it while a node writes to the folder.
[[nodiscard]] LIBRAFT_EXPORT Result<std::string> inspect_wal(FileSystem& files, const std::string& folder,
                                                             const std::function<void(const WalRecord&)>& visit,
                                                             std::string& reason);

/// @}

}  // namespace libraft
