// Problem: what is wrong with a node or a host, and what to do about it.
#pragma once

#include <libraft/export.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The kinds of problems. Those up to `few_voters` make a group of a host unhealthy. Those from `loopback` on concern
/// the whole process, and those from `stalled_log` on only a host.
enum class ProblemKind {
  stuck,                  ///< see Status::is_stuck
  failed,                 ///< see Status::failure
  not_running,            ///< the member starts or stops
  repairing,              ///< see Status::repair
  removed,                ///< see Status::is_removed
  no_space,               ///< see Impairment
  stalled_disk,           ///< see Impairment
  stalled_state_machine,  ///< see Impairment
  stalled_replication,    ///< see Impairment
  diverged,               ///< see Status::divergences
  awaits_voter,           ///< see Status::awaited_voters
  abstains,               ///< see Status::abstention
  no_leader,              ///< the member knows no leader
  mismatch,               ///< a node of another cluster, or with another id, answers at the address of the member
  unreachable,            ///< the member does not answer
  too_old,                ///< the member does not support the versions of the cluster
  behind,                 ///< a voter lacks old entries; see PeerProgress::is_behind
  applying,               ///< see Availability
  relayed,                ///< see Availability
  catching_up,            ///< a new or restarted member gets its data
  few_voters,             ///< the group has fewer voters than its placement wants
  stranger,               ///< see Status::stranger
  moved,                  ///< see Status::address_mismatch
  founding_risk,          ///< see Status::founding_risk
  clock_off,              ///< see Status::clock_error
  options_differ,         ///< see Status::option_differences
  version_held,           ///< the member keeps the versions of the cluster from rising
  loopback,               ///< the member listens on a loopback address, but has peers on other machines
  no_inodes,              ///< see DiskSpace::lacks_inodes
  space_low,              ///< see DiskSpace::is_low
  certificate_expired,    ///< see Status::certificate_expiry
  possible_loss,          ///< see Metrics::possible_losses
  damage_found,           ///< see Metrics::damage_found
  filter_filling,         ///< see Metrics::session_filter_fill_ppm
  stalled_log,            ///< see HostSummary::stalled_logs
  lacks_groups,           ///< see HostSummary::lacks_groups
  contradicted,           ///< see HostSummary::is_contradicted
  no_placement_leader,    ///< see HostSummary::placement_leader
  placement_blocked,      ///< see HostSummary::placement_problem
  set_aside,              ///< see GroupHost::set_aside
};
/// The number of kinds.
inline constexpr std::size_t kProblemKinds = static_cast<std::size_t>(ProblemKind::set_aside) + 1;

/// How urgent a problem is.
enum class Severity {
  notice,    ///< nobody needs to act
  warning,   ///< the cluster tolerates fewer faults, or soon will
  critical,  ///< the member does not serve, or data are at risk
};

/// What all problems of a kind have in common.
struct ProblemGuide {
  std::string_view name;    ///< that of the kind, such as "no_leader"
  Severity severity;        ///< how urgent it is
  std::string_view advice;  ///< sentences with the next step, which is safe whatever the cause
};
/// Returns the name, the severity and the next step for a kind.
[[nodiscard]] LIBRAFT_EXPORT const ProblemGuide& guide_to(ProblemKind kind);

/// One thing that is wrong. The probes, the metrics, the alerts, the live view and `raftctl explain` all show these.
struct Problem {
  ProblemKind kind = ProblemKind::failed;  ///< see guide_to() for the next step
  NodeId member;                           ///< the node or host that has it: the one that reports it, or a peer
  std::string cause;        ///< the end of a sentence that begins with the member, such as "does not answer"
  std::string detail = {};  ///< figures, or the words of the system, such as "Connection refused"; may be empty
  std::size_t groups = 0;   ///< in HostSummary::problems: the number of groups that have it, or zero
  GroupId group = {};       ///< the first of these groups, whose cause this is

  friend bool operator==(const Problem&, const Problem&) = default;
};

/// Returns the problems that a node knows of: first its own, then those of its peers. For a host, see
/// HostSummary::problems.
///
/// ```cpp
/// for (const libraft::Problem& problem : libraft::problems_of(node->status(), node->metrics()))
///   page_the_operator(problem.member, problem.cause, libraft::guide_to(problem.kind).advice);
/// ```
[[nodiscard]] LIBRAFT_EXPORT std::vector<Problem> problems_of(
    const Status& status, const Metrics& metrics = {},
    std::chrono::system_clock::time_point now = std::chrono::system_clock::now());

/// @}

}  // namespace libraft
