#include "core/entry_cache.hpp"

#include "base/assert.hpp"
#include "base/to_size.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

namespace libraft::core {
namespace {

std::size_t position(const Entries& entries, LogIndex index) {
  return static_cast<std::size_t>(index.value - entries.front().id.index.value);
}

/// Each block needs about this much memory in addition to its entries.
constexpr std::size_t kBlockBytes = 96;

/// The number of entries from the front that fit into `bytes_max`, but at least one.
std::size_t fitting(const Entries& entries, std::size_t bytes_max) {
  std::size_t count = 0;
  std::size_t bytes = 0;
  for (const Entry& entry : entries) {
    bytes += charged_bytes(entry);
    if (bytes > bytes_max && count != 0) break;
    ++count;
  }
  return count;
}

}  // namespace

/// Searches from the end in growing steps, because usually one of the newest blocks is wanted.
base::Queue<EntryCache::Block>::const_iterator EntryCache::block_of(LogIndex index) const {
  RAFT_ASSERT(index > start_ && index <= last(), "the entry is in the cache");
  const auto is_before = [](LogIndex wanted, const Block& block) { return wanted < block.first; };
  auto from = std::prev(blocks_.end());
  auto to = blocks_.end();
  while (is_before(index, *from)) {
    to = from;
    from -= std::min(from - blocks_.begin(), blocks_.end() - from);
  }
  return std::prev(std::upper_bound(from, to, index, is_before));
}

const Entry* EntryCache::find(LogIndex index) const {
  if (index <= start_ || index > last()) return nullptr;
  const Entries& entries = block_of(index)->entries;
  return &entries.view()[position(entries, index)];
}

void EntryCache::append(Entries entries) {
  if (entries.empty()) return;
  RAFT_ASSERT(entries.front().id.index == next(last()), "entries are contiguous");
  const std::size_t bytes = charged_bytes(entries);
  blocks_.push_back({std::move(entries), bytes, next(last())});
  bytes_ += bytes;
}

void EntryCache::truncate_from(LogIndex index) {
  merged_ = {};
  while (!blocks_.empty() && last() >= index) {
    const Block cut = std::move(blocks_.back());
    blocks_.pop_back();
    bytes_ -= cut.bytes;
    if (cut.first < index) append(cut.entries.slice(0, position(cut.entries, index)));
  }
  start_ = std::min(start_, previous(index));
}

void EntryCache::drop_until(LogIndex index) {
  while (!blocks_.empty() && blocks_.front().first <= index) {
    Block& front = blocks_.front();
    bytes_ -= front.bytes;
    if (front.last() <= index) {
      blocks_.pop_front();
      continue;
    }
    front.entries = front.entries.slice(position(front.entries, next(index)), front.entries.size());
    front.first = next(index);
    front.bytes = charged_bytes(front.entries);
    bytes_ += front.bytes;
  }
  start_ = std::max(start_, index);
  if (!merged_.empty() && merged_.back().id.index <= index) merged_ = {};
}

void EntryCache::shrink(std::size_t bytes_max, LogIndex durable) {
  while (bytes_ + blocks_.size() * kBlockBytes > bytes_max && !blocks_.empty() && blocks_.front().last() <= durable) {
    drop_until(blocks_.front().last());
  }
}

Entries EntryCache::slice_of_block(LogIndex first, std::size_t entries_max, std::size_t bytes_max) const {
  const Block& block = *block_of(first);
  const Entries part = block.entries.slice(position(block.entries, first), entries_max);
  return block.bytes <= bytes_max ? part : part.slice(0, fitting(part, bytes_max));
}

Entries EntryCache::slice(LogIndex first, std::size_t entries_max, std::size_t bytes_max) const {
  Entries newest = slice_of_block(first, entries_max, bytes_max);
  if (newest.back().id.index == last()) return newest;  // the usual case

  std::vector<Entries> parts{std::move(newest)};
  LogIndex end = next(parts.back().back().id.index);
  std::size_t bytes = charged_bytes(parts.back());
  while (end <= last() && end.value - first.value < entries_max && bytes < bytes_max) {
    Entries part = slice_of_block(end, base::to_size(entries_max - (end.value - first.value)), bytes_max - bytes);
    bytes += charged_bytes(part);
    if (bytes > bytes_max) break;
    end = next(part.back().id.index);
    parts.push_back(std::move(part));
  }
  if (parts.size() == 1) return parts.front();

  const bool is_merged =
      !merged_.empty() && merged_.front().id.index <= first && merged_.back().id.index >= previous(end);
  if (!is_merged) {
    std::vector<Entry> entries;
    entries.reserve(base::to_size(end.value - first.value));
    for (const Entries& part : parts) entries.insert(entries.end(), part.begin(), part.end());
    merged_ = Entries(std::move(entries));
  }
  return merged_.slice(position(merged_, first), base::to_size(end.value - first.value));
}

bool operator==(const EntryCache& a, const EntryCache& b) {
  if (a.start_ != b.start_ || a.last() != b.last()) return false;
  for (LogIndex index = next(a.start_); index <= a.last(); index = next(index)) {
    if (!(*a.find(index) == *b.find(index))) return false;
  }
  return true;
}

}  // namespace libraft::core
