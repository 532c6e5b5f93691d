#include "placement/planner/leader.hpp"

#include "core/members.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

namespace libraft::placement {
namespace {

/// Returns true if the placement group has a new address of this member, and the map has not followed yet.
bool awaits_address(const ClusterMap& map, const Configuration& own, NodeId id) {
  const HostEntry* const host = map.find(id);
  const Peer* const member = core::find(own, id);
  return host != nullptr && member != nullptr && host->is_moving == (host->address == member->address);
}

}  // namespace

bool may_be_copy(const ClusterMap& map, const Status& own) {
  const auto awaits = std::bind_front(awaits_address, std::cref(map), std::cref(own.configuration));
  return !own.address_mismatch.empty() || std::ranges::any_of(core::members(own.configuration), awaits);
}

Leader::Leader(const Context& context)
    : context_(context),
      hosts_({context.setup.options.core.heartbeat_interval, context.timeout, context.setup.replace_after}),
      retries_(kDownTimeouts * context.timeout, 4 * kDownTimeouts * context.timeout),
      handovers_(retries_) {}

Duration Leader::run(const ClusterMap& map, const Status& own, const Discovery& discovery,
                     std::vector<Command>& commands) {
  const TimePoint now = context_.runtime.now();
  if (map.rebalance == LogIndex{}) retries_.reset();
  if (own.role != Role::leader) {
    hosts_.forget(routing::kPlacementGroup);
    return Duration::max();
  }
  // It could go on planning, but whatever holds it up may soon reach its log too.
  if (context_.host.is_stuck() && handovers_.try_now(now)) context_.hand_over();
  Liveness hosts = hosts_.look_at_hosts(map, own, now, commands);
  hosts.unreachable = discovery.unreachable();
  hosts.may_retry = map.rebalance != LogIndex{} && retries_.try_now(now);
  for (const Discovery::Met& met : discovery.strangers()) {
    if (met.is_listed) hosts.strangers.insert(met.host);
  }
  for (const NodeId id : hosts.dead) {
    if (map.find(id)->is_dead) continue;
    context_.host.log(
        LogLevel::warning,
        fmt::format("host {} has been silent for `replace_after`, so its groups get new voters", id.value));
  }
  // The voters of the placement group remember the size of a small cluster, so they change after the groups. That
  // survives any crash.
  std::vector<Command> planned = plan_growth(map, own.configuration.voters.size());
  const bool grows = !planned.empty();
  if (!grows) planned = plan(map, hosts, own.configuration);
  std::ranges::move(planned, std::back_inserter(commands));
  bool is_changing_members = own.configuration.goal.has_value();
  if (awaits_address(map, own.configuration, context_.self)) {
    replace_old_addresses(map, own, discovery.hosts(), commands);
  } else if (auto goal = plan_own_members(map, hosts, own.configuration); goal && !grows) {
    ChangeOptions options;
    options.timeout = 2 * context_.timeout;
    options.only_after = own.configuration_at;
    const auto on_changed = [signal = context_.changed](std::error_code error) {
      if (!error) signal->notify();
    };
    context_.host.visit(routing::kPlacementGroup, [&](node::Node& node) {
      node.change_membership(*std::move(goal), options, detail::make_completion<std::error_code>(on_changed));
    });
    is_changing_members = true;
  }
  if (is_changing_members) return context_.timeout / 40;
  // Nothing signals that a host has answered, or has been silent for long enough.
  const bool is_any_unknown = hosts.up.size() + hosts.down.size() <= own.progress.size();
  return is_any_unknown || hosts_.has_suspects() || map.rebalance != LogIndex{} ? context_.timeout / 4
                                                                                : Duration::max();
}

/// The planner takes the addresses of the members of the placement group into the map. Those of the other hosts may
/// belong to the original of a copy. They change first, unless the placement group was free to use them.
void Leader::replace_old_addresses(const ClusterMap& map, const Status& own, const routing::Hosts& callable,
                                   std::vector<Command>& commands) const {
  for (const auto& [id, host] : map.hosts) {
    const bool is_member = core::is_member(own.configuration, id);
    // If a person has moved this host, the addresses of other moves are from a person too.
    const bool is_settled = !host.is_moving || map.find(context_.self)->is_moving;
    if (host.state == HostEntry::State::removed || (is_member && is_settled)) continue;
    const Peer* const given = core::find(context_.setup.options.bootstrap->voters, id);
    if (callable.contains(id) && given == nullptr) continue;
    const std::string address = callable.contains(id) ? given->address : "";
    commands.insert(commands.begin(),
                    host.is_moving ? Command(AddHost{id, address}) : Command(ReportHost{id, address}));
  }
}

}  // namespace libraft::placement
