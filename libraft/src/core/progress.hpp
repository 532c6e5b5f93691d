// The state of one follower, as its leader knows it.
#pragma once

#include "core/inflight_window.hpp"
#include "core/snapshot_window.hpp"

#include <libraft/message.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

namespace libraft::core {

/// The leader looks for the last entry that agrees, with one append at a time.
struct Probe {
  LogIndex last;  ///< the last entry in flight; zero if there is none
  friend bool operator==(const Probe&, const Probe&) = default;
};
/// The leader sends appends without waiting for replies, as far as the window allows.
struct Replicate {
  InflightWindow window;
  friend bool operator==(const Replicate&, const Replicate&) = default;
};
/// The follower needs compacted entries, so it gets a snapshot in several parts at a time.
struct SendingSnapshot {
  SnapshotMeta meta;
  SnapshotWindow window;
  std::uint64_t stored = 0;  ///< the follower has stored the snapshot up to here
  std::uint64_t sent = 0;    ///< and the parts up to here are in flight
  /// At the beginning and after a loss, only one part is in flight. The reply to it says where to continue.
  bool is_probing = true;
  std::size_t unanswered = 0;  ///< how many parts in flight have no reply yet; duplicates make it too small
  bool can_overtake = false;   ///< several parts were in flight, so one could overtake the other
  TimePoint advanced_at;       ///< when a part was stored, or a wait for one began
  unsigned doublings = 0;      ///< how often the wait for a part has doubled
  TimePoint next_part_at;      ///< the limit on the speed allows no earlier part
  friend bool operator==(const SendingSnapshot&, const SendingSnapshot&) = default;
};

/// Invariant: match < next. `match` is what the follower has acknowledged as durable. It only grows, except when the
/// follower's disk lost entries.
///
/// A follower never refuses an append at or below `match`, unless the refusal is older than the acknowledgement, or its
/// disk lost entries. A read round tells the two apart: the leader begins one after the first such refusal. When a
/// refusal at or below `match` echoes that round, its request was sent after `match` was learned, so entries are lost.
///
/// Then a second round begins. Acknowledgements from before the loss may still be under way, but they echo earlier
/// rounds, and is_current() rejects them.
///
/// Entries are sent again only after a refusal, because on a slow link they can outlast every timeout. While none of
/// them is acknowledged, the leader sends loss checks: appends without entries that travel behind them, like the tail
/// loss probe of TCP (RFC 8985, section 7).
///
/// A follower with another disk is another follower, with a new Progress.
class Progress {
 public:
  Progress(LogIndex next, TimePoint now, Incarnation disk = {})
      : disk_(disk), next_(next), heard_at_(now), went_back_at_(now), lag_{previous(next), now, {}, now} {}

  /// The disk that sent the acknowledgements. None: the follower was never heard.
  [[nodiscard]] Incarnation disk() const { return disk_; }
  void set_disk(Incarnation disk) { disk_ = disk; }
  /// A message came from another disk with the id of this follower. Returns true if both have answered for at least
  /// `patience`. Late messages of a lost disk do not.
  bool is_rival(TimePoint now, Duration patience);
  /// Returns true if the follower needed less than `patience` for all entries that the log had when a round began
  /// (§4.2.1). `last` is the end of the log now. Begins the next round if necessary.
  bool has_caught_up(LogIndex last, TimePoint now, Duration patience);

  /// False while heard_at() is only the time when this leader began to send to the follower.
  [[nodiscard]] bool has_answered() const { return versions_.has_value(); }
  /// The versions in the last reply. nullopt: the follower was never heard.
  [[nodiscard]] const std::optional<MemberVersions>& versions() const { return versions_; }
  void set_versions(const MemberVersions& versions) { versions_ = versions; }

  /// The impairment in the last reply.
  [[nodiscard]] Impairment impairment() const { return impairment_; }
  void set_impairment(Impairment impairment) { impairment_ = impairment; }
  /// The readiness in the last reply. Only one that covers match() ends `is_loading`.
  [[nodiscard]] const Readiness& readiness() const { return readiness_; }
  void set_readiness(const Readiness& readiness) { readiness_ = readiness; }
  /// The follower has installed a snapshot, so it restores that next.
  void expect_loading() { readiness_.is_loading = true; }
  /// Returns true if the follower still loads its state, and a round of has_caught_up() began after `time`.
  [[nodiscard]] bool is_awaited_since(TimePoint time) const {
    return readiness_.is_loading && round_ && round_->begun > time;
  }
  /// The timers in the last acceptance.
  [[nodiscard]] const FollowerTimers& timers() const { return timers_; }
  void set_timers(const FollowerTimers& timers) { timers_ = timers; }
  /// Samples the lag of the follower; `last` is the end of the log. Call it with each heartbeat.
  void sample_lag(LogIndex last, TimePoint now, bool is_answering);
  /// For how long the follower has lacked the entries of the oldest sample that it has not reached.
  [[nodiscard]] Duration lag(TimePoint now) const { return match_ >= lag_.awaited ? Duration{} : now - lag_.since; }
  /// For how long the follower has answered and lacked entries without acknowledging anything.
  [[nodiscard]] Duration standstill(TimePoint now) const { return std::min(lag(now), now - lag_.moved_at); }
  /// Changes whenever the follower acknowledges a part of a snapshot, or an entry up to `wanted`.
  [[nodiscard]] std::uint64_t position(LogIndex wanted) const;

