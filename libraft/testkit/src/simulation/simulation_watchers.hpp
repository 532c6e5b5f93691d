// Watchers: all watchers of a simulation. Also a Storage and a StateMachine that report their calls to them.
#pragma once

#include "base/runtime.hpp"
#include "simulation/simulated_disk.hpp"
#include "simulation/watcher.hpp"

#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <memory>
#include <vector>

namespace libraft::testkit {

/// Passes each event to the watchers that `Self::each` visits.
template <class Self>
class Relay : public Watcher {
 public:
// NOLINTBEGIN(bugprone-macro-parentheses): the lists bring their parentheses
#define LIBRAFT_RELAY(event, parameters, arguments)                                  \
  void event parameters override {                                                   \
    static_cast<Self&>(*this).each([&](auto& watcher) { watcher.event arguments; }); \
  }
  // NOLINTEND(bugprone-macro-parentheses)
  LIBRAFT_RELAY(on_time, (TimePoint now), (now))
  LIBRAFT_RELAY(on_started, (NodeId id, std::uint64_t life), (id, life))
  LIBRAFT_RELAY(on_recovered, (NodeId id, const std::optional<RecoveredState>& state), (id, state))
  LIBRAFT_RELAY(on_opened_lazily, (NodeId id), (id))
  LIBRAFT_RELAY(on_verified, (NodeId id), (id))
  LIBRAFT_RELAY(on_core_started,
                (NodeId id, const CoreOptions& options, const CoreStart& start, const CoreStatus& status),
                (id, options, start, status))
  LIBRAFT_RELAY(on_core_ended, (NodeId id), (id))
  LIBRAFT_RELAY(on_core_step, (NodeId id, const node::CoreStep& step), (id, step))
  LIBRAFT_RELAY(on_stepped, (NodeId id, const Core& core), (id, core))
  LIBRAFT_RELAY(on_gauges, (NodeId id, const base::NodeSettings& options, const node::Gauges& gauges),
                (id, options, gauges))
  LIBRAFT_RELAY(on_settled_leadership, (NodeId id, Term term), (id, term))
  LIBRAFT_RELAY(on_failed, (NodeId id, const Failure& failure), (id, failure))
  LIBRAFT_RELAY(on_stopped, (NodeId id), (id))
  LIBRAFT_RELAY(on_crashed, (NodeId id), (id))
  LIBRAFT_RELAY(on_written, (NodeId id, const WriteBatch& batch, std::error_code error), (id, batch, error))
  LIBRAFT_RELAY(on_published, (NodeId id, const SnapshotMeta& meta, const WriteBatch& batch, std::error_code error),
                (id, meta, batch, error))
  LIBRAFT_RELAY(on_memo_written, (NodeId id, std::string_view memo), (id, memo))
  LIBRAFT_RELAY(on_measured, (NodeId id), (id))
  LIBRAFT_RELAY(on_host_usage, (NodeId id, std::uint64_t mean_bytes), (id, mean_bytes))
  LIBRAFT_RELAY(on_sealed, (NodeId id), (id))
  LIBRAFT_RELAY(on_salvaged, (NodeId id, const Damage& damage), (id, damage))
  LIBRAFT_RELAY(on_rebuilt, (NodeId id, const Rebuilt& contents, std::error_code error), (id, contents, error))
  LIBRAFT_RELAY(on_damaged, (NodeId id), (id))
  LIBRAFT_RELAY(on_garbled, (NodeId id), (id))
  LIBRAFT_RELAY(on_entries_lost, (NodeId id, LogIndex first), (id, first))
  LIBRAFT_RELAY(on_disk_lost, (NodeId id), (id))
  LIBRAFT_RELAY(on_disk_swapped, (NodeId id), (id))
  LIBRAFT_RELAY(on_disk_restored, (NodeId id), (id))
  LIBRAFT_RELAY(on_folder_deleted, (NodeId id), (id))
  LIBRAFT_RELAY(on_state_found, (NodeId id, LogIndex index), (id, index))
  LIBRAFT_RELAY(on_batch, (NodeId id, const ApplyBatch& batch), (id, batch))
  LIBRAFT_RELAY(on_applied, (NodeId id, LogId at, const Bytes& command, const Bytes& reply), (id, at, command, reply))
  LIBRAFT_RELAY(on_batch_interrupted, (NodeId id, const ApplyBatch& batch), (id, batch))
  LIBRAFT_RELAY(on_capture, (NodeId id), (id))
  LIBRAFT_RELAY(on_restored, (NodeId id, const SnapshotMeta& meta), (id, meta))
  LIBRAFT_RELAY(on_sent, (const Message& message), (message))
  LIBRAFT_RELAY(on_delivered, (const Message& message), (message))
  LIBRAFT_RELAY(on_invoked, (const Operation& operation), (operation))
  LIBRAFT_RELAY(on_given_up, (const Operation& operation), (operation))
  LIBRAFT_RELAY(on_ended, (const Operation& operation, const Outcome& outcome), (operation, outcome))
  LIBRAFT_RELAY(on_fault, (const FaultNote& note), (note))
#undef LIBRAFT_RELAY

 private:
  friend Self;
  Relay() = default;
};

/// Forwards each call to all watchers, in the order of add().
class Watchers final : public Relay<Watchers> {
 public:
  Watchers() = default;
  void add(Watcher& watcher) { list_.push_back(&watcher); }
  void remove(Watcher& watcher) { std::erase(list_, &watcher); }
  /// A watcher may call this. If `place` is a later one, `watcher` gets the present call.
  void replace(std::size_t place, Watcher& watcher) { list_.at(place) = &watcher; }
  void clear() { list_.clear(); }
  [[nodiscard]] bool empty() const { return list_.empty(); }
  [[nodiscard]] Watcher* of_group(GroupId group) override { return list_.front()->of_group(group); }

  void each(const auto& call) const {
    for (Watcher* watcher : list_) call(*watcher);
  }

 private:
  std::vector<Watcher*> list_;
};

/// Wraps `storage` and reports its successful and failed writes. `disk` is null if the storage has none.
[[nodiscard]] std::unique_ptr<Storage> watched(std::unique_ptr<Storage> storage, NodeId node, Watchers& watchers,
                                               SimulatedDisk* disk);
/// Also passes Storage::begin_write on. `storage` must call its listeners in virtual time. It never reports
/// Watcher::on_sealed, because only the shared log knows that.
[[nodiscard]] std::unique_ptr<Storage> watched_with_begun_writes(std::unique_ptr<Storage> storage, NodeId node,
                                                                 Watchers& watchers);
/// Wraps `machine` and reports what is applied and restored. `disk` is null if the state machine has none.
[[nodiscard]] std::unique_ptr<StateMachine> watched(std::unique_ptr<StateMachine> machine, NodeId node,
                                                    Watchers& watchers, const SimulatedDisk* disk);

/// Wraps `storage`. A write that has begun runs on the storage lane of `runtime`. If the node calls the storage out of
/// turn meanwhile, that call throws, which fails the node.
[[nodiscard]] std::unique_ptr<Storage> with_async_writes(std::unique_ptr<Storage> storage, Runtime& runtime);

}  // namespace libraft::testkit
