#include "placement/planner/draft.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

namespace libraft::placement {
namespace {

/// A replica of unknown size counts as this large, so that as many move as the default of HostBudget::transfers_max.
constexpr std::uint64_t kUnknownReplicaBytes = kIncomingBytesMax / 8;
constexpr std::size_t kMovesOfRound = 256;

/// A host for a vacancy.
struct Offer {
  const Vacancy& vacancy;
  const HostFacts& host;
  Lack lack = vacancy.group.needs(host.id) ? Lack::none : lack_for(*host.entry, host.use, vacancy.group);
  bool is_full = lack == Lack::space || host.is_full;
  bool has_failed = contains(vacancy.group.useless, host.id);
};

// The filters, as in pkg/schedule/filter of PD.

bool has_no_replica(const Offer& offer) {
  const Vacancy& vacancy = offer.vacancy;
  const NodeId host = offer.host.id;
  return host != vacancy.relieved && !vacancy.others.has(host) && !contains(vacancy.group.leavers, host) &&
         !(offer.has_failed && vacancy.group.members.has(host));
}

bool is_below_groups_max(const Offer& offer) {
  return offer.lack != Lack::groups_max;
}

/// A new group takes any host rather than wait.
bool is_ready_for_move(const Offer& offer) {
  return offer.vacancy.group.state == GroupEntry::State::wanted ||
         (offer.host.entry->has_joined && !offer.host.is_unfit && !offer.is_full);
}

bool is_open_to_rebalance(const Offer& offer) {
  return offer.vacancy.relieved == NodeId{} || (!offer.host.entry->is_in_maintenance && !offer.has_failed);
}

constexpr std::array kHostFilters{has_no_replica, is_below_groups_max, is_ready_for_move, is_open_to_rebalance};

/// Breaks ties differently for each group, so that the peers of a host, which rebuild its replicas, are many.
std::uint64_t scatter(GroupId group, NodeId host) {
  const std::uint64_t mixed = (group.value * 0x9e3779b97f4a7c15u ^ host.value) * 0xbf58476d1ce4e5b9u;
  return (mixed ^ mixed >> 31) * 0x94d049bb133111ebu;
}

void count_stored(HostFacts& host, const GroupEntry& group) {
  ++host.use.stored;
  host.use.bytes += group.bytes;
}

void count_incoming(HostFacts& host, const GroupEntry& group) {
  ++host.incoming;
  host.incoming_bytes += group.bytes != 0 ? group.bytes : kUnknownReplicaBytes;
}

}  // namespace

std::uint64_t spare_bytes(const HostEntry& host, const HostUse& use) {
  const std::uint64_t capacity = host.condition.capacity_bytes;
  const std::uint64_t usable = capacity == 0 ? ~std::uint64_t{0} : capacity - capacity / 5;
  return usable - std::min(usable, use.bytes);
}

Lack lack_for(const HostEntry& host, const HostUse& use, const GroupEntry& group) {
  constexpr std::uint64_t kReplicaBytesMin = 64u << 10;
  if (!host.has_joined) return Lack::none;
  if (use.stored >= host.groups_max) return Lack::groups_max;
  return 2 * std::max(group.bytes, kReplicaBytesMin) > spare_bytes(host, use) ? Lack::space : Lack::none;
}

Draft::Draft(const ClusterMap& of_cluster, const Liveness& observed) : map(of_cluster), liveness(observed) {
  std::map<std::string_view, std::size_t> zones{{"", 0}};
  for (const auto& [id, use] : map.groups.uses()) facts_[id].use = use;
  for (const auto& [id, entry] : map.hosts) {
    HostFacts& host = facts_[id];
    host.entry = &entry;
    host.zone = zones.try_emplace(entry.zone, zones.size()).first->second;
    host.is_active = entry.state == HostEntry::State::active;
    if (host.is_active && !liveness.strangers.contains(id)) candidates_.push_back(&host);
  }
  for (auto& [id, host] : facts_) {
    host.id = id;
    host.is_up = liveness.up.contains(id);
    host.is_down = liveness.down.contains(id);
    host.is_dead = liveness.dead.contains(id);
    host.is_full = liveness.full.contains(id);
    // A host that has yet to join for the first time may be starting together with the others.
    const bool is_away = host.entry != nullptr && host.entry->has_joined && (!host.is_up || host.entry->is_loading);
    host.is_unfit = host.is_down || liveness.impaired.contains(id) || is_away;
  }
  for (const GroupId id : unsettled) {
    const GroupEntry& group = *map.find(id);
    if (!group.target || !has_quorum(group)) continue;
    for (const NodeId host : group.target->all()) {
      if (!group.members.has(host)) count_incoming(facts_.at(host), group);
    }
  }
}

std::size_t Draft::zone_mates(const HostFacts& host, const std::vector<NodeId>& voters) const {
  const auto is_mate = [&](NodeId voter) { return voter != host.id && facts_.at(voter).zone == host.zone; };
  return host.zone == 0 ? 0 : static_cast<std::size_t>(std::ranges::count_if(voters, is_mate));
}

bool Draft::has_quorum(const GroupEntry& group) const {
  const auto serves = [&](NodeId host) {
    return facts_.at(host).is_up && !contains(group.decliners, host) && !contains(group.useless, host);
  };
  return 2 * std::ranges::count_if(group.members.voters, serves) > std::ssize(group.members.voters);
}

bool Draft::is_long() const {
  return moves_ >= kMovesOfRound && !liveness.is_dry_run;
}

NodeId Draft::best_host(const Vacancy& vacancy) const {
  const std::vector<NodeId>& voters = vacancy.others.voters;
  const auto is_absent = [](const HostFacts& host) { return !host.is_up || host.is_unfit; };
  const auto absent = std::ranges::count_if(voters, [&](NodeId host) { return is_absent(facts_.at(host)); });
  const bool decides_quorum = 2 * static_cast<std::uint64_t>(absent + 1) >= vacancy.group.factor;
  // The first difference decides. A host that only restarts must not cost a group its third zone.
  const auto rank_of = [&](const Offer& offer) {
    const HostFacts& host = offer.host;
    // One that was dead may be in a crash loop. It gets its share from a rebalance, as does one that is held up.
    const bool is_doubtful =
        vacancy.relieved == NodeId{} && (host.entry->is_dead || !host.entry->condition.problem.empty());
    return std::tuple(offer.has_failed, host.is_down || offer.is_full, decides_quorum && is_absent(host),
                      zone_mates(host, voters), host.is_unfit, is_doubtful, host.entry->is_in_maintenance,
                      host.use.planned, scatter(vacancy.id, host.id));
  };
  NodeId best;
  decltype(rank_of(std::declval<Offer>())) best_rank;
  for (const HostFacts* const host : candidates_) {
    const Offer offer{vacancy, *host};
    if (!std::ranges::all_of(kHostFilters, [&offer](const auto passes) { return passes(offer); })) continue;
    const auto rank = rank_of(offer);
    if (best != NodeId{} && rank >= best_rank) continue;
    best = host->id;
    best_rank = rank;
  }
  return best;
}

NodeId Draft::choose_leader(const std::vector<NodeId>& voters) {
  const NodeId leader = std::ranges::min(voters, {}, [this](NodeId host) {
    return std::tuple(facts_.at(host).is_unfit, map.is_in_maintenance(host), facts_.at(host).use.leads);
  });
  ++facts_.at(leader).use.leads;
  return leader;
}

void Draft::place(GroupId id, const GroupEntry& group, std::vector<NodeId> voters) {
  for (const NodeId host : voters) {
    ++facts_.at(host).use.planned;
    count_stored(facts_.at(host), group);
  }
  const NodeId leader = choose_leader(voters);
  commands.emplace_back(PlaceGroup{id, std::move(voters), leader});
}

void Draft::move(GroupId id, const GroupEntry& group, ReplicaSet target) {
  ++moves_;
  const std::vector<NodeId> hosts = target.all();
  const auto is_busy = [&](NodeId host) {
    const HostFacts& facts = facts_.at(host);
    return !group.needs(host) && (facts.incoming >= kIncomingMovesMax || facts.incoming_bytes >= kIncomingBytesMax);
  };
  if (!liveness.is_dry_run && std::ranges::any_of(hosts, is_busy)) return;
  for (const NodeId host : group.future().all()) --facts_.at(host).use.planned;
  for (const NodeId host : hosts) {
    ++facts_.at(host).use.planned;
    if (group.needs(host)) continue;
    count_incoming(facts_.at(host), group);
    count_stored(facts_.at(host), group);
  }
  const NodeId leader = contains(target.voters, group.leader) ? group.leader : choose_leader(target.voters);
  commands.emplace_back(MoveGroup{id, group.revision, std::move(target), leader});
}

}  // namespace libraft::placement
