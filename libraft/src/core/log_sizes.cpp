#include "core/log_sizes.hpp"

#include <libraft/entry.hpp>

#include <algorithm>

namespace libraft::core {

namespace {

constexpr std::uint64_t kBytesBetweenNotes = 16u << 10;

/// Returns the lowest index from `low` on that `fits`, or `high`. All indexes after one that fits do so too.
template <class Fits>
LogIndex lowest_fitting(LogIndex low, LogIndex high, const Fits& fits) {
  while (low < high) {
    const LogIndex middle{low.value + (high.value - low.value) / 2};
    if (fits(middle)) {
      high = middle;
    } else {
      low = next(middle);
    }
  }
  return low;
}

}  // namespace

LogSizes::LogSizes(LogIndex start, LogIndex last, std::uint64_t bytes) : notes_{{start, 0}} {
  if (last > start) notes_.push_back({last, bytes});
}

void LogSizes::append(std::size_t bytes) {
  Note& last = notes_.back();
  const Note now{next(last.last), last.total + bytes, last.data + bytes - std::min(bytes, kEntryOverheadBytes)};
  const bool is_near = notes_.size() > 1 && now.total - notes_[notes_.size() - 2].total < kBytesBetweenNotes;
  if (is_near) {
    last = now;
  } else {
    notes_.push_back(now);
  }
}

void LogSizes::set_data_bytes(LogIndex after, LogIndex last, std::uint64_t bytes) {
  if (after < notes_.front().last || last <= after || last > notes_.back().last) return;
  // Where a new note splits the entries between two old ones, it is unknown which part has their data.
  const Note begin{after, total_at(after), at_or_before(after).data};
  const Note end{last, total_at(last), begin.data + bytes};
  const std::uint64_t replaced = at_or_after(last).data;
  std::erase_if(notes_, [&](const Note& note) { return note.last >= after && note.last <= last; });
  const auto later = std::find_if(notes_.begin(), notes_.end(), [&](const Note& note) { return note.last > last; });
  std::for_each(later, notes_.end(), [&](Note& note) { note.data = note.data - replaced + end.data; });
  notes_.insert(later, {begin, end});
}

void LogSizes::truncate_from(LogIndex index) {
  const Note kept{previous(index), total_at(previous(index)), at_or_before(previous(index)).data};
  while (notes_.size() > 1 && notes_.back().last > kept.last) notes_.pop_back();
  if (notes_.back().last < kept.last) notes_.push_back(kept);
}

void LogSizes::compact_to(LogIndex new_start) {
  const auto kept = std::find_if(notes_.begin(), notes_.end(), [&](const Note& note) { return note.last > new_start; });
  if (kept != notes_.begin()) notes_.erase(notes_.begin(), std::prev(kept));
}

std::uint64_t LogSizes::between(LogIndex after, LogIndex last) const {
  return after < last ? total_at(last) - total_at(after) : 0;
}

LogIndex LogSizes::lowest_within(LogIndex last, std::uint64_t bytes_max) const {
  return lowest_fitting(notes_.front().last, last, [&](LogIndex after) { return between(after, last) <= bytes_max; });
}

LogIndex LogSizes::lowest_possibly_within(LogIndex last, std::uint64_t bytes_max) const {
  const auto fits = [&](LogIndex after) { return at_least_between(after, last) <= bytes_max; };
  return lowest_fitting(notes_.front().last, last, fits);
}

std::uint64_t LogSizes::at_least_between(LogIndex after, LogIndex last) const {
  const std::uint64_t upto = at_or_before(last).data;
  return (last.value - after.value) * kEntryOverheadBytes + upto - std::min(upto, at_or_after(after).data);
}

const LogSizes::Note& LogSizes::at_or_before(LogIndex index) const {
  const auto is_reached = [index](const Note& note) { return note.last <= index; };
  return *std::prev(std::partition_point(std::next(notes_.begin()), notes_.end(), is_reached));
}

const LogSizes::Note& LogSizes::at_or_after(LogIndex index) const {
  const auto is_before = [index](const Note& note) { return note.last < index; };
  return *std::partition_point(notes_.begin(), std::prev(notes_.end()), is_before);
}

std::uint64_t LogSizes::total_at(LogIndex index) const {
  const auto after = std::upper_bound(notes_.begin(), notes_.end(), index,
                                      [](LogIndex wanted, const Note& note) { return wanted < note.last; });
  if (after == notes_.begin()) return notes_.front().total;
  const Note& before = *std::prev(after);
  if (after == notes_.end()) return before.total;
  const std::uint64_t bytes = after->total - before.total;
  const std::uint64_t count = after->last.value - before.last.value;
  const std::uint64_t part = index.value - before.last.value;
  return before.total + bytes / count * part + bytes % count * part / count;
}

}  // namespace libraft::core
