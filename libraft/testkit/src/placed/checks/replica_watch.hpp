// ReplicaWatch: passes the events of one group on one host to the checks of the history that its replica belongs to.
//
// While the group can have only one history, that is always the first one. Later, a replica belongs
// - to the history that it had before, if its storage is known;
// - to a new one, if it is the only voter and has data that no check has seen, or has lost some;
// - to that of the first leader that it follows, if it is empty, unless it then founds another cluster.
#pragma once

#include "checks/checks.hpp"
#include "simulation/simulation_watchers.hpp"
#include "specification/specification.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {

/// The checks of a single cluster, for one history of a group.
struct History {
  /// `own` may be null.
  History(std::unique_ptr<Model> own, CheckOptions options)
      : model(std::move(own)), checks(with_model(std::move(options))) {}

  [[nodiscard]] bool has_first_voters(const std::vector<Peer>& voters) const {
    const auto is_same = [](const Peer& a, const Peer& b) { return a.id == b.id; };
    return std::is_permutation(voters.begin(), voters.end(), first_voters.begin(), first_voters.end(), is_same);
  }

  const std::unique_ptr<Model> model;
  Checks checks;
  std::vector<Peer> first_voters;  ///< empty if it has begun with data
  bool is_checked = true;

 private:
  [[nodiscard]] CheckOptions with_model(CheckOptions options) const {
    options.model = model.get();
    return options;
  }
};

class GroupWatch;

class ReplicaWatch final : private Watcher {
 public:
  /// `trace` may be null.
  ReplicaWatch(GroupWatch& group, NodeId host, History& first, Watcher* trace);
  ReplicaWatch(const ReplicaWatch&) = delete;
  ReplicaWatch& operator=(const ReplicaWatch&) = delete;

  /// Returns null if the replica has none yet.
  [[nodiscard]] History* history() const { return history_; }
  [[nodiscard]] bool is_damaged() const { return is_damaged_; }
  /// The host has an earlier image of its disk.
  void on_rolled_back();
  /// Damage may have taken the record of the last start.
  void on_start_forgotten() { may_forget_start_ = true; }
  /// Call it when a history is no longer checked.
  void update_watchers();

  Watchers watchers;

 private:
  /// A storage that has left its place, and may return.
  struct Absent {
    History* history = nullptr;
    DiskShadow disk;
    bool is_old_copy = false;
  };
  struct StartedCore {
    CoreOptions options;
    CoreStart start;
    CoreStatus status;
  };

  void on_started(NodeId /*host*/, std::uint64_t life) override;
  void on_state_found(NodeId /*host*/, LogIndex durable) override { durable_state_ = durable; }
  void on_recovered(NodeId /*host*/, const std::optional<RecoveredState>& state) override;
  void on_salvaged(NodeId /*host*/, const Damage& damage) override;
  void on_core_started(NodeId /*host*/, const CoreOptions& options, const CoreStart& start,
                       const CoreStatus& status) override;
  void on_core_step(NodeId /*host*/, const node::CoreStep& step) override;
  void on_written(NodeId /*host*/, const WriteBatch& batch, std::error_code error) override;
  void on_published(NodeId /*host*/, const SnapshotMeta& meta, const WriteBatch& /*batch*/,
                    std::error_code error) override;
  void on_damaged(NodeId /*host*/) override { is_damaged_ = true; }
  void on_folder_deleted(NodeId /*host*/) override { is_damaged_ = true; }
  void on_disk_lost(NodeId /*host*/) override;

  void find_history(const RecoveredState& state);
  [[nodiscard]] bool founds_other_cluster(const node::CoreStep& step) const;
  void follow(History& other);
  void join(History& history);
  void leave();
  void note_absence();
  [[nodiscard]] Checks* checks() const {
    return history_ != nullptr && history_->is_checked ? &history_->checks : nullptr;
  }
  [[nodiscard]] bool is_only_voter(const RecoveredState& state) const;
  [[nodiscard]] bool has_lost_only_log(const RecoveredState& state) const;
  [[nodiscard]] bool is_bump(const SnapshotMeta& snapshot) const;
  /// Returns true if its history has begun with data, and has had no leader yet.
  [[nodiscard]] bool has_never_led() const;

  GroupWatch& group_;
  const NodeId host_;
  Watcher nobody_;
  History* history_;
  std::map<Incarnation, Absent> absent_;  // by storage
  bool is_damaged_ = false;
  bool may_forget_start_ = false;

  // What a history must learn when the replica joins it in the middle of a life.
  std::uint64_t life_ = 0;
  std::optional<LogIndex> durable_state_;
  RecoveredState stored_;  // with the present hard state
  std::optional<StartedCore> core_;
  std::optional<Specification> specification_;  // it needs no history
};

}  // namespace libraft::testkit::placed
