// Faults of a node that still answers: its entries get lost, its state machine hangs, or a disk fills up or fails.
#include "run/nemesis.hpp"

#include "node/inspection.hpp"
#include "simulation/simulated_disk.hpp"

#include <algorithm>
#include <vector>

namespace libraft::testkit {

void Nemesis::impair(const FaultEvent& event, NodeId node) {
  if (!cluster_.is_running(node)) return;
  if (event.fault == Fault::large_loss) {
    report(event.fault, node);
    lose_large_from(node, true);
    later(event.lasts, [this, node] { lose_large_from(node, false); });
  } else if (event.fault == Fault::hung_machine) {
    count(event.fault);
    healed_at_ = std::max(healed_at_, agenda_.now() + event.lasts);
    simulation_.hang_state_machine(node, event.lasts);
  } else if (cluster_.has_disks()) {
    count(event.fault);
    const bool strikes_all = (event.draw >> 52) % 3 == 0;
    for (const NodeId id : strikes_all ? cluster_.ids() : std::vector{node}) {
      full_.insert(id);
      Random random(event.draw, id.value);
      const std::uint64_t bytes_left = random.log_between(2u << 10, 256u << 10);
      random.chance(400000) ? fill_quota(simulation_, id, bytes_left) : simulation_.fill_disk(id, bytes_left);
      later(event.lasts, [this, id] { make_room(id); });
    }
  }
}

void Nemesis::strike_state(const FaultEvent& event, NodeId node) {
  if (!cluster_.has_state_disk_faults() || !cluster_.is_running(node)) return;
  Random random(event.draw, 0);
  // A node that returns meets the fault in its start, or while it receives a snapshot.
  const Duration down = random.chance(400000) ? event.lasts / 2 : Duration::zero();
  if (down != Duration::zero()) crash_for(node, down);
  later(down, [this, event, node, random]() mutable {
    if (!cluster_.is_up(node)) return;
    report(event.fault, node);
    strike_state_disk(event.fault, state_disk_of(simulation_, node), random);
    if (event.fault == Fault::state_no_space)
      later(event.lasts, [this, node] { state_disk_of(simulation_, node).free(); });
  });
}

// The restore is a job of the apply lane, which has yet to run.
void Nemesis::on_core_step(NodeId id, const node::CoreStep& step) {
  if (!step.effects.restore || era_ != 0 || !settings_.has(Fault::bad_restore)) return;
  Random random = stream(settings_.seed, Purpose::restores, id.value << 48 ^ step.after.snapshot.index.value);
  if (random.chance(400000)) return;
  const Duration timeout = settings_.simulation.core.election_timeout;
  const Duration lasts = random.log_between(timeout / 10, 10 * timeout);
  later({}, [this, id, lasts, fails = random.chance(300000)] {
    if (!cluster_.is_running(id)) return;
    count(Fault::bad_restore);
    healed_at_ = std::max(healed_at_, agenda_.now() + lasts);
    simulation_.hang_state_machine(id, lasts);
    if (!fails) return;
    doom(id);
    cluster_.quirk(id).fails_restore = true;
  });
}

// A start needs space mostly after another fault: for an empty disk, for a repair, or for a new incarnation.
void Nemesis::fill_before_start(NodeId id) {
  if (era_ != 0 || !settings_.has(Fault::no_space) || !cluster_.has_disks() || cluster_.is_up(id)) return;
  Random random = stream(settings_.seed, Purpose::full_start, id.value << 32 | cluster_.lives(id));
  if (!random.chance(500000)) return;
  count(Fault::no_space);
  full_.insert(id);
  simulation_.fill_disk(id, random.chance(500000) ? 0 : random.log_between(1, 32u << 10));
  later(random.log_between(std::chrono::milliseconds(50), std::chrono::seconds(3)), [this, id] { make_room(id); });
}

bool Nemesis::impair_for_good(NodeId id, Random& random) {
  std::vector<Fault> kinds{Fault::large_loss, Fault::hung_machine, Fault::small_volume};
  std::erase_if(kinds, [this](Fault kind) {
    return !settings_.has(kind) || (kind == Fault::small_volume && !cluster_.has_disks());
  });
  if (kinds.empty()) return false;
  revive(id);
  const Fault kind = kinds[random.below(kinds.size())];
  if (kind == Fault::large_loss) {
    lose_large_from(id, true);
  } else if (kind == Fault::hung_machine) {
    hang_for_good(id);
  } else {
    full_.insert(id);
    simulation_.fill_disk(id, random.log_between(1, 8u << 10));
  }
  return true;
}

void Nemesis::lose_large_from(NodeId id, bool is_losing) {
  for (const NodeId other : cluster_.ids()) simulation_.lose_large(id, other, is_losing);
}

void Nemesis::hang_for_good(NodeId id) {
  simulation_.hang_state_machine(id, std::chrono::seconds(1));
  later(std::chrono::milliseconds(900), [this, id] { hang_for_good(id); });
}

}  // namespace libraft::testkit
