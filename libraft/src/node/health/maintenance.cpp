#include "node/health/maintenance.hpp"

#include "base/to_size.hpp"
#include "node/request.hpp"

#include <libraft/error.hpp>
#include <libraft/versions.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {

Maintenance::Maintenance(const NodeOptions& options, Storage& storage, Runtime& runtime, Parts parts)
    : options_(options),
      storage_(storage),
      runtime_(runtime),
      parts_(std::move(parts)),
      writes_(runtime, Lane::storage, parts_.events),
      reads_(runtime, Lane::reads, parts_.events),
      reclaims_(runtime, Lane::background, parts_.events),
      last_at_(runtime.now()),
      next_at_(runtime.now() + interval()),
      scrub_at_(deadline_after(runtime.now(), options.scrub_pause)) {}  // a whole start has verified it

void Maintenance::store(Bytes metadata) {
  metadata_ = std::move(metadata);
  is_metadata_stored_ = false;
  write_metadata();
}

void Maintenance::on_time(TimePoint now) {
  if (now < next_at_) return;
  last_at_ = now;
  next_at_ = now + interval();
  const bool may_tend = writes_.size() == 0;  // first, because metadata without space is written again each time
  write_metadata();
  if (may_tend) tend();
  // A reader may release a retired snapshot without a write. A node that may sleep frees that with its next scrub.
  const bool is_reclaim_due = may_have_retired_ || options_.sleep_interval == Duration::zero() || now >= scrub_at_;
  if (reclaims_.size() == 0 && is_reclaim_due) {
    may_have_retired_ = tends_due_ > 0;
    reclaim();
  }
  if (now >= scrub_at_ && reads_.size() == 0 && options_.scrub_bytes_per_second != 0) scrub();
}

void Maintenance::tend_at_once() {
  tends_due_ = std::max(tends_due_, 1u);
  next_at_ = std::min(next_at_, runtime_.now());
}

void Maintenance::postpone(TimePoint now) {
  const bool scrubs = options_.scrub_bytes_per_second != 0 && (is_in_pass_ || now >= scrub_at_);
  if (tends_due_ > 0 || !is_metadata_stored_ || scrubs) return;
  next_at_ = std::max(next_at_, std::min(now + interval(), deadline_after(last_at_, options_.sleep_interval)));
}

/// A leader wakes earlier, and needs no timer for this.
TimePoint Maintenance::next_deadline_in_sleep() const {
  const bool is_verifying = is_unverified_ && options_.scrub_bytes_per_second != 0;
  if (tends_due_ > 0 || !is_metadata_stored_ || is_verifying) return next_at_;
  return deadline_after(deadline_after(last_at_ + interval(), options_.sleep_interval), options_.sleep_interval);
}

void Maintenance::close() {
  next_at_ = kNever;
  writes_.close();
  reads_.close();
  reclaims_.close();
}

/// Nodes that may sleep come in thousands, and each pass wakes other threads.
Duration Maintenance::interval() const {
  return options_.sleep_interval == Duration::zero() ? kInterval : std::max(kInterval, options_.core.election_timeout);
}

Maintenance::Attempt Maintenance::attempt(std::error_code error) const {
  if (!error) return {};
  std::string detail = storage_.error_detail();
  return {error, detail.empty() ? error.message() : std::move(detail)};
}

void Maintenance::write_metadata() {
  constexpr std::size_t kWritesMax = 2;  // later changes wait for on_time()
  if (is_metadata_stored_ || writes_.size() >= kWritesMax) return;
  is_metadata_stored_ = true;
  const Bytes bytes = metadata_;
  const auto write = [this, bytes] { return storage_.write_memo(bytes.view()); };
  const auto then = [this](std::error_code error) {
    if (error == errc::no_space) {
      is_metadata_stored_ = false;
    } else if (error && error != std::errc::not_supported) {
      parts_.events.fail(error, "the storage could not write: " + attempt(error).detail);
    }
  };
  if (parts_.lane == nullptr) return writes_.add(write, then);
  const auto begin = [this, bytes](WriteListener& listener) {
    return storage_.begin_write_memo(bytes.view(), listener);
  };
  writes_.add_write(*parts_.lane, begin, write, then);
}

