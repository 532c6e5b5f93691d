// The JSON of a RecoveryPlan. A client sends the plan that it got back to have it carried out.
#pragma once

#include "admin/change_request.hpp"
#include "admin/labels.hpp"

#include <libraft/placement.hpp>

#include <string>
#include <string_view>

namespace libraft::admin {

/// Groups with the same survivor and the same reason share one element.
[[nodiscard]] std::string plan_json(const RecoveryPlan& plan, const Labels& labels);

/// Reads the body of a request for a plan. `asked` gets the refusal.
[[nodiscard]] RecoveryOptions read_recovery_options(std::string_view body, ChangeRequest& asked);
/// Reads what plan_json() has written, with or without the reasons. `asked` gets the refusal.
[[nodiscard]] RecoveryPlan read_plan(std::string_view body, ChangeRequest& asked);

}  // namespace libraft::admin
