// LivenessCheck: checks that a cluster makes progress once a quorum of its nodes is healed, while the others stay
// broken. All times are multiples of the longest election timeout. Healed nodes that are not members of the cluster do
// not count.
//
//   iL1  the healed nodes have a leader within 10 timeouts
//   iL2  waiting operations complete within 20 timeouts
//   iL3  the healed nodes reach the same commit and applied index within 30 timeouts, plus the time to send snapshots
//   iL4  a change of members completes, and lost disks are replaced, within 30 timeouts and the same time
//   iL6  there are at most 5 elections, plus one for each crash of a healed node, and at most 4 times as many attempts
//   iL9  removed nodes stop campaigning within 10 timeouts, if they know a member that can tell them of their removal
//   iL19 old data reach kOldestClusterVersion within 30 timeouts, plus the time to send snapshots
//
// The test that runs the simulation calls the judge_* functions.
#pragma once

#include "checks/ledger.hpp"

#include <map>
#include <set>
#include <vector>

namespace libraft::testkit {

class LivenessCheck final : public Check {
 public:
  using Check::Check;

  /// Begins the check: the nodes in `healed` must make progress. `timeout_max` is their longest election timeout.
  void begin(std::vector<NodeId> healed, Duration timeout_max);

  void on_stepped(NodeId node, const Core& core) override;
  void on_started(NodeId node, std::uint64_t) override { failed_.erase(node); }
  void on_failed(NodeId node, const Failure&) override { failed_.insert(node); }
  void on_crashed(NodeId node) override;
  void on_core_ended(NodeId node) override { on_crashed(node); }

  [[nodiscard]] bool has_leader() const;
  [[nodiscard]] bool is_even() const;
  /// Returns whether the node has no core yet, or withholds its vote after a torn write.
  [[nodiscard]] bool is_absent(NodeId node) const;
  [[nodiscard]] bool has_failed(NodeId node) const { return failed_.contains(node); }
  [[nodiscard]] std::size_t elections() const { return elected_.size(); }
  /// Returns true if iL6 holds only because the healed nodes have handed over to a broken one.
  [[nodiscard]] bool has_excused_elections() const;

  /// Returns whether judge_leader() would report a violation now.
  [[nodiscard]] bool is_leader_overdue() const;

  // Each function returns whether its rule holds. It reports a violation if the rule does not hold in time.
  bool judge_leader();
  /// `oldest` is the time when the oldest waiting operation began; kNever if there is none. `allowance` is added to the
  /// limit, for clients that wait for a node without a reply.
  bool judge_operations(TimePoint oldest, Duration allowance = {});
  /// `allowance` is added to the limit, for sending snapshots and for the clients that still wrote.
  bool judge_even(Duration allowance);
  /// Returns whether no change of members is in progress and all voters have their recorded disks. `allowance` is added
  /// to the limit, for sending snapshots.
  bool judge_members(Duration allowance);
  /// The same, and the cluster must have the members of `goal`.
  bool judge_members(const Membership& goal, Duration allowance);
  /// Returns whether the cluster has committed kOldestClusterVersion. No broken member and no hold may prevent that.
  bool judge_floor(Duration allowance);
  /// Returns whether the cluster has committed these versions.
  bool judge_versions(const Versions& newest, Duration allowance);
  /// Returns true if no removed node has campaigned for 3 timeouts.
  bool judge_removed();
  /// Returns true after 6 timeouts without too many elections.
  bool judge_steadiness();
  /// Checks the number of elections at the end.
  bool judge_elections();

 private:
  [[nodiscard]] bool is_late(int timeouts, Duration allowance = {}) const;
  bool judge_change(bool is_done, Duration allowance);
  /// Returns whether the node would ask a member of the cluster for its vote.
  [[nodiscard]] bool knows_member(NodeId id) const;
  /// The healed nodes that are members of the cluster now.
  [[nodiscard]] std::vector<NodeId> members() const;

  std::vector<NodeId> healed_;
  Duration timeout_max_{};
  TimePoint begun_{};
  Term highest_;  // the highest term at begin()
  std::set<Term> elected_;
  std::set<Term> handed_to_broken_;            // terms that a node which is not healed has taken over
  std::set<Term> campaigned_;                  // terms in which a healed node asked for votes
  std::map<NodeId, TimePoint> last_campaign_;  // of each node, with or without success
  std::set<NodeId> failed_;
  std::set<NodeId> withholding_;
  std::size_t crashes_ = 0;
};

}  // namespace libraft::testkit
