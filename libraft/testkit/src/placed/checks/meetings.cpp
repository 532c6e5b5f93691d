#include "placed/checks/meetings.hpp"

#include "base/descent.hpp"
#include "base/index_bump.hpp"
#include "core/state.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace libraft::testkit::placed {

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
            .may_leave = host.may_leave};
  }
  if (founder == Incarnation{}) return;
  host.disk = disk;
  const bool is_stored = status.durable != LogIndex{} && !core::state_of(core).snapshots.is_installing();
  host.is_committed = host.is_committed || (status.founder == founder && is_stored);
  if (status.leader) placement.led_at = stage_.now();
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
  const auto is_earlier_disk = [&](const auto& member) {
    return member.first == addresses_.at(machine) && member.second != Incarnation{} && member.second != host.disk;
  };
  return other.led_at >= host.since && std::any_of(other.recorded.begin(), other.recorded.end(), is_earlier_disk);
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
