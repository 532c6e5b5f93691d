// FeedWorkload: each node has a reader of its feed, which outlives the node and sometimes looks back.
//
//   iF1  a reader gets exactly the commands that the state machines applied, with their versions, in bounded batches
//   iF2  a reader whose hold is within its bound gets no `compacted`, also after a restart, unless the node has
//        installed a snapshot, lacks space, or has had damage
//   iF3  a reader that gets an empty batch lacks no entry that any node had applied a second before its wait ended
#include "node/inspection.hpp"
#include "run/workloads/workload.hpp"
#include "simulation/node_access.hpp"

#include <libraft/feed.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>

namespace libraft::testkit {
namespace {

/// More than any run writes.
constexpr std::uint64_t kHoldsWholeLog = std::uint64_t{1} << 40;

class FeedWorkload final : public Workload {
 public:
  explicit FeedWorkload(Cluster& cluster) : Workload(cluster, Purpose::feed) {}

  void adjust(NodeOptions& options) const override { options.core.held_bytes_max = held_bytes_; }
  void begin() override {
    for (const NodeId id : cluster_.ids()) go_on(id);
  }

  // Watcher.
  void on_batch(NodeId, const ApplyBatch& batch) override {
    for (const AppliedCommand& each : batch) {
      applied_.try_emplace(each.id().index, CommittedCommand{each.id(), each.bytes(), batch.state_machine_version(),
                                                             each.optional_time()});
    }
    if (batch.last().index > last_applied_) applied_since_[agenda_.now()] = last_applied_ = batch.last().index;
  }

  void on_started(NodeId id, std::uint64_t) override { readers_[id].is_reading = false; }
  void on_core_step(NodeId id, const node::CoreStep& step) override {
    const auto& write = step.effects.persist;
    const bool installs = write && write->publish && !std::holds_alternative<SnapshotSaved>(step.event);
    if (installs || step.after.health.trailing_bytes_max) excuse(id);
    if (!write) return;
    for (const Entry& entry : write->entries)
      entry_bytes_[entry.id.index] = std::max(entry_bytes_[entry.id.index], charged_bytes(entry));
    if (write->publish) readers_[id].covered = std::max(readers_[id].covered, write->publish->last.index);
  }

  void on_core_ended(NodeId id) override { excuse(id); }
  /// Damage may have cut the log short of the snapshot, which then replaces it.
  void on_recovered(NodeId id, const std::optional<RecoveredState>& state) override {
    if (state && state->snapshot && state->last.index < state->snapshot->last.index) excuse(id);
  }
  void on_salvaged(NodeId id, const Damage&) override { excuse(id); }
  void on_entries_lost(NodeId id, LogIndex) override { excuse(id); }
  void on_disk_lost(NodeId id) override { excuse(id); }
  void on_disk_swapped(NodeId id) override { excuse(id); }
  void on_disk_restored(NodeId id) override { excuse(id); }

 private:
  struct Reader {
    LogIndex next{1};
    bool is_reading = false;
    bool is_held = false;   ///< the node must be able to deliver `next`, while the hold is within its bound
    LogIndex covered;       ///< by the newest snapshot that the node has ever begun to publish
    LogIndex excused_upto;  ///< the node may have lost the entries before this one
  };

  void go_on(NodeId id) {
    after(pause_, [this, id] {
      go_on(id);
      if (!cluster_.is_up(id)) return;
      Reader& reader = readers_[id];
      if (!std::exchange(reader.is_reading, true)) read(id, reader.next, false);
      if (!random_.chance(300000)) return;
      const Status status = simulation_.status(id);
      const std::uint64_t start = status.log_start.index.value;
      read(id, {random_.between(start, std::max(start, status.applied.value) + 1)}, true);
    });
  }

  void read(NodeId id, LogIndex from, bool is_look_back) {
    FeedOptions options;
    options.bytes_max = random_.log_between(1, 1u << 20);
    options.wait = random_.log_between(Duration(1), 2 * pause_);
    auto done = [this, id, from, is_look_back, bytes_max = options.bytes_max,
                 needed = needed_for_empty_batch(options.wait)](std::error_code error, const CommandBatch& batch) {
      if (!error && batch.commands.empty()) judge_empty(id, needed, batch);
      if (!error) judge(id, std::max(from, LogIndex{1}), bytes_max, batch);
      if (!is_look_back) on_read(id, error, batch);
    };
    node_of(simulation_, id)
        .read_commands(from, options, detail::make_completion<std::error_code, CommandBatch>(std::move(done)));
  }

