// OutageWatch: the one rule that says when a replica is replaced (docs/decisions/0066). The leader of the placement
// group applies it to the hosts, and the leader of each other group to its voters.
//
// A verdict only moves replicas, so a wrong one costs work, and never data.
#pragma once

#include "placement/planner/planner.hpp"

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace libraft::placement {

/// A host that restarts is back after this many election timeouts of the placement group, so its moves go on.
inline constexpr int kDownTimeouts = 10;

/// The outage of a member grows while it does not serve, and shrinks while it does. So one that flaps is judged too,
/// and none earlier than after a whole delay. The map records the outages, so a new leader goes on from there.
class LIBRAFT_EXPORT OutageWatch {
 public:
  struct Delays {
    Duration heartbeat_interval;            ///< of the placement group
    Duration election_timeout;              ///< likewise
    std::optional<Duration> replace_after;  ///< see HostSetup
  };

  explicit OutageWatch(Delays delays) : delays_(delays) {}

  // These add a command to `notes` for each fact that the map has otherwise.

  /// Judges the hosts by the heartbeats of the placement group, as the store timeouts of PD and CockroachDB do.
  [[nodiscard]] Liveness look_at_hosts(const ClusterMap& map, const Status& leader, TimePoint now,
                                       std::vector<Command>& notes);
  /// Call it in each round, before look_at_voters().
  void begin_round(const ClusterMap& map, TimePoint now);
  void look_at_voters(const ClusterMap& map, const GroupEntry& entry, const Status& leader,
                      std::vector<Command>& notes);
  /// This host does not lead the group.
  void forget(GroupId group) { groups_.erase(group); }
  /// Returns true if an outage is changing, so that the next look should come soon.
  [[nodiscard]] bool has_suspects() const;

 private:
  enum class Service : std::uint8_t {
    serves,
    fails,
    is_paused,   ///< it makes progress with its start, or nothing tells
    is_excused,  ///< its outage is forgiven
  };
  struct Sample {
    NoteOutage recorded;
    Service service = Service::is_paused;
    Duration limit;
    bool is_judged = false;    ///< in the map
    bool is_covered = false;   ///< the map need not record that the outage grows, because it has that of the host
    Duration failed_for = {};  ///< as far as known
  };
  struct Outage {
    Duration length;
    TimePoint counted_at;
    TimePoint watched_since;
    bool is_final = false;  ///< it has reached its limit, and goes on
  };
  using Outages = std::map<NodeId, Outage>;

  /// Returns the length of the outage. `before` is from the last look at the group.
  [[nodiscard]] Duration count(const Sample& sample, const Outages& before, std::vector<Command>& notes);
  [[nodiscard]] Outages take(GroupId group);

  const Delays delays_;
  TimePoint now_;
  bool is_suspended_ = false;
  std::map<GroupId, Outages> groups_;  // without members that serve and have no outage
};

}  // namespace libraft::placement