std::optional<std::uint64_t> Maintenance::free_bytes() {
  if (!parts_.on_measured) return std::nullopt;
  const auto free = storage_.free_bytes();
  lacks_inodes_ = storage_.lacks_inodes();
  return free ? std::optional(*free) : std::nullopt;
}

void Maintenance::measure() {
  if (writes_.size() > 1) return;
  writes_.add([this] { return free_bytes(); }, parts_.on_measured);
}

void Maintenance::tend() {
  if (tends_due_ > 0) --tends_due_;
  writes_.add(
      [this] {
        Attempt result = attempt(storage_.tend());
        if (!result.error || result.error == errc::no_space) result.free_bytes = free_bytes();
        return result;
      },
      [this](const Attempt& result) {
        if (parts_.on_measured) parts_.on_measured(result.free_bytes);
        if (!result.error || result.error == errc::no_space) return;
        if (parts_.on_tend_failed) parts_.on_tend_failed();
        parts_.events.fail(result.error, "the storage cannot be used any more: " + result.detail);
      });
}

void Maintenance::reclaim() {
  reclaims_.add(
      [this] {
        const Result<bool> has_freed = storage_.reclaim();
        return std::pair(has_freed && *has_freed, attempt(has_freed.error()));
      },
      [this](const std::pair<bool, Attempt>& outcome) {
        const auto& [has_freed, result] = outcome;
        if (result.error == std::errc::not_supported) return reclaims_.close();
        if (result.error)
          return parts_.events.fail(result.error, "the storage cannot be used any more: " + result.detail);
        if (has_freed) reclaim();
      });
}

void Maintenance::scrub_at_once() {
  is_unverified_ = true;
  scrub_at_ = runtime_.now();
}

void Maintenance::on_options_changed() {
  if (is_in_pass_) scrub_at_ = std::min(scrub_at_, runtime_.now());
}

void Maintenance::scrub() {
  constexpr auto kStepsPerSecond = static_cast<std::uint64_t>(std::chrono::seconds(1) / kInterval);
  const std::uint64_t share = std::max<std::uint64_t>(options_.scrub_bytes_per_second / kStepsPerSecond, 1);
  const std::uint64_t shares = is_unverified_ ? static_cast<std::uint64_t>(interval() / kInterval) : 1;
  const std::size_t bytes = base::to_size(std::min<std::uint64_t>(share, SIZE_MAX / shares) * shares);
  reads_.add(
      [this, bytes] {
        const auto scrubbed = storage_.scrub(bytes);
        return scrubbed ? Attempt{{}, {}, *scrubbed} : attempt(scrubbed.error());
      },
      [this](const Attempt& result) { on_scrubbed(result); });
}

void Maintenance::on_scrubbed(const Attempt& result) {
  if (result.error == errc::corrupt_data)
    return parts_.events.fail(result.error, "the scrub found damage: " + result.detail);
  if (result.error) parts_.reporter.log(LogLevel::warning, "the scrub could not read the storage: {}", result.detail);
  parts_.reporter.metrics().bytes_scrubbed += result.scrubbed.bytes;
  is_in_pass_ = !result.scrubbed.is_complete;
  if (result.error && is_unverified_) {
    constexpr Duration kRetryPause = std::chrono::seconds(10);
    // A shared log reports the damage of other groups like this, and its pass has moved on.
    if (result.error != std::errc::bad_message)
      scrub_at_ = runtime_.now() + std::min(options_.scrub_pause, kRetryPause);
  } else if (result.scrubbed.is_complete) {
    is_unverified_ = false;
    scrub_at_ = deadline_after(runtime_.now(), options_.scrub_pause);
  } else if (options_.scrub_bytes_per_second != 0) {
    // A step verifies whole records, so it may have read more than its share.
    const std::chrono::duration<double> share(static_cast<double>(result.scrubbed.bytes) /
                                              static_cast<double>(options_.scrub_bytes_per_second));
    scrub_at_ = runtime_.now() + std::chrono::duration_cast<Duration>(share) - kInterval;
  }
}

}  // namespace libraft::node
