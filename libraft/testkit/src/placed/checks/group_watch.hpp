// GroupWatch: applies the checks of a single cluster to each history of one group, while its replicas come and go.
//
// ReplicaWatch says which history a replica belongs to. The checks of a history end only if replicas of two histories
// work together, which counts as a waiver.
#pragma once

#include "placed/checks/recorded_machine.hpp"
#include "placed/checks/replica_watch.hpp"
#include "placed/stage.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {

/// The cluster version that a placement has committed, and the hosts that have joined it.
struct KnownVersion {
  std::uint32_t version = kOldestClusterVersion;
  std::set<NodeId> hosts = {};
  std::set<NodeId> restarted = {};  ///< since then; such a host may start its replica before it has read the map
};

class GroupWatch final : public Watcher {
 public:
  GroupWatch(Stage& stage, GroupId group);
  GroupWatch(const GroupWatch&) = delete;
  GroupWatch& operator=(const GroupWatch&) = delete;

  [[nodiscard]] ReplicaWatch& on(NodeId host) { return replicas_.at(host.value - 1); }
  [[nodiscard]] bool has_one_history() const { return has_one_history_; }
  /// Returns null unless has_one_history().
  [[nodiscard]] const LogHistory* only_log() const {
    return has_one_history_ ? &histories_.front().checks.ledger().history : nullptr;
  }
  /// The group may get further histories from now on.
  void expect_histories();
  /// Its nodes may meet those of another cluster.
  void expect_strangers() {
    for (History& history : histories_) history.checks.expect_strangers();
  }

  // iV7: a placed group begins at the version that the placement knows, also while one of its hosts is down.

  /// The operator asks for the group. Only the first call counts, because it may take effect at any later time.
  void on_creation(KnownVersion known) {
    if (!known_) known_ = std::move(known);
  }
  void on_host_started(NodeId host) {
    if (known_) known_->restarted.insert(host);
  }
  void judge_first_entry(NodeId leader, const Entry& entry);

  void on_time(TimePoint now) override;
  void on_invoked(const Operation& operation) override;
  void on_ended(const Operation& operation, const Outcome& outcome) override;
  /// Passes a violation on to the stage.
  void report();
  /// Checks that a quorum has all that the history on this host has committed.
  void check_durability(NodeId host);
  /// Returns whether the disk of the state machine on this host has had a fault that explains the failure.
  [[nodiscard]] bool is_state_disk_to_blame(NodeId host, const Failure& failure) const;
  /// Call it at the end of a run.
  void finish();

  // For ReplicaWatch.

  [[nodiscard]] const Stage& stage() const { return stage_; }
  /// See LogHistory::inherit().
  [[nodiscard]] History& begin_history(const RecoveredState& state);
  /// Returns the history that these voters are about to bootstrap.
  [[nodiscard]] History& history_to_found(const std::vector<Peer>& voters);
  void note_member(Incarnation member, History& history) { members_[member] = &history; }
  /// Returns null if the node has none.
  [[nodiscard]] History* history_of(Incarnation member) const;
  void give_up(History& history);
  void give_up_all() {
    for (History& history : histories_) give_up(history);
  }
  void fail(std::string_view invariant, NodeId host, std::string_view sentence);

  Watchers of_network;
  std::map<NodeId, const RecordedMachine*> machines;  ///< of the nodes that run

 private:
  void on_sent(const Message& message) override;
  void on_delivered(const Message& message) override;
  [[nodiscard]] History& add_history(bool has_model);
  /// Returns the history that has given this result, or null if that is unknown.
  [[nodiscard]] const History* source_of(const Operation& operation, const Applied& applied) const;
  void finish(History& history);
  [[nodiscard]] DescribeState describer();

  Stage& stage_;
  const GroupId group_;
  Watcher* const trace_;  // may be null
  std::deque<History> histories_;
  std::deque<ReplicaWatch> replicas_;  // by host
  std::map<Incarnation, History*> members_;
  std::map<std::uint64_t, Operation> open_;  // by id
  std::optional<KnownVersion> known_;
  bool has_one_history_ = true;
};

}  // namespace libraft::testkit::placed
