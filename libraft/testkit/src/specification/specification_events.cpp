// Events other than messages: time, the disk, the state machine, requests, snapshots.
#include "specification/specification.hpp"

#include <algorithm>

namespace libraft::testkit {

/// The election timeout may fire. It begins an election (§3.4), or a pre-vote if that is enabled (§9.6). A leader that
/// does not hear from a quorum may step down (§6.2), and so may one that makes no progress. Such a node does not
/// campaign.
void Specification::take(const CoreStep& step, const TimeAdvanced&) {
  const CoreStatus& after = step.after;
  if (loss_.is_patience_finite()) after.loss.is_suspected ? loss_.lose_patience(log_.last()) : loss_.end_suspicion();
  const bool is_unfit = is_stuck(after.health) || after.is_replication_stalled;
  if (role_ == Role::leader) {
    leadership_.was_impaired = leadership_.was_impaired || after.health.is_lasting;
    if (after.role == Role::leader || !(options_.check_quorum || is_unfit)) return;
    role_ = Role::follower;
    leader_.reset();
    return;
  }
  if (!after.leader) leader_.reset();
  // A candidate that is not a voter any more may give up.
  if (after.role == Role::follower && after.term == term_ &&
      (is_unfit || after.health.is_stopping || !has_voter(members(), self())))
    role_ = Role::follower;
  // A learner that a change makes a voter may be the only node that can win, although its vote does not count.
  const bool is_future_voter = members().goal && lists(members().goal->voters, self().node);
  if (!(may_campaign() || is_future_voter) || is_unfit || after.health.is_stopping) return;
  if (!options_.pre_vote && !needs_all_votes()) {
    if (after.term != term_ && after.role == Role::candidate) campaign();
    return;
  }
  const bool asks = std::any_of(step.effects.messages.begin(), step.effects.messages.end(), [](const Outgoing& sent) {
    return std::holds_alternative<PreVote>(sent.message.body);
  });
  if (!asks && after.role != Role::pre_candidate && after.term == term_) return;
  if (role_ != Role::pre_candidate) candidacy_.pre_votes = {};
  if (asks || role_ != Role::pre_candidate) candidacy_.pre_votes.counted = candidacy_.pre_votes.refused = {};
  candidacy_.pre_votes.add(self(), log_.last() >= loss_.loss().last && !is_behind_tombstone(step, log_.last()));
  role_ = Role::pre_candidate;
  conclude_pre_vote(step);
}

void Specification::take(const CoreStep&, const Persisted& persisted) {
  disk_.on_persisted(persisted.upto);
  is_commit_late_ = false;
  // Compacted entries are gone from then on.
  if (disk_.start().index > log_.start().index) log_.begin_after(disk_.start());
}

void Specification::take(const CoreStep& step, const EntriesApplied& applied) {
  applied_ = std::max(applied_, std::min(applied.upto, handed_out_));
  if (asked_to_take_over_ == term_ && step.after.term != term_) take_over(step);
}

/// A leader appends all commands of a proposal or none. The new entries have its current term (§3.5).
void Specification::take(const CoreStep& step, const Propose& propose) {
  const auto& outcome = step.effects.proposal;
  if (!must(outcome.has_value(), "a proposal has no outcome")) return;
  const bool is_other_term = propose.only_in_term && *propose.only_in_term != term_;
  const bool is_too_large = std::any_of(propose.commands.begin(), propose.commands.end(), [&](const Bytes& command) {
    return command.size() > options_.command_bytes_max;
  });
  if (outcome->error) {
    const std::error_code error = outcome->error;
    must(error != errc::not_leader || role_ != Role::leader, "a leader refuses a proposal as not_leader");
    must(error != errc::wrong_term || is_other_term, "a proposal for this term is refused as wrong_term");
    must(error != errc::command_too_large || is_too_large, "a short command is refused as too large");
    must(error != errc::transfer_in_progress || !transfers_.empty() || may_give_way(),
         "a proposal is refused without a transfer");
    must(error != errc::no_space || step.after.lacks_space, "a proposal is refused for space that is not lacking");
    must(role_ == Role::leader || error == condition::retry_safe || is_too_large,
         "a proposal to a node that does not lead ends with {}", error.message());
    return;
  }
  must(role_ == Role::leader, "a node that does not lead takes a proposal (§3.5)");
  must(transfers_.empty(), "a proposal is taken while leadership is handed over (§3.10)");
  must(step.after.health.impairment != Impairment::no_space, "a proposal is taken without space for it");
  must(!is_other_term, "a proposal for term {} is appended in term {}", propose.only_in_term.value_or(Term{}).value,
       term_.value);
  must(!is_too_large, "a command of more than {} bytes is appended", options_.command_bytes_max);
  must(outcome->count == propose.commands.size(), "{} of {} commands are appended", outcome->count,
       propose.commands.size());
  must(propose.commands.empty() || outcome->first == LogId{next(log_.last().index), term_},
       "a proposal is said to begin at {}, and begins at {} (§3.5)", outcome->first.index.value,
       log_.last().index.value + 1);
  turn_.commands = propose.commands;
  turn_.appended = propose.commands.size();
  for (std::uint64_t i = 0; i < turn_.appended; ++i) log_.append(term_);
}

void Specification::take(const CoreStep&, const TransferRequested& transfer) {
  transfers_[transfer.id] = {transfer.target, false};
}

/// The snapshot becomes the newest one, unless a leader has offered another in the meantime.
void Specification::take(const CoreStep& step, const SnapshotSaved& saved) {
  const bool is_wanted = taking_ == saved.meta.last && !is_offered_ && saved.meta.last > disk_.newest_snapshot();
  if (!saved.error && is_wanted) {
    must(step.effects.persist && step.effects.persist->publish, "a snapshot up to {} is saved and not published (§5.1)",
         saved.meta.last.index.value);
  }
}

void Specification::take(const CoreStep& step, const SnapshotChunkStored& stored) {
  if (!receiving_ || receiving_->routes.empty() || receiving_->meta.last != stored.last) return;
  turn_.chunk_route = receiving_->routes.front();
  turn_.chunk_last = stored.last;
  receiving_->routes.pop_front();
  const bool is_ours = !is_foreign(receiving_->meta);
  receiving_->has_failed = receiving_->has_failed || stored.error || !is_ours;
  receiving_->end = receiving_->has_failed ? 0 : stored.next_offset;
  if (is_ours) know_committed(step, stored.last);
  const bool is_whole = !receiving_->has_failed && stored.next_offset == receiving_->meta.size;
  // From before a restart, the storage can have more than what was received since.
  receiving_->received = receiving_->routes.empty() ? receiving_->end : std::max(receiving_->received, receiving_->end);
  const Receiving received = *receiving_;
  if (received.routes.empty() && (received.has_failed || is_whole)) receiving_.reset();
  if (is_whole) install(step, received);
}

/// A complete snapshot arrived. A log that has its last entry stays. Otherwise, the snapshot replaces the log
/// (figure 5.3). If another term has begun since, the snapshot may be dropped.
void Specification::install(const CoreStep& step, const Receiving& whole) {
  const LogId last = whole.meta.last;
  const bool is_published = step.effects.persist && step.effects.persist->publish == whole.meta;
  if (last.index <= log_.start().index || log_.has(last)) {
    if (step.after.commit == last.index) commit_ = std::max(commit_, last.index);
    return;
  }
  const bool is_due = role_ == Role::follower && whole.term == term_;
  if (!is_published && !is_due) return;
  must(last.index > commit_, "a snapshot up to {} contradicts what is committed up to {} (figure 5.3)",
       last.index.value, commit_.value);
  if (!must(is_published, "a whole snapshot up to {} is not installed (figure 5.3)", last.index.value)) return;
  turn_.is_installed = true;
  commit_ = last.index;
  members_.replace(whole.meta.configuration);
}

void Specification::take(const CoreStep&, const PeerChanged& change) {
  const auto follower = leadership_.followers.find(change.peer);
  if (follower != leadership_.followers.end()) follower->second.is_saturated = change.event == PeerEvent::saturated;
}

void Specification::take(const CoreStep&, const StepDownRequested&) {
  if (role_ != Role::leader) return;
  leader_.reset();
  role_ = Role::follower;
}

}  // namespace libraft::testkit
