#include "admin/health.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace libraft::admin {
namespace {

constexpr const char* kStuck = "its protocol thread is stuck";

std::string problem_of_state(const Status& status) {
  if (status.state == NodeState::running) return status.is_stuck ? kStuck : "";
  return fmt::format("its state is \"{}\"", to_string(status.state));
}

bool lists(const std::vector<Peer>& members, NodeId id) {
  return std::any_of(members.begin(), members.end(), [id](const Peer& peer) { return peer.id == id; });
}

}  // namespace

std::string_view meaning_of(Impairment impairment) {
  switch (impairment) {
    case Impairment::none:
      break;
    case Impairment::stalled_disk:
      return "a call of its storage does not return";
    case Impairment::stalled_state_machine:
      return "a call of its state machine does not return";
    case Impairment::no_space:
      return "its volume has no room for more commands";
    case Impairment::stalled_replication:
      return "heartbeats get through, but entries do not";
  }
  return {};
}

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
  const bool has_failed = status.state == NodeState::failed;
  if (!has_failed && status.is_stuck) return {{"node", kStuck}};
  return {{"node", !has_failed ? "" : status.failure ? status.failure->reason : "it has failed"}};
}

std::vector<Check> ready_checks(const Status& status) {
  return {{"node", problem_of_state(status)},
          {"storage", status.repair},
          {"member", status.is_removed ? "the cluster has removed it" : ""},
          {"progress", std::string(meaning_of(status.impairment))},
          {"leader", status.leader ? "" : "this node knows none"}};
}

}  // namespace libraft::admin