  /// The entry to catch up with in this round. Zero: no round has begun.
  [[nodiscard]] LogIndex round_last() const { return round_ ? round_->last : LogIndex{}; }
  [[nodiscard]] bool is_caught_up() const { return has_caught_up_; }

  [[nodiscard]] LogIndex match() const { return match_; }
  [[nodiscard]] LogIndex next() const { return next_; }
  [[nodiscard]] TimePoint heard_at() const { return heard_at_; }
  [[nodiscard]] std::uint64_t read_sequence() const { return read_sequence_; }
  [[nodiscard]] ProgressState state() const;
  [[nodiscard]] const SendingSnapshot* snapshot() const { return std::get_if<SendingSnapshot>(&mode_); }
  /// Null unless the follower is in state `replicate`.
  [[nodiscard]] const InflightWindow* window() const {
    const auto* replicate = std::get_if<Replicate>(&mode_);
    return replicate == nullptr ? nullptr : &replicate->window;
  }
  [[nodiscard]] RequestId log_read() const { return log_read_; }
  /// Returns true if an append with entries can be sent now.
  [[nodiscard]] bool can_send(const base::CoreSettings& options) const;
  /// Zero if no entry is in flight.
  [[nodiscard]] LogIndex last_in_flight() const;
  /// Entries are in flight, and none was acknowledged since the last heartbeat.
  [[nodiscard]] bool is_stalled() const { return last_in_flight() != LogIndex{} && !advanced_since_heartbeat_; }

