#include "placement/planner/outage_watch.hpp"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>

namespace libraft::placement {
namespace {

using Health = HostEntry::Health;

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
bool is_half_silent(const ClusterMap& map, const auto& is_silent) {
  int surplus = 0;
  for (const auto& [id, host] : map.hosts) {
    if (host.state != HostEntry::State::removed) surplus += is_silent(id, host) ? -1 : 1;
  }
  return surplus <= 0;
}

/// A replica that catches up or applies makes progress. So does one whose snapshot waits for a permit behind others. A
/// new one may restore for long, so only its silence counts.
bool is_of_no_use(const PeerProgress& voter, bool is_member) {
  if (voter.availability < Availability::impaired) return false;
  if (voter.availability == Availability::silent) return true;
  return is_member && (voter.state != ProgressState::snapshot || voter.impairment != Impairment::stalled_replication);
}

std::uint64_t whole_ms(Duration time) {
  return static_cast<std::uint64_t>(time / std::chrono::milliseconds(1));
}

}  // namespace

Duration OutageWatch::count(const Sample& sample, const Outages& before, std::vector<Command>& notes) {
  const auto& [group, host, recorded_ms] = sample.recorded;
  const Duration recorded = std::chrono::milliseconds(std::min(recorded_ms, whole_ms(sample.limit)));
  // A verdict may have come without a record.
  const Outage inherited{sample.is_judged && recorded_ms == 0 ? sample.limit : recorded, now_ - sample.failed_for,
                         now_};
  Outage outage = before.contains(host) ? before.at(host) : inherited;
  // This host may have been suspended, so the rest of a long gap between two looks does not count.
  const Duration passed =
      std::min(now_ - std::exchange(outage.counted_at, now_), kDownTimeouts * delays_.election_timeout / 2);
  const bool fails = sample.service == Service::fails;
  if (fails) outage.length += std::min(passed, sample.limit - outage.length);
  if (sample.service == Service::serves) outage.length -= std::min(passed, outage.length);
  if (sample.service == Service::is_excused) outage.length = {};
  outage.is_final = fails && sample.is_judged && outage.length == sample.limit;
  if (fails || outage.length > Duration::zero()) groups_[group][host] = outage;

  // The records get rarer with time. So an outage causes few commands, and each leader passes most of its part on.
  const Duration step =
      std::min(sample.limit / 8, std::max(delays_.election_timeout, (now_ - outage.watched_since) / 4));
  const bool has_grown = fails && !sample.is_covered && outage.length - recorded >= step;
  const bool has_shrunk = recorded - outage.length >= step || outage.length == Duration::zero();
  if ((has_grown || has_shrunk) && whole_ms(outage.length) != recorded_ms)
    notes.emplace_back(NoteOutage{group, host, whole_ms(outage.length)});
  return outage.length;
}

OutageWatch::Outages OutageWatch::take(GroupId group) {
  const auto taken = groups_.extract(group);
  return taken ? std::move(taken.mapped()) : Outages();
}

Liveness OutageWatch::look_at_hosts(const ClusterMap& map, const Status& leader, TimePoint now,
                                    std::vector<Command>& notes) {
  const Duration since_last_look = now - std::exchange(now_, now);
  Liveness hosts = liveness_of(leader, kDownTimeouts * delays_.election_timeout);
  is_suspended_ = is_half_silent(map, [&hosts](NodeId id, const HostEntry&) { return !hosts.up.contains(id); });
  hosts.may_replace = delays_.replace_after && !is_suspended_;
  std::map<NodeId, Duration> silences;
  for (const PeerProgress& follower : leader.progress) silences[follower.id] = follower.silent_for;
  const Outages before = take({});
  for (const auto& [id, host] : map.hosts) {
    if (host.state == HostEntry::State::removed) continue;
    NoteHealth note{id, host.health, host.is_dead};
    const Duration silence = silences[id];
    if (hosts.up.contains(id)) {
      note.health = hosts.impaired.contains(id) ? Health::impaired : Health::well;
    } else if (silence >= delays_.election_timeout) {
      note.health = Health::silent;
    }
    // A host in a crash loop may be away for little more than an election timeout, so that time counts too.
    Service service = silence > 2 * delays_.heartbeat_interval ? Service::fails : Service::serves;
    if (service == Service::serves && (!hosts.up.contains(id) || note.health != Health::well || host.is_loading))
      service = Service::is_paused;
    if (is_suspended_) service = Service::is_paused;
    if (host.is_in_maintenance) service = Service::is_excused;
    const Duration limit = delays_.replace_after.value_or(Duration::zero());
    const Duration failed_for = service == Service::fails ? std::min(silence, since_last_look) : Duration::zero();
    const Duration outage =
        count({{{}, id, host.outage_ms}, service, limit, host.is_dead, false, failed_for}, before, notes);
    if (hosts.may_replace && service == Service::fails && note.health == Health::silent && outage == limit) {
      note.is_dead = true;
      hosts.down.insert(id);
      hosts.dead.insert(id);
    }
    // A host that flaps gets its share back at most once in two delays.
    if (service == Service::serves && outage == Duration::zero()) note.is_dead = false;
    if (note.health != host.health || note.is_dead != host.is_dead) notes.emplace_back(note);
  }
  if (!delays_.replace_after) forget({});
  return hosts;
}

void OutageWatch::begin_round(const ClusterMap& map, TimePoint now) {
  now_ = now;
  is_suspended_ = is_half_silent(map, [](NodeId, const HostEntry& host) { return host.health == Health::silent; });
}

void OutageWatch::look_at_voters(const ClusterMap& map, const GroupEntry& entry, const Status& leader,
                                 std::vector<Command>& notes) {
  const GroupId group = leader.identity.group;
  const Outages before = take(group);
  const auto judge = [&](NodeId id, Service service, bool is_heard) {
    const bool is_member = contains(entry.members.voters, id);
    if (!is_member && !contains(entry.future().voters, id)) return;
    // A move gives way to another target soon, also without `replace_after`.
    const Duration delay = delays_.replace_after.value_or(Duration::max());
    const Duration limit = is_member ? delay : std::min(delay, kDownTimeouts * delays_.election_timeout);
    const bool works = is_heard && service != Service::fails;
    const HostEntry* const host = map.find(id);
    const bool is_silent = host != nullptr && host->health == Health::silent;
    const bool is_loading = host != nullptr && host->is_loading && !is_silent;
    if (service != Service::is_excused && (is_suspended_ || is_loading)) service = Service::is_paused;
    if (limit == Duration::max() || map.is_in_maintenance(id)) service = Service::is_excused;
    const NoteOutage recorded{group, id, entry.outages_ms.contains(id) ? entry.outages_ms.at(id) : 0};
    const bool is_judged = contains(entry.useless, id);
    const Duration outage = count({recorded, service, limit, is_judged, is_silent}, before, notes);
    if (is_judged ? works && outage <= limit / 2 : service == Service::fails && outage == limit)
      notes.emplace_back(JudgeVoter{group, entry.revision, id, !is_judged});
  };
  if (leader.impairment == Impairment::none) judge(leader.identity.node, Service::is_excused, true);
  for (const PeerProgress& voter : leader.progress) {
    // A new leader counts each follower as active at first.
    const Service otherwise = voter.versions ? Service::serves : Service::is_paused;
    judge(voter.id, is_of_no_use(voter, contains(entry.members.voters, voter.id)) ? Service::fails : otherwise,
          voter.versions.has_value());
  }
}

bool OutageWatch::has_suspects() const {
  const auto outages = groups_ | std::views::values | std::views::join | std::views::values;
  return !std::ranges::all_of(outages, &Outage::is_final);
}

}  // namespace libraft::placement
