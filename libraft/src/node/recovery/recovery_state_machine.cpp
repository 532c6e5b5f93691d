// The steps of a Recovery that bring the state machine to the state of the storage, on the apply lane.
#include "base/index_bump.hpp"
#include "core/log_terms.hpp"
#include "node/recovery/recovered_start.hpp"
#include "node/recovery/recovery.hpp"
#include "node/state/checked_snapshot.hpp"
#include "node/state/restoring.hpp"
#include "node/state/snapshot_trailer.hpp"
#include "protocol/recovery/startup.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace libraft::node {

void Recovery::restore_state_machine() {
  std::optional<LogIndex> durable = machine_.durable_index();
  const auto& snapshot = recovered_.state.snapshot;
  recovered_.apply_durable_only = durable.has_value();
  if (const auto error = machine_.open_area()) {
    return fail(error, "the folder of DurableState::transfer_folder() cannot be used: " + error.message());
  }
  if (machine_.area() != nullptr && !durable) {
    return fail(errc::invalid_argument, "a state machine with a durable_state() must have a durable_index()");
  }
  if (durable && snapshot) examine_snapshot();
  if (failure_ || is_snapshot_damaged_) return;
  if (plan_.held != nullptr) durable = plan_.held->meta.last.index;
  // The log of the second cluster is gone and had no command, but a durable state machine has stored its last index.
  // After a crash before this point, the node refuses to start, because the state machine is ahead of the empty log.
  if (is_revealed(Kind::split_brain) && durable > LogIndex{}) {
    machine_.clear();  // so that the snapshot has no sessions
    if (const std::error_code error = rewind_to_start(machine_, stop_)) {
      return fail(stop_.requested() ? errc::cancelled : errc::state_machine_failed,
                  "the state machine could not forget the entries of the second cluster: " + error.message());
    }
    durable = machine_.durable_index();  // one that takes its index from the bytes of the snapshot is still ahead
  }
  const std::optional<LogId> new_start = base::pending_bump(recovered_.state);
  if (new_start && durable == new_start->index) durable = recovered_.state.last.index;  // see bump_log()
  const LogIndex covered = snapshot ? snapshot->last.index : LogIndex{};
  if (durable && *durable > std::max(recovered_.state.last.index, covered)) {
    return fail(errc::state_machine_ahead,
                fmt::format("the state machine has applied entry {}, but the log ends at entry {}. It belongs to other "
                            "data, or the log lost entries",
                            durable->value, recovered_.state.last.index.value));
  }
  if (snapshot && (!durable || *durable < covered)) {
    reach_snapshot(recovered_.apply_durable_only ? durable : std::nullopt);
    if (failure_ || is_snapshot_damaged_) return;
  } else if (plan_.held == nullptr) {
    const std::error_code error = recover_sessions(durable.value_or(LogIndex{}));
    is_snapshot_damaged_ = error == errc::corrupt_data && can_salvage();
    if (is_snapshot_damaged_) return;
    if (error) return fail(error, "the sessions could not be read from the snapshot and the log");
  }
  finish_state_machine(std::max(durable.value_or(LogIndex{}), covered));
}

/// The state machine may hold anything now, so its durable index means nothing.
void Recovery::restore_again() {
  if (stop_.requested()) return fail(errc::cancelled, "the node was stopped while it waited to restore a snapshot");
  restore_snapshot();
  if (!failure_) finish_state_machine(recovered_.state.snapshot->last.index);
}

void Recovery::finish_state_machine(LogIndex applied) {
  const auto& snapshot = recovered_.state.snapshot;
  snapshot_.reset();
  discard_restored_snapshot(applied);
  if (failure_) return;
  if (base::pending_bump(recovered_.state)) {
    bump(applied);
  } else if (snapshot && snapshot->last.index == applied) {
    recovered_.applied = snapshot->last;
  } else if (const auto term = core::terms_of(recovered_.state).at(applied)) {
    recovered_.applied = {applied, *term};
  } else {
    fail(errc::corrupt_data, fmt::format("the storage does not know the term of entry {}, which the state machine "
                                         "applied last",
                                         applied.value));
  }
}

void Recovery::bump(LogIndex applied) {
  const LogId start = *base::pending_bump(recovered_.state);
  is_bumping_ = true;
  failure_ = bump_log(start, applied, recovered_.state, storage_, machine_, stop_);
  recovered_.applied = start;
  recovered_.is_state_stored = recovered_.apply_durable_only && machine_.area() == nullptr;
  recovered_.verified_plain = 0;
}

void Recovery::examine_snapshot() {
  if (!snapshot_) return;
  is_snapshot_damaged_ = recovered_.is_unverified && has_damaged_ends();
  if (is_snapshot_damaged_) return;
  const Result<bool> lacks_state = is_placeholder(*snapshot_);
  is_snapshot_damaged_ = lacks_state.error() == errc::corrupt_data && can_salvage();
  if (is_snapshot_damaged_) return;
  if (!lacks_state) return fail(lacks_state.error(), "the newest snapshot could not be read");
  is_placeholder_ = *lacks_state;
  recovered_.is_state_stored = !is_placeholder_;
  if (is_placeholder_ && machine_.area() == nullptr) {
    return fail(errc::invalid_argument,
                "the storage has no copy of the state, because an earlier state machine had a durable_state(), but "
                "this one has none. Return to that state machine, or let the node join again with empty data");
  }
  if (!is_placeholder_ || snapshot_->meta().last != LogId{}) return;
  snapshot_.reset();  // see LostState::rebuild()
  recovered_.state.snapshot.reset();
}

