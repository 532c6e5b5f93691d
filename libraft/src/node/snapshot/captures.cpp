#include "node/snapshot/captures.hpp"

#include "core/queries.hpp"
#include "node/request.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <functional>
#include <utility>

namespace libraft::node {
namespace {

// In election timeouts, as for the stored snapshots in core/snapshotting.cpp.
constexpr int kCaptureRetryAfter = 10;
constexpr int kRecipientPatience = 60;

}  // namespace

Captures::Captures(const CoreOptions& options, const Parts& parts, bool is_state_stored)
    : options_(options),
      parts_(parts),
      errands_(parts.runtime, Lane::background,
               [this](const Failure& thrown) {
                 parts_.events.fail(errc::state_machine_failed,
                                    "the state machine could not take a checkpoint: " + thrown.reason);
               }),
      retry_at_(parts.runtime.now()),
      keep_until_(retry_at_),
      oversized_(is_state_stored ? std::optional(parts.status.snapshot) : std::nullopt) {}

// Those who need the state.

void Captures::send(const SendSnapshotChunk& chunk) {
  Recipient& recipient = recipients_.try_emplace(chunk.to, Recipient{{}, false, parts_.runtime.now()}).first->second;
  is_in_use_ = true;
  recipient.is_waiting = !recipient.capture || recipient.capture->meta() != chunk.meta;
  if (recipient.is_waiting) return serve(parts_.core.progress());
  parts_.events.post(SendCapture{chunk, recipient.capture});
}

void Captures::serve(const std::vector<PeerProgress>& followers) {
  const TimePoint now = parts_.runtime.now();
  for (const PeerProgress& follower : followers) {
    const auto found = recipients_.find(follower.id);
    // A follower may be down for days, and would then get an old state.
    if (found == recipients_.end() || !follower.is_active || follower.state != ProgressState::snapshot) continue;
    Recipient& recipient = found->second;
    if (!recipient.is_waiting) continue;
    // The follower may have a part of its last capture.
    if (!is_usable(recipient.capture)) drop(std::exchange(recipient.capture, is_usable(newest_) ? newest_ : nullptr));
    if (!recipient.capture) {
      if (now >= retry_at_) begin();
      continue;
    }
    recipient.is_waiting = false;
    parts_.events.post(SnapshotOffered{follower.id, recipient.capture->meta()});
  }
}

void Captures::open_backup(RequestId id) {
  const LogIndex covered = parts_.status.snapshot.index;
  if (newest_ && newest_->meta().last.index >= covered) return parts_.events.post(BackupOpened{id, newest_});
  backups_.push_back({covered, id});
  begin();
}

std::optional<SnapshotMeta> Captures::offer_for(LogIndex first) {
  if (first > parts_.status.snapshot.index) return std::nullopt;
  // A busy log may overtake each capture before the peer asks again.
  const bool is_awaited = newest_ && parts_.runtime.now() < keep_until_;
  if ((is_awaited || is_usable(newest_)) && newest_->meta().last.index >= first) {
    on_fetched();
    return newest_->meta();
  }
  // The peer gets the entries instead. If their terms differ from its own, it learns that this node lacks them.
  if (first > parts_.status.log_start.index) return std::nullopt;
  on_fetched();
  if (parts_.runtime.now() >= retry_at_) begin();
  return std::nullopt;
}

void Captures::on_fetched() {
  keep_until_ = deadline_after(parts_.runtime.now(), kRecipientPatience * options_.election_timeout);
}

Result<Captures::Capture> Captures::newest() const {
  const std::lock_guard lock(mutex_);
  if (!newest_) return errc::no_snapshot;
  return newest_;
}

bool Captures::is_usable(const Capture& capture) const {
  return capture && capture->meta().last.index >= parts_.status.log_start.index;
}

// Making a capture.

void Captures::begin() {
  if (is_capturing_ || stop_.requested()) return;
  is_capturing_ = true;
  parts_.events.post(BeginCapture{});
}

void Captures::on_begun(CaptureBegun state) {
  if (!state.capture) return on_finished(state.capture.error());
  const SnapshotMeta meta{state.last, std::move(state.members)};
  errands_.add(
      [this, meta, begun = std::make_shared<BegunCapture>(*std::move(state.capture))] {
        return finish_capture(std::move(*begun), meta, stop_, std::bind_front(&Reporter::on_saving, &parts_.reporter));
      },
      [this](const Result<Capture>& capture) { on_finished(capture); });
}

void Captures::on_finished(const Result<Capture>& capture) {
  is_capturing_ = false;
  parts_.reporter.on_saving({});
  if (capture) {
    const SnapshotMeta& meta = (*capture)->meta();
    parts_.reporter.log(LogLevel::info, "took a checkpoint after entry {}: {} bytes", meta.last.index.value, meta.size);
    set_newest(*capture);
    is_in_use_ = true;
    parts_.events.post(SnapshotCostChanged{meta.size});
  } else {
    parts_.reporter.log(LogLevel::warning, "could not take a checkpoint: {}", capture.error().message());
    retry_at_ = deadline_after(parts_.runtime.now(), kCaptureRetryAfter * options_.election_timeout);
  }
  for (const BackupWaiter& backup : std::exchange(backups_, {})) {
    if (capture && (*capture)->meta().last.index < backup.covered) {
      backups_.push_back(backup);
    } else {
      parts_.events.post(BackupOpened{backup.id, capture});
    }
  }
  if (!backups_.empty()) begin();
  serve(parts_.core.progress());
  parts_.events.wake();
}

// The end of a capture.

void Captures::on_step(const Event& event, const Effects& effects) {
  if (effects.restore) oversized_ = effects.restore->meta.last;
  const auto* const failed = std::get_if<SnapshotSendFailed>(&event);
  const auto found = failed == nullptr ? recipients_.end() : recipients_.find(failed->to);
  if (found == recipients_.end()) return;
  Capture& capture = found->second.capture;
  if (!capture || capture->meta().last != failed->last) return;
  if (capture == newest_) set_newest(nullptr);
  drop(std::exchange(capture, nullptr));
}

void Captures::on_time(const std::vector<PeerProgress>& followers) {
  const TimePoint now = parts_.runtime.now();
  is_in_use_ = false;
  std::uint64_t cost = 0;
  for (auto at = recipients_.begin(); at != recipients_.end();) {
    const auto follower = std::find_if(followers.begin(), followers.end(),
                                       [&](const PeerProgress& each) { return each.id == at->first; });
    Capture& capture = at->second.capture;
    const bool is_active = follower != followers.end() && follower->is_active;
    if (is_active) at->second.active_at = now;
    const bool is_gone = now - at->second.active_at >= kRecipientPatience * options_.election_timeout;
    const bool is_served = follower == followers.end() || is_gone || !needs_log_kept(*follower) ||
                           (follower->state != ProgressState::snapshot && !is_usable(capture));
    if (is_served) {
      drop(std::move(capture));
      at = recipients_.erase(at);
      continue;
    }
    is_in_use_ = is_in_use_ || is_active;
    if (capture) cost = std::max(cost, capture->meta().size);
    ++at;
  }
  if (newest_ && now < keep_until_) {
    cost = std::max(cost, newest_->meta().size);
  } else if (newest_ && cost == 0) {
    set_newest(nullptr);
  }
  parts_.events.post(SnapshotCostChanged{cost});
  serve(followers);
  // Otherwise, the next placeholder would wait for a multiple of the size of the state.
  if (is_oversized() && parts_.status.applied > oversized_->index) {
    const core::SnapshotStatus snapshots = core::snapshot_status(parts_.core);
    if (!snapshots.is_wanted && !snapshots.is_saving) parts_.events.deliver(SnapshotRequested{});
  }
}

/// After its snapshot, a follower needs the entries that arrived during the transfer. The usual compaction would remove
/// them, and the follower would need the next snapshot.
bool Captures::needs_log_kept(const PeerProgress& follower) const {
  if (follower.silent_for >= kRecipientPatience * options_.election_timeout) return false;
  if (follower.state == ProgressState::snapshot || follower.match < parts_.status.log_start.index) return true;
  const LogIndex commit = std::max(parts_.status.commit, follower.match);
  const std::uint64_t entries_max = std::max(options_.trailing_entries, options_.trailing_entries_for_followers_max);
  return commit.value - follower.match.value > entries_max / 2 ||
         core::log_bytes(parts_.core, follower.match, commit) > options_.trailing_bytes_max / 2;
}

void Captures::set_newest(Capture capture) {
  {
    const std::lock_guard lock(mutex_);
    newest_.swap(capture);
  }
  drop(std::move(capture));
}

void Captures::drop(Capture capture) {
  if (!capture) return;
  const auto is_in_use = [&capture](const auto& recipient) { return recipient.second.capture == capture; };
  if (std::none_of(recipients_.begin(), recipients_.end(), is_in_use))
    parts_.events.post(CloseCapture{capture->meta()});
  errands_.add([last = std::make_shared<Capture>(std::move(capture))] { return std::exchange(*last, {}) != nullptr; },
               [](bool) {});
}

void Captures::close() {
  stop_.request();
  errands_.close();
}

void Captures::release() noexcept {
  recipients_.clear();
  backups_.clear();
  const std::lock_guard lock(mutex_);
  newest_.reset();
}

}  // namespace libraft::node
