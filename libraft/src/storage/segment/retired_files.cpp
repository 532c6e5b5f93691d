#include "storage/segment/retired_files.hpp"

#include <algorithm>
#include <utility>

namespace libraft::storage {
namespace {

/// As many files as a snapshot of a small state makes superfluous. The first write to new space takes longer than the
/// second, so they serve for new segments.
constexpr std::size_t kSparesMax = 4;
/// A disk frees this much in about a millisecond.
constexpr std::uint64_t kShrinkBytes = 1u << 20;

}  // namespace

void RetiredFiles::add_segment(std::uint64_t number) {
  const std::string path = directory_.segment_path(number);
  std::unique_lock lock(mutex_);
  const bool is_kept = is_attended_ || segments_.size() < kSparesMax;
  lock.unlock();
  std::string spare = path + std::string(kTemporarySuffix);
  if (is_kept && !directory_.files().rename(path, spare)) return put_back(std::move(spare));
  static_cast<void>(directory_.files().remove(path));
}

std::optional<std::string> RetiredFiles::take_spare() {
  const std::lock_guard lock(mutex_);
  if (segments_.empty()) return std::nullopt;
  std::string spare = std::move(segments_.back());
  segments_.pop_back();
  return spare;
}

void RetiredFiles::put_back(std::string spare) {
  const std::lock_guard lock(mutex_);
  segments_.push_back(std::move(spare));
}

void RetiredFiles::add_snapshot(std::unique_ptr<File> file, bool is_private) {
  const std::lock_guard lock(mutex_);
  if (is_attended_) unnamed_.push_back({std::move(file), is_private});
}

Expected<bool> RetiredFiles::reclaim() {
  {
    const std::lock_guard lock(mutex_);
    is_attended_ = true;
  }
  if (shrink_unnamed()) return true;
  return unname_segment();
}

void RetiredFiles::close_unnamed() {
  decltype(unnamed_) closed;  // after the lock is released
  const std::lock_guard lock(mutex_);
  closed.swap(unnamed_);
}

bool RetiredFiles::shrink_unnamed() {
  std::unique_lock lock(mutex_);
  if (unnamed_.empty()) return false;
  Unnamed next = std::move(unnamed_.front());
  unnamed_.pop_front();
  lock.unlock();
  // If the file still has a name, it is a hard link in somebody's backup.
  if (!next.may_shrink || !next.file->is_removed()) return true;
  const auto size = next.file->size();
  if (!size || *size <= kShrinkBytes) return true;
  // Without the sync, a file system with a journal would free all steps together.
  if (next.file->truncate(*size - kShrinkBytes) || next.file->sync()) return true;
  lock.lock();
  unnamed_.push_front(std::move(next));
  return true;
}

Expected<bool> RetiredFiles::unname_segment() {
  std::unique_lock lock(mutex_);
  if (segments_.size() <= kSparesMax) return false;
  const std::string path = std::move(segments_.back());
  segments_.pop_back();
  lock.unlock();
  auto file = directory_.files().open(path, OpenMode::write);
  if (directory_.files().remove(path) || !file) return true;
  const auto size = (*file)->size();
  if (!size || *size <= kShrinkBytes) return true;
  // A crash could give the file its old name back, unless the directory is synced. So its content must stay until then.
  LIBRAFT_TRY(with_path(directory_.path(), directory_.sync()));
  lock.lock();
  unnamed_.push_back({*std::move(file), true});
  return true;
}

void RetiredFiles::remove_surplus() {
  close_unnamed();
  std::unique_lock lock(mutex_);
  const auto spares_end = segments_.begin() + static_cast<std::ptrdiff_t>(std::min(segments_.size(), kSparesMax));
  const std::vector<std::string> surplus(spares_end, segments_.end());
  segments_.erase(spares_end, segments_.end());
  lock.unlock();
  for (const std::string& path : surplus) static_cast<void>(directory_.files().remove(path));
}

void RetiredFiles::remove_spares() {
  while (const auto path = take_spare()) static_cast<void>(directory_.files().remove(*path));
}

void RetiredFiles::close() {
  decltype(unnamed_) closed;
  const std::lock_guard lock(mutex_);
  closed.swap(unnamed_);
  segments_.clear();
  is_attended_ = false;
}

}  // namespace libraft::storage