/// Damage could make a snapshot seem to have no sessions, or a placeholder seem to have a state. Only the memo, the
/// checksum of a trailer or the digest rules that out.
bool Recovery::has_damaged_ends() {
  const SnapshotMeta& meta = snapshot_->meta();
  if (meta.digest[0] != 0 && meta.digest[0] == recovered_.metadata.plain_snapshot) return false;
  const auto trailer = read_trailer(*snapshot_);
  const bool has_state = trailer && !trailer->is_of_placeholder;
  if (has_state && trailer->state_size < meta.size) return false;
  if (is_damaged(*snapshot_, stop_)) return true;
  if (has_state && !stop_.requested()) recovered_.verified_plain = meta.digest[0];
  return false;
}

void Recovery::reach_snapshot(std::optional<LogIndex> durable) {
  const LogIndex covered = recovered_.state.snapshot->last.index;
  // The sessions of a held state would not survive an attempt. An empty state is restored faster than it is replayed.
  if (durable > LogIndex{} && durable >= recovered_.state.start.index && plan_.held == nullptr) {
    const Result<bool> is_reached = replay_up_to(*snapshot_, *durable, storage_, machine_, stop_);
    if (!is_reached) return fail(is_reached.error(), "the log behind the snapshot could not be read");
    if (*is_reached) return;
  }
  // After a restore from damaged data, the state is unknown. Before it, a repair is possible.
  is_snapshot_damaged_ = can_salvage() && is_damaged(*snapshot_, stop_);
  if (is_snapshot_damaged_) return;
  if (is_placeholder_ && !has_received_snapshot()) {
    if (failure_) return;
    lost_state_ = fmt::format(
        "the state machine holds entry {}, but had made entry {} durable, and the storage has no "
        "copy of the state",
        durable.value_or(LogIndex{}).value, covered.value);
    is_snapshot_damaged_ = can_salvage();
    if (is_snapshot_damaged_) return;
    return fail(errc::state_machine_failed,
                lost_state_ + ". Bring the state back, or let the node join again with empty data");
  }
  restore_snapshot();
}

void Recovery::restore_snapshot() {
  const auto [error, has_found_damage] = restore_from(*snapshot_, machine_, stop_);
  if (error && stop_.requested()) return fail(errc::cancelled, "the node was stopped while it restored a snapshot");
  if (has_found_damage) return fail(errc::corrupt_data, "the snapshot to restore is damaged");
  is_half_restored_ = error == errc::no_space;
  if (!error) return;
  fail(is_half_restored_ ? errc::no_space : errc::state_machine_failed,
       fmt::format("the state machine could not restore the snapshot that covers entry {}: {}",
                   recovered_.state.snapshot->last.index.value, error.message()));
}

/// A crash can fall between publishing the placeholder of a received snapshot and the end of its restore.
bool Recovery::has_received_snapshot() {
  const auto received = machine_.area()->received(snapshot_->meta().last);
  const bool is_whole = received && !is_damaged(**received, stop_);
  if (stop_.requested()) {
    fail(errc::cancelled, "the node was stopped while it verified a snapshot");
  } else if (!received && received.error() != errc::no_snapshot && received.error() != errc::corrupt_data) {
    fail(received.error(), "the received snapshot could not be opened: " + received.error().message());
  }
  return is_whole && !failure_;
}

/// A crash can also fall between that restore and the removal of the files.
void Recovery::discard_restored_snapshot(LogIndex applied) {
  TransferArea* const area = machine_.area();
  const std::optional<LogIndex> incoming = area != nullptr ? area->incoming_index() : std::nullopt;
  if (!incoming || *incoming > applied) return;
  const std::error_code error = area->release_incoming(applied);
  if (!error || error == errc::no_space) return;
  fail(errc::state_machine_failed, "the state machine could not sync: " + error.message());
}

std::error_code Recovery::recover_sessions(LogIndex upto) {
  constexpr std::size_t kReadBytes = 4u << 20;
  machine_.clear();
  const auto& configurations = recovered_.state.configurations;
  if (configurations.empty() || !ReplayRules::allow_envelopes(configurations.back())) return {};
  if (snapshot_) {
    if (const auto loaded = machine_.load(*snapshot_); !loaded) return loaded.error();
  }
  for (LogIndex first = next(snapshot_ ? snapshot_->meta().last.index : LogIndex{}); first <= upto;) {
    if (stop_.requested()) return errc::cancelled;
    const auto entries = storage_.read(first, upto, kReadBytes);
    if (!entries) return entries.error();
    if (entries->empty()) return errc::unavailable;
    for (const Entry& entry : *entries) machine_.replay(entry);
    first.value += entries->size();
  }
  return {};
}

}  // namespace libraft::node
