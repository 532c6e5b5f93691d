// Reporter: tells the observer, the logger and the counters what happens in the node.
#pragma once

#include "node/inspection.hpp"

#include <libraft/core.hpp>
#include <libraft/logger.hpp>
#include <libraft/observer.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <atomic>
#include <memory>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::node {

/// Protocol lane only.
class Reporter {
 public:
  Reporter(std::shared_ptr<Observer> observer, std::shared_ptr<Logger> logger)
      : observer_(std::move(observer)), logger_(std::move(logger)) {}

  void on_state(NodeState state);
  void on_recovered(const CoreStatus& status, const Identity& identity);
  void on_failure(const Failure& failure);
  /// The node has given up the core whose last status was `last`.
  void on_core_ended(const CoreStatus& last);
  /// The node runs on an old copy of its data. It counts as repaired with on_readmitted().
  void on_old_copy(NodeId witness);
  /// The cluster has recorded the new incarnation of this voter.
  void on_refused(const PeerRefused& refused, bool is_recovered);
  void on_readmitted();
  /// Compares the core before and after a step. Call it before the effects are carried out.
  void on_step(const Event& event, const Effects& effects, const CoreStatus& before, const CoreStatus& after);
  /// Entries from `from` on leave the log. Returns false, and says nothing, unless the node knew one to be committed.
  bool on_committed_dropped(LogIndex from);
  /// The node no longer tells `peer`, which needs an intact copy of `entry`, that a torn write may have destroyed one.
  void on_copy_given_up(NodeId peer, LogId entry);
  /// An election has begun while the node waits for the logs of `voters`. Says so if they have changed.
  void on_awaiting(std::vector<NodeId> voters);
  void on_members(const ConfigurationAt& configuration);
  void on_snapshot_taken(LogId last);
  void on_snapshot_installed(LogId last);
  void on_disk_full(Duration fails_after);
  void on_disk_has_space();
  void on_disk_stalled(Duration stalled_for);

  template <class... Args>
  void log(LogLevel level, fmt::format_string<Args...> text, Args&&... args) {
    if (!logger_ || !logger_->is_enabled(level)) return;
    write(level, fmt::format(text, std::forward<Args>(args)...));
  }

  /// The hosts create and remove the replicas of this group themselves, so the operator needs no advice about that.
  void note_placement() { is_placed_ = true; }
  [[nodiscard]] bool is_placed() const { return is_placed_; }

  /// See Status::saving_bytes. Any thread may call these two, because a save causes no step of the core.
  void on_saving(WorkProgress bytes) {
    saved_bytes_.store(bytes.done, std::memory_order_relaxed);
    bytes_to_save_.store(bytes.total, std::memory_order_relaxed);
  }
  [[nodiscard]] WorkProgress saving() const { return {saved_bytes_, bytes_to_save_}; }

  [[nodiscard]] Metrics& metrics() { return metrics_; }
  [[nodiscard]] Marks& marks() { return marks_; }
  [[nodiscard]] const Marks& marks() const { return marks_; }

 private:
  void write(LogLevel level, std::string_view line);
  void notify(const NodeEvent& event);
  void on_role(const CoreStatus& before, const CoreStatus& after);
  void on_leader(const CoreStatus& before, const CoreStatus& after);
  void on_truncated(const PersistBatch& batch, LogId last);
  void on_given_up(const std::vector<NodeId>& voters);

  const std::shared_ptr<Observer> observer_;
  const std::shared_ptr<Logger> logger_;
  Metrics metrics_;
  Marks marks_;
  std::atomic<std::uint64_t> saved_bytes_ = 0;
  std::atomic<std::uint64_t> bytes_to_save_ = 0;
  bool is_old_copy_ = false;
  bool is_placed_ = false;
  Incarnation founder_;            // of the cluster of commit_
  LogIndex commit_;                // unlike that of the core, it outlasts a repair
  LogIndex recovered_;             // the entries up to here were in the log at the start
  std::set<Incarnation> refused_;  // each is logged once
  std::vector<NodeId> awaited_;    // as the log last named them
};

}  // namespace libraft::node
