// Watchers: all watchers of a simulation. Also a Storage and a StateMachine that report their calls to them.
#pragma once

#include "simulation/simulated_disk.hpp"
#include "simulation/watcher.hpp"

#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <memory>
#include <vector>

namespace libraft::testkit {

/// Forwards each call to all watchers, in the order of add().
class Watchers {
 public:
  void add(Watcher& watcher) { list_.push_back(&watcher); }
  void remove(Watcher& watcher) { std::erase(list_, &watcher); }
  /// A watcher may call this. If `place` is a later one, `watcher` gets the present call.
  void replace(std::size_t place, Watcher& watcher) { list_.at(place) = &watcher; }
  void clear() { list_.clear(); }
  [[nodiscard]] bool empty() const { return list_.empty(); }

  void on_time(TimePoint now) const {
    for (Watcher* watcher : list_) watcher->on_time(now);
  }
  void on_started(NodeId node, std::uint64_t life) const {
    for (Watcher* watcher : list_) watcher->on_started(node, life);
  }
  void on_recovered(NodeId node, const std::optional<RecoveredState>& state) const {
    for (Watcher* watcher : list_) watcher->on_recovered(node, state);
  }
  void on_core_started(NodeId node, const CoreOptions& options, const CoreStart& start,
                       const CoreStatus& status) const {
    for (Watcher* watcher : list_) watcher->on_core_started(node, options, start, status);
  }
  void on_core_ended(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_core_ended(node);
  }
  void on_core_step(NodeId node, const node::CoreStep& step) const {
    for (Watcher* watcher : list_) watcher->on_core_step(node, step);
  }
  void on_stepped(NodeId node, const Core& core) const {
    for (Watcher* watcher : list_) watcher->on_stepped(node, core);
  }
  void on_gauges(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) const {
    for (Watcher* watcher : list_) watcher->on_gauges(node, options, gauges);
  }
  void on_settled_leadership(NodeId node, Term term) const {
    for (Watcher* watcher : list_) watcher->on_settled_leadership(node, term);
  }
  void on_failed(NodeId node, const Failure& failure) const {
    for (Watcher* watcher : list_) watcher->on_failed(node, failure);
  }
  void on_stopped(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_stopped(node);
  }
  void on_crashed(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_crashed(node);
  }
  void on_written(NodeId node, const WriteBatch& batch, std::error_code error) const {
    for (Watcher* watcher : list_) watcher->on_written(node, batch, error);
  }
  void on_published(NodeId node, const SnapshotMeta& meta, const WriteBatch& with, std::error_code error) const {
    for (Watcher* watcher : list_) watcher->on_published(node, meta, with, error);
  }
  void on_memo_written(NodeId node, std::string_view memo) const {
    for (Watcher* watcher : list_) watcher->on_memo_written(node, memo);
  }
  void on_measured(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_measured(node);
  }
  void on_host_usage(NodeId node, std::uint64_t mean_bytes) const {
    for (Watcher* watcher : list_) watcher->on_host_usage(node, mean_bytes);
  }
  void on_sealed(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_sealed(node);
  }
  void on_salvaged(NodeId node, const Damage& damage) const {
    for (Watcher* watcher : list_) watcher->on_salvaged(node, damage);
  }
  void on_rebuilt(NodeId node, const Rebuilt& contents, std::error_code error) const {
    for (Watcher* watcher : list_) watcher->on_rebuilt(node, contents, error);
  }
  void on_garbled(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_garbled(node);
  }
  void on_damaged(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_damaged(node);
  }
  void on_entries_lost(NodeId node, LogIndex first) const {
    for (Watcher* watcher : list_) watcher->on_entries_lost(node, first);
  }
  void on_disk_lost(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_disk_lost(node);
  }
  void on_disk_swapped(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_disk_swapped(node);
  }
  void on_disk_restored(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_disk_restored(node);
  }
  void on_folder_deleted(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_folder_deleted(node);
  }
  void on_opened_lazily(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_opened_lazily(node);
  }
  void on_verified(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_verified(node);
  }
  void on_state_found(NodeId node, LogIndex durable) const {
    for (Watcher* watcher : list_) watcher->on_state_found(node, durable);
  }
  void on_batch(NodeId node, const ApplyBatch& batch) const {
    for (Watcher* watcher : list_) watcher->on_batch(node, batch);
  }
  void on_applied(NodeId node, LogId id, const Bytes& command, const Bytes& reply) const {
    for (Watcher* watcher : list_) watcher->on_applied(node, id, command, reply);
  }
  void on_batch_interrupted(NodeId node, const ApplyBatch& batch) const {
    for (Watcher* watcher : list_) watcher->on_batch_interrupted(node, batch);
  }
  void on_capture(NodeId node) const {
    for (Watcher* watcher : list_) watcher->on_capture(node);
  }
  void on_restored(NodeId node, const SnapshotMeta& meta) const {
    for (Watcher* watcher : list_) watcher->on_restored(node, meta);
  }
  void on_sent(const Message& message) const {
    for (Watcher* watcher : list_) watcher->on_sent(message);
  }
  void on_delivered(const Message& message) const {
    for (Watcher* watcher : list_) watcher->on_delivered(message);
  }
  void on_fault(const FaultNote& note) const {
    for (Watcher* watcher : list_) watcher->on_fault(note);
  }

 private:
  std::vector<Watcher*> list_;
};

/// Wraps `storage` and reports its successful and failed writes. `disk` is null if the storage has none.
[[nodiscard]] std::unique_ptr<Storage> watched(std::unique_ptr<Storage> storage, NodeId node, const Watchers& watchers,
                                               SimulatedDisk* disk);
/// Also passes Storage::begin_write on. `storage` must call its listeners in virtual time. It never reports
/// Watcher::on_sealed, because only the shared log knows that.
[[nodiscard]] std::unique_ptr<Storage> watched_with_begun_writes(std::unique_ptr<Storage> storage, NodeId node,
                                                                 const Watchers& watchers);
/// Wraps `machine` and reports what is applied and restored. `disk` is null if the state machine has none.
[[nodiscard]] std::unique_ptr<StateMachine> watched(std::unique_ptr<StateMachine> machine, NodeId node,
                                                    const Watchers& watchers, const SimulatedDisk* disk);

}  // namespace libraft::testkit
