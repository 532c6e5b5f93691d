// SharedLog: one write-ahead log, with one sync, for all Raft groups of a process.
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
#include <system_error>
#include <vector>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The options of shared_log().
struct SharedLogOptions {
  /// The file system that contains the folder, or null for that of the operating system. An object that you pass here
  /// must outlive the log, its storages and their snapshot readers.
  FileSystem* files = nullptr;
  /// The size in bytes of a log file. The minimum is 8 blocks (see FileSystem::block_bytes), and the maximum is 1 GiB.
  /// If the volume is short of space, the log makes smaller files.
  std::uint64_t segment_bytes = 64u << 20;
  /// Names a group whose entries keep an old file alive, so that you can ask it for a snapshot. It runs on a thread of
  /// the log and must not block.
  std::function<void(GroupId)> on_snapshot_wanted = {};
  /// While the log has more bytes than this, it calls `on_snapshot_wanted` with each new file. If the snapshots of all
  /// groups have more than a quarter of it, the goal is four times their size instead, unless space is short.
  ///
  /// The size of the log decides how long `open` takes and how much memory its index needs. 1 GiB is read in seconds.
  std::uint64_t log_bytes_goal = 1u << 30;
  /// If true, Storage::write_memo ends LogLoss::is_suspected, as a new entry does. Set it if only RaftNodes use the
  /// log, because they keep the suspicion in their memo. Otherwise, an idle group suspects a torn write again at each
  /// start.
  bool memo_keeps_suspicion = false;
  /// Returns how long the log may collect writes before its next sync, counted from the beginning of the last one; at
  /// most 400 ms count. It runs on the thread of the log and must not block. If it throws, the log fails. A GroupHost
  /// collects while its process is busy.
  std::function<Duration()> collect_for = {};
};

/// A write-ahead log that hands out a Storage for each group. All writes that wait share one sync.
///
/// Nodes repair damaged entries and snapshots from their peers. The guide is docs/using/shared_log.md.
///
/// **Thread safety.** Any thread may call it. **Ownership.** Its storages keep the log open.
struct SharedLog {
  virtual ~SharedLog() = default;

  /// Locks the folder and reads the log, or its summaries. Call it once, before the other functions.
  ///
  /// It removes a write that a crash has interrupted. After other damage, it keeps what is intact, and the storages of
  /// the groups report what they have lost. If it cannot tell their votes, it returns `errc::corrupt_data` and changes
  /// nothing.
  ///
  /// If a new or a damaged log finds the disk full, it still succeeds. Storage::open then returns `errc::no_space`
  /// until there is room, and the nodes wait.
  [[nodiscard]] virtual std::error_code open() = 0;
  /// Returns the groups that have data, in ascending order.
  [[nodiscard]] virtual std::vector<GroupId> groups() const = 0;
  /// Returns the storage of `group`, which is empty for a new group. Only one storage of a group can be open at a time.
  [[nodiscard]] virtual std::unique_ptr<Storage> storage(GroupId group) = 0;
  /// Deletes all data of `group`, durably. Returns `errc::locked` while its storage is open.
  [[nodiscard]] virtual std::error_code remove(GroupId group) = 0;
  /// Returns a sentence about the last error of `open` or `remove`. Empty if there was none.
  ///
  /// After `open` has removed an incomplete write, restored a mark or found damage, the sentence says so.
  [[nodiscard]] virtual std::string error_detail() const = 0;
};

/// Returns a log that keeps everything in `folder`, which it creates.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<SharedLog> shared_log(std::string folder, SharedLogOptions options = {});

/// One group of a shared log, as inspect_shared_log() reports it.
struct InspectedGroup {
  GroupId id;            ///< the group
  RecoveredState state;  ///< what its storage has; see Damage::state if `damage` is not empty
  std::string damage;    ///< a sentence about the entries or the snapshot that its node must repair; mostly empty
};

/// The result of inspect_shared_log().
struct InspectedLog {
  std::vector<InspectedGroup> groups;  ///< in ascending order
  bool is_damaged = false;             ///< true if a log file has damage that a crash cannot cause
  std::string remarks;                 ///< sentences about everything that `open` would repair
};

/// Verifies the records and the snapshots in the folder of a shared_log(), and returns its groups. It changes nothing.
///
/// If SharedLog::open would refuse the files, returns its error, and `reason` names the file. Do not call it while the
/// log is open.
[[nodiscard]] LIBRAFT_EXPORT Result<InspectedLog> inspect_shared_log(FileSystem& files, const std::string& folder,
                                                                     std::string& reason);

/// @}

}  // namespace libraft
