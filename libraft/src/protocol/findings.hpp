// Findings: the replicas that differ, from the checkpoints that members have taken at the same log index.
#pragma once

#include "codec/rpc.hpp"

#include <libraft/configuration.hpp>
#include <libraft/divergence.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace libraft::protocol {

using rpc::Checkpoint;
using rpc::Finding;

/// Accumulates the results of successive comparisons.
///
/// An outvoted replica counts for no later majority. Otherwise, replicas that each err at another entry would all be
/// outvoted, and the whole cluster would stop.
///
/// Invariant: `findings_` has at most one element for each node and kind.
class Findings {
 public:
  /// Judges the checkpoints that were taken after the entry `at`. All are from members.
  Verification judge(LogIndex at, const std::map<NodeId, Checkpoint>& checkpoints, const Configuration& members);

  [[nodiscard]] const std::vector<Finding>& all() const { return findings_; }
  [[nodiscard]] std::vector<Divergence> divergences() const;
  /// Takes the findings of another node.
  void adopt(std::vector<Finding> findings) { findings_ = std::move(findings); }

 private:
  using Values = std::map<NodeId, std::uint64_t>;
  struct Agreement {
    std::uint64_t replica = 0;
    LogIndex at;
  };
  struct Round {
    const std::map<NodeId, Checkpoint>& checkpoints;
    const Configuration& members;
    std::map<NodeId, Verification::Member> results;
    std::vector<Divergence> found;  // the first difference of each node and kind
  };

  void compare_states(Round& round, LogIndex at);
  void compare_replies(Round& round, LogIndex at) const;
  /// Adds the nodes that differ in `values` to the round. `range` is a Divergence without its node and its verdict.
  void vote(Round& round, const Values& values, const Divergence& range) const;
  [[nodiscard]] bool is_discredited(const Round& round, NodeId node, bool is_of_state) const;
  void merge(const Round& round);

  std::vector<Finding> findings_;
  std::map<NodeId, Agreement> agreements_;  // where each digest last equalled all others
};

}  // namespace libraft::protocol
