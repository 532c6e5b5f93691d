// FeedWorkload: each node has a reader of its feed, which outlives the node and sometimes looks back.
//
//   iF1  a reader gets exactly the commands that the state machines applied, with their versions, in bounded batches
//   iF2  a reader whose hold is within its bound gets no `compacted`, also after a restart, unless the node has
//        installed a snapshot, lacks space, or has had damage
//   iF3  a reader that gets an empty batch lacks no entry that any node had applied a second before its wait ended
#pragma once

#include "run/workloads/workload.hpp"

#include <libraft/feed.hpp>

#include <cstdint>
#include <map>
#include <optional>

namespace libraft::testkit {

/// Returns the CoreOptions::held_bytes_max of the run.
[[nodiscard]] std::uint64_t held_bytes_of(const Settings& settings);

class FeedWorkload final : public Workload {
 public:
  explicit FeedWorkload(Parts parts) : Workload(std::move(parts), Purpose::feed) {}

  void adjust(NodeOptions& options) const override { options.core.held_bytes_max = held_bytes_; }
  void begin() override;

  // Watcher.
  void on_batch(NodeId, const ApplyBatch& batch) override;
  void on_started(NodeId id, std::uint64_t) override { readers_[id].is_reading = false; }
  void on_core_step(NodeId id, const node::CoreStep& step) override;
  void on_core_ended(NodeId id) override { excuse(id); }
  void on_recovered(NodeId id, const std::optional<RecoveredState>& state) override;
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

  void go_on(NodeId id);
  void read(NodeId id, LogIndex from, bool is_look_back);
  void on_read(NodeId id, std::error_code error, const CommandBatch& batch);
  void judge(NodeId id, LogIndex from, std::size_t bytes_max, const CommandBatch& batch) const;
  [[nodiscard]] LogIndex needed_for_empty_batch(Duration wait) const;
  void judge_empty(NodeId id, LogIndex needed, const CommandBatch& batch) const;
  [[nodiscard]] bool is_within_bound(const Reader& reader) const;
  void excuse(NodeId id);

  const std::uint64_t held_bytes_ = held_bytes_of(run_.settings);
  const Duration pause_ = random_.log_between(std::chrono::milliseconds(100), std::chrono::seconds(5));
  std::map<NodeId, Reader> readers_;
  std::map<LogIndex, CommittedCommand> applied_;  // by any node
  LogIndex last_applied_;
  std::map<TimePoint, LogIndex> applied_since_{{TimePoint::min(), {}}};  // `last_applied_`, from each time on
  std::map<LogIndex, std::size_t> entry_bytes_;                          // of the largest entry with each index
};

}  // namespace libraft::testkit
