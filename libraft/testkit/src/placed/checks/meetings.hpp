// Meetings: checks what hosts do when they meet another placement. It judges by what all hosts have really had, and not
// by what they tell each other.
//
//   iM15  a host leaves its placement only for a recovery of it, or if the operator tells it to. It stops serving only
//         if another placement with a leader has recorded an earlier disk of the host
#pragma once

#include "placed/stage.hpp"

#include <libraft/core.hpp>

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
  void on_stepped(NodeId machine, const Core& core, Incarnation disk);
  void on_stopped_serving(NodeId machine);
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

  void judge_leaving(NodeId machine, Host& host);
  [[nodiscard]] bool shows_sign(const Placement& other, NodeId machine) const;

  Stage& stage_;
  const std::map<NodeId, std::string>& addresses_;
  std::map<NodeId, Host> hosts_;                 // by machine
  std::map<Incarnation, Placement> placements_;  // by founder
};

}  // namespace libraft::testkit::placed
