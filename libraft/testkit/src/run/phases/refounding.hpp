// Refounding: the last phase of some runs. Some nodes lose their disks and start empty: a majority of the first voters,
// all of them, or a minority of the voters whose settings wrongly list only themselves.
//
//   iS16  they found no second cluster unless they are all first voters, and none is told that the cluster exists
//   iS27  a minority of lost disks founds none, unless the operator has changed the settings for the worse
//   iS17  a second cluster leaves the older one unharmed. Its nodes stop serving once the older one reaches them. They
//         join it if they have served nothing, and fail otherwise.
//
// The other checks know only one cluster, so they must not watch this phase. It judges by the status of the nodes.
#pragma once

#include "checks/ledger.hpp"
#include "run/cluster.hpp"
#include "run/settings.hpp"

#include <cstddef>
#include <optional>
#include <set>
#include <vector>

namespace libraft::testkit {

class Refounding {
 public:
  /// The cluster is healed and idle. `timeout` is its longest election timeout, and `transfer` the time that an empty
  /// node may need to catch up.
  struct Times {
    Duration timeout;
    Duration transfer;
  };
  Refounding(const Service& service, Cluster& cluster, const Ledger& ledger, const Settings& settings, Times times);

  /// Returns false if no member would keep its data.
  [[nodiscard]] bool is_possible() const { return !survivors_.empty(); }
  [[nodiscard]] std::optional<BrokenRule> run();

 private:
  /// What the operator does to the settings of the victims.
  enum class Edit : std::uint8_t { none, sets_cluster_exists, clears_cluster_exists, lists_only_victims };

  void choose_victims();
  void wipe();
  /// Returns false if a first voter has ever left the voters. Its disk is then none of theirs.
  [[nodiscard]] bool have_first_voters_stayed() const;
  void judge_founding(NodeId founder);
  void delay_survivors(Duration delay);
  void write_to_second_cluster();
  /// Returns whether the node has the log of another cluster than the original one.
  [[nodiscard]] bool is_in_second_cluster(NodeId id) const;
  /// Returns a voter of the original cluster that has neither joined it nor failed, or zero.
  [[nodiscard]] NodeId straggler() const;
  void judge_survivors();
  void judge_failures();
  void report(std::string_view invariant, NodeId id, std::string sentence) {
    verdicts_.set_time(cluster_.simulation().now());
    verdicts_.report(invariant, id, std::move(sentence));
  }

  const Service& service_;
  Cluster& cluster_;
  const Ledger& ledger_;  // as it was before this phase
  const Times times_;
  const Duration election_timeout_;  // the shortest one
  Random random_;
  Edit edit_ = Edit::none;
  std::vector<NodeId> victims_;
  std::set<NodeId> survivors_;  // the members that keep their disks
  bool was_proposed_ = false;
  NodeId has_acknowledged_;  // the leader of the second cluster, if its write succeeded
  Verdicts verdicts_;
};

}  // namespace libraft::testkit
