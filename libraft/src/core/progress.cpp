#include "core/progress.hpp"

#include "base/assert.hpp"

#include <algorithm>

namespace libraft::core {

ProgressState Progress::state() const {
  if (std::holds_alternative<Replicate>(mode_)) return ProgressState::replicate;
  return std::holds_alternative<Probe>(mode_) ? ProgressState::probe : ProgressState::snapshot;
}

bool Progress::is_rival(TimePoint now, Duration patience) {
  if (!rival_at_) rival_at_ = now;
  if (now - *rival_at_ < patience || heard_at_ <= *rival_at_) return false;
  rival_at_ = now;
  return true;
}

bool Progress::has_caught_up(LogIndex last, TimePoint now, Duration patience) {
  if (has_caught_up_) return true;
  if (!round_) round_ = Round{last, now};
  if (match_ < round_->last) return false;
  has_caught_up_ = now - round_->begun < patience;
  round_ = Round{last, now};
  return has_caught_up_;
}

void Progress::sample_lag(LogIndex last, TimePoint now, bool is_answering) {
  if (match_ >= lag_.awaited) {
    lag_.awaited = last;
    lag_.since = now;
  }
  const std::uint64_t reached = position(last);
  if (std::exchange(lag_.position, reached) != reached || !is_answering) lag_.moved_at = now;
}

std::uint64_t Progress::position(LogIndex wanted) const {
  if (match_ >= wanted) return wanted.value;
  return match_.value + (snapshot() != nullptr ? snapshot()->stored : 0);
}

bool Progress::can_send(const base::CoreSettings& options) const {
  if (is_saturated_) return false;
  if (const auto* replicate = std::get_if<Replicate>(&mode_)) {
    return replicate->window.has_room(options.in_flight_messages_max, options.in_flight_bytes_max);
  }
  const auto* probe = std::get_if<Probe>(&mode_);
  return probe != nullptr && probe->last == LogIndex{};
}

LogIndex Progress::last_in_flight() const {
  if (const auto* probe = std::get_if<Probe>(&mode_)) return probe->last;
  const InflightWindow* const sent = window();
  return sent == nullptr || sent->empty() ? LogIndex{} : previous(next_);
}

void Progress::heard(TimePoint now, std::uint64_t read_sequence) {
  heard_at_ = now;
  read_sequence_ = std::max(read_sequence_, read_sequence);
}

void Progress::sent(LogIndex last, std::size_t bytes) {
  RAFT_ASSERT(last >= next_, "what is sent lies beyond what was sent");
  if (auto* replicate = std::get_if<Replicate>(&mode_)) {
    replicate->window.add(last, bytes);
    next_ = libraft::next(last);
  } else {
    RAFT_ASSERT(std::holds_alternative<Probe>(mode_), "no appends while a snapshot is sent");
    mode_ = Probe{last};
  }
}

bool Progress::accepted(LogIndex match, LogIndex last) {
  const bool is_news = match > match_;
  match_ = std::max(match_, match);
  if (is_news) suspicion_round_ = 0;  // the round began before this was learned, so it proves nothing any more
  next_ = std::max(next_, libraft::next(match_));
  advanced_since_heartbeat_ = advanced_since_heartbeat_ || is_news;
  if (auto* replicate = std::get_if<Replicate>(&mode_)) {
    replicate->window.release(match_);
  } else if (const auto* sending = std::get_if<SendingSnapshot>(&mode_)) {
    if (match_ >= sending->meta.last.index) become_probe();
  } else if (match >= previous(next_) && match_ >= last_in_flight()) {
    // The entry before `next` agrees, so the window opens. A reply without news may be a duplicate. If each duplicate
    // opened a window, the replies to it would cause more duplicates.
    if (is_news || match_ >= last) mode_ = Replicate{};
  }
  return is_news;
}

bool Progress::refused(LogIndex rejected, LogIndex agreeing) {
  if (rejected <= match_ || std::holds_alternative<SendingSnapshot>(mode_)) return false;
  if (std::holds_alternative<Probe>(mode_) && rejected != previous(next_) && rejected != last_in_flight()) return false;
  next_ = std::max(libraft::next(match_), std::min(rejected, libraft::next(agreeing)));
  mode_ = Probe{};
  return true;
}

void Progress::entries_lost(LogIndex kept, std::uint64_t round) {
  RAFT_ASSERT(kept < match_, "a follower that has everything it acknowledged lost nothing");
  RAFT_ASSERT(round > suspicion_round_, "acknowledgements from before the loss echo an earlier round");
  lost_match_ = acknowledged();
  match_ = {};
  told_commit_ = {};
  next_ = libraft::next(kept);
  suspicion_round_ = 0;
  first_round_ = round;
  mode_ = Probe{};
}

void Progress::loss_reported() {
  mode_ = Probe{last_in_flight()};
  next_ = libraft::next(match_);
}

void Progress::become_probe() {
  next_ = libraft::next(match_);
  mode_ = Probe{};
}

void Progress::become_snapshot(const SnapshotMeta& meta, const base::CoreSettings& options, TimePoint now) {
  mode_ = SendingSnapshot{meta, SnapshotWindow(options), 0, 0, true, 0, false, now, 0, now};
}

namespace {

/// An empty snapshot has one empty part. It counts as one byte, so that it can be in flight.
std::uint64_t end_of(const SendingSnapshot& sending) {
  return std::max<std::uint64_t>(sending.meta.size, 1);
}

constexpr unsigned kDoublingsMax = 6;

Duration patience(const SendingSnapshot& sending, const base::CoreSettings& options) {
  return (options.election_timeout / 2) * (1 << sending.doublings);
}

/// Zero for `bytes_per_second` means no limit.
Duration time_for(std::uint64_t bytes, std::uint64_t bytes_per_second) {
  if (bytes_per_second == 0) return {};
  constexpr std::uint64_t kBytesMax = std::uint64_t{1} << 32;  // more would overflow; no message is as large
  constexpr std::uint64_t kNanoseconds = 1'000'000'000;
  return Duration(static_cast<Duration::rep>(std::min(bytes, kBytesMax) * kNanoseconds / bytes_per_second));
}

}  // namespace

TimePoint Progress::next_part_at(const base::CoreSettings& options) const {
  const auto* sending = std::get_if<SendingSnapshot>(&mode_);
  if (sending == nullptr || sending->sent == end_of(*sending)) return kNever;
  const bool has_room =
      sending->is_probing ? sending->sent == sending->stored : sending->window.has_room(options, sending->stored);
  return has_room ? sending->next_part_at : kNever;
}

void Progress::part_sent(const base::CoreSettings& options, TimePoint now) {
  auto& sending = std::get<SendingSnapshot>(mode_);
  if (sending.sent == sending.stored) sending.advanced_at = now;
  const std::uint64_t bytes =
      std::min<std::uint64_t>(sending.window.part_bytes(options), end_of(sending) - sending.sent);
  sending.sent += bytes;
  if (!sending.is_probing) sending.window.sent(options, sending.stored, sending.sent, now);
  if (++sending.unanswered > 1) sending.can_overtake = true;
  sending.next_part_at = now + time_for(bytes, options.snapshot_bytes_per_second_max);
}

void Progress::end_throttling(TimePoint now) {
  if (auto* sending = std::get_if<SendingSnapshot>(&mode_))
    sending->next_part_at = std::min(sending->next_part_at, now);
}

bool Progress::is_part_late(const base::CoreSettings& options, TimePoint now) const {
  const auto* sending = std::get_if<SendingSnapshot>(&mode_);
  return sending != nullptr && sending->sent != sending->stored &&
         now - sending->advanced_at >= patience(*sending, options);
}

void Progress::wait_longer() {
  auto& sending = std::get<SendingSnapshot>(mode_);
  sending.doublings = std::min(sending.doublings + 1, kDoublingsMax);
}

void Progress::snapshot_stored(std::uint64_t offset, const base::CoreSettings& options, TimePoint now) {
  auto& sending = std::get<SendingSnapshot>(mode_);
  const bool is_early = now - sending.advanced_at < patience(sending, options) / 4;
  if (is_early && sending.doublings > 0) --sending.doublings;
  RAFT_ASSERT(offset <= sending.meta.size, "a follower stores no more than the snapshot");
  sending.stored = offset;
  sending.window.acknowledged(options, offset, now);
  sending.sent = sending.is_probing ? offset : std::max(sending.sent, offset);
  sending.is_probing = false;
  sending.advanced_at = now;
}

bool Progress::part_answered() {
  auto& sending = std::get<SendingSnapshot>(mode_);
  if (sending.unanswered > 0) --sending.unanswered;
  return sending.unanswered == 0 && sending.can_overtake && !sending.is_probing && sending.sent > sending.stored;
}

void Progress::repeat_parts(const base::CoreSettings& options, TimePoint now) {
  auto& sending = std::get<SendingSnapshot>(mode_);
  if (!sending.is_probing) sending.window.lost(options);
  sending.unanswered = 0;
  sending.can_overtake = false;
  sending.sent = sending.stored;
  sending.is_probing = true;
  sending.advanced_at = now;
}

void Progress::part_failed(TimePoint now) {
  std::get<SendingSnapshot>(mode_).advanced_at = now;
}

}  // namespace libraft::core
