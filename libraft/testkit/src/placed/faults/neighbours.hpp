// Neighbours: a second cluster with the same ids, whose addresses and machines the operator mixes up with the real
// ones. Only the rules iM watch its hosts.
//
//   iM16  empty hosts bootstrap no placement without a first host that has data
#pragma once

#include "placed/actor.hpp"

#include <cstddef>
#include <vector>

namespace libraft::testkit::placed {

class Neighbours : private Actor {
 public:
  explicit Neighbours(const Actors& actors) : Actor(actors, Draws::neighbours) {}

  /// They run a trial cluster. The operator adds its last host to the real one, perhaps while the link is down.
  void add_host_of_trial();
  /// Call it before the real cluster starts. They run an earlier cluster at its addresses, and are switched off.
  void run_earlier_cluster();
  /// One of these machines starts instead of the host with its id. Returns false if the real cluster has not begun
  /// yet: it would rightly take the machine for a first member with data, and wait.
  [[nodiscard]] bool start_unwiped_machine();
  /// Two of them start empty, list the real host 3 as the third, and try to bootstrap. Returns false if that host
  /// has no placement.
  [[nodiscard]] bool bootstrap_beside_cluster();
  /// They begin from a backup of the real cluster. Two of them lose their disks and try to bootstrap.
  void bootstrap_beside_import(GroupId group);
  /// Undoes the mistake. The second cluster may go on.
  void end();

 private:
  /// Starts the first `count` of them with this list, and waits until they serve a new group.
  void found(std::size_t count, const std::vector<Peer>& members);
  void start(SimulatedHost& host, const std::vector<Peer>& members);
  void cut_off(NodeId machine, bool is_cut);
  /// Starts the first two with this list, and asks them for a group while the third is away.
  void try_to_found(const std::vector<Peer>& members);
  void expect_no_bootstrap();
  void switch_off();
  [[nodiscard]] std::vector<Peer> own_members() const;

  NodeId misadded_;
  NodeId displaced_;
};

}  // namespace libraft::testkit::placed
