#include "node/recovery/recovery.hpp"

#include "base/exception_text.hpp"
#include "base/index_bump.hpp"
#include "core/log_terms.hpp"
#include "node/event_sink.hpp"
#include "node/recovery/lost_state.hpp"
#include "node/recovery/recovered_start.hpp"
#include "node/state/checked_snapshot.hpp"
#include "node/state/restoring.hpp"
#include "node/state/snapshot_trailer.hpp"
#include "protocol/recovery/startup.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace libraft::node {

void Recovery::start() {
  // A node that has a revelation reads or replaces its whole log.
  const bool may_be_lazy = plan_.has_scrub && can_salvage() && !plan_.is_damaged && !plan_.revelation;
  step_ = may_be_lazy ? Step::durability : Step::storage;
  runtime_.submit(may_be_lazy ? Lane::apply : Lane::storage, *this);
}

void Recovery::cancel() {
  stop_.request();
  on_permits_changed();
  on_time(kNever);
}

void Recovery::on_time(TimePoint now) {
  if (retry_.take_due(now)) turn_to_state_machine();
}

void Recovery::on_permits_changed() {
  if (restore_permit_.is_waiting()) turn_to_state_machine();
}

void Recovery::run() noexcept {
  try {
    if (step_ == Step::durability) {
      recovered_.is_unverified = machine_.durable_index().has_value();
    } else if (step_ == Step::storage) {
      open_storage();
    } else if (step_ == Step::memo) {
      end(storage_.write_memo(next_metadata_bytes_));
    } else if (step_ == Step::state_machine) {
      lacks_space_ ? restore_again() : restore_state_machine();
    } else if (step_ == Step::cancelled) {
      failure_ = Failure{errc::cancelled, "the node was stopped while it waited to restore a snapshot"};
    } else {
      snapshot_.reset();
      storage_.close();
      salvage_storage();
    }
  } catch (...) {
    base::with_retries([this, what = base::exception_text()] { fail_by_exception(what); });
  }
}

bool Recovery::begin(WriteListener& listener) noexcept {
  try {
    return storage_.begin_write_memo(next_metadata_bytes_, listener);
  } catch (...) {
    return false;  // the blocking call reports a storage that is broken
  }
}

void Recovery::end(std::error_code error) noexcept {
  try {
    // A shared log may have found damage since it opened. The running node repairs that.
    const bool is_repairable = error == errc::corrupt_data && storage_.can_salvage();
    if (!error) {
      recovered_.metadata = *std::move(next_metadata_);
    } else if (is_revealed(Kind::rolled_back) ||
               (error != std::errc::not_supported && error != errc::no_space && !is_repairable)) {
      fail(error, "the storage could not write");
    }
  } catch (...) {
    failure_ = failure_by_exception();
  }
  next_metadata_.reset();
}

void Recovery::fail_by_exception(std::string_view what) {
  const bool is_storage = step_ != Step::state_machine && step_ != Step::durability;
  if (!is_storage && stop_.requested()) return fail(errc::cancelled, what);  // a read of the snapshot has failed
  failure_ = Failure{is_storage ? errc::io_error : errc::state_machine_failed,
                     fmt::format("the {} threw an exception while the node started: {}",
                                 is_storage ? "storage" : "state machine", what)};
}

void Recovery::done() noexcept try {
  restore_permit_.release();
  if (lacks_space_ && !failure_) failure_ = retry_.on_no_space(submitted_at_, runtime_.now());
  if (failure_) {
    snapshot_.reset();
    listener_.on_not_recovered(*std::move(failure_));
  } else if (step_ == Step::durability) {
    step_ = Step::storage;
    runtime_.submit(Lane::storage, *this);
  } else if (salvage_ != nullptr) {
    listener_.on_salvaged(*salvage_, recovered_);
  } else if (next_metadata_) {
    step_ = Step::memo;
    plan_.lane->write(*this);
  } else if (step_ == Step::storage || step_ == Step::memo) {
    turn_to_state_machine();
  } else if (is_snapshot_damaged_) {
    step_ = Step::late_salvage;
    runtime_.submit(Lane::storage, *this);
  } else if (lacks_space_) {
    stop_.requested() ? on_time(kNever) : listener_.on_recovery_paused();
  } else {
    retry_.on_restored();
    listener_.on_recovered(std::move(recovered_));
  }
} catch (...) {
  listener_.on_not_recovered(failure_by_exception());
}

