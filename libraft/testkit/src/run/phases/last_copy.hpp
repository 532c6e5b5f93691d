// LastCopy: a phase of some runs. A bare majority commits a write, and the power fails. Corruption then takes that
// write from all disks but one. The damaged nodes boot long before the others, and the node with the last copy may have
// a repair before it that outlasts every timeout. With the default options, that node also boots long after a quorum.
//
//   iS30  no node gives up a voter meanwhile
//
// The other checks go on, so they find a write that is lost.
#pragma once

#include "checks/ledger.hpp"
#include "run/clients.hpp"
#include "run/cluster.hpp"
#include "run/settings.hpp"

#include <functional>
#include <optional>
#include <set>
#include <vector>

namespace libraft::testkit {

class LastCopy {
 public:
  struct Host {
    /// The longest election timeout.
    Duration timeout;
    /// Lets time pass until the condition holds, or at most for the duration. Returns false after a finding.
    std::function<bool(Duration, const std::function<bool()>&)> run_until;
    std::function<void(const FaultNote&)> on_strike;
  };
  /// The cluster is healed and idle.
  LastCopy(Cluster& cluster, Clients& clients, const Ledger& ledger, const DiskStorage& storages,
           const Settings& settings, Host host);

  /// Returns false unless the cluster can repair itself, and a minority of its voters can lag.
  [[nodiscard]] bool is_possible() const;
  /// Returns when all nodes have booted, and all pauses are over.
  void run();
  /// Returns a node that has reported a possible loss since run() began.
  [[nodiscard]] std::optional<NodeId> has_given_up() const;

 private:
  [[nodiscard]] bool commit_without_laggards();
  void tear(NodeId id);
  [[nodiscard]] LogId last_of(NodeId id) const;
  /// Returns false if the disk has no data that the laggards can supply.
  [[nodiscard]] bool damage_older_data(NodeId id, LogIndex common);
  bool wait(Duration duration) {
    return host_.run_until(duration, [] { return false; });
  }

  Cluster& cluster_;
  Clients& clients_;
  const Ledger& ledger_;
  const DiskStorage& storages_;
  const Settings& settings_;
  const Host host_;
  Random random_;
  std::vector<NodeId> majority_;
  std::vector<NodeId> laggards_;  // all other nodes
  std::set<NodeId> not_behind_;   // of the holder; only the repair of a newer log holds the patience
};

}  // namespace libraft::testkit
