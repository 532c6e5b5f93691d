#include "node/advice.hpp"

#include "core/members.hpp"

#include <fmt/format.h>

namespace libraft::node {

bool is_replacing(const Configuration& members, const Identity& self) {
  const Peer* const voter = core::find(members.voters, self.node);
  return voter != nullptr && !core::is_same(*voter, {self.node, self.incarnation});
}

std::string names_of(const std::vector<NodeId>& nodes) {
  std::string names;
  for (const NodeId id : nodes) names += fmt::format("{}node {}", names.empty() ? "" : " and ", id.value);
  return names;
}

std::string abstention_of(const CoreStatus& status, const Configuration& members, const Identity& self,
                          const std::vector<NodeId>& awaited) {
  if (status.loss.last != LogId{}) {
    return fmt::format(
        "this node has lost log entries: it had entry {} of term {}, and its log ends with entry {}. It votes only for "
        "a node that has them, until a leader has sent them again",
        status.loss.last.index.value, status.loss.last.term.value, status.log_last.index.value);
  }
  if (status.loss.is_suspected) {
    return fmt::format(
        "the log of this node ended in a torn write, which may have destroyed acknowledged entries. The node abstains "
        "until a leader has checked its log, or it has caught up with the log of {}. {}",
        awaited.empty() ? "each other voter" : names_of(awaited), kLossAdvice);
  }
  if (status.awaits_cluster) {
    return "this node has no data, and its cluster exists already. It bootstraps no other, and waits for the leader";
  }
  if (is_replacing(members, self)) {
    return "the data of this node were replaced. It counts for a majority again when the leader has sent it everything";
  }
  return {};
}

std::string bootstrap_wait(const std::vector<NodeId>& missing) {
  if (missing.empty()) return {};
  return fmt::format(
      "this node has no data, and bootstraps a cluster only when all first voters have answered that they are empty. "
      "It waits for {}",
      names_of(missing));
}

std::string founding_risk_of(std::size_t first_voters, const Configuration& members) {
  if (!core::outgrows(members.voters.size() + 1, first_voters)) return {};
  return fmt::format(
      "with empty storages, the {} in the settings of this node would bootstrap a second cluster, without a majority "
      "of the {} present voters. Say in the settings that the cluster exists (NodeOptions::cluster_exists)",
      first_voters == 1 ? "only first voter" : fmt::format("{} first voters", first_voters), members.voters.size());
}

}  // namespace libraft::node
