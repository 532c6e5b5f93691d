// SpecifiedLoss: what a node may have acknowledged beyond the end of its log. It belongs to Specification.
#pragma once

#include "specification/specified_members.hpp"

#include <libraft/message.hpp>
#include <libraft/storage.hpp>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

namespace libraft::testkit {

/// A node that lost entries helps to elect only a log that has those that were committed (§3.6.1; Alagappan et al.,
/// FAST 2018). After a torn write, it does not know them. Then each of these logs is good enough:
/// - one with an entry of a later term than that of the start;
/// - one that is as new as those that all other voters had in such a term;
/// - one with all that the leader of the term of the start counts on. The node chooses how long it listens for that;
/// - at the end of a finite patience, one that is as new as those of the voters that are not away. A disk that has been
///   replaced is away for good, so a finite patience may end early for it.
class SpecifiedLoss {
 public:
  SpecifiedLoss(const RecoveredState& recovered, const Configuration& members, bool is_patience_finite)
      : self_(recovered.identity.node),
        term_(recovered.hard_state.term),
        is_patience_finite_(is_patience_finite),
        loss_(recovered.loss) {
    compare(members);
  }

  [[nodiscard]] const LogLoss& loss() const { return loss_; }
  /// Returns true if the node must take a log that ends with `last` for good enough.
  [[nodiscard]] bool must_trust(LogId last) const { return last >= loss_.last && must_end_suspicion(last); }
  /// Returns true if it may.
  [[nodiscard]] bool may_trust(LogId last) const { return last >= loss_.last && may_end_suspicion(last); }
  [[nodiscard]] bool must_end_suspicion(LogId last) const {
    return !loss_.is_suspected || last.term > term_ || (of_voters_ && last >= *of_voters_);
  }
  [[nodiscard]] bool may_end_suspicion(LogId last) const {
    return must_end_suspicion(last) || (of_leader_ && last >= *of_leader_) || (of_present_ && last >= *of_present_);
  }

  /// The log of `voter` was not newer than `last` in `term`.
  void show(const Configuration& members, const NodeDisk& voter, Term term, LogId last) {
    if (!loss_.is_suspected) return;
    ever_shown_.insert(last);
    if (!has_voter(members, voter)) {
      strangers_.insert(voter.node);
    } else if (term > term_) {
      logs_.emplace(voter, last);
    }
    compare(members);
  }
  /// The leader of the current term has sent `append`.
  void hear(const AppendEntries& append) {
    if (of_leader_ || append.term != term_ || append.previous == LogId{}) return;
    of_leader_ = append.entries.empty() ? append.previous : append.entries.back().id;
  }
  /// A person has accepted the loss. With the default options, nothing else ends the patience.
  void accept() { is_patience_finite_ = true; }
  [[nodiscard]] bool is_patience_finite() const { return is_patience_finite_; }
  /// The patience may be over. The own log ends with `last`. The specification has no clock to tell who is away.
  void lose_patience(LogId last) {
    const auto newer = ever_shown_.upper_bound(last);
    if (newer != ever_shown_.end()) of_present_ = std::min(of_present_.value_or(*newer), *newer);
  }
  void end_suspicion() { loss_.is_suspected = false; }
  /// The own log ends with `last`.
  void reach(const Configuration& members, LogId last) {
    if (loss_.is_suspected) compare(members);
    if (last >= loss_.last) loss_.last = {};
    if (must_end_suspicion(last)) end_suspicion();
  }

 private:
  void compare(const Configuration& members) {
    LogId newest;
    bool lacks_replaced = false;
    const auto is_unknown = [&](const Peer& voter) {
      bool is_known = voter.id == self_;
      for (const auto& [disk, last] : logs_) {
        if (voter.id == self_ || !counts_for(voter, disk)) continue;
        is_known = true;
        newest = std::max(newest, last);
      }
      const bool is_replaced = !is_known && is_patience_finite_ && strangers_.contains(voter.id);
      lacks_replaced = lacks_replaced || is_replaced;
      return !is_known && !is_replaced;
    };
    if (members.voters.empty() || any_voter(members, is_unknown)) return;
    std::optional<LogId>& bound = lacks_replaced ? of_present_ : of_voters_;
    bound = std::min(bound.value_or(newest), newest);
  }

  NodeId self_;
  Term term_;  ///< at the start
  bool is_patience_finite_;
  LogLoss loss_;
  std::map<NodeDisk, LogId> logs_;
  std::set<LogId> ever_shown_;
  std::set<NodeId> strangers_;  ///< they have answered with a disk that is not that of a voter
  std::optional<LogId> of_voters_;
  std::optional<LogId> of_present_;  ///< the least that the node may ask for after its patience
  std::optional<LogId> of_leader_;   ///< the least that the leader counts on
};

}  // namespace libraft::testkit
