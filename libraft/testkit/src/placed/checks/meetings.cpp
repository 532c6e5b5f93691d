#include "placed/checks/meetings.hpp"

#include "base/descent.hpp"
#include "base/index_bump.hpp"
#include "core/state.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace libraft::testkit::placed {
namespace {

/// A paused host may act on what it has seen that long before.
constexpr Duration kLateness = std::chrono::seconds(5);

}  // namespace

void Meetings::on_stepped(NodeId machine, const Core& core, Incarnation disk) {
  const CoreStatus status = core.status();
  const ConfigurationAt& members = core.configuration();
  const Incarnation founder = status.log_last != LogId{} ? members.value.founder : Incarnation{};
  Placement& placement = placements_[founder];
  Host& host = hosts_[machine];
  if (founder != host.founder) {
    judge_leaving(machine, host);
    host = {.founder = founder,
            .disk = disk,
            .since = stage_.now(),
            .configuration_at = {},
            .is_bootstrapped = !base::is_bumped(status.log_last.index),
            .may_leave = host.may_leave,
            .awaited = {}};
  }
  if (founder == Incarnation{}) return;
  host.disk = disk;
  const bool is_stored = status.durable != LogIndex{} && !core::state_of(core).snapshots.is_installing();
  host.is_committed = host.is_committed || (status.founder == founder && is_stored);
  placement.holders.insert(addresses_.at(machine));
  if (status.leader) placement.led_at = stage_.now();
  for (const Peer& voter : members.value.voters) {
    if (voter.incarnation == Incarnation{}) host.awaited[voter.address] = stage_.now();
  }
  if (std::exchange(host.configuration_at, members.at) == members.at) return;
  for (const auto* peers : {&members.value.voters, &members.value.outgoing_voters, &members.value.learners}) {
    for (const Peer& peer : *peers) placement.recorded.emplace(peer.address, peer.incarnation);
  }
}

void Meetings::judge_leaving(NodeId machine, Host& host) {
  const auto is_recovery = [&host](const auto& each) { return base::supersedes(each.first, host.founder); };
  if (!host.is_committed || std::any_of(placements_.begin(), placements_.end(), is_recovery)) return;
  if (std::exchange(host.may_leave, false)) return;
  stage_.fail("iM15", fmt::format("host {} has left its placement, which nobody has recovered", machine.value));
}

bool Meetings::shows_sign(const Placement& other, NodeId machine) const {
  const Host& host = hosts_.at(machine);
  const auto has_other_data = [&](const auto& voter) {
    return stage_.now() <= voter.second + kLateness && other.holders.contains(voter.first);
  };
  const auto is_earlier_disk = [&](const auto& member) {
    return member.first == addresses_.at(machine) && member.second != Incarnation{} && member.second != host.disk;
  };
  return std::any_of(host.awaited.begin(), host.awaited.end(), has_other_data) ||
         (other.led_at >= host.since && std::any_of(other.recorded.begin(), other.recorded.end(), is_earlier_disk));
}

void Meetings::on_stopped_serving(NodeId machine) {
  const Host& host = hosts_[machine];
  ++stage_.marks["placed_host_stopped"];
  for (const auto& [founder, other] : placements_) {
    if (host.is_bootstrapped && founder != host.founder && shows_sign(other, machine)) return;
  }
  stage_.fail("iM15", fmt::format("a stranger has stopped host {} without a sign", machine.value));
}

}  // namespace libraft::testkit::placed
