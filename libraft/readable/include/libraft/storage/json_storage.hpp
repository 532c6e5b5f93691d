// A storage with human-readable JSON files, for learning and debugging.
#pragma once

#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/storage.hpp>

#include <memory>
#include <string>

namespace libraft {

/// @addtogroup readable
/// @{

/// The options of json_storage().
struct JsonOptions {
  /// The file system. It must outlive the storage and its snapshots. Null means that of the operating system.
  FileSystem* files = nullptr;
  /// The names of the nodes, which the files show beside the ids. Without names, they show ids only. The storage adds
  /// the nodes that it finds in the files.
  std::shared_ptr<http::NodeNames> names = nullptr;
};

/// Creates a storage that keeps the data of a node in text files in `folder`:
///
/// - `raft_state.json`: the term, the vote, the start of the log and the members. It is replaced as a whole.
/// - `raft_log.jsonl`: one line for each entry. Each batch is appended with one sync. It is padded with blanks to
///   FileSystem::block_bytes, mostly 4 KiB, so that a power failure cannot garble an earlier one.
/// - `snapshot.json`: the newest snapshot, which also stays in memory.
/// - `raft_mark_a.json`, `raft_mark_b.json`: two copies of the memo and of where the log ended.
///
/// ```cpp
/// components.storage = libraft::json_storage("data/node-1");
/// ```
///
/// Storage::open creates the folder if it is missing, and locks it. If the files are damaged, it changes nothing, and
/// Storage::error_detail names the file, the place and the reason. docs/internals/formats.md describes the files and
/// the recovery after a crash. If the log has lost entries at its end, Storage::open succeeds and reports
/// RecoveredState::loss.
///
/// If the folder has format 1, Storage::open migrates it, and needs free space for a second copy of the files.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<Storage> json_storage(std::string folder, JsonOptions options = {});

/// @}

}  // namespace libraft
