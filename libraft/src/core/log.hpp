// The log as the core knows it: the term of every entry, and the newest entries themselves.
#pragma once

#include "base/memory/queue.hpp"
#include "core/entry_cache.hpp"
#include "core/log_sizes.hpp"
#include "core/term_runs.hpp"

#include <libraft/entry.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <optional>
#include <vector>

namespace libraft::core {

/// Invariant: entries (cache_start, last] are in memory, and start <= cache_start <= durable <= last.
///
///     start        cache_start       durable        last
///       |  on disk only  |  disk + memory  |  memory  |
///
/// For each write in flight, the log remembers up to which entry the write will make the log durable. A truncation
/// lowers this index. So a write whose entries were replaced in the meantime proves nothing about the new entries.
class Log {
 public:
  explicit Log(const RecoveredState& recovered);

  [[nodiscard]] LogId start() const { return runs_.start(); }
  [[nodiscard]] LogId last() const { return runs_.last(); }
  [[nodiscard]] LogIndex durable() const { return durable_; }
  /// Entries after this one are in memory.
  [[nodiscard]] LogIndex cache_start() const { return cache_.start(); }
  /// For each write in flight, oldest first, the last entry that it will make durable.
  [[nodiscard]] std::vector<LogIndex> proofs() const;
  [[nodiscard]] const TermRuns& terms() const { return runs_; }
  [[nodiscard]] const LogSizes& sizes() const { return sizes_; }
  void add_padding(std::uint64_t bytes) { sizes_.add_padding(bytes); }
  void set_data_bytes(LogIndex after, LogIndex last, std::uint64_t bytes) { sizes_.set_data_bytes(after, last, bytes); }
  [[nodiscard]] TermAt term_at(LogIndex index) const { return runs_.term_at(index); }
  /// The entry id at an index that is known to be within [start, last].
  [[nodiscard]] LogId id_at(LogIndex index) const;
  [[nodiscard]] bool matches(LogId id) const { return runs_.matches(id); }

  void append(Entries entries);
  void truncate_from(LogIndex index);
  /// Drops the prefix up to `new_start`, which is in the log.
  void compact_to(LogId new_start);
  /// Drops all entries. The log continues after `new_start`, the last entry of an installed snapshot.
  void reset_to(LogId new_start);

  /// Write `id` makes the log durable up to `last()`.
  void handed_out(PersistId id);
  /// Write `upto` and all earlier ones are durable.
  void persisted(PersistId upto);

  /// Returns entries from `first` on, within the limits but at least one. Returns nullopt if `first` is not in memory.
  [[nodiscard]] std::optional<Entries> slice(LogIndex first, std::size_t entries_max, std::size_t bytes_max) const;
  /// Does the same without copying anything, so it can return fewer entries.
  [[nodiscard]] std::optional<Entries> next_block(LogIndex first, std::size_t entries_max, std::size_t bytes_max) const;
  /// Returns all entries from `first` on, which are not durable yet.
  [[nodiscard]] Entries new_entries(LogIndex first) const;
  /// Returns an entry, which is valid until the next change, or null if it is not in memory. For checks.
  [[nodiscard]] const Entry* in_memory(LogIndex index) const { return cache_.find(index); }
  [[nodiscard]] std::size_t cached_bytes() const { return cache_.bytes(); }
  /// Drops durable entries up to `upto` from memory, oldest first, while the cache takes more than `bytes_max`.
  void shrink_cache(std::size_t bytes_max, LogIndex upto) { cache_.shrink(bytes_max, std::min(upto, durable_)); }

  friend bool operator==(const Log&, const Log&) = default;
  void prefetch() const { cache_.prefetch(); }

 private:
  struct Write {
    PersistId id;
    LogIndex proves;
    friend bool operator==(const Write&, const Write&) = default;
  };

  TermRuns runs_;
  LogSizes sizes_;
  LogIndex durable_;
  EntryCache cache_;
  base::Queue<Write> writes_;
};

}  // namespace libraft::core
