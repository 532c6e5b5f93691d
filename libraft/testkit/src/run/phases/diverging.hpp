// Diverging: the last phase of some runs. Some state machines get a quirk, while messages get lost, leaders change and
// nodes crash.
//
//   iY1  a node stops as diverged only if its present replica has a quirk
//   iY2  if it is the only one with a quirk, it names the right kind, and no range that ends before the quirk began
//   iY3  after the faults, a node with a quirk stops if the sound voters are a majority; otherwise, all nodes report
//   it.
//        A node that has stopped does not run after a restart
//
// The other checks compare the replies with the model, so they must not watch this phase.
#pragma once

#include "checks/verdicts.hpp"
#include "run/cluster.hpp"
#include "run/settings.hpp"

#include <libraft/configuration.hpp>

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit {

class Diverging {
 public:
  /// The cluster is healed and idle. `timeout` is its longest election timeout, and `transfer` the time that a node may
  /// need to catch up.
  struct Times {
    Duration timeout;
    Duration transfer;
  };
  Diverging(const Service& service, Cluster& cluster, Configuration members, const Settings& settings, Times times);

  /// Returns false if no two members could be compared, or if a quirk of the only voter would count as right.
  [[nodiscard]] bool is_possible() const { return !victims_.empty(); }
  [[nodiscard]] std::optional<BrokenRule> run();

 private:
  void disturb();
  /// Proposes a command, lets time pass, and judges the nodes that have failed.
  void step(Duration duration);
  void judge_failure(NodeId id, const Status& status);
  [[nodiscard]] bool has_quirk(NodeId id) const { return cluster_.quirk(id).since.has_value(); }
  /// Returns a running node with a quirk that is not dealt with yet, or zero.
  [[nodiscard]] NodeId unnoticed() const;
  [[nodiscard]] bool has_running_quorum() const;
  void report(std::string_view invariant, NodeId id, std::string sentence);

  const Service& service_;
  Cluster& cluster_;
  const Configuration members_;
  const std::vector<NodeId> ids_;  // of the members
  const Settings& settings_;
  const Times times_;
  Random random_;
  std::vector<NodeId> victims_;
  std::set<NodeId> crashed_with_quirk_;  // they may have recorded a verdict
  std::set<NodeId> stopped_;             // they have
  std::uint64_t number_ = 2000000000;    // of the last command; the clients use lower ones
  Verdicts verdicts_;
};

}  // namespace libraft::testkit
