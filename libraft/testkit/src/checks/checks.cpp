#include "checks/checks.hpp"

#include "core/state.hpp"
#include "node/inspection.hpp"

#include <libraft/error.hpp>

#include <utility>

namespace libraft::testkit {

Checks::Checks(const CheckOptions& options)
    : repairs_(ledger_, options.is_patient),
      disks_(ledger_),
      safety_(ledger_),
      promises_(ledger_, options.disks, options.disk_sample_every),
      clients_(ledger_, options.model),
      bounds_(ledger_, options.events_per_second_max),
      liveness_(ledger_),
      refinement_(ledger_),
      versions_(ledger_),
      sessions_(ledger_),
      leaderships_(ledger_),
      serving_(ledger_),
      states_(ledger_, options.describe_state),
      sleep_(ledger_),
      space_(ledger_),
      has_specification_(options.specification),
      is_state_disk_to_blame_(options.is_state_disk_to_blame) {
  ledger_.has_unread_damage = options.has_unread_damage;
  if (options.describe_state) ledger_.history.accept_any_snapshot_bytes();
}

void Checks::finish(const std::set<NodeId>& without_superblocks) {
  clients_.finish();
  if (!ledger_.is_committed_durable(without_superblocks)) {
    ledger_.verdicts.report("iD8", {}, "a committed entry is not durable on a quorum");
  }
}

void Checks::on_old_log(const Configuration& genesis, std::span<const Entry> log, LogIndex committed) {
  LogHistory& history = ledger_.history;
  history.set_genesis(genesis);
  LogId before;
  for (const Entry& entry : log) {
    bool is_new = false;
    if (!history.add(std::exchange(before, entry.id), entry, is_new)) {
      return ledger_.verdicts.report("iS3", {}, "the old log has a gap");
    }
    if (entry.id.index <= committed) history.commit(*history.find(entry.id), entry.id.term);
    if (entry.kind == EntryKind::command) clients_.expect_command(entry.data);
  }
}

// Marks.

void Checks::keep_marks(NodeId node) {
  if (const auto around = node_marks_.find(node); around != node_marks_.end()) {
    for (std::size_t i = 0; i < node::kMarkCount; ++i) {
      const auto mark = static_cast<node::Mark>(i);
      kept_node_marks_.add(mark, around->second.count(mark));
    }
    node_marks_.erase(around);
  }
  keep_core_marks(node);
}

void Checks::keep_core_marks(NodeId node) {
  const auto marks = marks_.find(node);
  if (marks == marks_.end()) return;
  for (std::size_t i = 0; i < core::kMarkCount; ++i) {
    kept_marks_[i] += marks->second.count(static_cast<core::Mark>(i));
  }
  marks_.erase(marks);
}

std::vector<MarkCount> Checks::marks() const {
  std::vector<MarkCount> counts;
  for (std::size_t i = 0; i < core::kMarkCount; ++i) {
    const auto mark = static_cast<core::Mark>(i);
    std::uint64_t count = kept_marks_[i];
    for (const auto& [node, marks] : marks_) count += marks.count(mark);
    counts.emplace_back(core::Marks::name_of(mark), count);
  }
  for (std::size_t i = 0; i < node::kMarkCount; ++i) {
    const auto mark = static_cast<node::Mark>(i);
    std::uint64_t count = kept_node_marks_.count(mark);
    for (const auto& [node, marks] : node_marks_) count += marks.count(mark);
    counts.emplace_back(protocol::Marks::name_of(mark), count);
  }
  for (std::size_t i = 0; i < kCheckMarkCount; ++i) {
    const auto mark = static_cast<CheckMark>(i);
    counts.emplace_back(CheckMarks::name_of(mark), ledger_.marks.count(mark));
  }
  return counts;
}

// Events. RepairCheck and DiskCheck come first, because the other checks use their results.

void Checks::on_time(TimePoint now) {
  ledger_.verdicts.set_time(now);
  bounds_.on_time(now);
}

void Checks::on_started(NodeId node, std::uint64_t life) {
  keep_marks(node);
  safety_.on_started(node, life);
  bounds_.on_started(node, life);
  liveness_.on_started(node, life);
  leaderships_.on_started(node, life);
  sleep_.on_started(node, life);
}

void Checks::on_recovered(NodeId node, const std::optional<RecoveredState>& state) {
  repairs_.on_recovered(node, state);
  disks_.on_recovered(node, state);
  safety_.on_recovered(node, state);
  promises_.on_recovered(node, state);
}

void Checks::on_core_started(NodeId node, const CoreOptions& options, const CoreStart& start,
                             const CoreStatus& status) {
  repairs_.on_core_started(node, options, start, status);
  disks_.on_core_started(node, options, start, status);
  versions_.on_core_started(node, start);
  sessions_.on_core_started(node, options, start, status);
  leaderships_.on_core_started(node, options, start, status);
  serving_.on_core_started(node, options, start, status);
  states_.on_core_started(node, options, start, status);
  space_.on_core_started(node, options, start, status);
  if (has_specification_) refinement_.on_core_started(node, options, start, status);
}

void Checks::on_core_ended(NodeId node) {
  keep_core_marks(node);
  safety_.on_core_ended(node);
  bounds_.on_core_ended(node);
  liveness_.on_core_ended(node);
}

void Checks::on_core_step(NodeId node, const node::CoreStep& step) {
  safety_.on_core_step(node, step);
  versions_.on_core_step(node, step);
  if (has_specification_) refinement_.on_core_step(node, step);
}

void Checks::on_stepped(NodeId node, const Core& core) {
  safety_.on_stepped(node, core);
  promises_.on_stepped(node, core);
  clients_.on_stepped(node, core);
  bounds_.on_stepped(node, core);
  liveness_.on_stepped(node, core);
  versions_.on_stepped(node, core);
  leaderships_.on_stepped(node, core);
  serving_.on_stepped(node, core);
  space_.on_stepped(node, core);
  const core::Marks& marks = core::state_of(core).marks;
  core::Marks& seen = marks_[node];
  if (seen.total() != marks.total()) seen = marks;
}

void Checks::on_gauges(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) {
  bounds_.on_gauges(node, options, gauges);
  if (!liveness_.has_failed(node)) sleep_.on_gauges(node, options, gauges);
  node_marks_[node] = gauges.marks;
}

void Checks::on_failed(NodeId node, const Failure& failure) {
  if (failure.error == errc::io_error || failure.error == std::errc::io_error) ledger_.disks[node].has_failed = true;
  liveness_.on_failed(node, failure);
  if (failure.reason.contains(injected_restore_error().message())) return;
  if (has_failed_in_pause(failure)) return ledger_.verdicts.report("iL16", node, failure.reason);
  if (is_state_disk_to_blame_ && is_state_disk_to_blame_(node, failure)) return;
  if (has_not_waited_for_space(failure)) return ledger_.verdicts.report("iL18", node, failure.reason);
  // An assertion of the core, or an exception from the state machine.
  const bool is_bug = failure.error == errc::invariant_violated || failure.error == errc::state_machine_failed;
  if (is_bug) ledger_.verdicts.report("core", node, failure.reason);
}

void Checks::on_stopped(NodeId node) {
  keep_marks(node);
  safety_.on_stopped(node);
}

void Checks::on_crashed(NodeId node) {
  keep_marks(node);
  safety_.on_crashed(node);
  liveness_.on_crashed(node);
}

void Checks::on_written(NodeId node, const WriteBatch& batch, std::error_code error) {
  repairs_.on_written(node, batch, error);
  disks_.on_written(node, batch, error);
  versions_.on_written(node, batch);
  space_.on_written(node, batch, error);
}

void Checks::on_published(NodeId node, const SnapshotMeta& meta, const WriteBatch& batch, std::error_code error) {
  repairs_.on_published(node, meta, batch, error);
  disks_.on_published(node, meta, batch, error);
  bounds_.on_published(node, meta, batch, error);
  versions_.on_published(node, meta);
  space_.on_written(node, batch, error);
}

void Checks::on_entries_lost(NodeId node, LogIndex first) {
  disks_.on_entries_lost(node, first);
}

void Checks::on_disk_lost(NodeId node) {
  disks_.on_disk_lost(node);
  safety_.on_disk_lost(node);
  promises_.on_disk_lost(node);
}

void Checks::on_disk_swapped(NodeId node) {
  disks_.on_disk_swapped(node);
  safety_.on_disk_lost(node);
}

void Checks::on_disk_restored(NodeId node) {
  disks_.on_disk_restored(node);
  safety_.on_disk_lost(node);
  promises_.on_disk_restored(node);
}

void Checks::on_salvaged(NodeId node, const Damage& damage) {
  repairs_.on_salvaged(node, damage);
}

void Checks::on_rebuilt(NodeId node, const Rebuilt& contents, std::error_code error) {
  repairs_.on_rebuilt(node, contents, error);
}

void Checks::on_batch(NodeId node, const ApplyBatch& batch) {
  versions_.on_batch(node, batch);
  sessions_.on_batch(node, batch);
  clients_.on_batch(node, batch);
  leaderships_.on_batch(node, batch);
  serving_.on_batch(node, batch);
  states_.on_batch(node, batch);
}

// The model needs the commands, because perhaps no node applies them again.
void Checks::on_batch_interrupted(NodeId node, const ApplyBatch& batch) {
  for (const AppliedCommand& command : batch) clients_.on_applied(node, command.id(), command.bytes(), {});
}

void Checks::on_applied(NodeId node, LogId id, const Bytes& command, const Bytes& reply) {
  safety_.on_applied(node, id, command, reply);
  clients_.on_applied(node, id, command, reply);
}

void Checks::on_restored(NodeId node, const SnapshotMeta& meta) {
  safety_.on_restored(node, meta);
  sessions_.on_restored(node, meta);
  leaderships_.on_restored(node, meta);
  serving_.on_restored(node, meta);
  states_.on_restored(node, meta);
}

void Checks::on_sent(const Message& message) {
  repairs_.on_sent(message);
  safety_.on_sent(message);
  promises_.on_sent(message);
  bounds_.on_sent(message);
  versions_.on_sent(message);
}

void Checks::on_invoked(const Operation& operation) {
  clients_.on_invoked(operation);
}

void Checks::on_ended(const Operation& operation, const Outcome& outcome) {
  sessions_.on_ended(operation, outcome);
  clients_.on_ended(operation, outcome);
}

}  // namespace libraft::testkit
