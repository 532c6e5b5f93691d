#include "admin/health.hpp"

#include "admin/diagnosis.hpp"

#include <algorithm>
#include <initializer_list>
#include <string_view>

namespace libraft::admin {
namespace {

/// `check_of` names the check that a problem of `self` fails.
template <class CheckOf>
std::vector<Check> checks_of(std::initializer_list<const char*> names, NodeId self,
                             const std::vector<Problem>& problems, const CheckOf& check_of) {
  std::vector<Check> checks;
  for (const char* const name : names) {
    const auto failing = std::ranges::find_if(
        problems, [&](const Problem& problem) { return problem.member == self && check_of(problem) == name; });
    checks.push_back({name, failing == problems.end() ? "" : "it " + failing->cause});
  }
  return checks;
}

bool hits_whole_host(const Problem& problem, const HostSummary& summary) {
  if (problem.kind == ProblemKind::stuck || problem.kind >= ProblemKind::loopback) return true;
  return problem.groups == summary.groups && summary.groups != 0;
}

bool lists(const std::vector<Peer>& members, NodeId id) {
  return std::any_of(members.begin(), members.end(), [id](const Peer& peer) { return peer.id == id; });
}

}  // namespace

std::string problem_of_vote(const Status& status) {
  const Configuration& members = status.configuration;
  const Identity& self = status.identity;
  if (!status.abstention.empty()) return status.abstention;
  const bool shall_vote = lists(members.goal ? members.goal->voters : members.voters, self.node);
  if (!shall_vote) return {};
  if (!lists(members.voters, self.node)) return "it is not a voter yet";
  const auto has_this_incarnation = [&self](const std::vector<Peer>& voters) {
    return std::any_of(voters.begin(), voters.end(), [&self](const Peer& voter) {
      return voter.id == self.node && voter.incarnation == self.incarnation;
    });
  };
  const bool counts = has_this_incarnation(members.voters) &&
                      (members.outgoing_voters.empty() || has_this_incarnation(members.outgoing_voters));
  if (!counts) return "the cluster does not count its vote yet";
  return status.configuration_at.index <= status.commit ? "" : "a change of the members is not committed yet";
}

bool all_pass(const std::vector<Check>& checks) {
  return std::all_of(checks.begin(), checks.end(), [](const Check& check) { return check.problem.empty(); });
}

Check data_check(std::error_code error) {
  return {"data", error ? "it cannot confirm that it has all data: " + error.message() : ""};
}

std::vector<Check> live_checks(const Status& status) {
  return checks_of({"node"}, status.identity.node, problems_of(status), [](const Problem& problem) {
    return std::string_view(outlets_of(problem.kind).is_fatal ? "node" : "");
  });
}

std::vector<Check> ready_checks(const Status& status) {
  return checks_of({"node", "storage", "member", "progress", "leader"}, status.identity.node, problems_of(status),
                   [](const Problem& problem) { return outlets_of(problem.kind).check; });
}

std::vector<Check> live_checks(NodeId host, const HostSummary& summary) {
  return checks_of({"groups", "workers"}, host, summary.problems, [&summary](const Problem& problem) {
    const Outlets outlets = outlets_of(problem.kind);
    if (!outlets.is_fatal || !hits_whole_host(problem, summary)) return std::string_view();
    return outlets.check_of_host.empty() ? std::string_view("groups") : outlets.check_of_host;
  });
}

std::vector<Check> ready_checks(NodeId host, const HostSummary& summary) {
  std::vector<Check> checks = checks_of(
      {"log", "space", "groups", "history", "workers"}, host, summary.problems, [&summary](const Problem& problem) {
        return hits_whole_host(problem, summary) ? outlets_of(problem.kind).check_of_host : std::string_view();
      });
  // Each group may have another problem that leaves it without a leader.
  const bool serves_none = summary.without_leader == summary.groups && summary.groups != 0;
  checks.push_back({"leader", serves_none ? "no group knows one" : ""});
  return checks;
}

}  // namespace libraft::admin
