#include "placed/fleet.hpp"

#include "checks/text.hpp"
#include "core/members.hpp"
#include "run/trace.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <iterator>

namespace libraft::testkit::placed {
namespace {

std::string text_of(const std::vector<NodeId>& hosts) {
  std::string ids;
  for (const NodeId id : hosts) ids += fmt::format("{}{}", ids.empty() ? "" : " ", id.value);
  return '[' + ids + ']';
}

}  // namespace

Fleet::Fleet(Stage& of_run, std::uint64_t founders, const std::vector<NodeId>& neighbour_ids)
    : stage(of_run),
      network(stage.heap, faults_of_network, stage.seed, stage.hosts + neighbour_ids.size(), {}),
      founders_(founders) {
  std::vector<const SimulatedRuntime*> machines;
  for (NodeId id{1}; id.value <= stage.hosts; ++id.value) {
    site.addresses[id] = fmt::format("{:-<{}}{}:7000", "host-", stage.address_bytes, id.value);
    machines.push_back(&hosts.emplace_back(site, id).machine.runtime);
  }
  for (const NodeId id : neighbour_ids) {
    const NodeId machine{machines.size() + 1};
    site.addresses[machine] = fmt::format("neighbour-{}:7000", id.value);
    site.neighbours[machine] = id;
    machines.push_back(&neighbours.emplace_back(site, machine).machine.runtime);
    for (GroupWatch& watch : site.groups) watch.expect_strangers();
  }
  for (SimulatedHost& each : hosts) {
    each.setup.members = members_for(each.id());
    each.setup.cluster_exists = each.id().value > founders;
  }
  for (GroupId group; group.value <= kGroups && stage.is_checked; ++group.value)
    network.watch_group(group, site.watch(group).of_network);
  site.endpoints.emplace(
      stage.heap, network, machines,
      std::chrono::milliseconds(stage.is_checked ? 100 : 500));  // 500 is the default of TcpOptions::silence_max
}

void Fleet::end() {
  stage.on_line = nullptr;
  site.garbles = false;
  for (NodeId id{1}; id.value <= kHosts; ++id.value) {
    for (GroupWatch& watch : site.groups) watch.on(id).watchers.clear();
  }
  for (SimulatedHost& each : hosts) each.crash(Unsynced::lost);
  for (SimulatedHost& each : neighbours) each.crash(Unsynced::lost);
}

bool Fleet::run_until(const std::function<bool()>& condition, Duration limit) {
  const TimePoint end = stage.now() + limit;
  for (SimulatedHost& each : hosts) each.tend();
  while (!stage.has_failed()) {
    if (condition()) return true;
    const TimePoint next = std::min(stage.heap.next_time(), end);
    if (std::exchange(told_, next) != next && stage.is_checked) {
      for (GroupWatch& watch : site.groups) watch.on_time(next);
    }
    if (stage.heap.next_time() > end) {
      stage.heap.move_to(end);
      break;
    }
    stage.heap.run_next();
    const std::uint64_t ran = std::exchange(site.last_run, {}).value;
    if (ran != 0) (ran <= hosts.size() ? hosts[ran - 1] : neighbours[ran - hosts.size() - 1]).tend();
  }
  return false;
}

bool Fleet::poll(const std::function<bool()>& condition, Duration limit, Duration pause) {
  for (const TimePoint end = stage.now() + limit; !stage.has_failed() && !condition(); run_for(pause)) {
    if (stage.now() >= end) return false;
  }
  return !stage.has_failed();
}

SimulatedHost* Fleet::placement_leader() {
  const auto leader = std::ranges::find_if(
      hosts, [](const SimulatedHost& each) { return each.is_member() && each.status({}).role == Role::leader; });
  return leader != hosts.end() ? &*leader : nullptr;
}

SimulatedHost& Fleet::any_host(RandomStream& random) {
  return host(*std::next(started.begin(), static_cast<std::ptrdiff_t>(random.below(started.size()))));
}

std::vector<Peer> Fleet::members_for(NodeId id) const {
  std::vector<Peer> members;
  for (const auto& [each, address] : site.addresses) {
    if (each.value <= founders_ || each == id) members.push_back({each, address});
  }
  return members;
}

bool Fleet::placement_needs(NodeId id) const {
  const auto need_it = [id](const std::vector<Peer>& voters) {
    return voters.size() < kFactor && core::find(voters, id) != nullptr;
  };
  return std::any_of(hosts.begin(), hosts.end(), [&need_it](const SimulatedHost& each) {
    const Configuration members = each.status({}).configuration;
    // A leader may go on to its goal before it misses the host.
    return need_it(members.voters) || (members.goal && need_it(members.goal->voters));
  });
}

void Fleet::trace_situation() const {
  for (const SimulatedHost& each : hosts) {
    for (GroupId group; each.is_up() && group.value <= kGroups; ++group.value) {
      const Status status = each.status(group);
      if (status.state == NodeState::created) continue;
      stage.trace(fmt::format("host {} has group {}: {} {} of {:x}, log {}, commit {}, {} {}{}", each.id().value,
                              group.value, to_string(status.state), to_string(status.role),
                              status.configuration.founder.value, text(status.log_last), status.commit.value,
                              to_string(ConfigurationAt{status.configuration_at, status.configuration}), status.repair,
                              status.failure ? status.failure->reason : ""));
    }
    if (each.cluster() == nullptr || each.status({}).role != Role::leader) continue;
    const std::shared_ptr<const placement::ClusterMap> map = each.cluster()->placer().map().copy();
    for (const auto& [id, entry] : map->hosts) {
      stage.trace(fmt::format("the map of host {} has host {} in state {}{}", each.id().value, id.value,
                              static_cast<int>(entry.state), entry.has_joined ? "" : ", which has not joined"));
    }
    for (const auto& [group, entry] : map->groups) {
      stage.trace(
          fmt::format("the map of host {} has group {} in state {} of {:x}: voters {} of {} at {}, leader {}, target "
                      "{}, leavers {}",
                      each.id().value, group.value, static_cast<int>(entry.state), entry.founder.value,
                      text_of(entry.members.voters), entry.factor, entry.seen_at.value, entry.leader.value,
                      entry.target ? text_of(entry.target->voters) : "none", text_of(entry.leavers)));
    }
  }
}

std::vector<StoredReplica> Fleet::replicas(NodeId only) {
  std::vector<StoredReplica> all;
  const auto add = [&](const HostImage& image, NodeId id) {
    for (StoredReplica& replica : replicas_in(image, id)) {
      if (id == NodeId{}) replica.set_aside_as = "a disk outside the cluster";
      const bool is_discarded = replica.set_aside_as.empty()
                                    ? discarded_in_place.contains({id, replica.group, replica.incarnation})
                                    : discarded.contains({id, replica.set_aside_as});
      if (!is_discarded) all.push_back(std::move(replica));
    }
  };
  for (const SimulatedHost& each : hosts) {
    if (each.lives() != 0 && (only == NodeId{} || only == each.id())) add(each.machine.disk.image(), each.id());
  }
  for (const SimulatedHost& each : neighbours) {
    if (each.lives() != 0 && only == NodeId{}) add(each.machine.disk.image(), {});
  }
  for (const HostImage& image : shelf) {
    if (only == NodeId{}) add(image, {});
  }
  return all;
}

void Fleet::destroy_data(const std::function<void()>& destroy) {
  site.ledger.check_kept(replicas());
  destroy();
  site.ledger.excuse_lost(replicas());
}

void Fleet::expect_histories(GroupId group) {
  site.watch(group).expect_histories();
  site.ledger.expect_histories(group);
}

void Fleet::expect_histories_everywhere() {
  for (GroupId group; group.value <= kGroups; ++group.value) expect_histories(group);
}

}  // namespace libraft::testkit::placed
