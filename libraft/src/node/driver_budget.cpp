// The parts of Driver that only a node in a host needs.
#include "node/driver.hpp"

namespace libraft::node {

void Driver::on_places_changed() {
  if (is_closed_) return;
  applier_.resume();
  supplier_.resume();
  deliver(TimeAdvanced{});
}

void Driver::follow_budget(TimePoint now) {
  election_.on_time(now);
  // The group may serve nothing until this node has its state.
  if (status_.role == Role::leader || !status_.leader) applier_.hurry_restore();
}

PlacesUsed Driver::places_used() const {
  return {.elections = election_.is_campaigning() ? 1U : 0U,
          .transfers = (turns_ ? turns_->sending() : 0) + supplier_.sending(),
          .restores = applier_.restore_turn().is_restoring() ? 1U : 0U};
}

}  // namespace libraft::node
