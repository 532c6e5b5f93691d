// The superblock: records outside the log where the log ended, so that a start notices lost entries. It also keeps the
// memo.
//
// The superblock is written after the log was synced, so no crash leaves a log that ends before it. It names the last
// batch. The numbers of batches grow with each append and cut, and survive compactions, also in releases that know no
// superblock. So a log with a lower number has lost data, and an outdated superblock only notices less.
//
// An update writes and syncs two .tmp files, renames both, and syncs the folder. After a crash, each copy is old or
// new, and the higher `sequence` wins.
#pragma once

#include "json_storage/format.hpp"
#include "json_storage/scan.hpp"

#include <libraft/file_system.hpp>
#include <libraft/storage.hpp>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::readable::storage {

inline constexpr std::array<std::string_view, 2> kSuperblockNames{"raft_mark_a.json", "raft_mark_b.json"};

/// The extent of raft_log.jsonl.
struct LogExtent {
  std::uint64_t batch = 0;  ///< the number of the last batch
  std::uint64_t bytes = 0;

  friend bool operator==(const LogExtent&, const LogExtent&) = default;
};

/// The content of a copy of the superblock, except for its `sequence`.
struct Superblock {
  Identity identity;
  HardState hard_state;
  LogExtent extent;
  LogId last;  ///< the last entry of the log
  LogId lost;  ///< LogLoss::last
  /// LogLoss::is_suspected holds until the log has a later batch than this one. So no write is needed to end it.
  std::optional<std::uint64_t> suspected_batch;
  std::string memo;

  friend bool operator==(const Superblock&, const Superblock&) = default;
};

/// Follows the log, and updates the two files of the superblock. Call read(), judge() and follow() in this order first.
///
/// Invariant: `stored_` is the newest copy on the disk, and `now_` describes only what is durable in the other files.
/// If a function returns errc::no_space, the files are unchanged. After any other error, they may be old or new.
class SuperblockKeeper {
 public:
  SuperblockKeeper(FileSystem& files, std::string directory, const NodeNames& names)
      : files_(files), directory_(std::move(directory)), names_(names) {}

  /// Reads the files. One intact copy is enough. On an error, sets `why` to a sentence about the first copy.
  [[nodiscard]] std::error_code read(const Identity& identity, std::string& why);
  /// Returns the superblock as read() has found it or as it was last written. It is all zero if there is none.
  [[nodiscard]] const Superblock& stored() const { return stored_; }

  /// Compares the log with the superblock. Records a new suspicion, because the repair of the log removes its cause.
  [[nodiscard]] std::error_code judge(const LogScan& scan);
  /// Begins to follow the repaired log, whose `loss` and `memo` it fills in.
  void follow(RecoveredState& state, const LogExtent& extent);
  /// Notes a batch that is durable.
  void on_written(const WriteBatch& batch, const LogExtent& extent);

  /// Returns true if the files would mislead a start once the log changes. record() must then come first.
  [[nodiscard]] bool is_urgent() const { return now_.lost != stored_.lost || now_.extent.batch < stored_.extent.batch; }
  /// Returns true if a copy is damaged, missing or older than the other one.
  [[nodiscard]] bool lacks_copy() const { return lacks_copy_; }
  /// Returns true if no batch was written since the last call.
  [[nodiscard]] bool was_idle() { return !std::exchange(is_busy_, false); }

  /// Brings both copies up to date, unless they are.
  [[nodiscard]] std::error_code record();
  /// The same, with another memo.
  [[nodiscard]] std::error_code record_memo(std::string_view memo);

 private:
  [[nodiscard]] std::string path(std::string_view name) const { return directory_ + "/" + std::string(name); }
  [[nodiscard]] std::error_code store(const Superblock& superblock);
  void cut_runs(LogIndex from);

  FileSystem& files_;
  const std::string directory_;
  const NodeNames& names_;
  Superblock stored_;
  Superblock now_;
  std::uint64_t sequence_ = 0;  ///< of `stored_`
  bool lacks_copy_ = false;
  bool is_busy_ = false;
  std::vector<LogId> runs_;  ///< the start of the log, then the last entry of each term
};

}  // namespace libraft::readable::storage
