#include "core/snapshot_window.hpp"

#include "base/to_size.hpp"

#include <algorithm>

namespace libraft::core {
namespace {

/// With four parts, the network and the disks of both nodes work at the same time.
constexpr std::size_t kPipelinedParts = 4;
/// A link of 1 Mbit/s carries it in 130 ms.
constexpr std::size_t kFirstPartBytes = 16u << 10;
/// Keeps the products below from overflowing.
constexpr std::uint64_t kWindowBytesMax = std::uint64_t{1} << 40;

std::size_t fewest_parts(const base::CoreSettings& options) {
  return std::min(kPipelinedParts, options.snapshot_chunks_in_flight_max);
}

}  // namespace

std::size_t snapshot_parts_max(const base::CoreSettings& options) {
  return std::clamp(options.in_flight_bytes_max / options.snapshot_chunk_bytes, fewest_parts(options),
                    options.snapshot_chunks_in_flight_max);
}

SnapshotWindow::SnapshotWindow(const base::CoreSettings& options) {
  resize(options, 0);
}

std::size_t SnapshotWindow::part_bytes(const base::CoreSettings& options) const {
  return base::to_size(std::min<std::uint64_t>(options.snapshot_chunk_bytes, bytes_ / fewest_parts(options)));
}

bool SnapshotWindow::has_room(const base::CoreSettings& options, std::uint64_t stored) const {
  if (ends_.empty()) return true;
  return ends_.size() < snapshot_parts_max(options) && ends_.back() - stored + part_bytes(options) <= bytes_;
}

void SnapshotWindow::sent(const base::CoreSettings& options, std::uint64_t stored, std::uint64_t end, TimePoint now) {
  ends_.push_back(end);
  if (!timed_ && !has_room(options, stored)) timed_ = TimedPart{end, now};
}

void SnapshotWindow::acknowledged(const base::CoreSettings& options, std::uint64_t stored, TimePoint now) {
  ends_.erase(ends_.begin(), std::upper_bound(ends_.begin(), ends_.end(), stored));
  if (!timed_ || stored < timed_->end) return;
  const Duration round_trip = now - timed_->sent_at;
  timed_.reset();
  shortest_round_trip_ = std::min(shortest_round_trip_.value_or(round_trip), round_trip);
  // A part counts as lost after half an election timeout. On a long link, the target leaves room for a queue.
  const Duration target = std::max(options.election_timeout / 8, 2 * *shortest_round_trip_);
  if (round_trip > 2 * target) {
    resize(options, bytes_ / 2);
  } else if (round_trip <= target / 2 && !has_lost_) {
    resize(options, bytes_ * (round_trip <= target / 4 ? 4 : 2));
  } else if (round_trip <= target * 3 / 4) {
    resize(options, bytes_ + (bytes_ + 3) / 4);
  }
}

void SnapshotWindow::lost(const base::CoreSettings& options) {
  has_lost_ = true;
  shortest_round_trip_.reset();  // the route may have changed
  ends_.clear();
  timed_.reset();
  resize(options, bytes_ / 2);
}

void SnapshotWindow::resize(const base::CoreSettings& options, std::uint64_t bytes) {
  const std::uint64_t chunk = std::min<std::uint64_t>(options.snapshot_chunk_bytes, kWindowBytesMax);
  const std::uint64_t parts = std::min<std::uint64_t>(snapshot_parts_max(options), kWindowBytesMax / chunk + 3);
  bytes_ = std::clamp(bytes, fewest_parts(options) * std::min<std::uint64_t>(chunk, kFirstPartBytes), parts * chunk);
}

}  // namespace libraft::core
