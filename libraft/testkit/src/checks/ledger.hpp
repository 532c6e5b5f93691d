// Ledger: the knowledge that the checks share: the history of all logs, with the members of the cluster, and the
// durable state of each node. DiskCheck and RepairCheck write the disks, SafetyCheck writes the rest, and all checks
// read it.
#pragma once

#include "checks/check_marks.hpp"
#include "checks/log_history.hpp"
#include "checks/term_log.hpp"
#include "checks/verdicts.hpp"
#include "simulation/watcher.hpp"

#include <libraft/configuration.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit {

/// The durable state of a node, according to the reports of its storage. After a crash, writes in flight may be durable
/// too.
struct DiskShadow {
  /// How far the node has come with damage of its files.
  enum class Harm { none, struck, opened, unverified };

  Incarnation incarnation;   ///< names the disk
  Incarnation formatted_as;  ///< differs from `incarnation` once the node has taken a new one
  HardState hard_state;
  TermLog log;
  LogId snapshot;                       ///< the newest one
  std::optional<LogId> maybe_snapshot;  ///< publishing it found no space; it may be durable or not
  /// The core has kept all durable entries up to this index since they became durable.
  LogIndex kept_upto{~std::uint64_t{0}};

  /// Damage counts until a core starts from a later opening of the storage, because only then all files were read.
  /// After a lazy opening, it counts until the scrub has read them.
  Harm harm = Harm::none;
  bool is_sealed = false;  ///< the storage has had the time to record the present end of its log
  /// Damage struck before this end of the log was recorded. The storage may lose the entries up to it unnoticed.
  LogIndex exposed;
  /// The log before damage took its end. It counts until the log is as new again, and is empty otherwise.
  TermLog forgotten;
  bool knows_loss = false;   ///< the node must vote as if it still had `forgotten`
  bool is_old_copy = false;  ///< until the node takes a new incarnation
  bool is_deleted = false;   ///< the node still runs with its open files
  bool has_failed = false;   ///< a write has failed since the storage was opened; a later sync does not make it durable

  [[nodiscard]] bool has_forgotten() const { return forgotten.last() != LogId{}; }
};

/// The state of a node's core after its last step.
struct MemoryShadow {
  bool is_known = false;  ///< false until the first step after a start
  bool is_leader = false;
  bool is_candidate = false;
  Term term;
  std::optional<NodeId> vote;
  TermLog log;
  LogId last_before;  ///< the last entry of the log before the last step
  LogIndex commit;
  LogIndex applied;
};

/// The leader of a term and its log.
struct Leadership {
  NodeId leader;
  Incarnation incarnation;
  TermLog log;  ///< at the end of the leadership; `memories` has it before
};

/// Returns whether the cluster has exactly the members of `goal`, and is not changing.
[[nodiscard]] bool has_reached(const Configuration& now, const Membership& goal);

struct Ledger {
  Verdicts verdicts;
  CheckMarks marks;
  LogHistory history;
  std::map<NodeId, DiskShadow> disks;
  std::multimap<NodeId, DiskShadow> lost_disks;  ///< as they were when they were lost
  std::map<NodeId, DiskShadow> spare_disks;      ///< see Simulation::swap_disk
  std::map<NodeId, MemoryShadow> memories;
  std::map<Term, Leadership> leaderships;
  /// Returns whether the node shares files with damage that opening its storage does not read. May be empty.
  std::function<bool(NodeId)> has_unread_damage;
  /// The nodes and their clients may talk to another history.
  bool may_meet_strangers = false;

  /// Returns whether `has(peer)` is true for a majority of the voters and, in joint consensus, of the outgoing voters.
  template <class Has>
  [[nodiscard]] static bool is_quorum(const Configuration& configuration, const Has& has) {
    return is_majority(configuration.voters, has) &&
           (configuration.outgoing_voters.empty() || is_majority(configuration.outgoing_voters, has));
  }
  template <class Has>
  [[nodiscard]] static bool is_majority(const std::vector<Peer>& voters, const Has& has) {
    const auto count = static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), has));
    return !voters.empty() && count >= voters.size() / 2 + 1;
  }
  /// Returns whether `disk` counts for `peer`. Until the disk of a member is recorded, each one with its id does.
  [[nodiscard]] static bool is_disk_of(const Peer& peer, Incarnation disk) {
    return peer.incarnation == Incarnation{} || peer.incarnation == disk;
  }

  /// Returns whether the voter still has the disk that is recorded for it.
  [[nodiscard]] bool is_intact(const Peer& voter) const;
  /// Returns whether the entry is durable on a quorum, in the log or in a snapshot. A disk that was lost later counts,
  /// because the leader could not know it.
  [[nodiscard]] bool was_durable_on_quorum(const Configuration& configuration, LogId id) const;
  /// Returns whether the last committed entry is durable on a quorum of the disks that still exist.
  /// The voters in `without_superblocks` have kept their logs under a new incarnation, and these logs count.
  [[nodiscard]] bool is_committed_durable(const std::set<NodeId>& without_superblocks = {}) const;

  /// Returns whether the newest committed configuration lists this node.
  [[nodiscard]] bool is_member(NodeId id) const;
  /// Returns whether these nodes can elect a leader and commit, whichever configuration is in force. They can also
  /// complete the change in progress.
  [[nodiscard]] bool can_decide(const std::set<NodeId>& nodes) const;
  /// Returns whether these nodes would be a majority of `voters`, a goal that an administrator has stated.
  [[nodiscard]] bool can_reach(const std::set<NodeId>& nodes, const std::vector<Peer>& voters) const;
  /// Returns whether the cluster survives the loss of the whole disk of a node: the configuration that records the disk
  /// is committed, a quorum of the recorded disks stays, and no node without the committed entries can win an election
  /// because the new disk has forgotten its vote. The nodes in `told` have NodeOptions::cluster_exists.
  [[nodiscard]] bool can_lose_disk(NodeId node, const std::set<NodeId>& told = {}) const;
};

/// Checks some rules, and reports to the ledger.
class Check : public Watcher {
 public:
  explicit Check(Ledger& ledger) : ledger_(ledger) {}

 protected:
  void report(std::string_view invariant, NodeId node, std::string sentence) const {
    ledger_.verdicts.report(invariant, node, std::move(sentence));
  }

  Ledger& ledger_;
};

}  // namespace libraft::testkit