void Recovery::turn_to_state_machine() {
  const auto& snapshot = recovered_.state.snapshot;
  const bool may_restore = snapshot && (plan_.held == nullptr || plan_.held->meta.last.index < snapshot->last.index);
  step_ = Step::state_machine;
  if (may_restore && !restore_permit_.acquire()) {
    // The node does not vote meanwhile, so it goes before the followers that wait.
    if (!stop_.requested()) return restore_permit_.set_urgent(true);
    restore_permit_.release();
    step_ = Step::cancelled;
  }
  submitted_at_ = runtime_.now();
  runtime_.submit(Lane::apply, *this);
}

void Recovery::open_storage() {
  if (plan_.is_damaged) return salvage_storage();
  const auto open = [this] { return recovered_.is_unverified ? storage_.open_lazily() : storage_.open(); };
  auto opened = open();
  if (opened.error() == errc::corrupt_data && plan_.may_salvage && storage_.can_salvage()) return salvage_storage();
  if (opened && !*opened) {
    if (plan_.held != nullptr || plan_.revelation) return fail(errc::io_error, "the stored data are gone");
    if (const auto error = storage_.format(plan_.identity, plan_.genesis)) {
      return fail(error, "the storage could not be formatted");
    }
    opened = open();
    if (opened && !*opened) return fail(errc::not_formatted, "the storage is still empty after it was formatted");
  }
  if (!opened) return fail(opened.error(), "the storage could not be opened");
  recovered_.state = **std::move(opened);
  recovered_.repair = storage_.error_detail();
  check_identity();
  if (!failure_) check_versions();
  if (!failure_) save_held_state();
  if (!failure_) find_snapshot();
  if (!failure_ && is_revealed(Kind::split_brain)) leave_second_cluster(*plan_.revelation);
  if (!failure_) note_start();
  if (failure_) return;
  if (const auto free = storage_.free_bytes()) recovered_.free_bytes = *free;
}

void Recovery::salvage_storage() {
  const auto salvage = storage_.salvage();
  if (!salvage) return fail(salvage.error(), "the storage is damaged beyond repair");
  recovered_.state = (*salvage)->damage().state;
  check_identity();
  if (!failure_) check_versions();
  salvage_ = *salvage;
  if (lost_state_.empty()) return;
  without_snapshot_ = std::make_unique<LostState>(**salvage, lost_state_);
  salvage_ = without_snapshot_.get();
}

void Recovery::check_versions() {
  auto& configurations = recovered_.state.configurations;
  if (configurations.empty()) return;
  // Only an entry raises the versions. Releases 0.5.0 to 0.10.0 formatted a storage with their own.
  if (configurations.front().at == LogId{}) configurations.front().value.versions = {};
  failure_ = plan_.versions.failure_in(configurations.back().value.versions);
}

void Recovery::check_identity() {
  const Identity& found = recovered_.state.identity;
  const Identity& meant = plan_.identity;
  if (found.cluster == meant.cluster && found.group == meant.group && found.node == meant.node) {
    auto metadata = protocol::adopt_metadata(recovered_.state, plan_.is_suspicion_refuted);
    if (!metadata) return fail(metadata.error(), "the node metadata in the storage cannot be read");
    recovered_.metadata = *std::move(metadata);
    if (recovered_.metadata.rival != NodeId{}) refuse_second_cluster();
    return;
  }
  fail(errc::identity_mismatch,
       fmt::format("the storage belongs to node {} in group {} of cluster {:016x}, but this is node {} in group {} "
                   "of cluster {:016x}. Check the node's options and its data folder",
                   found.node.value, found.group.value, found.cluster.value, meant.node.value, meant.group.value,
                   meant.cluster.value));
}

void Recovery::find_snapshot() {
  if (recovered_.state.snapshot) {
    auto newest = storage_.newest_snapshot();
    if (!newest) return fail(newest.error(), "the newest snapshot could not be opened");
    snapshot_ = *std::move(newest);
  }
  const std::optional<WriteBatch> batch = protocol::follow_snapshot(recovered_.state);
  if (const auto error = batch ? storage_.write(*batch) : std::error_code{}) {
    fail(error, "the log could not be replaced by the snapshot that covers it");
  }
}

/// A node applies committed entries before its own disk has them, and their writes ended with the last core.
void Recovery::save_held_state() {
  RecoveredState& state = recovered_.state;
  HeldState* const held = plan_.held;
  if (held == nullptr || !held->task) return;
  const std::unique_ptr<SnapshotTask> task = std::move(held->task);
  const LogId applied = held->meta.last;
  if (core::terms_of(state).contains(applied) || (state.snapshot && state.snapshot->last.index >= applied.index))
    return;
  auto writer = storage_.create_snapshot(held->meta);
  const SaveErrors errors = writer ? save_state(*task, stop_, **writer, held->meta) : SaveErrors{writer.error(), {}};
  std::error_code error = errors.storage ? errors.storage : errors.machine;
  if (!error) error = storage_.publish(*std::move(writer), {});
  if (error) return fail(error, "the state that is ahead of the log could not be saved");
  state.snapshot = held->meta;
}