  void heard(TimePoint now, std::uint64_t read_sequence);
  /// An append with entries up to `last` was sent.
  void sent(LogIndex last, std::size_t bytes);
  /// A heartbeat was sent. See is_stalled().
  void heartbeat_sent() {
    advanced_since_heartbeat_ = false;
    is_saturated_ = false;
  }
  /// The follower was told that entries up to `commit` are committed.
  void commit_told(LogIndex commit) { told_commit_ = std::max(told_commit_, commit); }
  [[nodiscard]] LogIndex told_commit() const { return told_commit_; }
  /// A read on the follower waits until it has applied `index`.
  void read_confirmed(LogIndex index) { awaited_commit_ = std::max(awaited_commit_, index); }
  /// The target of a transfer waits in the same way.
  void commit_awaited(LogIndex index) { read_confirmed(index); }
  [[nodiscard]] LogIndex awaited_commit() const { return awaited_commit_; }
  [[nodiscard]] bool has_advanced() const { return advanced_since_heartbeat_; }
  [[nodiscard]] bool has_reading_failed() const { return has_reading_failed_; }
  /// The last entry of each append in flight.
  [[nodiscard]] std::vector<LogIndex> in_flight() const {
    const auto* replicate = std::get_if<Replicate>(&mode_);
    return replicate != nullptr ? replicate->window.lasts() : std::vector<LogIndex>{};
  }
  /// The follower has acknowledged everything that was sent.
  [[nodiscard]] bool is_idle() const { return state() == ProgressState::replicate && match_ == previous(next_); }
  /// The follower acknowledged entries up to `match`; this log ends with `last`. Returns true if `match` has grown.
  bool accepted(LogIndex match, LogIndex last);
  /// The follower refused an append after `rejected`. Entries up to `agreeing` may agree. Returns false for a late
  /// refusal.
  bool refused(LogIndex rejected, LogIndex agreeing);
  /// Call it when refused() has returned true. Returns for how long loss checks may have gathered on the link.
  [[nodiscard]] Duration went_back(TimePoint now) { return now - std::exchange(went_back_at_, now); }
  /// Refusals that echo an earlier round than this one are about entries that were sent again since.
  void expect_refusals_from(std::uint64_t round) { refusal_round_ = round; }
  [[nodiscard]] std::uint64_t refusal_round() const { return refusal_round_; }
  /// Remembers the round that will settle whether the follower lost entries.
  void suspect_loss(std::uint64_t round) { suspicion_round_ = round; }
  /// Zero: the follower is not suspected.
  [[nodiscard]] std::uint64_t suspicion_round() const { return suspicion_round_; }
  /// A refusal at or below `match` that echoes `round` proves a loss.
  [[nodiscard]] bool is_loss_proven(std::uint64_t round) const {
    return suspicion_round_ != 0 && round >= suspicion_round_;
  }
  /// The follower lost entries and has at most those up to `kept`. Starts over with it; `round` has just begun.
  void entries_lost(LogIndex kept, std::uint64_t round);
  /// The last entry that the follower has ever acknowledged, even if it has lost it since.
  [[nodiscard]] LogIndex acknowledged() const { return std::max(match_, lost_match_); }
  /// False for an acknowledgement from before a loss.
  [[nodiscard]] bool is_current(std::uint64_t round) const { return round >= first_round_; }
  [[nodiscard]] std::uint64_t first_round() const { return first_round_; }
  /// The transport has no room for entries to this follower, or has room again. The next heartbeat ends the pause too,
  /// because reports of the transport can be lost.
  void set_saturated(bool is_saturated) { is_saturated_ = is_saturated; }
  [[nodiscard]] bool is_saturated() const { return is_saturated_; }
  /// Messages were lost. The entries in flight count as a probe, until the leader knows which of them arrived.
  void loss_reported();
  /// Starts over behind `match`.
  void become_probe();
  void become_snapshot(const SnapshotMeta& meta, const base::CoreSettings& options, TimePoint now);
  /// Returns when the next part of the snapshot can be sent. kNever: not before a reply.
  [[nodiscard]] TimePoint next_part_at(const base::CoreSettings& options) const;
  /// The part at `snapshot()->sent` was sent.
  void part_sent(const base::CoreSettings& options, TimePoint now);
  /// The limit on the speed has changed, so the next part need not wait for the old one.
  void end_throttling(TimePoint now);
  /// A reply to a part has arrived. Returns true if all parts are answered, and some of them were refused, because they
  /// arrived in the wrong order.
  bool part_answered();
  /// The follower has stored the snapshot up to `offset`.
  void snapshot_stored(std::uint64_t offset, const base::CoreSettings& options, TimePoint now);
  /// Returns true if the follower should have stored a part by now.
  [[nodiscard]] bool is_part_late(const base::CoreSettings& options, TimePoint now) const;
  /// Waits longer for the next parts. They may only be late, and copies of them would slow down a slow link even more.
  void wait_longer();
  /// Parts may be lost, so the transfer continues after what the follower has stored.
  void repeat_parts(const base::CoreSettings& options, TimePoint now);
  /// A part could not be read. The next attempt waits, as if the part was lost.
  void part_failed(TimePoint now);
  /// Read `id` loads entries for this follower from storage. Zero: no read is in flight.
  void reading(RequestId id) { log_read_ = id; }
  /// The read failed. No other one begins before retry_reading().
  void reading_failed() { has_reading_failed_ = true; }
  void retry_reading() {
    if (std::exchange(has_reading_failed_, false)) log_read_ = {};
  }

  friend bool operator==(const Progress&, const Progress&) = default;

 private:
  /// The entries up to `last` are what the follower has to catch up with in this round.
  struct Round {
    LogIndex last;
    TimePoint begun;
    friend bool operator==(const Round&, const Round&) = default;
  };

  struct Lag {
    LogIndex awaited;  ///< the end of the log at `since`
    TimePoint since;
    std::uint64_t position = 0;  ///< see position(); it has not changed after `moved_at`
    TimePoint moved_at;
    friend bool operator==(const Lag&, const Lag&) = default;
  };

  Incarnation disk_;
  std::optional<MemberVersions> versions_;
  std::optional<TimePoint> rival_at_;  ///< when a rival was first heard
  std::optional<Round> round_;
  bool has_caught_up_ = false;
  LogIndex match_;
  LogIndex lost_match_;  ///< `match` before the follower lost entries
  LogIndex next_;
  LogIndex told_commit_;
  LogIndex awaited_commit_;
  TimePoint heard_at_;
  TimePoint went_back_at_;
  Lag lag_;
  Impairment impairment_ = Impairment::none;
  Readiness readiness_;
  FollowerTimers timers_;
  std::uint64_t read_sequence_ = 0;
  std::uint64_t suspicion_round_ = 0;
  std::uint64_t refusal_round_ = 0;
  std::uint64_t first_round_ = 0;  ///< acknowledgements of earlier rounds are from before a loss
  bool advanced_since_heartbeat_ = false;
  bool is_saturated_ = false;
  RequestId log_read_;
  bool has_reading_failed_ = false;
  std::variant<Probe, Replicate, SendingSnapshot> mode_;
};

}  // namespace libraft::core
