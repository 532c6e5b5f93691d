#include "checks/checks.hpp"

#include "core/state.hpp"

#include <libraft/error.hpp>

namespace libraft::testkit {

Checks::Checks(const CheckOptions& options)
    : repairs_(ledger_, options.is_patient),
      promises_(ledger_, options.disks, options.disk_sample_every),
      clients_(ledger_, options.model),
      bounds_(ledger_, options.events_per_second_max),
      states_(ledger_, options.describe_state),
      has_specification_(options.specification),
      is_state_disk_to_blame_(options.is_state_disk_to_blame) {
  ledger_.has_unread_damage = options.has_unread_damage;
  if (options.describe_state) ledger_.history.accept_any_snapshot_bytes();
}

void Checks::finish(const std::set<NodeId>& without_superblocks) {
  clients_.finish();
  if (!ledger_.is_committed_durable(without_superblocks))
    ledger_.verdicts.report("iD8", {}, "a committed entry is not durable on a quorum");
}

void Checks::on_old_log(const Configuration& genesis, std::span<const Entry> log, LogIndex committed) {
  LogHistory& history = ledger_.history;
  history.set_genesis(genesis);
  LogId before;
  for (const Entry& entry : log) {
    bool is_new = false;
    if (!history.add(std::exchange(before, entry.id), entry, is_new))
      return ledger_.verdicts.report("iS3", {}, "the old log has a gap");
    if (entry.id.index <= committed) history.commit(*history.find(entry.id), entry.id.term);
    if (entry.kind == EntryKind::command) clients_.expect_command(entry.data);
  }
}

// Marks.

namespace {

/// Moves the marks of `node` to `kept`.
template <class Mark, std::size_t kCount>
void keep_of(std::map<NodeId, base::CoverageMarks<Mark, kCount>>& latest, NodeId node,
             base::CoverageMarks<Mark, kCount>& kept) {
  const auto ended = latest.extract(node);
  for (std::size_t i = 0; ended && i < kCount; ++i)
    kept.add(static_cast<Mark>(i), ended.mapped().count(static_cast<Mark>(i)));
}

template <class Mark, std::size_t kCount>
void list_marks(const base::CoverageMarks<Mark, kCount>& kept,
                const std::map<NodeId, base::CoverageMarks<Mark, kCount>>& latest, std::vector<MarkCount>& counts) {
  for (std::size_t i = 0; i < kCount; ++i) {
    const auto mark = static_cast<Mark>(i);
    counts.emplace_back(kept.name_of(mark), kept.count(mark));
    for (const auto& [node, marks] : latest) counts.back().second += marks.count(mark);
  }
}

}  // namespace

void Checks::keep_marks(NodeId node) {
  keep_of(node_marks_, node, kept_node_marks_);
  keep_of(marks_, node, kept_marks_);
}

std::vector<MarkCount> Checks::marks() const {
  std::vector<MarkCount> counts;
  list_marks(kept_marks_, marks_, counts);
  list_marks(kept_node_marks_, node_marks_, counts);
  list_marks(ledger_.marks, {}, counts);
  return counts;
}

// Events.

void Checks::on_time(TimePoint now) {
  ledger_.verdicts.set_time(now);
  bounds_.on_time(now);
}

void Checks::on_started(NodeId node, std::uint64_t life) {
  keep_marks(node);
  Relay::on_started(node, life);
}

void Checks::on_core_ended(NodeId node) {
  keep_of(marks_, node, kept_marks_);
  Relay::on_core_ended(node);
}

void Checks::on_stepped(NodeId node, const Core& core) {
  Relay::on_stepped(node, core);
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

// The model needs the commands, because perhaps no node applies them again.
void Checks::on_batch_interrupted(NodeId node, const ApplyBatch& batch) {
  for (const AppliedCommand& command : batch) clients_.on_applied(node, command.id(), command.bytes(), {});
}

}  // namespace libraft::testkit
