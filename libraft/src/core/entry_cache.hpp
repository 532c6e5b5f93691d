// EntryCache: the newest entries of the log, in memory.
#pragma once

#include "base/memory/queue.hpp"
#include "platform/compiler.hpp"

#include <libraft/entry.hpp>
#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <cstddef>

namespace libraft::core {

/// Keeps the entries in the blocks in which they arrived. So the followers, the disk, the state machine and this cache
/// share their memory.
///
/// Invariant: the blocks hold the entries after `start()`, in order, and none is empty.
class EntryCache {
 public:
  explicit EntryCache(LogIndex start) : start_(start) {}

  /// Entries after this one are here.
  [[nodiscard]] LogIndex start() const { return start_; }
  [[nodiscard]] LogIndex last() const { return blocks_.empty() ? start_ : blocks_.back().last(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  /// Returns an entry, which is valid until the next change, or null if it is not here.
  [[nodiscard]] LIBRAFT_EXPORT const Entry* find(LogIndex index) const;

  void append(Entries entries);
  void truncate_from(LogIndex index);
  /// Drops the entries up to `index`.
  void drop_until(LogIndex index);
  /// Drops blocks up to `durable`, oldest first, while all of them take more than `bytes_max`.
  void shrink(std::size_t bytes_max, LogIndex durable);

  /// Returns at most `entries_max` entries from `first` on, which is here. They take at most `bytes_max`, unless the
  /// first one alone is larger. Copies entries only if they come from several blocks.
  [[nodiscard]] Entries slice(LogIndex first, std::size_t entries_max, std::size_t bytes_max) const;
  /// Does the same, but stops at the end of a block rather than copy anything.
  [[nodiscard]] Entries slice_of_block(LogIndex first, std::size_t entries_max, std::size_t bytes_max) const;

  /// Compares the entries, not the blocks.
  friend bool operator==(const EntryCache& a, const EntryCache& b);
  void prefetch() const {
    if (!blocks_.empty()) platform::prefetch_whole(blocks_.back());
  }

 private:
  struct Block {
    Entries entries;
    std::size_t bytes = 0;
    LogIndex first;  ///< spares a look at the entries, which may have left the cache of the processor

    [[nodiscard]] LogIndex last() const { return {first.value + entries.size() - 1}; }
  };

  [[nodiscard]] base::Queue<Block>::const_iterator block_of(LogIndex index) const;

  LogIndex start_;
  base::Queue<Block> blocks_;
  std::size_t bytes_ = 0;
  mutable Entries merged_;  // the newest copy, because all followers usually need the same entries
};

}  // namespace libraft::core
