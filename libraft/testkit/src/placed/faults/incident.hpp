// Incident: the one thing of a run that changes the disks or the hosts for good. There is only one, because a group of
// three survives the loss of only one disk. It takes a first step, and later a second one.
#pragma once

#include "placed/actor.hpp"
#include "placed/faults/neighbours.hpp"

#include <optional>
#include <set>
#include <vector>

namespace libraft::testkit::placed {

class Incident : private Actor {
 public:
  /// `of_kind` may be Fault::none.
  Incident(Fault of_kind, const Actors& actors);

  /// Call it before the first host starts.
  void set_up() {
    if (kind == Fault::unwiped_machine) neighbours_.run_earlier_cluster();
  }
  /// An old image is then taken just after a recovery on its host.
  void follow_recovery() { follows_recovery_ = true; }
  /// Each returns false if it must not happen now.
  [[nodiscard]] bool begin();
  [[nodiscard]] bool strike();
  /// Call it regularly between the two.
  void prepare();
  /// Takes back what strike() would have.
  void give_up();
  /// Call it when the faults end.
  void end();

  [[nodiscard]] NodeId victim() const { return victim_; }
  /// Returns true if a group may have lost its quorum for good.
  [[nodiscard]] bool needs_recovery() const { return needs_recovery_; }
  /// Returns the groups that the victim has had in a cluster of its own.
  [[nodiscard]] const std::vector<GroupId>& foreign_groups() const { return foreign_groups_; }

  const Fault kind;

 private:
  [[nodiscard]] SimulatedHost& host() { return fleet_.host(victim_); }
  [[nodiscard]] bool may_lose_disk();
  /// Crashes the victim, and tells the checks that its replicas are gone.
  void take_disk();
  [[nodiscard]] bool lose_disk();
  void delete_folder();
  [[nodiscard]] bool discard_replica();
  [[nodiscard]] bool swap_disk();
  /// Makes the host of a group with one voter the victim.
  [[nodiscard]] bool choose_only_voter();
  /// Makes a host the victim that a recovery has left as the only voter of the placement group and of another one.
  [[nodiscard]] bool choose_survivor();
  void take_image();
  void take_image_of_survivor();
  void recover_alone();
  [[nodiscard]] bool roll_back();
  [[nodiscard]] bool restore_group();
  [[nodiscard]] bool begin_drill();
  void found_alone();
  void note_own_placement();
  void rejoin();
  void relocate();
  [[nodiscard]] bool start_copy();
  void complete_copy();
  [[nodiscard]] bool damage();
  void lose_entries();

  Neighbours neighbours_{actors_};
  NodeId victim_;
  GroupId group_{1};  // of a backup, or with one voter
  std::optional<HostImage> image_;
  std::set<GroupId> recovering_in_image_;  // by a map that the victim alone confirms
  bool follows_recovery_ = false;
  bool has_image_of_survivor_ = false;
  bool is_copy_ = false;
  bool is_away_ = false;  // the victim runs without its own disk, or in another cluster
  std::vector<GroupId> foreign_groups_;
  bool needs_recovery_ = false;
};

/// Returns the ids of the second cluster that this kind needs.
[[nodiscard]] std::vector<NodeId> neighbours_for(Fault kind);

}  // namespace libraft::testkit::placed
