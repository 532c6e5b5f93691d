#include "run/workloads/feed_workload.hpp"

#include "node/inspection.hpp"
#include "simulation/node_access.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>

namespace libraft::testkit {
namespace {

/// More than any run writes.
constexpr std::uint64_t kHoldsWholeLog = std::uint64_t{1} << 40;

}  // namespace

std::uint64_t held_bytes_of(const Settings& settings) {
  Random random = stream(~settings.seed, Purpose::feed);
  if (!settings.faults.contains(Fault::feed) || random.chance(300000)) return 0;
  return random.chance(400000) ? kHoldsWholeLog : random.log_between(1, 64u << 10);
}

void FeedWorkload::begin() {
  for (const NodeId id : run_.cluster.ids()) go_on(id);
}

void FeedWorkload::on_batch(NodeId, const ApplyBatch& batch) {
  for (const AppliedCommand& each : batch) {
    applied_.try_emplace(each.id().index, CommittedCommand{each.id(), each.bytes(), batch.state_machine_version(),
                                                           each.optional_time()});
  }
  if (batch.last().index > last_applied_) applied_since_[run_.agenda.now()] = last_applied_ = batch.last().index;
}

void FeedWorkload::on_core_step(NodeId id, const node::CoreStep& step) {
  const auto& write = step.effects.persist;
  const bool installs = write && write->publish && !std::holds_alternative<SnapshotSaved>(step.event);
  if (installs || step.after.health.trailing_bytes_max) excuse(id);
  if (!write) return;
  for (const Entry& entry : write->entries) {
    entry_bytes_[entry.id.index] = std::max(entry_bytes_[entry.id.index], charged_bytes(entry));
  }
  if (write->publish) readers_[id].covered = std::max(readers_[id].covered, write->publish->last.index);
}

/// Damage may have cut the log short of the snapshot, which then replaces it.
void FeedWorkload::on_recovered(NodeId id, const std::optional<RecoveredState>& state) {
  if (state && state->snapshot && state->last.index < state->snapshot->last.index) excuse(id);
}

void FeedWorkload::excuse(NodeId id) {
  readers_[id].is_held = false;
  readers_[id].excused_upto = next(last_applied_);
}

void FeedWorkload::go_on(NodeId id) {
  after(pause_, [this, id] {
    go_on(id);
    if (!run_.cluster.is_up(id)) return;
    Reader& reader = readers_[id];
    if (!std::exchange(reader.is_reading, true)) read(id, reader.next, false);
    if (!random_.chance(300000)) return;
    const Status status = simulation().status(id);
    const std::uint64_t start = status.log_start.index.value;
    read(id, {random_.between(start, std::max(start, status.applied.value) + 1)}, true);
  });
}

void FeedWorkload::read(NodeId id, LogIndex from, bool is_look_back) {
  FeedOptions options;
  options.bytes_max = random_.log_between(1, 1u << 20);
  options.wait = random_.log_between(Duration(1), 2 * pause_);
  auto done = [this, id, from, is_look_back, bytes_max = options.bytes_max,
               needed = needed_for_empty_batch(options.wait)](std::error_code error, const CommandBatch& batch) {
    if (!error && batch.commands.empty()) judge_empty(id, needed, batch);
    if (!error) judge(id, std::max(from, LogIndex{1}), bytes_max, batch);
    if (!is_look_back) on_read(id, error, batch);
  };
  node_of(simulation(), id)
      .read_commands(from, options, detail::make_completion<std::error_code, CommandBatch>(std::move(done)));
}

void FeedWorkload::on_read(NodeId id, std::error_code error, const CommandBatch& batch) {
  Reader& reader = readers_[id];
  reader.is_reading = false;
  const Status status = simulation().status(id);
  if (error == errc::compacted) {
    if (reader.is_held && is_within_bound(reader)) {
      run_.find("iF2", fmt::format("node {} no longer delivers entry {}, which its reader holds", id.value,
                                   reader.next.value));
    }
    reader.is_held = false;
    reader.next = std::max(reader.next, next(status.applied));
  }
  if (error || batch.next == reader.next) return;
  // A snapshot of old entries has their format, which may lack the history.
  const bool is_stored =
      !run_.settings.faults.contains(Fault::old_data) ||
      (status.versions.cluster >= kOldestClusterVersion && status.configuration_at.index < batch.next);
  // A batch from before an excuse proves nothing, and neither does one from entries whose removal has begun.
  const bool is_excused = batch.next <= reader.excused_upto;
  reader.is_held = reader.is_held || (held_bytes_ != 0 && is_stored && !is_excused);
  reader.next = batch.next;
  if (run_.cluster.is_up(id)) node_of(simulation(), id).hold_log(reader.next);
}

void FeedWorkload::judge(NodeId id, LogIndex from, std::size_t bytes_max, const CommandBatch& batch) const {
  std::size_t bytes = 0;
  for (const CommittedCommand& each : batch.commands) bytes += each.command.size();
  const auto is_same = [](CommittedCommand got, const auto& each) {
    // A node without the option gives its state machine no time for a command without a stamp.
    got.time = each.second.time ? std::optional(got.time.value_or(WallTime{})) : std::nullopt;
    return got == each.second;
  };
  const bool is_in_range = batch.next == from || (batch.next > from && previous(batch.next) <= last_applied_);
  const bool is_equal =
      is_in_range && std::equal(batch.commands.begin(), batch.commands.end(), applied_.lower_bound(from),
                                applied_.lower_bound(batch.next), is_same);
  if (is_equal && (batch.commands.size() <= 1 || bytes <= bytes_max)) return;
  run_.find("iF1", fmt::format("node {} delivers {} commands with {} bytes from entry {} to before {}, which {}",
                               id.value, batch.commands.size(), bytes, from.value, batch.next.value,
                               is_equal ? "exceeds the limit" : "are not those that were applied"));
}

/// A clock that jumps can end the wait at once. So only the part of the second that lies before the call counts.
LogIndex FeedWorkload::needed_for_empty_batch(Duration wait) const {
  const Duration age = std::max<Duration>(std::chrono::seconds(1) - wait, Duration::zero());
  // The clock of the node may be 20 % too slow, and rounds.
  return std::prev(applied_since_.lower_bound(run_.agenda.now() - age * 5 / 4 - Duration(4)))->second;
}

void FeedWorkload::judge_empty(NodeId id, LogIndex needed, const CommandBatch& batch) const {
  if (batch.next > needed) return;
  run_.find("iF3", fmt::format("node {} delivers an empty batch before entry {}, long after entry {} was applied",
                               id.value, batch.next.value, needed.value));
}

bool FeedWorkload::is_within_bound(const Reader& reader) const {
  if (held_bytes_ == kHoldsWholeLog) return true;
  std::uint64_t bytes = 0;
  for (LogIndex index = reader.next; index <= reader.covered && bytes <= held_bytes_; index = next(index)) {
    const auto entry = entry_bytes_.find(index);
    if (entry == entry_bytes_.end()) return false;  // no core has written it, so its size is unknown
    bytes += entry->second;
  }
  return bytes <= held_bytes_;
}

}  // namespace libraft::testkit