  void on_read(NodeId id, std::error_code error, const CommandBatch& batch) {
    Reader& reader = readers_[id];
    reader.is_reading = false;
    const Status status = simulation_.status(id);
    if (error == errc::compacted) {
      if (reader.is_held && is_within_bound(reader)) {
        fail("iF2",
             fmt::format("node {} no longer delivers entry {}, which its reader holds", id.value, reader.next.value));
      }
      reader.is_held = false;
      reader.next = std::max(reader.next, next(status.applied));
    }
    if (error || batch.next == reader.next) return;
    // A snapshot of old entries has their format, which may lack the history.
    const bool is_stored = !settings_.has(Fault::old_data) || (status.versions.cluster >= kOldestClusterVersion &&
                                                               status.configuration_at.index < batch.next);
    // A batch from before an excuse proves nothing, and neither does one from entries whose removal has begun.
    const bool is_excused = batch.next <= reader.excused_upto;
    reader.is_held = reader.is_held || (held_bytes_ != 0 && is_stored && !is_excused);
    reader.next = batch.next;
    if (cluster_.is_up(id)) node_of(simulation_, id).hold_log(reader.next);
  }

  void judge(NodeId id, LogIndex from, std::size_t bytes_max, const CommandBatch& batch) const {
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
    fail("iF1", fmt::format("node {} delivers {} commands with {} bytes from entry {} to before {}, which {}", id.value,
                            batch.commands.size(), bytes, from.value, batch.next.value,
                            is_equal ? "exceeds the limit" : "are not those that were applied"));
  }

  /// A clock that jumps can end the wait at once. So only the part of the second that lies before the call counts.
  [[nodiscard]] LogIndex needed_for_empty_batch(Duration wait) const {
    const Duration age = std::max<Duration>(std::chrono::seconds(1) - wait, Duration::zero());
    // The clock of the node may be 20 % too slow, and rounds.
    return std::prev(applied_since_.lower_bound(agenda_.now() - age * 5 / 4 - Duration(4)))->second;
  }

  void judge_empty(NodeId id, LogIndex needed, const CommandBatch& batch) const {
    if (batch.next > needed) return;
    fail("iF3", fmt::format("node {} delivers an empty batch before entry {}, long after entry {} was applied",
                            id.value, batch.next.value, needed.value));
  }

  [[nodiscard]] bool is_within_bound(const Reader& reader) const {
    if (held_bytes_ == kHoldsWholeLog) return true;
    std::uint64_t bytes = 0;
    for (LogIndex index = reader.next; index <= reader.covered && bytes <= held_bytes_; index = next(index)) {
      const auto entry = entry_bytes_.find(index);
      if (entry == entry_bytes_.end()) return false;  // no core has written it, so its size is unknown
      bytes += entry->second;
    }
    return bytes <= held_bytes_;
  }

  void excuse(NodeId id) {
    readers_[id].is_held = false;
    readers_[id].excused_upto = next(last_applied_);
  }

  const std::uint64_t held_bytes_ = held_bytes_of(settings_);
  const Duration pause_ = random_.log_between(std::chrono::milliseconds(100), std::chrono::seconds(5));
  std::map<NodeId, Reader> readers_;
  std::map<LogIndex, CommittedCommand> applied_;  // by any node
  LogIndex last_applied_;
  std::map<TimePoint, LogIndex> applied_since_{{TimePoint::min(), {}}};  // `last_applied_`, from each time on
  std::map<LogIndex, std::size_t> entry_bytes_;                          // of the largest entry with each index
};

}  // namespace

std::uint64_t held_bytes_of(const Settings& settings) {
  Random random = stream(~settings.seed, Purpose::feed);
  if (!settings.faults.contains(Fault::feed) || random.chance(300000)) return 0;
  return random.chance(400000) ? kHoldsWholeLog : random.log_between(1, 64u << 10);
}

std::unique_ptr<Workload> feed_workload(Cluster& cluster) {
  return std::make_unique<FeedWorkload>(cluster);
}

}  // namespace libraft::testkit
