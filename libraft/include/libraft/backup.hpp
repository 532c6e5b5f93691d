// Backups: the state of a cluster in one file, from which a new cluster can start.
#pragma once

#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <system_error>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// Describes a backup.
struct BackupInfo {
  Identity source;         ///< the node that made it
  SnapshotMeta snapshot;   ///< the last entry that it contains, and the members at that entry
  std::uint64_t size = 0;  ///< of the whole file, in bytes
};

/// The bytes of a backup, as RaftNode::backup returns them. Write them to a file, or send them elsewhere.
///
/// ```cpp
/// libraft::Backup backup = node.backup().value();
/// std::vector<char> block(1 << 20);
/// while (const std::size_t count = backup.read(block).value()) file.write(block.data(), count);
/// ```
///
/// A backup keeps a snapshot open, whose space stays in use until the backup is destroyed. It may outlive the node. Use
/// it from one thread at a time.
class LIBRAFT_EXPORT Backup {
 public:
  /// Creates a backup without bytes.
  Backup();
  /// Creates the backup of a snapshot of the node `source`.
  Backup(const Identity& source, std::shared_ptr<SnapshotReader> snapshot);
  Backup(Backup&&) noexcept;             ///< the other backup can then only be assigned to or destroyed
  Backup& operator=(Backup&&) noexcept;  ///< the other backup can then only be assigned to or destroyed
  ~Backup();

  /// Describes the backup.
  [[nodiscard]] const BackupInfo& info() const;
  /// Fills `into` with the next bytes, or a part of it, and returns their number. Returns zero at the end.
  ///
  /// Blocks on the disk. If the snapshot is damaged, it returns `errc::corrupt_data` instead of the last bytes.
  [[nodiscard]] Result<std::size_t> read(std::span<char> into);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

/// Reads a whole backup and compares it with its checksums.
///
/// Returns `errc::malformed` if the file is no backup, `errc::corrupt_data` if it is damaged or incomplete, and
/// `errc::unsupported_version` if a newer release made it. If you pass a `reason`, it then says what is wrong.
[[nodiscard]] LIBRAFT_EXPORT Result<BackupInfo> verify_backup(File& backup, std::string* reason = nullptr);

/// Describes the first node of the cluster that restore_backup() prepares.
struct RestoredNode {
  /// Choose a new cluster id, so that nodes of the old cluster are refused, and a random incarnation other than zero.
  Identity identity = {};
  std::string address = {};  ///< the address of the node, in the form of its transport
  /// Decides the first index and term of the new cluster. The default is the system clock. Set it to repeat a result.
  std::optional<std::chrono::system_clock::time_point> now = {};
};

/// Writes a backup to an empty storage. If you start a node with this storage, it is the only voter of a new cluster.
///
/// The new cluster begins far above each index and term of the old one, and of earlier restores; see
/// docs/operating/operations.md. The result describes the backup itself.
///
/// Start the other nodes with empty storages and without NodeOptions::bootstrap, and add them with
/// RaftNode::async_change_membership().
///
/// The storage must be closed; the function opens it, and closes it at the end. It verifies the backup before it
/// writes. After an error or a crash, delete the new data; a node never leads with a part of them. If you pass a
/// `reason`, it says what happened after an error.
[[nodiscard]] LIBRAFT_EXPORT Result<BackupInfo> restore_backup(File& backup, Storage& to, const RestoredNode& node,
                                                               std::string* reason = nullptr);

/// @}

}  // namespace libraft
