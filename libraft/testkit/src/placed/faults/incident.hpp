// Incident: the one thing of a run that changes the disks or the hosts for good. There is only one, because a group of
// three survives the loss of only one disk. It takes a first step, and later a second one.
#pragma once

#include "placed/faults/neighbours.hpp"
#include "placed/operator/operator.hpp"
#include "placed/operator/recoveries.hpp"
#include "placed/routed_clients.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

namespace libraft::testkit::placed {

class Incident {
 public:
  enum class Kind : std::uint8_t {
    none,
    restore,   ///< a group is deleted or loses its only disk, and comes back from a backup
    upgrade,   ///< from the previous release
    disaster,  ///< two hosts are lost
    new_address,
    wiped_founder,     ///< at the very beginning
    lost_disk,         ///< the operator may forget `cluster_exists`
    lost_log,          ///< the placement group stays
    swapped_disk,      ///< an empty disk takes its place for a while
    unmounted_folder,  ///< one of two
    old_image,
    second_founding,  ///< a host loses its disk, and founds a cluster of its own
    unwiped_spare,    ///< a host tests a backup, and then joins
    lost_entries,
    damage,
    copy,  ///< the volumes of all hosts start on other machines
    // See Neighbours.
    wrong_address,
    unwiped_machine,
    second_bootstrap,
    import,
  };
  static constexpr std::uint64_t kKinds = 20;

  struct Actors {
    Fleet& fleet;
    PassingFaults& faults;
    Operator& calls;
    Recoveries& recoveries;
    RoutedClients& clients;
  };

  Incident(Kind of_kind, const Actors& actors);

  /// Call it before the first host starts.
  void set_up();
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

  const Kind kind;

 private:
  [[nodiscard]] SimulatedHost& host() { return fleet_.host(victim_); }
  [[nodiscard]] bool may_lose_disk();
  /// Crashes the victim, and tells the checks that its replicas are gone.
  void take_disk();
  [[nodiscard]] bool lose_disk();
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

  Fleet& fleet_;
  PassingFaults& faults_;
  Operator& calls_;
  Recoveries& recoveries_;
  RoutedClients& clients_;
  Neighbours neighbours_{fleet_, faults_, calls_, clients_};
  RandomStream random_;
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

[[nodiscard]] std::string_view name_of(Incident::Kind kind);
/// Returns the ids of the second cluster that this kind needs.
[[nodiscard]] std::vector<NodeId> neighbours_for(Incident::Kind kind);

}  // namespace libraft::testkit::placed
