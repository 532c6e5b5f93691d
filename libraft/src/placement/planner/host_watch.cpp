#include "placement/planner/host_watch.hpp"

#include <algorithm>
#include <utility>

namespace libraft::placement {
namespace {

Liveness liveness_of(const Status& leader, Duration down_after) {
  Liveness hosts{{leader.identity.node}, {}};
  if (leader.impairment != Impairment::none) hosts.impaired.insert(leader.identity.node);
  if (leader.impairment == Impairment::no_space) hosts.full.insert(leader.identity.node);
  for (const PeerProgress& follower : leader.progress) {
    if (follower.silent_for >= down_after) hosts.down.insert(follower.id);
    // A new leader counts each follower as active at first.
    if (follower.is_active && follower.versions) hosts.up.insert(follower.id);
    if (follower.availability < Availability::impaired || follower.availability == Availability::silent) continue;
    hosts.impaired.insert(follower.id);
    if (follower.impairment == Impairment::no_space) hosts.full.insert(follower.id);
  }
  return hosts;
}

/// So many silent hosts are more likely a fault of the network, and the others could not bear their load.
bool is_half_silent(const ClusterMap& map, const Liveness& hosts) {
  int surplus = 0;
  for (const auto& [id, host] : map.hosts) {
    if (host.state != HostEntry::State::removed) surplus += hosts.up.contains(id) ? 1 : -1;
  }
  return surplus <= 0;
}

Duration silence_of(const Status& leader, NodeId host) {
  const auto is_it = [host](const PeerProgress& each) { return each.id == host; };
  const auto found = std::find_if(leader.progress.begin(), leader.progress.end(), is_it);
  return found == leader.progress.end() ? Duration::zero() : found->silent_for;
}

}  // namespace

Liveness HostWatch::look(const ClusterMap& map, const Status& leader, TimePoint now, std::vector<Command>& notes) {
  if (std::exchange(term_, leader.term) != leader.term) times_.clear();
  Liveness hosts = liveness_of(leader, delays_.down);
  const bool is_suspended = is_half_silent(map, hosts);
  hosts.may_replace = delays_.dead && !is_suspended;
  for (const auto& [id, host] : map.hosts) {
    if (host.state == HostEntry::State::removed) continue;
    Times& times = times_.try_emplace(id, Times{now, now}).first->second;
    if (is_suspended || host.is_in_maintenance) times.excused_until = now;
    NoteHealth note{id, host.health, host.is_dead};
    if (hosts.up.contains(id)) {
      note.health = hosts.impaired.contains(id) ? HostEntry::Health::impaired : HostEntry::Health::well;
    } else if (const Duration silence = silence_of(leader, id); silence >= delays_.silent) {
      note.health = HostEntry::Health::silent;
      if (delays_.dead && std::min(silence, now - times.excused_until) >= *delays_.dead) {
        note.is_dead = true;
        hosts.down.insert(id);
        hosts.dead.insert(id);
      }
    }
    // A host that flaps gets its share back at most once in two delays.
    if (!hosts.up.contains(id) || note.health != HostEntry::Health::well || host.is_in_maintenance) {
      times.up_since = now;
    } else if (now - times.up_since >= delays_.dead.value_or(Duration::zero())) {
      note.is_dead = false;
    }
    if (note.health != host.health || note.is_dead != host.is_dead) notes.emplace_back(note);
  }
  return hosts;
}

}  // namespace libraft::placement
