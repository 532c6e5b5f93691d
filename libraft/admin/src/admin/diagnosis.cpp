#include "admin/diagnosis.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

namespace libraft::admin {
namespace {

/// A node cannot tell whether a silent peer is down. A tool that gets an answer from that peer can.
constexpr std::string_view kAdviceIfRunning =
    "Its process runs. Unless it has failed or is stuck, check that it listens at this address, and that no firewall "
    "blocks the port.";

std::vector<Problem> by_severity(std::vector<Problem> problems) {
  std::ranges::stable_sort(problems, std::ranges::greater(),
                           [](const Problem& problem) { return guide_to(problem.kind).severity; });
  return problems;
}

std::string_view name_of(Severity severity) {
  return severity == Severity::critical ? "critical" : severity == Severity::warning ? "warning" : "notice";
}

}  // namespace

Outlets outlets_of(ProblemKind kind) {
  switch (kind) {
    case ProblemKind::stuck:
      return {"LibraftNodeStalled", {}, "node", "workers", true};
    case ProblemKind::failed:
      return {"LibraftNodeFailed", "LibraftGroupsFailed", "node", {}, true};
    case ProblemKind::not_running:
      return {"LibraftNodeFailed", "LibraftGroupsWithoutLeader", "node"};
    case ProblemKind::repairing:
      return {"LibraftRepairStuck", {}, "storage"};
    case ProblemKind::removed:
      return {"LibraftWrongSettings", {}, "member"};
    case ProblemKind::no_space:
      return {"LibraftOutOfSpace", {}, "progress", "space"};
    case ProblemKind::stalled_disk:
    case ProblemKind::stalled_state_machine:
    case ProblemKind::stalled_replication:
      return {"LibraftNodeStalled", {}, "progress"};
    case ProblemKind::diverged:
      return {"LibraftReplicasDiverged"};
    case ProblemKind::awaits_voter:
      return {"LibraftWaitsForVoter"};
    case ProblemKind::abstains:
      return {"LibraftNodeAbstains"};
    case ProblemKind::no_leader:
      return {"LibraftNoLeader", "LibraftGroupsWithoutLeader", "leader"};
    case ProblemKind::mismatch:
    case ProblemKind::too_old:
    case ProblemKind::moved:
    case ProblemKind::founding_risk:
    case ProblemKind::loopback:
      return {"LibraftWrongSettings"};
    case ProblemKind::unreachable:
      return {"LibraftFollowerSilent"};
    case ProblemKind::behind:
    case ProblemKind::applying:
      return {"LibraftFollowerBehind"};
    case ProblemKind::relayed:
      return {"LibraftFollowerRelayed"};
    case ProblemKind::catching_up:
    case ProblemKind::version_held:
      return {};
    case ProblemKind::few_voters:
      return {"LibraftGroupsUnhealthy"};
    case ProblemKind::stranger:
      return {"LibraftStranger"};
    case ProblemKind::clock_off:
      return {"LibraftClockOff"};
    case ProblemKind::options_differ:
      return {"LibraftOptionsDiffer"};
    case ProblemKind::no_inodes:
      return {"LibraftOutOfSpace"};
    case ProblemKind::space_low:
      return {"LibraftSpaceLow"};
    case ProblemKind::certificate_expired:
      return {"LibraftCertificateExpires"};
    case ProblemKind::possible_loss:
      return {"LibraftPossibleDataLoss"};
    case ProblemKind::damage_found:
      return {"LibraftDamageFound"};
    case ProblemKind::filter_filling:
      return {"LibraftSessionFilterFilling"};
    case ProblemKind::stalled_log:
      return {"LibraftNodeStalled", {}, {}, "log"};
    case ProblemKind::lacks_groups:
      return {"LibraftHostBlocked", {}, {}, "groups"};
    case ProblemKind::contradicted:
      return {"LibraftHostBlocked", {}, {}, "history"};
    case ProblemKind::no_placement_leader:
      return {"LibraftPlacementNoLeader"};
    case ProblemKind::placement_blocked:
      return {"LibraftHostBlocked"};
    case ProblemKind::set_aside:
      return {"LibraftReplicasSetAside"};
  }
  return {};
}

Diagnosis::Diagnosis(const Status& status, const Metrics& metrics, const Labels& labels)
    : labels_(status.identity.group != GroupId{} ? labels.of_hosts() : labels),
      self_(status.identity.node),
      space_(status.space),
      members_(status.configuration.voters),
      problems_(by_severity(problems_of(status, metrics))) {
  for (const auto* more : {&status.configuration.outgoing_voters, &status.configuration.learners})
    members_.insert(members_.end(), more->begin(), more->end());
}

Diagnosis::Diagnosis(NodeId host, const HostSummary& summary, const Labels& labels)
    : labels_(labels.of_hosts()),
      self_(host),
      is_host_(true),
      space_(summary.space),
      problems_(by_severity(summary.problems)) {
  for (const auto& [id, address] : summary.hosts) members_.push_back({id, address});
}

bool Diagnosis::has(ProblemKind kind) const {
  return std::ranges::any_of(problems_, [&](const Problem& each) { return each.kind == kind && each.member == self_; });
}

std::string Diagnosis::lines() const {
  std::string text;
  for (const Problem& problem : problems_)
    text += fmt::format("{} {}\n", cause_of(problem), guide_to(problem.kind).advice);
  return text;
}

void Diagnosis::write(http::json::Writer& out) const {
  out.member("release", release());
  if (space_) out.member("dataBytes", space_->data_bytes).member("freeBytes", space_->free_bytes);
  out.key("problems").begin_array();
  for (const Problem& problem : problems_) {
    const ProblemGuide& guide = guide_to(problem.kind);
    const Outlets outlets = outlets_of(problem.kind);
    out.begin_object().member("kind", guide.name).member("severity", name_of(guide.severity));
    out.member("member", labels_.text(problem.member)).member("cause", cause_of(problem));
    out.member("advice", guide.advice);
    if (problem.kind == ProblemKind::unreachable) out.member("adviceIfRunning", kAdviceIfRunning);
    const std::string_view alert = is_host_ && !outlets.alert_of_host.empty() ? outlets.alert_of_host : outlets.alert;
    if (!alert.empty()) out.member("alert", alert);
    if (problem.groups != 0) out.member("groups", problem.groups).member("group", std::to_string(problem.group.value));
    out.end_object();
  }
  out.end_array();
}

std::string Diagnosis::cause_of(const Problem& problem) const {
  std::string text = fmt::format("{} {}", labels_.in_words(problem.member), with_names(problem.cause));
  if (problem.member != self_) text = fmt::format("{} reports that {}", labels_.in_words(self_), text);
  if (!problem.detail.empty()) text += fmt::format(" ({})", problem.detail);
  if (problem.groups == 1) text = fmt::format("In group {}, {}", problem.group.value, text);
  if (problem.groups > 1) text = fmt::format("In {} groups, such as {}, {}", problem.groups, problem.group.value, text);
  if (text.starts_with("host ")) text.front() = 'H';
  return http::printable(text + '.');
}

std::string_view release() {
  return LIBRAFT_VERSION;
}

}  // namespace libraft::admin
