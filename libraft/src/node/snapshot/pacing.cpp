#include "node/snapshot/pacing.hpp"

#include <algorithm>
#include <chrono>

namespace libraft::node {
namespace {

/// The pauses grow while most writes take longer than this multiple of their usual time.
constexpr double kToleratedSlowdown = 1.1;
/// Each timed write moves an estimate by this factor. It settles where half of the writes move it either way.
constexpr double kStep = 1.02;
/// A thread that waits so long has found all processors busy. With this step, that may happen to a tenth of the pauses.
constexpr Duration kLate = std::chrono::microseconds(500);
constexpr double kLateStep = 1.2;
constexpr double kPauseFactorMin = 0.1;
constexpr double kPauseFactorFirst = 8;
constexpr double kDiskFactorMax = 19;
constexpr double kProcessorFactorMax = 39;
constexpr Duration kPauseMax = std::chrono::milliseconds(50);
/// A log without a write for so long has no latency to keep.
constexpr Duration kIdleAfter = std::chrono::milliseconds(100);
/// A smaller snapshot disturbs only a few writes.
constexpr std::uint64_t kUnpacedBytes = 1u << 20;
constexpr std::uint64_t kSavedPerLogByte = 4;

}  // namespace

void Pacing::on_write(TimePoint now, PersistId id, std::uint64_t bytes) {
  if (timed_ == PersistId{}) {
    timed_ = id;
    timed_since_ = now;
  }
  if (!is_saving_) return;
  const std::lock_guard lock(mutex_);
  log_bytes_ += bytes;
}

void Pacing::on_persisted(TimePoint now, PersistId upto) {
  if (timed_ == PersistId{} || upto < timed_) return;
  timed_ = {};
  const auto took_ns = static_cast<double>((now - timed_since_).count());
  if (!is_saving_) {
    usual_ns_ = usual_ns_ == 0 ? took_ns : usual_ns_ * (took_ns > usual_ns_ ? kStep : 1 / kStep);
    return;
  }
  const double step = took_ns > kToleratedSlowdown * usual_ns_ ? kStep : 1 / kStep;
  const std::lock_guard lock(mutex_);
  disk_factor_ = std::clamp(disk_factor_ * step, kPauseFactorMin, kDiskFactorMax);
  written_at_ = now;
}

void Pacing::begin_save() {
  is_saving_ = true;
  const std::lock_guard lock(mutex_);
  disk_factor_ = kPauseFactorFirst;
  processor_factor_ = kPauseFactorMin;
  log_bytes_ = 0;
}

void Pacing::end_save(LogIndex last) {
  is_saving_ = false;
  if (last < awaited_) return;
  const std::lock_guard lock(mutex_);
  hurries_from_ = kNever;
}

void Pacing::hurry_from(TimePoint time, LogIndex awaited) {
  awaited_ = std::max(awaited_, awaited);
  const std::lock_guard lock(mutex_);
  hurries_from_ = std::min(hurries_from_, time);
}

Duration Pacing::pause_after(TimePoint now, Duration worked, std::uint64_t saved_bytes) const {
  const std::lock_guard lock(mutex_);
  const bool is_ahead = saved_bytes >= kUnpacedBytes && saved_bytes / kSavedPerLogByte >= log_bytes_;
  if (!is_ahead || now >= hurries_from_ || written_at_ < now - kIdleAfter) return Duration::zero();
  return std::min(std::chrono::duration_cast<Duration>(std::max(disk_factor_, processor_factor_) * worked), kPauseMax);
}

void Pacing::on_paused(Duration late) {
  const std::lock_guard lock(mutex_);
  processor_factor_ =
      std::clamp(processor_factor_ * (late > kLate ? kLateStep : 1 / kStep), kPauseFactorMin, kProcessorFactorMax);
}

}  // namespace libraft::node
