// Operations: what a user asks of the cluster. Each looks at the map until it is done, and names the commands that it
// still needs. So it may be repeated on any host.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

namespace libraft::placement {

struct Create {
  std::vector<GroupId> groups;
  std::size_t replicas = 0;  ///< see PlacementOptions::replicas
};
struct Delete {
  std::vector<GroupId> groups;
};
struct Move {
  GroupId group;
  NodeId from;
  NodeId to;
  bool has_begun = false;
};
struct Add {
  Peer host;
  bool has_answered = false;    ///< at its address, with its id
  std::size_t first_hosts = 0;  ///< in the setup of the host that asks; zero with `cluster_exists`
};
struct Remove {
  NodeId host;
  bool has_begun = false;
  bool only_checks = false;  ///< for a dry run; it ends as Refresh does
};
struct Rebalance {
  std::optional<LogIndex> after = {};  ///< ClusterMap::rebalanced at the beginning
  bool has_begun = false;
};
struct Resize {
  std::vector<GroupId> groups;
  std::size_t replicas = 0;
  bool has_begun = false;
  bool has_asked = false;  ///< each call asks once, because an old snapshot on another host may lack `is_shrinking`
};
struct Cancel {
  std::optional<LogIndex> after = {};  ///< ClusterMap::cancelled at the beginning
};
/// Reserves groups for a restore on `host`. It is done when each is reserved or runs.
struct Reserve {
  std::map<GroupId, std::uint64_t> sources;  ///< see GroupEntry::source
  std::size_t replicas = 0;
  NodeId host;
};
/// Waits until groups run with all their voters, or with one on each host. One that was restored in place only has to
/// run, unless it had a quorum.
struct AwaitVoters {
  std::vector<GroupId> groups;
  bool had_quorum = false;  ///< only the hosts that are well count then
};
/// Ends when the map of this host has all that was committed before.
struct Refresh {};
/// Decides recoveries or restores in place. It is done when each history is replaced, and each recovered group runs.
struct Replace {
  std::vector<ReplaceGroup> groups;
};

using Operation = std::variant<Create, Delete, Move, Add, Remove, Rebalance, Resize, SetMaintenance, Cancel, Reserve,
                               AwaitVoters, Refresh, Replace, NoteRecovery>;

/// The operation is done if it neither waits nor has failed.
struct Progress {
  std::string waits_for = {};  ///< a sentence
  std::vector<Command> commands = {};
  std::optional<Failure> failure = {};
};

/// `map` has all commands that were committed when the operation began. This host has no connection to the
/// `unreachable` ones.
[[nodiscard]] LIBRAFT_EXPORT Progress advance(Operation& operation, const ClusterMap& map,
                                              const std::set<NodeId>& unreachable = {});

}  // namespace libraft::placement
