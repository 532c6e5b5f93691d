// Setup: all that the owner of a node decides for it, besides its options and components.
#pragma once

#include "base/limits.hpp"
#include "core/tombstone.hpp"
#include "node/budget/shared_budget.hpp"
#include "node/inspection.hpp"
#include "protocol/handshake.hpp"
#include "protocol/input.hpp"

#include <libraft/types.hpp>
#include <libraft/versions.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

namespace libraft::node {

/// Random numbers that the caller draws, so that the node itself is deterministic.
struct Randomness {
  std::uint64_t seed = 0;        ///< for the timeouts of the core
  Incarnation incarnation = {};  ///< used if the storage is empty and gets formatted
};

/// What a host knows about the history of a replica that it starts.
struct Provenance {
  Incarnation founder = {};  ///< if not zero, an empty replica follows no other history
  /// The replica may be from an old copy of the disk. If it is the only voter, it would fork its history and impose
  /// that on its learners. So such a replica exchanges no messages until Node::end_quarantine().
  bool is_unverified = false;
  protocol::Judging judging = protocol::Judging::all;
  protocol::AllowedHistory allowed_history = {};
  core::Tombstone tombstone = {};              ///< of the replica that the host had before
  std::optional<Duration> replace_after = {};  ///< of the host, which the placement group compares with the others
  std::uint32_t known_cluster_version = kOldestClusterVersion;  ///< see CoreStart
  std::uint32_t state_machine_floor = 0;                        ///< see CoreStart
  bool bootstraps_with_majority = false;                        ///< see CoreStart
  std::optional<std::size_t> first_voters = {};                 ///< instead of protocol::first_voters_of()
};

/// What a group shares with the others of its host, and what follows from that. A single node shares nothing.
struct Sharing {
  std::shared_ptr<SharedBudget> budget = {};  ///< for its requests, sessions, elections, transfers and restores
  std::shared_ptr<SharedSpace> space = {};    ///< null if it has a reserve of disk space of its own
  bool gates_campaigns = false;               ///< a campaign waits for a permit of the budget
  bool omits_replies = false;                 ///< a follower leaves out replies that tell its leader nothing new
  bool shares_log = false;                    ///< its writes wait for those of other groups
  bool lingers_under_backlog = false;         ///< see Node::on_backlog()
};

/// Returns the Sharing of a group of the user in a host.
[[nodiscard]] inline Sharing sharing_of(std::shared_ptr<SharedBudget> budget, std::shared_ptr<SharedSpace> space = {}) {
  return {.budget = std::move(budget),
          .space = std::move(space),
          .gates_campaigns = true,
          .omits_replies = true,
          .shares_log = true,
          .lingers_under_backlog = true};
}

struct Setup {
  Randomness randomness = {};
  base::Limits limits = {};
  Provenance provenance = {};
  Sharing sharing = {};
  bool is_placed = false;  ///< the hosts create and remove the replicas of this group
  /// Node::start() ends with errc::no_space as soon as it has to wait for space. The node remains in state `starting`,
  /// and goes on by itself.
  bool detaches_start = false;
  /// On the protocol lane. Gets the term when the node leads and has applied all entries of earlier terms, and zero
  /// when that ends.
  std::function<void(Term)> on_leadership = {};
  /// On the protocol lane, when the status shows another state, a removal, or a change of the members that it leads.
  std::function<void()> on_change = {};
  /// Lets the background lane rest for at most the given time. Without it, snapshots are saved at full speed.
  std::function<void(Duration)> pause = {};

  // For the testkit.
  CoreListener* listener = nullptr;               ///< outlives the node
  std::uint32_t release = kNewestClusterVersion;  ///< the node announces this version, and refuses newer data
};

}  // namespace libraft::node
