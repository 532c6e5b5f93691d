// Meetings: checks what hosts do when they meet another placement. It judges by what all hosts have really had, and not
// by what they tell each other.
//
//   iM15  a host leaves its placement only for a recovery of it, or if the operator tells it to. It stops serving only
//         if another placement with a leader has recorded an earlier disk of the host
#pragma once

#include "base/descent.hpp"
#include "base/index_bump.hpp"
#include "core/state.hpp"
#include "placed/stage.hpp"

#include <libraft/core.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace libraft::testkit::placed {

class Meetings {
 public:
  /// `addresses` are by machine.
  Meetings(Stage& stage, const std::map<NodeId, std::string>& addresses) : stage_(stage), addresses_(addresses) {}

  /// `core` is that of the placement group.
  void on_stepped(NodeId machine, const Core& core, Incarnation disk) {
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

  void on_stopped_serving(NodeId machine) {
    const Host& host = hosts_[machine];
    ++stage_.marks["placed_host_stopped"];
    for (const auto& [founder, other] : placements_) {
      if (host.is_bootstrapped && founder != host.founder && shows_sign(other, machine)) return;
    }
    stage_.fail("iM15", fmt::format("a stranger has stopped host {} without a sign", machine.value));
  }

  /// The operator or a fault may take the placement of this machine away, once.
  void allow_leaving(NodeId machine) { hosts_[machine].may_leave = true; }

 private:
  struct Host {
    Incarnation founder;  ///< of its log
    Incarnation disk;
    TimePoint since;  ///< it has had that log
    LogId configuration_at;
    bool is_committed = false;
    bool is_bootstrapped = false;
    bool may_leave = false;
  };
  struct Placement {
    TimePoint led_at = TimePoint::min();  ///< the last time at which some host knew a leader
    std::set<std::pair<std::string, Incarnation>> recorded;
  };

  void judge_leaving(NodeId machine, Host& host) {
    const auto is_recovery = [&host](const auto& each) { return base::supersedes(each.first, host.founder); };
    if (!host.is_committed || std::any_of(placements_.begin(), placements_.end(), is_recovery)) return;
    if (std::exchange(host.may_leave, false)) return;
    stage_.fail("iM15", fmt::format("host {} has left its placement, which nobody has recovered", machine.value));
  }

  [[nodiscard]] bool shows_sign(const Placement& other, NodeId machine) const {
    const Host& host = hosts_.at(machine);
    const auto is_earlier_disk = [&](const auto& member) {
      return member.first == addresses_.at(machine) && member.second != Incarnation{} && member.second != host.disk;
    };
    return other.led_at >= host.since && std::any_of(other.recorded.begin(), other.recorded.end(), is_earlier_disk);
  }

  Stage& stage_;
  const std::map<NodeId, std::string>& addresses_;
  std::map<NodeId, Host> hosts_;                 // by machine
  std::map<Incarnation, Placement> placements_;  // by founder
};

}  // namespace libraft::testkit::placed
