#include "host/cluster/newcomer.hpp"

#include "base/peer_address.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::hosting {
namespace {

using host_rpc::Surveyed;
using routing::kPlacementGroup;

/// How often the request is sent in an election timeout of the placement, because the connection may not be open yet.
constexpr int kRequestsOfTimeout = 16;

/// Returns the replicas with entries that run on `host`, or nothing if it does not answer by `end`.
Task<std::vector<Surveyed>> replicas_on(HostCluster& cluster, Peer host, std::vector<GroupId> groups, TimePoint end) {
  const HostCluster::Exchange exchange(cluster, HostCluster::Exchange::From::anybody);
  const host_rpc::Body wanted = host_rpc::SurveyWanted{exchange.id, {}, std::move(groups)};
  struct Visit {
    ~Visit() { channel.end_visit(id); }  // also if the call is cancelled
    routing::Channel& channel;
    NodeId id;
  } const visit{cluster.channel(), host.id};
  Answer answer;
  while (!answer && cluster.local().process.now() < end && !cluster.local().is_closed()) {
    cluster.channel().visit(host, wanted);
    answer = co_await exchange.answer.within(cluster.placer().timeout() / kRequestsOfTimeout);
  }
  const auto* const survey = answer ? std::get_if<host_rpc::Survey>(&*answer) : nullptr;
  std::vector<Surveyed> replicas = survey != nullptr ? survey->replicas : std::vector<Surveyed>();
  std::erase_if(replicas, [](const Surveyed& each) {
    return each.last == LogId{} || each.condition >= Surveyed::Condition::set_aside;
  });
  co_return replicas;
}

bool is_unrelated(const Surveyed& replica, const placement::ClusterMap& map, Incarnation own_placement) {
  if (replica.group == kPlacementGroup) {
    return placement::are_strangers(replica.founder, own_placement) &&
           !placement::contains(map.lineage.ancestors, replica.founder);
  }
  const placement::GroupEntry* const entry = map.find(replica.group);
  return entry != nullptr && placement::are_strangers(replica.founder, entry->founder) &&
         !placement::contains(entry->ancestors, replica.founder);
}

}  // namespace

Task<Expected<>> refuse_stranger(HostCluster& cluster, Peer host, TimePoint deadline) {
  Process& process = cluster.local().process;
  const TimePoint end =
      process.now() + std::min(time_left(deadline, process.now()) / 2, 2 * cluster.placer().timeout());
  const std::vector<GroupId> only_placement{kPlacementGroup};
  std::vector<Surveyed> replicas = co_await replicas_on(cluster, host, only_placement, end);
  // Without a placement, its groups tell its cluster.
  const std::vector<GroupId> all;
  if (replicas.empty()) replicas = co_await replicas_on(cluster, host, all, end);
  if (replicas.empty()) co_return {};
  // This host may have yet to found or to learn of its own placement.
  const placement::Operation refresh = placement::Refresh();
  Expected<> done = co_await cluster.run(refresh, time_left(deadline, process.now()));
  if (!done) co_return done;
  const std::shared_ptr<const placement::ClusterMap> map = cluster.placer().map().copy();
  const Incarnation own = cluster.placer().status_of(kPlacementGroup).value_or(Status()).configuration.founder;
  const auto is_strange = [&](const Surveyed& each) { return is_unrelated(each, *map, own); };
  if (std::none_of(replicas.begin(), replicas.end(), is_strange)) co_return {};
  co_return failed(
      errc::invalid_argument,
      fmt::format("host {0} at {1} belongs to another cluster. Check the address. If that host should set its data "
                  "aside and join this one, restart it with the `members` of this cluster, run `raftctl give-way {0} "
                  "--to {2:016x}` with it as the endpoint, and add it again",
                  host.id.value, host.address, own.value));
}

Task<Expected<>> refuse_if_elsewhere(HostCluster& cluster, Peer host, TimePoint deadline) {
  const std::shared_ptr<const placement::ClusterMap> map = cluster.placer().map().copy();
  const placement::HostEntry* const known = map->find(host.id);
  if (known == nullptr || base::is_same_place(known->address, host.address) || !cluster.channel().hosts()[host.id])
    co_return {};
  HostCluster::Exchange exchange(cluster);
  exchange.send(host.id, host_rpc::SurveyWanted{exchange.id, {}, {kPlacementGroup}});
  const Duration left = time_left(deadline, cluster.local().process.now());
  const Answer answer = co_await exchange.answer.within(std::min(left / 2, cluster.placer().timeout()));
  if (!answer) co_return {};
  co_return failed(errc::invalid_argument,
                   fmt::format("host {} is a member already, and answers at {}, but not at {}. To move it, start it "
                               "there first",
                               host.id.value, known->address, host.address));
}

}  // namespace libraft::hosting
