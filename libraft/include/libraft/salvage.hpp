// Salvage: the intact parts of a damaged storage. Implement it to let nodes repair your storage from their peers.
#pragma once

#include <libraft/entry.hpp>
#include <libraft/message.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <system_error>
#include <vector>

namespace libraft {

/// @addtogroup write_a_storage
/// @{

/// The log entries from `first` up to and including `last`.
struct IndexRange {
  LogIndex first;  ///< the first entry
  LogIndex last;   ///< the last entry

  friend bool operator==(const IndexRange&, const IndexRange&) = default;
};

/// The contents of a damaged storage.
struct Damage {
  /// The contents before the damage.
  /// - The log reaches as far as the storage knows the term of each entry, readable or not. If it was longer,
  ///   `state.loss` says so.
  /// - `state.snapshot` is nullopt if the snapshot is damaged or missing. An intact one may end before `state.start`.
  /// - `state.configurations` is not empty, but may lack those of unreadable entries.
  RecoveredState state;
  /// The entries after `state.start` and up to `state.last` that cannot be read. The ranges ascend and do not touch.
  std::vector<IndexRange> unreadable;
  /// A sentence that names each damaged file and the position in it. It is empty if no damage was found.
  std::string description;
};

/// The new contents of a damaged storage. Its identity, hard state and memo stay.
struct Rebuild {
  /// A finished writer of Salvage::create_snapshot, which replaces the snapshot even if that covers more. If it is
  /// null, an intact snapshot stays, and a damaged one is removed.
  std::unique_ptr<SnapshotWriter> snapshot = {};
  /// The log starts after this entry. The snapshot covers it; without a snapshot, it is zero.
  LogId start = {};
  /// Returns the next entries of the log, and none at its end. It may call Salvage::read.
  std::function<Result<std::vector<Entry>>()> next_entries = {};
  /// Replaces RecoveredState::loss.
  LogLoss loss = {};
};

/// A damaged storage, as Storage::salvage opened it. Nothing changes before rebuild().
///
/// The node fetches what is unreadable from its peers, and serves them what is intact. It makes one call at a time.
struct Salvage {
  virtual ~Salvage() = default;

  /// Returns what the storage found.
  [[nodiscard]] virtual const Damage& damage() const = 0;
  /// Reads entries as Storage::read does, but stops before an unreadable one. Returns `errc::corrupt_data` if `first`
  /// is unreadable.
  [[nodiscard]] virtual Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) = 0;
  /// Returns a reader of the snapshot, or `errc::no_snapshot` if there is no intact one.
  [[nodiscard]] virtual Result<std::shared_ptr<SnapshotReader>> snapshot() = 0;
  /// Begins a snapshot for rebuild(), as Storage::create_snapshot does.
  [[nodiscard]] virtual Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) = 0;
  /// Replaces the snapshot and then the log, each atomically and durably. Storage::open succeeds afterwards.
  ///
  /// After an error or a crash, the storage still has each entry that was readable or that a snapshot covered, unless
  /// the new log omits it. Do not use this object again, whatever the result is.
  [[nodiscard]] virtual std::error_code rebuild(Rebuild contents) = 0;
};

/// @}

}  // namespace libraft
