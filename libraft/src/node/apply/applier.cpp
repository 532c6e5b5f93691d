#include "node/apply/applier.hpp"

#include "base/assert.hpp"
#include "base/exception_text.hpp"
#include "base/to_size.hpp"
#include "node/state/checked_snapshot.hpp"
#include "node/state/restoring.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <algorithm>
#include <optional>
#include <utility>

namespace libraft::node {
namespace {

std::optional<Configuration> configuration_in(const Entry& entry) {
  if (entry.kind != EntryKind::configuration) return std::nullopt;
  auto configuration = decode_configuration(entry.data);
  return configuration ? std::optional(*std::move(configuration)) : std::nullopt;
}

}  // namespace

void Applier::restore(const SnapshotMeta& meta) {
  if (is_closed_) return;
  queue_.push_back(Restore{meta});
  handed_in_ = meta.last.index;
  ++restores_;
  place_order();
  if (!is_running_) start();
}

/// All runs are in the queue before the lane starts, so that it gets as many of them as fit.
void Applier::apply(std::vector<Entries>&& runs) {
  if (is_closed_ || runs.empty()) return;
  for (Entries& run : runs) {
    if (order_ && order_->at < run.back().id.index) {
      const std::size_t count = base::to_size(order_->at.value - handed_in_.value);
      hand_in(run.slice(0, count));
      run = run.slice(count, run.size());
    }
    hand_in(std::move(run));
  }
  if (!is_running_) start();
}

void Applier::hand_in(Entries run) {
  handed_in_ = run.back().id.index;
  queue_.push_back(task_of(std::move(run)));
  place_order();
}

Applier::Apply Applier::task_of(Entries run) {
  Apply task;
  base::borrow(task.runs).push_back(std::move(run));
  return task;
}

void Applier::checkpoint(const protocol::TakeCheckpoint& order) {
  if (is_closed_) return;
  if (order.at < handed_in_) return parts_.events.notify(protocol::CheckpointTaken{order.round, {}});
  queue_.erase_if([](const Task& task) { return std::holds_alternative<Examine>(task); });
  order_ = order;
  place_order();
  if (!is_running_ && !queue_.empty()) start();
}

void Applier::place_order() {
  if (!order_ || order_->at > handed_in_) return;
  std::optional<rpc::Checkpoint> checkpoint;
  if (order_->at == handed_in_) checkpoint.emplace().replica = restores_;
  queue_.push_back(Examine{*std::exchange(order_, std::nullopt), std::move(checkpoint)});
}

void Applier::capture(const TakeSnapshot& what) {
  add(SnapshotBegun{what, nullptr});
}

void Applier::capture_state() {
  add(CaptureBegun{});
}

void Applier::probe_snapshots() {
  if (!std::exchange(has_probed_, true)) add(Probe{});
}

void Applier::query(RequestId id, std::string request) {
  if (retry_.is_waiting()) return parts_.events.notify(QueryAnswered{id, errc::not_caught_up, {}});
  add(Query{id, std::move(request), errc::cancelled, {}});
}

void Applier::close() {
  is_closed_ = true;
  queue_.clear();
  if (restore_permit_.is_waiting()) restore_permit_.release();
}

std::optional<HeldState> Applier::hold_state() const {
  if (lacks_space_ || (error_ && !is_state_known_)) return std::nullopt;
  HeldState held;
  held.meta.last = lane_applied_;
  // If a snapshot of the leader was being installed, the core has forgotten the members at this entry.
  held.meta.configuration = lane_members_;
  if (lane_applied_ != LogId{}) held.task = machine_.begin_snapshot();
  return held;
}

void Applier::read(Gauges& gauges) const {
  if (is_running_) gauges.apply = at_lane_;
  for (const Task& task : queue_) {
    const auto* apply = std::get_if<Apply>(&task);
    if (apply == nullptr) continue;
    for (const Entries& run : apply->runs) {
      gauges.unapplied.count += run.size();
      gauges.unapplied.bytes += charged_bytes(run);
    }
  }
}

void Applier::add(Task task) {
  if (is_closed_) return;
  queue_.push_back(std::move(task));
  if (!is_running_) start();
}

void Applier::start() {
  if (retry_.next_deadline() != kNever) return;
  gather();
  if (restore_permit_.is_waiting()) {
    busy_since_ = std::min(busy_since_, runtime_.now());
    return;
  }
  is_running_ = true;
  busy_since_ = runtime_.now();
  runtime_.submit(Lane::apply, *this);
}

/// Moves tasks to the lane until they hold one full batch of entries. A larger job would delay the answers to the first
/// entries. A restore that needs a permit is a job of its own, so that it has the permit no longer than necessary.
void Applier::gather() {
  constexpr std::size_t kTasksMax = 1024;
  tasks_.clear();
  carried_out_ = 0;
  at_lane_ = {};
  while (!queue_.empty() && tasks_.size() < kTasksMax) {
    auto* next = std::get_if<Apply>(&queue_.front());
    if (next != nullptr) {
      const Entries& run = next->runs.front();
      const Fill with{at_lane_.count + run.size(), at_lane_.bytes + charged_bytes(run)};
      const bool is_too_much = with.count > limits_.apply_entries_max || with.bytes > limits_.apply_bytes_max;
      if (at_lane_.count != 0 && is_too_much) return;
      at_lane_ = with;
      if (auto* last = tasks_.empty() ? nullptr : std::get_if<Apply>(&tasks_.back())) {
        last->runs.push_back(std::move(next->runs.front()));
        base::recycle(next->runs);
        queue_.pop_front();
        continue;
      }
    }
    const bool needs_permit = restore_permit_.is_limited() && std::holds_alternative<Restore>(queue_.front());
    if (needs_permit && (!tasks_.empty() || !restore_permit_.acquire())) return;
    base::borrow(tasks_).push_back(std::move(queue_.front()));
    queue_.pop_front();
    if (needs_permit) return;
  }
}

// On the apply lane.

void Applier::run() noexcept {
  // The answers of a job stay in memory until it ends. Otherwise 1024 reads of one large value would copy it as often.
  constexpr std::size_t kAnswerBytesMax = 4u << 20;
  answer_bytes_ = 0;
  try {
    for (Task& task : tasks_) {
      is_cut_short_ = answer_bytes_ >= kAnswerBytesMax;
      if (is_cut_short_) return;
      std::visit([this](auto& alternative) { carry_out(alternative); }, task);
      if (error_ || lacks_space_) return;
      ++carried_out_;
    }
  } catch (const InvariantViolation&) {
    error_ = errc::invariant_violated;
    detail_ = base::exception_text();
  } catch (...) {
    error_ = errc::state_machine_failed;
    detail_ = base::exception_text("the state machine threw an exception: ");
  }
}

void Applier::carry_out(Restore& task) {
  const auto reader = storage_.newest_snapshot();
  if (!reader) {
    error_ = reader.error();
    detail_ = "the storage could not open the snapshot to restore: " + storage_.error_detail();
    is_state_known_ = true;
    return;
  }
  // For a DurableState, the storage has only a placeholder of the snapshot.
  if (machine_.area() != nullptr ? (*reader)->meta().last != task.meta.last : (*reader)->meta() != task.meta) {
    error_ = errc::invariant_violated;
    detail_ = "the newest snapshot of the storage is not the one to restore";
    return;
  }
  // After a restore from damaged data, the state is unknown and the node cannot go on. Before it, a repair is possible.
  if (storage_.can_salvage() && is_damaged(**reader, stop_)) {
    error_ = errc::corrupt_data;
    detail_ = "the snapshot to restore is damaged";
    is_state_known_ = true;
    return;
  }
  if (!use_versions(task.meta.configuration.value.versions)) return;
  const auto [error, has_found_damage] = restore_from(**reader, machine_, stop_);
  lacks_space_ = error == errc::no_space && !has_found_damage;
  if (lacks_space_) return;
  if (has_found_damage) {
    error_ = errc::corrupt_data;
    detail_ = "the snapshot to restore is damaged";
  } else if (error) {
    error_ = errc::state_machine_failed;
    detail_ = "the state machine could not restore a snapshot: " + error.message();
  } else {
    lane_applied_ = task.meta.last;
    lane_members_ = task.meta.configuration;
    task.sessions = machine_.fill();
  }
}

void Applier::carry_out(Apply& task) {
  RAFT_ASSERT(task.runs.front().front().id.index == next(lane_applied_.index), "entries are applied without a gap");
  std::size_t count = 0;
  for (const Entries& run : task.runs) count += run.size();
  std::vector<AppliedCommand> commands;
  commands.reserve(count);
  LogId before = lane_applied_;
  for (const Entries& run : task.runs) {
    for (const Entry& entry : run) {
      if (entry.kind == EntryKind::command) {
        commands.emplace_back(entry.id, entry.data);
      } else if (const auto members = configuration_in(entry)) {
        lane_members_ = {entry.id, *members};
        machine_.on_members(lane_members_);
        if (members->versions.state_machine > lane_version_) {
          // Batches differ between nodes. This entry is one of its own, so that all learn the version at one index.
          apply_batch(task, std::exchange(commands, {}), before);
          if (!use_versions(members->versions)) return;
          apply_batch(task, {}, entry.id);
        }
      }
      before = entry.id;
    }
  }
  apply_batch(task, std::move(commands), task.last());
  task.settled = machine_.take_settled();
  task.sessions = machine_.fill();
}

void Applier::apply_batch(Apply& task, std::vector<AppliedCommand> commands, LogId last) {
  if (last == lane_applied_) return;
  const TimePoint begin = runtime_.now();
  machine_.apply(base::borrow(task.batches).emplace_back(std::move(commands), last, lane_version_));
  const TimePoint end = runtime_.now();
  task.took += end - begin;
  machine_.look_for_silent_callers(end, last.index);
  lane_applied_ = last;
}

bool Applier::use_versions(const Versions& versions) {
  if (auto failure = parts_.versions.failure_in(versions)) {
    error_ = failure->error;
    detail_ = std::move(failure->reason);
    return false;
  }
  lane_version_ = versions.state_machine;
  return true;
}

void Applier::carry_out(SnapshotBegun& task) {
  RAFT_ASSERT(task.what.last == lane_applied_, "a snapshot is captured exactly where its meta says");
  task.task = machine_.begin_snapshot();
}

void Applier::carry_out(CaptureBegun& task) {
  task = {machine_.begin_capture(), lane_applied_, lane_members_};
}

void Applier::carry_out(Query& task) {
  task.answer = machine_.query(task.request);
  task.seen = lane_applied_;
  if (task.answer) answer_bytes_ += task.answer->size();
}

void Applier::carry_out(Examine& task) {
  if (!task.checkpoint) return;
  RAFT_ASSERT(task.order.at == lane_applied_.index, "all members take a checkpoint after the same entry");
  task.checkpoint->reply_sums = machine_.reply_sums();
  if (!task.order.has_digest) return;
  const TimePoint begin = runtime_.now();
  task.checkpoint->digest = machine_.replica_digest();
  task.took = runtime_.now() - begin;
}

// Back on the protocol lane.

void Applier::done() noexcept try {
  is_running_ = bool(error_);  // after an error nothing more starts
  const TimePoint begun = std::exchange(busy_since_, kNever);
  restore_permit_.release();
  if (is_closed_) return;
  std::vector<Task> tasks;
  tasks.swap(tasks_);
  const std::size_t carried_out = carried_out_;
  if (lacks_space_ && !error_) wait_for_space(tasks, carried_out, begun);
  const std::error_code error = error_;
  // The lane continues while the protocol lane reports.
  if (is_cut_short_) {
    continue_with(tasks, carried_out);
  } else if (!error && !queue_.empty()) {
    start();
  }
  for (std::size_t at = 0; at < carried_out; ++at) {
    std::visit([this](auto& alternative) { report(alternative); }, tasks[at]);
  }
  // The query is not in the log. With errc::node_failed, its caller would take it to the next replica.
  if (const auto* query = error && carried_out < tasks.size() ? std::get_if<Query>(&tasks[carried_out]) : nullptr)
    parts_.events.post(QueryAnswered{query->id, error, {}});
  base::recycle(tasks);
  retry_.is_waiting() ? parts_.events.wake() : parts_.events.wake_for_notices();
  if (error) parts_.events.fail(error, std::move(detail_));
} catch (...) {
  parts_.events.fail_by_exception();
}

void Applier::continue_with(std::vector<Task>& tasks, std::size_t first) {
  for (std::size_t at = first; at < tasks.size(); ++at) base::borrow(tasks_).push_back(std::move(tasks[at]));
  carried_out_ = 0;
  is_running_ = true;
  busy_since_ = runtime_.now();
  runtime_.submit(Lane::apply, *this);
}

void Applier::wait_for_space(std::vector<Task>& tasks, std::size_t first, TimePoint begun) {
  if (auto failure = retry_.on_restore_without_space(begun, runtime_.now())) {
    error_ = failure->error;
    detail_ = std::move(failure->reason);
    is_running_ = true;
    return;
  }
  base::Queue<Task> later;
  const auto keep = [&](Task& task) {
    if (const auto* query = std::get_if<Query>(&task)) {
      parts_.events.post(QueryAnswered{query->id, errc::not_caught_up, {}});
    } else if (auto* apply = std::get_if<Apply>(&task)) {
      for (Entries& run : apply->runs) later.push_back(task_of(std::move(run)));
    } else {
      later.push_back(std::move(task));
    }
  };
  for (std::size_t at = first; at < tasks.size(); ++at) keep(tasks[at]);
  for (Task& task : queue_) keep(task);
  queue_ = std::move(later);
}

void Applier::report(Restore& task) {
  retry_.on_space();
  const LogIndex index = task.meta.last.index;
  parts_.reporter.on_snapshot_installed(task.meta.last);
  report_sessions(task.sessions);
  parts_.events.post(StateAdvanced{index});
  parts_.events.post(StateRestored{});
  parts_.events.post(EntriesApplied{index});
}

void Applier::report_sessions(const SessionMachine::Fill& fill) {
  parts_.reporter.metrics().sessions = fill.sessions;
  const std::uint64_t fill_ppm = fill.filter_ppm;
  // The warnings begin where the alert does: the filter refuses 1 in 78,000 new clients.
  constexpr std::uint64_t kStepPpm = 200'000;
  const std::uint64_t before = std::exchange(parts_.reporter.metrics().session_filter_fill_ppm, fill_ppm);
  if (fill_ppm / kStepPpm <= before / kStepPpm) return;
  parts_.reporter.log(LogLevel::warning,
                      "the filter of expired clients is {} % full, so it refuses more and more new clients with "
                      "session_expired. Let clients keep their ids or give 'since', or clear the filter; see "
                      "docs/using/sessions.md",
                      fill_ppm / 10'000);
}

void Applier::report(Apply& task) {
  const LogIndex last = task.last().index;
  Metrics& metrics = parts_.reporter.metrics();
  for (const Entries& run : task.runs) metrics.entries_applied += run.size();
  metrics.apply_times.add(task.took);
  report_sessions(task.sessions);
  parts_.events.post(StateAdvanced{last, std::move(task.runs), std::move(task.batches)});
  const std::size_t before = std::exchange(sessions_max_, std::min(sessions_wanted_, task.sessions.sessions_max));
  if (!task.settled.empty() || sessions_max_ != before)
    parts_.events.post(CommandsSettled{std::move(task.settled), task.sessions.replies_bytes_max, sessions_max_});
  parts_.events.post(EntriesApplied{last});
}

void Applier::report(SnapshotBegun& task) {
  parts_.events.post(std::move(task));
}

void Applier::report(CaptureBegun& task) {
  parts_.events.post(std::move(task));
}

void Applier::report(Query& task) {
  parts_.events.post(QueryAnswered{task.id, std::move(task.answer), task.seen});
}

void Applier::report(Examine& task) {
  if (task.checkpoint) ++parts_.reporter.metrics().comparisons;
  parts_.events.post(protocol::CheckpointTaken{task.order.round, std::move(task.checkpoint), task.took});
}

}  // namespace libraft::node