/// Without a command, the second cluster has promised nothing, and its log can go.
void Recovery::leave_second_cluster(const protocol::Revelation& revelation) {
  const auto has_served = has_commands();
  if (!has_served) return fail(has_served.error(), "the log could not be read");
  if (*has_served) {
    recovered_.metadata.rival = revelation.witness;
    // Without the memo, the node serves after its next start until it hears of the other cluster again.
    static_cast<void>(storage_.write_memo(protocol::encode_metadata(recovered_.metadata)));
    return refuse_second_cluster();
  }
  if (const auto error =
          storage_.write(protocol::join_older_cluster(recovered_.state, recovered_.metadata, revelation)))
    fail(error, "the log of the second cluster could not be removed");
}

Result<bool> Recovery::has_commands() {
  constexpr std::size_t kReadBytes = 1u << 20;
  if (recovered_.state.snapshot) return true;
  for (LogIndex first{1}; first <= recovered_.state.last.index;) {
    const auto entries = storage_.read(first, recovered_.state.last.index, kReadBytes);
    if (!entries) return entries.error();
    const auto is_command = [](const Entry& entry) { return entry.kind == EntryKind::command; };
    if (entries->empty() || std::any_of(entries->begin(), entries->end(), is_command)) return true;
    first.value += entries->size();
  }
  return false;
}

void Recovery::refuse_second_cluster() {
  const char* const on_hosts =
      recovered_.state.identity.group == GroupId{} ? "" : ". A host with a placement does that by itself";
  failure_ = Failure{
      errc::identity_mismatch,
      fmt::format("split brain: this node belongs to a second cluster beside that of node {}. It was bootstrapped "
                  "again on empty storages, or the other one was recovered from it. "
                  "This node may have acknowledged writes (its log "
                  "ends with entry {}) that the other cluster does not have. Its data are unchanged. Move them aside, "
                  "and start the node with an empty storage and the setting that the cluster exists "
                  "(NodeOptions::cluster_exists){}",
                  recovered_.metadata.rival.value, recovered_.state.last.index.value, on_hosts)};
}

void Recovery::note_start() {
  next_metadata_ =
      protocol::record_start(recovered_.state, recovered_.metadata, is_revealed(Kind::rolled_back), plan_.random);
  next_metadata_bytes_ = protocol::encode_metadata(*next_metadata_);
  if (plan_.lane == nullptr) end(storage_.write_memo(next_metadata_bytes_));
}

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
  const std::optional<LogId> bump = base::pending_bump(recovered_.state);
  if (bump && durable == bump->index) durable = recovered_.state.last.index;  // see bump_log()
  const LogIndex covered = snapshot ? snapshot->last.index : LogIndex{};
  if (durable && *durable > std::max(recovered_.state.last.index, covered)) {
    return fail(errc::state_machine_ahead,
                fmt::format("the state machine has applied entry {}, but the log ends at entry {}. It belongs to other "
                            "data, or the log lost entries",
                            durable->value, recovered_.state.last.index.value));
  }
  if (snapshot && (!durable || *durable < covered)) {
    reach_snapshot(recovered_.apply_durable_only ? durable : std::nullopt);
    if (failure_ || is_snapshot_damaged_ || lacks_space_) return;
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
  if (!failure_ && !lacks_space_) finish_state_machine(recovered_.state.snapshot->last.index);
}

void Recovery::finish_state_machine(LogIndex applied) {
  const auto& snapshot = recovered_.state.snapshot;
  snapshot_.reset();
  discard_restored_snapshot(applied);
  if (failure_) return;
  if (const std::optional<LogId> bump = base::pending_bump(recovered_.state)) {
    failure_ = bump_log(*bump, applied, recovered_.state, storage_, machine_, stop_);
    recovered_.applied = *bump;
    recovered_.is_state_stored = recovered_.apply_durable_only && machine_.area() == nullptr;
    recovered_.verified_plain = 0;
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
  lacks_space_ = error == errc::no_space;
  if (!error || lacks_space_) return;
  fail(errc::state_machine_failed,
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
  if (configurations.empty() || !protocol::allows_envelopes(configurations.back())) return {};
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

void Recovery::fail(std::error_code error, std::string_view what) {
  const std::string detail = step_ != Step::state_machine ? storage_.error_detail() : std::string();
  failure_ = Failure{error, detail.empty() ? std::string(what) : fmt::format("{}: {}", what, detail)};
}

}  // namespace libraft::node
