// The faults of Nemesis that strike the disk of a durable state machine. On a host, they strike all groups.
#include "run/nemesis.hpp"

#include "simulation/simulated_disk.hpp"

#include <libraft/error.hpp>

#include <array>

namespace libraft::testkit {

void Nemesis::strike_state(const FaultEvent& event, NodeId node) {
  if (!cluster_.has_state_disk_faults() || !cluster_.is_running(node)) return;
  Random random(event.draw, 0);
  // A node that returns meets the fault in its start, or while it receives a snapshot.
  const Duration down = random.chance(400000) ? event.lasts / 2 : Duration::zero();
  if (down != Duration::zero()) crash_for(node, down);
  later(down, [this, event, node, random]() mutable {
    if (!cluster_.is_up(node)) return;
    report(event.fault, node);
    for (const Tenant& tenant : limits_.tenants_of(node)) {
      SimulatedDisk& disk = state_disk_of(tenant.cluster->simulation(), node);
      if (event.fault == Fault::state_no_space) {
        disk.fill(random.log_between(1, 8u << 10) - 1);
        continue;
      }
      constexpr std::array kCalls{FileCall::write_at, FileCall::write_at,       FileCall::sync,    FileCall::sync,
                                  FileCall::open,     FileCall::rename,         FileCall::read_at, FileCall::remove,
                                  FileCall::list,     FileCall::sync_directory, FileCall::size};
      const FileCall call = kCalls[random.below(kCalls.size())];
      disk.fail_next(call, errc::io_error, random.log_between(1, 8) - 1);
    }
    if (event.fault == Fault::state_no_space) later(event.lasts, [this, node] { free_state_disks(node); });
  });
}

void Nemesis::free_state_disks(NodeId id) {
  for (const Tenant& tenant : limits_.tenants_of(id)) state_disk_of(tenant.cluster->simulation(), id).free();
}

void Nemesis::heal_state_disks() {
  if (!cluster_.has_state_disk_faults()) return;
  for (const NodeId id : cluster_.ids()) {
    free_state_disks(id);
    for (const Tenant& tenant : limits_.tenants_of(id)) state_disk_of(tenant.cluster->simulation(), id).forget_faults();
  }
}

}  // namespace libraft::testkit
