// Writes the numbers of a node for Prometheus.
#pragma once

#include "admin/labels.hpp"

#include <libraft/group_host.hpp>
#include <libraft/status.hpp>

#include <string>

namespace libraft::admin {

[[nodiscard]] std::string metrics_text(const Status& status, const Metrics& metrics, const Labels& labels);
/// Has no series for each group, so its size does not depend on their number.
[[nodiscard]] std::string metrics_text(NodeId host, const HostSummary& summary, const Labels& labels);

}  // namespace libraft::admin
