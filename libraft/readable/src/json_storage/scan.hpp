// Reads raft_log.jsonl when a storage is opened, and distinguishes a torn write from other damage.
//
// Batch n+1 is written only after batch n was synced, and to other pages. A crash can therefore damage only the last
// batch. It is removed as a whole, and the mark tells whether it was acknowledged (see superblock.hpp). Some of its
// lines may be intact, because pages reach the disk in any order. Damage before an intact line of a later batch, or in
// the lines that a compaction copied, affects synced data and is an error.
#pragma once

#include "json_storage/format.hpp"
#include "storage/configurations_in_log.hpp"
#include "storage/entry_marks.hpp"

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace libraft::readable::storage {

/// A torn write: the bytes after the last whole batch.
struct TornTail {
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
  std::uint64_t lines = 0;  ///< including an incomplete one
  std::uint64_t batch = 0;  ///< the number of the torn batch; 0 means the header
};

struct LogScan {
  bool has_header = false;  ///< false if the file is empty or its first line is damaged
  LogHeader header;
  LogId last;                    ///< the last entry, or the base of the header if there is none
  std::vector<LogId> term_runs;  ///< the last entry of each term, ascending
  libraft::storage::ConfigurationsInLog configurations;
  libraft::storage::EntryMarks index;  ///< `file` is not used, because there is only one
  std::uint64_t batch = 0;             ///< the number of the last whole batch
  std::uint64_t batch_offset = 0;      ///< where it begins; equals `end` if nothing was appended after a compaction
  std::uint64_t end = 0;               ///< where it ends; a torn write may follow
  std::uint64_t file_size = 0;
  std::optional<TornTail> torn_tail;
};

/// Reads the whole file, and adds the names beside the ids to `names`. On an error, `why` says what is wrong and where
/// in the file.
[[nodiscard]] Result<LogScan> scan_log(File& file, NodeNames& names, std::string& why);

}  // namespace libraft::readable::storage
