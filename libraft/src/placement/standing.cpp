#include "placement/standing.hpp"

#include "base/descent.hpp"
#include "core/members.hpp"
#include "core/strangers.hpp"
#include "placement/map/cluster_map.hpp"

#include <fmt/format.h>

namespace libraft::placement {

bool descends(const Side& child, const Side& ancestor) {
  return base::supersedes(child.founder, ancestor.founder) || contains(child.standing.ancestors, ancestor.founder);
}

bool knows_leader(const Status& status) {
  return status.role == Role::leader || (status.leader && core::is_member(status.configuration, status.identity.node));
}

bool are_strangers(Incarnation one, Incarnation other) {
  return one != other && one != Incarnation{} && other != Incarnation{} && !base::supersedes(one, other) &&
         !base::supersedes(other, one);
}

Reaction reaction_to(const Meeting& meeting) {
  const host_rpc::Standing& own = meeting.own.standing;
  const host_rpc::Standing& other = meeting.other.standing;
  if (descends(meeting.other, meeting.own)) return Reaction::follow;
  if (descends(meeting.own, meeting.other) || other.is_empty) return Reaction::none;
  // An empty host may wait for a placement that is gone. It stays with one whose leader has reached it.
  if (own.is_empty) return other.lists_receiver && other.is_live && !own.is_live ? Reaction::follow : Reaction::none;
  const core::Encounter met{.is_bootstrapped = meeting.is_bootstrapped,
                            .is_request = meeting.is_request,
                            .has_leader = other.is_live,
                            .knows_earlier_disk = other.recorded != Incarnation{} && other.recorded != own.disk};
  if (core::shows_mistaken_bootstrap(met)) return Reaction::stop;
  return own.lists_receiver || other.lists_receiver ? Reaction::refuse : Reaction::none;
}

std::string advice_on_stranger(NodeId host, Reaction reaction) {
  if (reaction == Reaction::stop) {
    return fmt::format(
        "host {0} belongs to another cluster, and shows that this one was bootstrapped by mistake. So this host has "
        "stopped serving, and keeps its data. To set them aside and join that cluster, run `raftctl give-way all` on "
        "this side. If this cluster is the right one, stop host {0}, and restart this host",
        host.value);
  }
  return fmt::format(
      "host {} belongs to another cluster with the id of this one. The two refuse each other, and both may acknowledge "
      "writes. Choose the side that sets its data aside and joins the other, and run `raftctl give-way all` on it",
      host.value);
}

}  // namespace libraft::placement
