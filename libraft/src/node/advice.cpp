#include "node/advice.hpp"

#include "base/printable.hpp"
#include "core/members.hpp"

#include <fmt/format.h>

#include <algorithm>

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

std::string founding_risk_of(const NodeOptions& options, const Configuration& members) {
  if (!options.bootstrap || options.cluster_exists || members.voters.empty()) return {};
  const std::vector<Peer>& first = options.bootstrap->voters;
  if (core::find(first, options.id) == nullptr) return {};
  // The founders could be this node, all first voters that have left, and as few present ones as a majority needs.
  const auto has_left = [&](const Peer& peer) { return core::find(members.voters, peer.id) == nullptr; };
  const auto left = static_cast<std::size_t>(std::count_if(first.begin(), first.end(), has_left));
  const std::size_t founders = first.size() / 2 + 1;
  if (2 * (founders - std::min(founders, left)) > members.voters.size()) return {};
  const std::string who =
      first.size() == 1 ? "the only first voter" : fmt::format("{} of the {} first voters", founders, first.size());
  return fmt::format(
      "with empty storages, {} in the settings of this node would bootstrap a second cluster, "
      "without a majority of the {}. Say in the settings that the cluster exists "
      "(NodeOptions::cluster_exists)",
      who, base::counted(members.voters.size(), "present voter"));
}

}  // namespace libraft::node
