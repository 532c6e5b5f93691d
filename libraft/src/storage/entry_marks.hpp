// EntryMarks: finds entries in log files without an entry in memory for each of them.
#pragma once

#include <libraft/types.hpp>

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

namespace libraft::storage {

/// Stores the place of about one entry for each 64 KiB. Between two marks, the entries follow each other
/// in one file. Marks from an Outline are further apart, until refine() adds those between them.
class EntryMarks {
 public:
  struct Mark {
    LogIndex index;
    std::uint64_t file = 0;  ///< the number of the file
    std::uint64_t offset = 0;
  };

  /// A few marks that lead to all entries. Both lists ascend.
  struct Outline {
    std::vector<Mark> marks;
    std::vector<LogIndex> breaks;  ///< the marks whose entry may not follow the one before it
  };
  static constexpr std::uint64_t kBytesMax = 64u << 10;

  EntryMarks() = default;
  explicit EntryMarks(Outline outline) : marks_(std::move(outline.marks)), breaks_(std::move(outline.breaks)) {}

  /// Call it for each entry, in ascending order.
  void add(const Mark& entry) {
    const bool is_far =
        marks_.empty() || entry.file != marks_.back().file || entry.offset - marks_.back().offset >= kBytesMax;
    if (!is_far && !needs_mark_) return;
    marks_.push_back(entry);
    if (std::exchange(needs_mark_, false)) breaks_.push_back(entry.index);
  }

  /// Adds the place of an entry that is in the log, unless a mark is close before it.
  void refine(const Mark& entry) {
    const auto after = std::upper_bound(marks_.begin(), marks_.end(), entry.index, by_index);
    if (after == marks_.begin() || after[-1].file != entry.file || entry.offset < after[-1].offset + kBytesMax) return;
    marks_.insert(after, entry);
  }

  /// Removes `from` and all later entries. The next entry gets a mark, because it does not follow the one before it.
  void truncate(LogIndex from) {
    while (!marks_.empty() && marks_.back().index >= from) marks_.pop_back();
    while (!breaks_.empty() && breaks_.back() >= from) breaks_.pop_back();
    needs_mark_ = true;
  }

  /// Removes marks that only lead to entries before `first`.
  void forget_before(LogIndex first) {
    const auto lead = [first](const Mark& mark) { return mark.index > first; };
    const auto after = std::find_if(marks_.begin(), marks_.end(), lead);
    if (after - marks_.begin() > 1) marks_.erase(marks_.begin(), after - 1);
    std::erase_if(breaks_, [this](LogIndex index) { return index < marks_.front().index; });
  }

  void clear() { *this = EntryMarks{}; }

  /// The marks that lead to the entries `first` to `last`. The first mark may be before `first`.
  [[nodiscard]] std::vector<Mark> between(LogIndex first, LogIndex last) const {
    auto begin = std::upper_bound(marks_.begin(), marks_.end(), first, by_index);
    const auto end = std::upper_bound(begin, marks_.end(), last, by_index);
    if (begin != marks_.begin()) --begin;
    return {begin, end};
  }

  /// Returns the marks that no read can do without, and one for each `bytes` between them.
  [[nodiscard]] Outline outline(std::uint64_t bytes) const {
    Outline result{{}, breaks_};
    for (auto mark = marks_.begin(); mark != marks_.end();) {
      const Mark kept = result.marks.emplace_back(*mark);
      const auto next_break = std::upper_bound(breaks_.begin(), breaks_.end(), kept.index);
      mark = std::partition_point(mark + 1, marks_.end(), [&](const Mark& later) {
        const bool follows = next_break == breaks_.end() || later.index < *next_break;
        return follows && later.file == kept.file && later.offset - kept.offset < bytes;
      });
    }
    return result;
  }

 private:
  static bool by_index(LogIndex index, const Mark& mark) { return index < mark.index; }

  std::vector<Mark> marks_;
  std::vector<LogIndex> breaks_;  // each is the index of a mark
  bool needs_mark_ = true;
};

}  // namespace libraft::storage
