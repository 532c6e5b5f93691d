// DataFolder: looks at the data of a node before it starts, and replaces them in place.
#pragma once

#include <libraft/backup.hpp>
#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>
#include <libraft/storage/recover_cluster.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// Says why the data of a node cannot be used.
struct FolderProblem {
  /// The part that an operator must look at.
  enum class Cause {
    data,    ///< the files; another folder is no remedy, because the node would start without its data
    folder,  ///< the path or the permissions of the folder
    space,   ///< the volume or a quota is full
  };
  Cause cause = Cause::data;  ///< the part to look at
  std::string sentence = {};  ///< what happened, where, and what to do
};

/// The folder of a wal_storage() or a json_storage(), while its node does not run. This is the advanced way; most
/// services leave the folder to start_node().
///
/// Call open(), check state(), and pass take_storage() to the node. In between, format(), recover(), restore() and
/// give_way() can replace the data. They work within the folder, so it may be a mount point, and files of other types
/// stay. After a crash at any point, the next open() finds either the old or the new data. So if you use one of them,
/// open the folder with this class at every start.
///
/// After an error, problem() describes it.
///
/// **Thread safety.** Use it from one thread at a time. Its functions block on the disk.
class LIBRAFT_EXPORT DataFolder {
 public:
  /// Makes a closed storage for a folder, which may also be a subfolder for new data.
  using MakeStorage = std::function<std::unique_ptr<Storage>(const std::string& folder)>;
  /// recover() and restore() change only these bits of the new cluster id, so that the others still tell its origin.
  static constexpr std::uint64_t kRenewedIdBits = 0xffff'ffff;

  /// Touches no file yet. Without `make_storage`, the storage is a wal_storage().
  explicit DataFolder(std::filesystem::path path, MakeStorage make_storage = {});

  /// Checks that this process may write to the folder, and completes an interrupted replacement. Returns the subfolder
  /// that then has the old data, or an empty path. open() does this too; call it to look at the files before.
  [[nodiscard]] Result<std::filesystem::path> prepare();
  /// Opens and locks the storage. Accepts damage that the node can repair. An empty folder on a full volume may remain
  /// unlocked, until its node has found space.
  [[nodiscard]] std::error_code open();
  /// Does the same with Storage::open_lazily. Use it if the state machine has a durable index. Any other node reads the
  /// data again.
  [[nodiscard]] std::error_code open_lazily();
  /// Returns the data that open() has found, or nullopt before the first start. Of damaged data, it is the known part.
  [[nodiscard]] const std::optional<RecoveredState>& state() const { return state_; }
  /// Returns true if open() has found that the node never had a log entry, so that it loses nothing in another cluster.
  [[nodiscard]] bool is_empty() const;
  /// Describes state() for a log, such as "term 4, log entries 51 to 70, snapshot of entry 50".
  [[nodiscard]] std::string describe_state() const;
  /// Returns the storage for the node, or null if the folder is not open. The storage keeps its lock, and the node does
  /// not read the data a second time.
  [[nodiscard]] std::unique_ptr<Storage> take_storage();

  /// Makes an open, empty folder that of `node` in `cluster`. The data list no first members, so the node can never
  /// bootstrap a cluster with them. Call open() again afterwards.
  [[nodiscard]] std::error_code format(ClusterId cluster, NodeId node);
  /// Returns what recover() would keep and lose of an open folder. See inspect_survivor().
  [[nodiscard]] Result<Survivor> inspect();
  /// Makes the node of an open folder the only voter of a new cluster, at `address`. It loses the entries that
  /// inspect() names; read recover_cluster() first. Returns the subfolder with the old data. Call open() again
  /// afterwards.
  [[nodiscard]] Result<std::filesystem::path> recover(const std::string& address);
  /// Fills an open, empty folder from the path `backup`, as open_backup() reads it. `self` is then the only voter of a
  /// new cluster, whose id is derived from `cluster` and the backup. See restore_backup(). Call open() again
  /// afterwards.
  [[nodiscard]] Result<BackupInfo> restore(const std::string& backup, ClusterId cluster, const Peer& self);
  /// Sets the data of an open folder aside, so that the node joins the cluster that lists it. The node can never
  /// bootstrap a cluster with the new data. Returns the subfolder with the old data. Call open() again afterwards.
  ///
  /// Unless a stranger has stopped the node, it returns `errc::cancelled`, and the folder stays open and unchanged.
  [[nodiscard]] Result<std::filesystem::path> give_way();
  /// Does the same for any node. **If a majority of a sound cluster does this, that cluster needs a recovery.**
  [[nodiscard]] Result<std::filesystem::path> force_give_way();
  /// Lets the node of an open folder serve again after a stranger or `errc::diverged` has stopped it. It stops again if
  /// that stranger still runs, or if it is outvoted anew. Call open() again afterwards.
  [[nodiscard]] std::error_code resume();

  /// Describes the last error of this object.
  [[nodiscard]] const FolderProblem& problem() const { return problem_; }
  /// Describes an error of the storage, such as that of RaftNode::start. `detail` is its reason, and may be empty.
  [[nodiscard]] FolderProblem explain_storage_error(std::error_code error, const std::string& detail) const;
  /// Describes an error with the folder itself, such as that of creating a file in it.
  [[nodiscard]] FolderProblem explain_folder_error(std::error_code error) const;

 private:
  enum class Content { empty, data };

  std::error_code open_storage(bool is_lazy);
  /// Closes the storage if it is open and has this content, and otherwise refuses.
  std::error_code close_with(Content content);
  [[nodiscard]] std::unique_ptr<Storage> make_draft() const;
  Result<std::filesystem::path> accept_draft();
  std::error_code replace_empty_data();
  std::error_code discard_draft(std::error_code error, const std::string& reason);
  std::error_code fail_replacement(std::error_code error);
  std::error_code fail(std::error_code error, FolderProblem problem);

  std::filesystem::path path_;
  MakeStorage make_storage_;
  std::unique_ptr<Storage> storage_;  // null unless `state_` describes the files
  std::optional<RecoveredState> state_;
  bool has_looked_ = false;  // the last open() has succeeded
  FolderProblem problem_;
};

/// Returns lines for an operator about the damage and the entries that a recovery loses, or an empty string. Show them
/// before you ask whether to recover.
[[nodiscard]] LIBRAFT_EXPORT std::string describe_losses(const Survivor& survivor);

/// @}

}  // namespace libraft
