// Roughly how many bytes the entries of a log take.
#pragma once

#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <vector>

namespace libraft::core {

/// The total size of the log is noted about every 16 KiB. Between two notes, all entries count as equally large:
/// snapshots and compaction need no exact numbers, and a number for each entry of a long log would take much memory.
///
/// No estimate may break a hold of the feed, so each note also has a lower bound for the data of the entries.
/// Invariant: the entries between any two notes have at least as much data as these numbers differ.
class LogSizes {
 public:
  /// Entries in (start, last] take about `bytes` together.
  LogSizes(LogIndex start, LogIndex last, std::uint64_t bytes);

  /// `bytes` are the charged_bytes() of the entry.
  void append(std::size_t bytes);
  /// Counts bytes that are no entries as a part of the last one.
  void add_padding(std::uint64_t bytes) { notes_.back().total += bytes; }
  /// Notes the exact size of the data of the entries in (after, last]. Does nothing unless they are all in the log.
  void set_data_bytes(LogIndex after, LogIndex last, std::uint64_t bytes);
  void truncate_from(LogIndex index);
  void compact_to(LogIndex new_start);

  /// Of the whole log.
  [[nodiscard]] std::uint64_t total() const { return notes_.back().total - notes_.front().total; }
  /// Of the entries in (after, last].
  [[nodiscard]] LIBRAFT_EXPORT std::uint64_t between(LogIndex after, LogIndex last) const;
  /// The lowest index for which the entries in (index, last] take at most `bytes_max`.
  [[nodiscard]] LogIndex lowest_within(LogIndex last, std::uint64_t bytes_max) const;
  /// Does the same with a lower bound of their charged_bytes(), so without padding and without estimates.
  [[nodiscard]] LogIndex lowest_possibly_within(LogIndex last, std::uint64_t bytes_max) const;

  friend bool operator==(const LogSizes&, const LogSizes&) = default;

 private:
  struct Note {
    LogIndex last;
    std::uint64_t total = 0;  ///< up to and including `last`
    std::uint64_t data = 0;   ///< likewise, but only the bytes that are known to be data of entries
    friend bool operator==(const Note&, const Note&) = default;
  };

  [[nodiscard]] std::uint64_t total_at(LogIndex index) const;
  [[nodiscard]] std::uint64_t at_least_between(LogIndex after, LogIndex last) const;
  /// Both return the nearest note if there is no such one.
  [[nodiscard]] const Note& at_or_before(LogIndex index) const;
  [[nodiscard]] const Note& at_or_after(LogIndex index) const;

  std::vector<Note> notes_;  ///< ascending, never empty; the first is at or before the start of the log
};

}  // namespace libraft::core
