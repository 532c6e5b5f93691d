// CampaignSubsystem: gets the permit that the core of a node in a host needs for an election.
#pragma once

#include "core/queries.hpp"
#include "node/subsystem.hpp"

namespace libraft::node {

class CampaignSubsystem : public Subsystem {
 public:
  using Subsystem::Subsystem;

  void on_action(protocol::Action& action) {
    const auto* const permit = std::get_if<protocol::CampaignPermit>(&action);
    if (permit == nullptr) return;
    permit_.release();
    if (permit->wish != Effects::Permit::release) acquire(permit->wish == Effects::Permit::request_urgently);
  }
  void on_notice(Notice& notice) {
    if (std::holds_alternative<PermitsChanged>(notice) && permit_.is_waiting()) acquire(false);
  }
  void count_permits(PermitsHeld& used) const { used.elections = core::is_in_gated_campaign(node_.core) ? 1 : 0; }
  void close() { permit_.release(); }

 private:
  void acquire(bool is_urgent) {
    if (permit_.acquire({.is_urgent = is_urgent})) node_.events.post(CampaignPermitted{});
  }

  Permit permit_ = permit_for(node_.budget, &SharedBudget::elections);
};

}  // namespace libraft::node
