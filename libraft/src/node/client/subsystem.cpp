#include "node/client/subsystem.hpp"

#include "base/memory/spares.hpp"
#include "base/overloaded.hpp"
#include "core/members.hpp"
#include "core/queries.hpp"
#include "node/advice.hpp"

#include <libraft/error.hpp>

#include <utility>

namespace libraft::node {

ClientSubsystem::ClientSubsystem(const Services& node)
    : Subsystem(node),
      calls_(node.callers.calls()),
      pending_([&node](RequestId id, std::string query) {
        node.events.post(RunQuery{id, std::move(query)});
      }),
      requests_(node.options, node.protocol.self().node,
                {pending_, node.reporter, node.status,
                 [&node] {
                   return node.protocol.profiles().stamp(node.options, node.core.configuration().value,
                                                         node.read_clocks());
                 },
                 [&node, began_empty = node.status.log_last == LogId{}](LogIndex index) {
                   // Nothing records the disk of a learner, so no entry admits one that was wiped.
                   if (began_empty && index < core::first_commit(node.core)) return false;
                   const Configuration& members = core::configuration_at(node.core, index).value;
                   const Identity& self = node.protocol.self();
                   return core::is_member(members, self.node) && !is_replacing(members, self);
                 }}),
      submissions_(node, requests_) {}

// From the users to the protocol.

void ClientSubsystem::take(Request&& request) {
  if (auto* submission = std::get_if<CallRequest>(&request)) {
    node_.callers.admit(std::move(*submission), {}, requests_.size());
  } else if (auto* change = std::get_if<ChangeRequest>(&request)) {
    take_change(std::move(*change));
  } else if (auto* backup = std::get_if<BackupRequest>(&request)) {
    node_.events.post(OpenBackup{pending_.add(std::move(*backup))});
  } else if (auto* verification = std::get_if<VerifyRequest>(&request)) {
    if (verifications_.size() >= node_.options.inbox_messages_max) return end_with(request, errc::overloaded);
    verifications_.emplace(++last_number_, std::move(verification->done));
    node_.events.post(protocol::VerifyWanted{last_number_, verification->deadline});
  } else if (max_age_of(request) != Duration::zero()) {
    requests_.take_bounded(std::move(request), node_.runtime.boot_time());
  } else {
    const auto* const snapshot = std::get_if<SnapshotRequest>(&request);
    if (snapshot != nullptr && node_.status.snapshot.index < node_.status.applied) {
      node_.events.post(SnapshotAwaited{node_.status.applied, snapshot->deadline});
    }
    requests_.take(std::move(request));
  }
}

void ClientSubsystem::take_change(ChangeRequest request) {
  if (request.is_cancellation) {
    if (node_.status.role != Role::leader) return end_with(request.done, errc::not_leader);
    const auto& [at, members] = node_.core.configuration();
    auto goal = core::goal_that_cancels(members);
    if (!goal || request.only_after.value_or(at) != at) return end_with(request.done, errc::membership_changed);
    request.goal = *std::move(goal);
    request.only_after = at;  // after another step of the change, this goal could remove a new voter
  }
  if (request.allow_silent_majority) return requests_.take(Request(std::move(request)));
  node_.events.post(protocol::ChangeWanted{++last_number_, request.goal, request.deadline, node_.is_placed_group()});
  changes_.emplace(last_number_, std::move(request));
}

std::optional<protocol::Input> ClientSubsystem::next_input() {
  // Submitted commands come first, so that their batch counts for the turn.
  if (calls_.size() != 0 || calls_.has_work() || !submissions_.is_idle()) {
    const TimePoint now = node_.runtime.now();
    submissions_.follow_core(now);
    while (Calls::Open* const open = calls_.next_ready(now))
      is_command(open->call.kind) ? submissions_.take(*open) : query(*open);
    if (std::optional<protocol::Input> batch = submissions_.send(now)) return batch;
  }
  if (std::exchange(is_turn_new_, false)) requests_.begin_turn(node_.runtime.now());
  if (auto event = requests_.next_event()) return *std::move(event);
  return std::nullopt;
}

/// Makes an attempt for a query of an ordered client.
void ClientSubsystem::query(Calls::Open& open) {
  auto done = [this, id = open.call.id](std::error_code error, Applied result) {
    Calls::Open* const own = calls_.find(id);
    if (own == nullptr) return;
    error ? calls_.fail(*own, error, node_.runtime.now()) : calls_.end(*own, {}, std::move(result));
  };
  const Call& call = open.call;
  const Consistency consistency = call.kind == Call::Kind::local_query ? Consistency::local : Consistency::linearizable;
  open.refusal = errc::not_caught_up;
  take(QueryRequest{std::string(call.data.view()), consistency, open.deadline,
                    detail::make_completion<std::error_code, Applied>(std::move(done)), call.max_age});
}

// What the protocol decides.

void ClientSubsystem::on_step(Step& step) {
  const CoreStatus& status = node_.status;
  if (status.lacks_space != step.before.lacks_space) {
    status.lacks_space ? requests_.pause(step.now + space_wait_max(node_.options)) : requests_.resume();
  }
  // The core refuses proposals until it has reached the floor. The deadline of one of them ends the pause.
  if (status.awaits_floor && (!step.before.awaits_floor || step.effects.proposal)) requests_.pause(kNever);
  if (step.before.awaits_floor && !status.awaits_floor) requests_.resume();
  requests_.on_step(step.event, step.effects, step.before);
  pending_.on_members(node_.core.configuration(), node_.core.committed_configuration());
}

void ClientSubsystem::on_action(protocol::Action& action) {
  std::visit(base::Overloaded{
                 [this](protocol::AppendBatch& batch) { append(std::move(batch)); },
                 [this](protocol::BatchAnswered& answer) { submissions_.on_answer(answer); },
                 [this](protocol::HandOver& order) {
                   hand_over(order.successor, kNever, detail::make_completion<std::error_code>([](std::error_code) {}));
                 },
                 [this](protocol::ChangeJudged& verdict) { on_judged(verdict); },
                 [this](protocol::ChangeHandedOver& verdict) { on_handed_over(verdict); },
                 [this](protocol::Verified& verified) { on_verified(std::move(verified)); },
                 [](auto&) {},
             },
             action);
}

void ClientSubsystem::append(protocol::AppendBatch batch) {
  const auto on_appended = [this, sender = batch.sender, number = batch.number](std::error_code error) {
    node_.events.post(protocol::BatchAppended{sender, number, error});
  };
  requests_.take(SubmittedBatch{std::move(batch.entries), on_appended});
}

void ClientSubsystem::confirm_state(const ConfirmState& question) {
  auto done = detail::make_completion<std::error_code, LogIndex>([this](std::error_code error, LogIndex index) {
    node_.events.post(StateConfirmed{error, index});
  });
  // An early refresh would wake a quiescent group twice as often.
  requests_.take_bounded(
      ReadIndexRequest{Consistency::linearizable, question.deadline, std::move(done), question.max_age},
      node_.runtime.boot_time(), Requests::Refresh::on_demand);
}

void ClientSubsystem::hand_over(std::optional<NodeId> successor, TimePoint deadline, Completion<> done) {
  const Duration timeout = node_.options.core.election_timeout;
  deadline = std::min(node_.runtime.now() + timeout, deadline);
  requests_.take(Request(TransferRequest{successor, timeout, deadline, std::move(done)}));
}

void ClientSubsystem::on_judged(const protocol::ChangeJudged& verdict) {
  Request request(std::move(changes_.extract(verdict.number).mapped()));
  verdict.error ? end_with(request, verdict.error) : requests_.take(std::move(request));
}

void ClientSubsystem::on_handed_over(const protocol::ChangeHandedOver& verdict) {
  ChangeRequest request = std::move(changes_.extract(verdict.number).mapped());
  auto refuse = [done = std::move(request.done)](std::error_code error) mutable {
    done(error && error != errc::not_leader ? errc::no_majority : errc::not_leader);
  };
  hand_over(verdict.successor, request.deadline, detail::make_completion<std::error_code>(std::move(refuse)));
}

void ClientSubsystem::on_verified(protocol::Verified verified) {
  auto waiting = verifications_.extract(verified.number);
  if (!waiting) return;  // its result has overtaken its cancellation
  Completion<Verification> done = std::move(waiting.mapped());
  verified.result ? done({}, *std::move(verified.result)) : end_with(done, verified.result.error());
}

// Results.

void ClientSubsystem::on_notice(Notice& notice) {
  if (auto* applied = std::get_if<StateAdvanced>(&notice)) {
    base::borrow(applied_).push_back(std::move(*applied));
  } else if (auto* settled = std::get_if<CommandsSettled>(&notice)) {
    submissions_.on_settled(*settled);
  } else if (std::holds_alternative<StateRestored>(notice)) {
    submissions_.on_restored();
  } else if (std::holds_alternative<CallsCancelled>(notice)) {
    pending_.drop_cancelled();
    for (const auto& [number, done] : verifications_) {
      if (done.is_cancelled()) node_.events.post(protocol::VerifyWanted{number, TimePoint::min()});
    }
  } else if (auto* answered = std::get_if<QueryAnswered>(&notice)) {
    pending_.on_query_answered(answered->id, std::move(answered->answer), answered->seen);
  } else if (const auto* backup = std::get_if<BackupOpened>(&notice)) {
    const auto& snapshot = backup->snapshot;
    pending_.on_backup_opened(backup->id,
                              snapshot ? Result<Backup>(Backup(node_.protocol.self(), *snapshot)) : snapshot.error());
  } else if (const auto* question = std::get_if<ConfirmState>(&notice)) {
    confirm_state(*question);
  }
}

void ClientSubsystem::end_round() {
  answer_applied();
  node_.callers.answer();
  requests_.end_round();
}

void ClientSubsystem::answer_applied() {
  if (applied_.empty()) return;
  const TimePoint now = node_.runtime.now();
  std::vector<StateAdvanced> all = std::exchange(applied_, {});
  for (StateAdvanced& applied : all) {
    applied.runs.empty() ? pending_.on_entries_skipped(applied.last) : answer_proposals(applied, now);
    pending_.on_applied(applied.last);
    base::recycle(applied.runs);
    base::recycle(applied.batches);
  }
  base::recycle(all);
}

void ClientSubsystem::answer_proposals(StateAdvanced& applied, TimePoint now) {
  if (!pending_.has_proposals()) return;
  auto batch = applied.batches.begin();
  auto command = batch->begin();
  for (const Entries& run : applied.runs) {
    for (const Entry& entry : run) {
      if (entry.id.index > batch->last().index) command = (++batch)->begin();
      const bool is_command = entry.kind == EntryKind::command;
      const auto begun_at = pending_.on_entry_applied(entry.id, is_command ? (command++)->take_reply() : Bytes());
      if (begun_at) node_.reporter.metrics().commit_times.add(now - *begun_at);
    }
  }
}

void ClientSubsystem::end_all(std::error_code harmless) {
  answer_applied();  // these are applied, although their round did not end
  for (auto& [number, change] : std::exchange(changes_, {})) end_with(change.done, harmless);
  requests_.end_all(harmless);
  submissions_.end_all(harmless);
  node_.callers.answer();
  for (auto& [number, done] : std::exchange(verifications_, {})) end_with(done, harmless);
}

}  // namespace libraft::node
