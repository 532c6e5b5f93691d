// Does the work of the leader of the placement without nodes: it applies commands, and runs its agent and its planner.
//
//   placement_bench change HOSTS GROUPS      creates a group, moves a replica and deletes the group, a hundred times
//   placement_bench rebalance HOSTS GROUPS   runs the first ten rounds after a tenth more hosts have joined
//
// It prints the processor time. For instructions, run it in `valgrind --tool=callgrind --toggle-collect='*measured*'`.
#include "placement/agent.hpp"
#include "placement/map/map_machine.hpp"
#include "placement/operations/operations.hpp"
#include "placement/planner/planner.hpp"

#include <chrono>
#include <cstdint>
#include <ctime>
#include <exception>
#include <iostream>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

using namespace libraft;
using namespace libraft::placement;

constexpr NodeId kSelf{1};
constexpr Incarnation kFounder{7};

class Leader {
 public:
  void add_hosts(std::uint64_t first, std::uint64_t last) {
    for (NodeId id{first}; id.value <= last; ++id.value) {
      apply({AddHost{id, "host"}, JoinHost{id, std::to_string(id.value % 3), 1'000'000}});
      hosts_.up.insert(id);
    }
  }
  void apply(const std::vector<Command>& commands) {
    own_.apply(commands, {++at_}, kPlacementVersion);
    shared_.publish(0, own_);
  }
  /// Runs rounds until the operation is done and the map is settled.
  void complete(Operation operation) {
    for (bool is_done = false; !is_done || !map()->groups.unsettled().empty(); round()) {
      const Progress progress = is_done ? Progress() : advance(operation, *map());
      if (progress.failure) throw std::runtime_error(progress.failure->reason);
      is_done = progress.waits_for.empty();
      apply(progress.commands);
    }
  }
  /// Each replica follows the map at once.
  void round() {
    const std::shared_ptr<const ClusterMap> seen = map();
    const auto look_at = [&seen](GroupId group) { return replica_of(*seen, group); };
    Steps steps = agent_.decide(*seen, {{}, look_at, [](GroupId) { return false; }, {}, nullptr, false});
    for (Command& command : plan(*seen, hosts_, {})) steps.commands.push_back(std::move(command));
    for (const GroupId id : seen->groups.unsettled()) {
      const GroupEntry& group = *seen->find(id);
      for (const NodeId host : group.leavers) steps.commands.emplace_back(LeaveGroup{id, group.revision, host});
      if (group.target || group.state == GroupEntry::State::founding)
        steps.commands.emplace_back(ReportGroup{id, peers_of(group.future()), {}, kFounder, {at_}, group.revision});
    }
    apply(steps.commands);
  }
  [[nodiscard]] std::shared_ptr<const ClusterMap> map() const { return shared_.copy(); }

 private:
  static std::vector<Peer> peers_of(const ReplicaSet& set) {
    std::vector<Peer> peers;
    peers.reserve(set.voters.size());
    for (const NodeId host : set.voters) peers.push_back({host, "host"});
    return peers;
  }
  static std::optional<Agent::Seen> replica_of(const ClusterMap& map, GroupId id) {
    const GroupEntry* const group = map.find(id);
    if (group == nullptr || !group->needs(kSelf)) return std::nullopt;
    Agent::Seen seen{{}, group->founder};
    seen.status.identity = {{}, id, kSelf, kFounder};
    seen.status.state = NodeState::running;
    seen.status.log_last = {group->seen_at, {1}};
    seen.status.configuration.voters = peers_of(group->members);
    return seen;
  }

  ClusterMap own_;
  SharedMap shared_{[] {}};
  Agent agent_{{kSelf, "1", 1'000'000}, std::chrono::seconds(20)};
  Liveness hosts_;
  std::uint64_t at_ = 0;
};

[[gnu::noinline]] void measured_changes(Leader& leader, std::uint64_t groups) {
  for (GroupId id{groups + 1}; id.value <= groups + 100; ++id.value) {
    leader.complete(Create{{id}});
    const ReplicaSet members = leader.map()->find(id)->members;
    NodeId to = kSelf;
    while (members.has(to)) ++to.value;
    leader.complete(Move{id, members.voters.back(), to});
    leader.complete(Delete{{id}});
  }
}

[[gnu::noinline]] void measured_rounds(Leader& leader) {
  Operation rebalance = Rebalance();
  for (int round = 0; round < 10; ++round) {
    leader.apply(advance(rebalance, *leader.map()).commands);
    leader.round();
  }
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() != 3 || (words[0] != "change" && words[0] != "rebalance") || std::stoull(words[1]) < 4)
    throw std::invalid_argument("Usage: placement_bench change|rebalance HOSTS GROUPS, with at least 4 hosts");
  const std::uint64_t hosts = std::stoull(words[1]);
  const std::uint64_t groups = std::stoull(words[2]);
  Leader leader;
  leader.add_hosts(1, hosts);
  Create all;
  for (GroupId id{1}; id.value <= groups; ++id.value) all.groups.push_back(id);
  leader.complete(all);
  leader.round();
  if (words[0] == "rebalance") leader.add_hosts(hosts + 1, hosts + (hosts + 9) / 10);
  const std::clock_t begin = std::clock();
  words[0] == "change" ? measured_changes(leader, groups) : measured_rounds(leader);
  std::cout << 1000.0 * static_cast<double>(std::clock() - begin) / CLOCKS_PER_SEC << " ms\n";
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
