// The answers of /livez and /readyz, which load balancers and Kubernetes ask.
#pragma once

#include <libraft/group_host.hpp>
#include <libraft/status.hpp>

#include <string>
#include <system_error>
#include <vector>

namespace libraft::admin {

struct Check {
  std::string name;
  std::string problem;  ///< empty if all is well
};

[[nodiscard]] bool all_pass(const std::vector<Check>& checks);
/// Makes the check of a linearizable read that has ended with `error`.
[[nodiscard]] Check data_check(std::error_code error);
/// A node that has failed must be restarted.
[[nodiscard]] std::vector<Check> live_checks(const Status& status);
/// A node that fails one of these checks cannot serve requests. It may also lack data, which its status does not show.
[[nodiscard]] std::vector<Check> ready_checks(const Status& status);
/// Says why a node that has all data does not count for a majority. Empty if it does, and for a learner.
[[nodiscard]] std::string problem_of_vote(const Status& status);
/// A restart or a load balancer would hit all groups of a host, so a single one decides nothing.
[[nodiscard]] std::vector<Check> live_checks(NodeId host, const HostSummary& summary);
[[nodiscard]] std::vector<Check> ready_checks(NodeId host, const HostSummary& summary);

}  // namespace libraft::admin
