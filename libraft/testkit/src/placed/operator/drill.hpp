// Drill: puts a sound cluster into one lasting situation, and checks how it looks after itself.
//
//   iM11 a reader that holds the log misses nothing while all replicas of its group move
//   iM12 an operation ends, or names an obstacle that exists
//   iM13 a dead host is replaced, and gets its share back. One in maintenance leads nothing and is not replaced. One
//        without space gets no replica.
#pragma once

#include "placed/faults/incident.hpp"

#include <libraft/export.hpp>

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit::placed {

class LIBRAFT_EXPORT Drill {
 public:
  /// The `active` hosts run, and have exactly the replicas of the map.
  Drill(const Incident::Actors& actors, std::vector<NodeId> active);

  /// Draws a situation, and ends it again.
  void run();

 private:
  void lose_host();
  void maintain_host();
  void obstruct_operation();
  void move_held_group();
  void reuse_address();

  [[nodiscard]] placement::Operation draw_operation();
  void check_obstacle(const std::string& reason, const std::set<NodeId>& troubled);
  /// Waits for the end of a call on `witness_`.
  [[nodiscard]] Expected<> outcome_of(task::Task<Expected<>> call, const std::function<void()>& after_event = {});
  /// Looks at `condition` now and then, and reports `complaint` if it does not come true.
  void expect(const std::function<bool()>& condition, std::string_view complaint);
  [[nodiscard]] std::shared_ptr<const placement::ClusterMap> map() const;
  /// Leaves out the groups with one voter if `are_replicated`.
  [[nodiscard]] std::set<GroupId> groups_of_victim(bool are_replicated = false) const;
  [[nodiscard]] NodeId any_active() { return active_.at(random_.below(active_.size())); }
  /// Returns a host that the cluster has never had, or zero.
  [[nodiscard]] NodeId unused_host() const;

  Fleet& fleet_;
  Stage& stage_;
  PassingFaults& faults_;
  Operator& calls_;
  RoutedClients& clients_;
  RandomStream random_;
  std::vector<NodeId> active_;
  SimulatedHost& witness_ = fleet_.host(any_active());  // no fault strikes it
  NodeId victim_;
};

}  // namespace libraft::testkit::placed
