// The parts of Driver that only a node in a host needs.
#include "node/driver.hpp"

namespace libraft::node {

void Driver::on_places_changed() {
  if (is_closed_) return;
  applier_.resume();
  supplier_.resume();
  const bool may_campaign = campaign_permit_.is_waiting() && campaign_permit_.acquire();
  may_campaign ? notify(core::CampaignPermitted{}) : deliver(TimeAdvanced{});
}

void Driver::follow_budget() {
  // The group may serve nothing until this node has its state.
  if (status_.role == Role::leader || !status_.leader) applier_.hurry_restore();
}

PlacesUsed Driver::places_used() const {
  return {.elections = core::is_in_gated_campaign(core_) ? 1U : 0U,
          .transfers = (transfer_permits_ ? transfer_permits_->sending() : 0) + supplier_.sending(),
          .restores = applier_.restore_permit().is_held() ? 1U : 0U};
}

}  // namespace libraft::node
