// Removals: carries verdicts out (placement/verdict.hpp). It deletes replicas, sets them aside, and replaces them.
#pragma once

#include "host/local_groups.hpp"

#include <libraft/export.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace libraft::hosting {

/// Thread-safe. Each task claims its groups.
class LIBRAFT_EXPORT Removals {
 public:
  enum class Discard : std::uint8_t { unless_needed, forced };

  explicit Removals(LocalGroups& local) : local_(local) {}

  /// See GroupHost::remove.
  [[nodiscard]] Task<Expected<>> remove(std::vector<GroupId> groups);
  /// Keeps in `removals` those that are complete. With Fate::stays, it only settles what an earlier one has left.
  [[nodiscard]] Task<Expected<>> remove_placed(std::vector<placement::Removal>& removals);
  /// Makes this host the only voter of a history with this founder, unless it has that already. Otherwise
  /// `branch` receives where that history begins. See node::Provenance for `is_unverified`.
  [[nodiscard]] Task<Expected<>> recover(GroupId group, Incarnation founder, placement::Branch& branch,
                                         bool is_unverified = false);
  /// Unless `is_restored` accepts the founder of the stored replica, sets that aside and lets `write` fill the storage.
  /// Then starts the group.
  [[nodiscard]] Task<Expected<>> restore(GroupId group, const std::function<bool(Incarnation)>& is_restored,
                                         const std::function<Expected<>(Storage&)>& write);
  /// Deletes a replica that is set aside. Fails if the verdict keeps it.
  [[nodiscard]] Task<Expected<>> judge(std::string id, placement::ReplicaFacts facts);
  [[nodiscard]] Task<Expected<>> discard(std::string id, Discard mode);
  /// See GroupHost::back_up_set_aside.
  [[nodiscard]] Task<Expected<Backup>> back_up(std::string id);
  /// Ends the backups.
  void close();

 private:
  using Groups = LocalGroups::Groups;

  // Call these with the claim.
  [[nodiscard]] Task<Expected<>> carry_out(std::vector<placement::Removal> removals, StopOptions of_deleted);
  [[nodiscard]] Task<Expected<>> end_replicas(Groups groups, StopOptions options);
  [[nodiscard]] Task<Expected<>> delete_data(Groups groups);
  [[nodiscard]] Expected<> delete_state(GroupId group);
  [[nodiscard]] bool is_gone(GroupId group) const;
  /// Stops the node, and settles its data.
  [[nodiscard]] Task<Expected<>> clear_for_rewrite(GroupId group);
  [[nodiscard]] Task<Expected<>> start_alone(GroupId group, bool is_unverified = false);

  LocalGroups& local_;
  GroupTable& table_ = *local_.table;
  ReplicaRecords& records_ = local_.records;
  SetAside& aside_ = records_.set_aside();
  std::mutex mutex_;
  std::map<GroupId, std::weak_ptr<node::Node>> replays_;  // the nodes of back_up(); by mutex_
  bool is_closed_ = false;                                // by mutex_
};

}  // namespace libraft::hosting
