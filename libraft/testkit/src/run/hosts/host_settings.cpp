#include "run/hosts/host_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

namespace libraft::testkit {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

}  // namespace

bool can_strike_hosts(Fault fault) {
  // The simulator arranges these for one group only. A shared log always writes without blocking.
  constexpr std::array kOthers{Fault::lost_entries, Fault::swapped_disk, Fault::wiped_founders, Fault::address,
                               Fault::divergence,   Fault::async_writes, Fault::last_copy,      Fault::maintenance};
  return std::find(kOthers.begin(), kOthers.end(), fault) == kOthers.end();
}

void draw_hosts(Settings& settings) {
  Random random = stream(settings.seed, Purpose::hosts);
  settings.simulation.nodes = random.chance(850000) ? 3 : random.between(2, 5);
  settings.under_faults = random.between(seconds(15), seconds(35));
  settings.links.hint_ppm = 1000000;  // a connection loses no message unnoticed

  CoreOptions& core = settings.simulation.core;
  core.heartbeat_interval = random.between(milliseconds(150), milliseconds(300));
  core.election_timeout = core.heartbeat_interval * static_cast<int>(random.between(4, 6));
  // Without snapshots of their own, the groups take only those that the log asks for.
  core.snapshot_after_entries = random.chance(250000) ? 0 : random.log_between(5, 50);
  core.trailing_entries = std::min<std::uint64_t>(core.trailing_entries, random.log_between(1, 50));

  settings.clients.count = 2;
  settings.clients.interval = random.log_between(milliseconds(400), seconds(2));
  settings.clients.retry_max = milliseconds(500);

  HostOptions& hosts = settings.hosts.emplace();
  hosts.log_bytes_goal = random.log_between(16u << 10, 256u << 10);
  hosts.turn_delay_max = random.log_between(milliseconds(1), milliseconds(20));
  hosts.beat = random.between(core.election_timeout / 4, core.election_timeout);
  hosts.has_roster_files = random.chance(400000);
}

Settings guest_settings(const Settings& first, GroupId group) {
  Random random = stream(first.seed, Purpose::guest, group.value);
  Settings settings = first;
  SimulationOptions& simulation = settings.simulation;
  settings.seed = simulation.seed = random.draw();
  simulation.first_voters = 0;

  const bool is_busy = group.value % 3 == 2;
  settings.clients.count = is_busy ? 2 : 1;
  settings.clients.interval =
      is_busy ? random.log_between(milliseconds(200), seconds(1)) : random.between(seconds(3), seconds(10));

  // A sleep may outlast the limits of LivenessCheck, so the group must be woken.
  const Duration sleep = random.log_between(simulation.core.election_timeout, 100 * simulation.core.election_timeout);
  settings.guest_sleep = sleep;
  std::optional<NodeId> preferred;
  if (first.faults.contains(Fault::preferred_leader)) preferred = NodeId{(group.value - 1) % simulation.nodes + 1};
  simulation.adjust = [adjust = first.simulation.adjust, sleep, preferred](NodeId id, NodeOptions& node) {
    adjust(id, node);
    node.sleep_interval = sleep;
    node.preferred_leader = preferred;
  };
  return settings;
}

Service hosted(Service service, GroupId group) {
  service.storage = shared_log_storages(group);
  service.memory = nullptr;
  return service;
}

std::string to_string(const HostOptions& hosts) {
  const auto ms = [](Duration duration) { return static_cast<double>(duration.count()) / 1e6; };
  return fmt::format(
      "hosts: a turn of the log within {:.1f} ms, snapshots above {} bytes, a keepalive every {:.1f} ms{}\n",
      ms(hosts.turn_delay_max), hosts.log_bytes_goal, ms(hosts.beat), hosts.has_roster_files ? ", manifest files" : "");
}

}  // namespace libraft::testkit
