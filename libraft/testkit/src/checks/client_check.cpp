#include "checks/client_check.hpp"

#include "checks/text.hpp"
#include "core/state.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <exception>
#include <utility>

namespace libraft::testkit {

// Operations.

void ClientCheck::on_invoked(const Operation& operation) {
  if (operation.id <= last_id_) report("iX1", operation.at, fmt::format("operation {} began twice", operation.id));
  last_id_ = operation.id;
  Open open{operation.id, operation.kind, operation.is_linearizable, floor_, 0, ledger_.verdicts.now(), ++moments_};
  if (operation.kind == Operation::Kind::write) {
    open.command = content_hash(operation.command.view());
    open.has_session = !operation.session.empty();
    open.is_repeat = operation.is_repeat;
    Uses& uses = uses_[open.command];
    ++uses.possible;
    ++uses.under_way;
  }
  open_.push_back(open);
}

void ClientCheck::on_ended(const Operation& operation, const Outcome& outcome) {
  const auto found = std::find_if(open_.begin(), open_.end(), [&](const Open& o) { return o.id == operation.id; });
  if (found == open_.end())
    return report("iX1", operation.at, fmt::format("operation {} completed twice, or never began", operation.id));
  const Open open = *found;
  open_.erase(found);
  ++moments_;
  if (open.kind == Operation::Kind::write) {
    Uses& uses = uses_[open.command];
    --uses.under_way;
    uses.ended = moments_;
  }
  if (outcome.error) {
    take_failure(open, operation.at, outcome.error);
  } else if (open.kind == Operation::Kind::write) {
    judge_write(open, operation.at, outcome.applied);
  } else if (judge_read_index(open, operation.at, outcome.applied.index) && open.kind == Operation::Kind::read) {
    judge_read(operation, outcome.applied);
  }
  catch_up();
}

void ClientCheck::judge_write(const Open& open, NodeId node, const Applied& applied) {
  ++writes_done_;
  const LogId id{applied.index, applied.term};
  const LogHistory& history = ledger_.history;
  const LogHistory::AppliedAt* at = history.find_applied(id.index);
  const bool is_committed =
      id.index <= history.committed() && id.index != LogIndex{} && history.committed_at(id.index).term == id.term;
  if (!is_committed || at == nullptr || at->command != open.command) {
    return report("iX4", node,
                  fmt::format("operation {} succeeded as entry {}, which is {}", open.id, text(id),
                              is_committed ? "another command" : "not committed"));
  }
  if (at->reply != content_hash(applied.reply.view()))
    report("iR2", node, fmt::format("the reply to operation {} is not the reply to entry {}", open.id, text(id)));
  if (id.index <= open.floor && !open.is_repeat) {
    report("iR1", node,
           fmt::format("operation {} succeeded as entry {}, but entry {} was acknowledged before the operation began",
                       open.id, id.index.value, open.floor.value));
  }
  const std::uint64_t place = id.index.value - history.unknown().value - 1;
  if (acknowledged_.size() <= place) acknowledged_.resize(place + 1);
  if (acknowledged_[place] && !open.has_session)
    report("iX1", node, fmt::format("two operations succeeded as entry {}", id.index.value));
  acknowledged_[place] = true;
  const auto possible = history.possible_configurations();
  const bool is_durable = std::any_of(possible.begin(), possible.end(), [&](const Configuration* members) {
    return ledger_.was_durable_on_quorum(*members, id);
  });
  if (!is_durable) {
    report("iD5", node,
           fmt::format("operation {} succeeded as entry {}, which is not durable on a quorum", open.id, text(id)));
  }
  floor_ = std::max(floor_, id.index);
}

bool ClientCheck::judge_read_index(const Open& open, NodeId node, LogIndex index) {
  ++reads_done_;
  if (index > ledger_.history.committed()) {
    report("iR1", node, fmt::format("operation {} read entry {}, which is not committed", open.id, index.value));
    return false;
  }
  if (open.is_linearizable) {
    if (index < open.floor) {
      report("iR1", node,
             fmt::format(
                 "operation {} read the state after entry {}, but entry {} was acknowledged before the operation began",
                 open.id, index.value, open.floor.value));
    }
    if (saw_overlapping_write(open, index)) ledger_.marks.hit(CheckMark::read_beside_write);
    floor_ = std::max(floor_, index);
  } else if (index < open.floor) {
    ledger_.marks.hit(CheckMark::stale_read);
  }
  return true;
}

void ClientCheck::judge_read(const Operation& operation, const Applied& applied) {
  if (model_ == nullptr) return;
  const auto place = std::upper_bound(reads_.begin(), reads_.end(), applied.index,
                                      [](LogIndex index, const Read& read) { return index < read.index; });
  reads_.insert(place, {applied.index, operation.at, operation.query, applied.reply});
}

bool ClientCheck::saw_overlapping_write(const Open& read, LogIndex upto) const {
  const LogHistory& history = ledger_.history;
  for (LogIndex index = next(std::max(read.floor, history.unknown())); index <= upto; index = next(index)) {
    const LogHistory::Made* made = history.find({index, history.committed_at(index).term});
    if (made == nullptr || made->kind != EntryKind::command) continue;
    const auto uses = uses_.find(made->command);
    if (uses != uses_.end() && (uses->second.under_way != 0 || uses->second.ended > read.begun)) return true;
  }
  return false;
}

void ClientCheck::take_failure(const Open& open, NodeId node, std::error_code error) {
  const bool is_unknown = error == condition::outcome_unknown;
  if (!is_unknown && error != condition::retry_safe) {
    report("iX1", node,
           fmt::format("operation {} ended with the error \"{}\", which does not say whether it was carried out",
                       open.id, error.message()));
  }
  if (open.kind != Operation::Kind::write) return;
  Uses& uses = uses_[open.command];
  if (is_unknown) {
    ledger_.marks.hit(uses.committed != 0 ? CheckMark::unknown_write_done : CheckMark::unknown_write_not_done);
    return;
  }
  ledger_.marks.hit(CheckMark::refused_write);
  --uses.possible;
  ++uses.refused;
  judge_uses(uses, node);
}

void ClientCheck::judge_uses(const Uses& uses, NodeId node) {
  if (uses.committed <= uses.possible) return;
  if (uses.refused != 0) {
    report("iX3", node, "a command that was refused for certain is committed");
  } else if (uses.possible != 0) {
    report("iX2", node,
           fmt::format("a command that was sent {} times is committed {} times", uses.possible, uses.committed));
  }
}

void ClientCheck::on_stepped(NodeId node, const Core& core) {
  judge_hint(node, core);
  const LogHistory& history = ledger_.history;
  counted_ = std::max(counted_, history.unknown());
  while (counted_ < history.committed()) {
    counted_ = next(counted_);
    const LogHistory::Made* made = history.find({counted_, history.committed_at(counted_).term});
    if (made == nullptr || made->kind != EntryKind::command || made->forgets_clients || made->releases_sessions ||
        made->is_ordered)
      continue;
    if (made->request != 0 && !submitted_.insert(made->request).second) continue;
    Uses& uses = uses_[made->command];
    ++uses.committed;
    judge_uses(uses, node);
  }
}

/// Checks the leader to which the node redirects clients. The leader may just have been removed: it leads until its
/// removal is committed.
void ClientCheck::judge_hint(NodeId node, const Core& core) {
  const core::State& state = core::state_of(core);
  const auto* follower = std::get_if<core::Follower>(&state.role);
  if (follower == nullptr || !follower->leader) return;
  const auto leadership = ledger_.leaderships.find(state.term);
  if (leadership != ledger_.leaderships.end() && leadership->second.leader == *follower->leader) return;
  report("iX5", node,
         fmt::format("clients are redirected to node {}, which does not lead in term {}", follower->leader->value,
                     state.term.value));
}

// The model. It applies commands late, because a read in flight may need an older state.

void ClientCheck::on_batch(NodeId node, const ApplyBatch& batch) {
  // A refused command of an ordered client may be in the log, so only its execution counts.
  for (const AppliedCommand& command : batch) {
    const LogHistory::Made* const made = ledger_.history.find(command.id());
    if (made == nullptr || !made->is_ordered || !submitted_.insert(made->request).second) continue;
    ++uses_[made->command].committed;
    judge_uses(uses_[made->command], node);
  }
  if (model_ == nullptr || batch.state_machine_version() <= queued_version_) return;
  if (batch.last().index > ledger_.history.committed()) return;  // SafetyCheck reports it
  queued_version_ = batch.state_machine_version();
  queued_ = batch.last().index;
  commands_.push_back({batch.last(), {}, queued_version_});
}

void ClientCheck::on_applied(NodeId node, LogId id, const Bytes& command, const Bytes&) {
  if (model_ == nullptr || id.index <= queued_) return;
  const LogHistory& history = ledger_.history;
  if (id.index > history.committed() || !history.is_next_command(queued_, id)) {
    report("iS7", node, fmt::format("entry {} is applied, but no node applied the command before it", text(id)));
    return;
  }
  queued_ = id.index;
  commands_.push_back({id, command});
}

/// Returns the oldest index that a read in flight can see.
LogIndex ClientCheck::horizon() const {
  LogIndex least = queued_;
  for (const Open& open : open_) {
    if (open.kind == Operation::Kind::read && open.is_linearizable) least = std::min(least, open.floor);
  }
  return least;
}

void ClientCheck::catch_up() {
  if (model_ == nullptr) return;
  const LogIndex limit = horizon();
  std::size_t asked = 0;
  while (asked < reads_.size() && reads_[asked].index <= limit) {
    feed_model(reads_[asked].index);
    model_->has_passed(reads_[asked].index) ? old_reads_.push_back(reads_[asked]) : ask_model(reads_[asked]);
    ++asked;
  }
  reads_.erase(reads_.begin(), reads_.begin() + static_cast<std::ptrdiff_t>(asked));
  feed_model(limit);
}

void ClientCheck::finish() {
  if (model_ == nullptr) return;
  open_.clear();
  feed_model(queued_);
  old_reads_.append_range(std::exchange(reads_, {}));
  std::ranges::stable_sort(old_reads_, {}, &Read::index);
  for (const Read& read : std::exchange(old_reads_, {})) ask_model(read);
}

void ClientCheck::feed_model(LogIndex upto) {
  while (!commands_.empty() && commands_.front().id.index <= upto) {
    const Command command = std::move(commands_.front());
    commands_.pop_front();
    try {
      if (command.rises_to != 0) {
        model_->use_version(command.rises_to, command.id);
        continue;
      }
      if (const LogHistory::Made* const made = ledger_.history.find(command.id)) model_->use_time(made->time);
      const Bytes reply = model_->apply(command.id, command.bytes);
      const LogHistory::AppliedAt* at = ledger_.history.find_applied(command.id.index);
      if (at != nullptr && at->reply != content_hash(reply.view()))
        report("iR2", {}, fmt::format("the reply to entry {} differs from the reply of the model", text(command.id)));
    } catch (const std::exception& exception) {
      report("iR2", {},
             fmt::format("the model threw an exception at entry {}: {}", text(command.id), exception.what()));
    }
  }
}

void ClientCheck::ask_model(const Read& read) {
  try {
    const auto answer = model_->query(read.index, read.query);
    if (!answer || answer->view() != read.answer.view()) {
      report("iR2", read.node,
             fmt::format("the answer to a read after entry {} differs from the answer of the model", read.index.value));
    }
  } catch (const std::exception& exception) {
    report(
        "iR2", read.node,
        fmt::format("the model threw an exception for a read after entry {}: {}", read.index.value, exception.what()));
  }
}

}  // namespace libraft::testkit
