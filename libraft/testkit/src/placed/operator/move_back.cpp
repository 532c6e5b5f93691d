// See move_away_and_back().
#include "placed/actor.hpp"

#include "core/members.hpp"

#include <chrono>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

constexpr Duration kMoveBackPatience = 5s;

struct HostsOfMove {
  NodeId outdated;    ///< goes down with the first entry
  NodeId unrecorded;  ///< that entry lacks its incarnation
  NodeId spare;
};

bool find_hosts_of_move(Fleet& fleet, GroupId group, HostsOfMove& found) {
  for (const SimulatedHost& host : fleet.hosts) {
    if (host.durable_index(group) == LogIndex{}) continue;
    const Configuration members = host.status(group).configuration;
    found = {host.id(), {}, {}};
    for (const NodeId id : fleet.started) {
      const Peer* const voter = core::find(members.voters, id);
      if (voter == nullptr) found.spare = id;
      if (voter != nullptr && id != host.id() && voter->incarnation == Incarnation{}) found.unrecorded = id;
    }
    if (found.unrecorded != NodeId{} && found.spare != NodeId{}) return true;
  }
  return false;
}

/// Returns true as soon as the second replica runs, with a log that reaches `entry`.
bool move_twice(const Actors& actors, GroupId group, const HostsOfMove& hosts, LogIndex entry) {
  Fleet& fleet = actors.fleet;
  SimulatedHost& host = fleet.host(hosts.unrecorded);
  const auto has_commit = [&] { return host.status(group).commit > LogIndex{1}; };
  const auto is_gone = [&] { return host.local() != nullptr && host.local()->store.replicas_of(group).empty(); };
  const auto is_back = [&] {
    return host.status(group).state == NodeState::running && host.durable_index(group) >= entry;
  };
  actors.clients.send(host, group);
  if (!fleet.run_until(has_commit, kMoveBackPatience)) return false;
  fleet.run_for(500ms);
  actors.calls.ask(host, placement::Move{group, hosts.unrecorded, hosts.spare});
  if (!fleet.run_until(is_gone, kMoveBackPatience)) return false;
  fleet.run_for(500ms);
  actors.calls.ask(host, placement::Move{group, hosts.spare, hosts.unrecorded});
  return fleet.run_until(is_back, kMoveBackPatience);
}

}  // namespace

void move_away_and_back(const Actors& actors, GroupId group, RandomStream& random) {
  Fleet& fleet = actors.fleet;
  HostsOfMove hosts;
  if (!fleet.run_until([&] { return find_hosts_of_move(fleet, group, hosts); }, kMoveBackPatience)) return;
  fleet.stage.strike("process.outage", hosts.outdated);
  fleet.host(hosts.outdated).crash();
  if (!move_twice(actors, group, hosts, LogIndex{random.below(4) == 0 ? 1u : 0u})) return;
  ++fleet.stage.marks["placed_replica_moved_back"];
  fleet.stage.strike("network.partition", hosts.unrecorded);
  actors.faults.split({hosts.outdated, hosts.unrecorded}, {});
  if (random.below(2) == 0) fleet.host(hosts.unrecorded).crash();
  for (const NodeId id : {hosts.outdated, hosts.unrecorded}) actors.faults.start(id);
  fleet.run_for(2s);
}

}  // namespace libraft::testkit::placed
