// The faults of Nemesis that destroy stored data. Nothing here repairs them: the nodes must do that.
#include "run/nemesis.hpp"

#include <libraft/status.hpp>

#include <algorithm>
#include <array>

namespace libraft::testkit {
namespace {

/// `before` is the last entry before the last write.
Corruption draw_lost_tail(const FaultFileSystem& disk, const DiskRange& before, Random& random) {
  const std::string contents = disk.contents(before.path).value_or("");
  const std::uint64_t end = before.offset + before.size;
  const std::uint64_t kind = random.below(4);
  if (kind < 3 && end < contents.size()) {
    const std::uint64_t behind = std::min<std::uint64_t>(end + random.below(48), contents.size() - 1);
    if (kind == 0) return flipped_bit(before.path, contents, behind, random);
    return zeros_at(before.path, contents, kind == 1 ? end : before.offset - before.offset % 512, contents.size());
  }
  // The newest segment has the greatest name among its siblings.
  std::string newest = before.path;
  for (const std::string& path : disk.paths()) {
    const bool is_sibling = path.size() == newest.size() && kind_of_file(path) == kind_of_file(newest);
    if (is_sibling) newest = std::max(newest, path);
  }
  return {Corruption::Kind::removal, newest};
}

}  // namespace

void Nemesis::strike_data(const FaultEvent& event, const Target& target, NodeId node) {
  if (event.fault == Fault::rot) return rot(event, target, node);
  if (!cluster_.is_running(node)) return;
  switch (event.fault) {
    case Fault::lost_tail:
      return lose_tail(node, event);
    case Fault::garbled_sector:  // on_crashed() garbles
      simulation_.crash_after_file_call(node, FileCall::write_at, 1);
      in_write_[node] = event.lasts;
      return doom(node);
    case Fault::snapshot_rot:
      return rot_snapshot(target.other, event);
    case Fault::old_copy:
      if (target.is_incoming) {
        stop_for(node, event.lasts / 4);
      } else {
        crash_for(node, event.lasts / 4);
      }
      return later(event.lasts / 5, [this, node, event] {
        if (const auto backup = limits_.back_up(node)) restore_later(node, event, *backup, 5);
      });
    case Fault::deleted_folder:
      // A node that is still starting would just format the empty folder.
      if (simulation_.status(node).state != NodeState::running || !limits_.can_lose_disk(node)) return;
      count(event.fault);
      doom(node);
      simulation_.delete_folder(node);
      return;
    default:
      return swap_disk(node, event, target.count);
  }
}

bool Nemesis::corrupt(NodeId id, Fault fault, const std::vector<Corruption>& corruptions) {
  const bool is_harmless = corruptions.size() == 1 && corruptions.front().is_harmless;
  if (!is_harmless && !limits_.can_corrupt(id, corruptions)) return false;
  count(fault);
  for (const Corruption& each : corruptions) {
    // The node may notice the removal before the damage.
    if (each.kind == Corruption::Kind::removal && cluster_.is_up(id)) doom(id);
    corrupt_file(simulation_, id, each);
  }
  return true;
}

// A node that has forgotten votes or entries is most dangerous while the leader is down.
void Nemesis::ambush(const FaultEvent& event) {
  if ((event.draw >> 40) % 4 == 0) return;
  later(event.lasts * 9 / 10,
        [this, draw = event.draw, lasts = event.lasts] { crash_for(node_or_leader({}, draw), 2 * lasts); });
}

// Parts of files.

bool Nemesis::flip_in(NodeId id, Fault fault, DiskPart part, Random& random) {
  const FaultFileSystem& disk = *simulation_.disk(id);
  const auto range = service_.storage.find ? service_.storage.find(disk, id, part) : std::nullopt;
  const auto contents = range ? disk.contents(range->path) : std::nullopt;
  if (!contents || range->size == 0 || range->offset + range->size > contents->size()) return false;
  return corrupt(id, fault, {flipped_bit(range->path, *contents, range->offset + random.below(range->size), random)});
}

// The node notices a flipped bit at its next start at the latest, so it is restarted.
void Nemesis::flip(NodeId id, const FaultEvent& event) {
  constexpr std::array kParts{DiskPart::hard_state, DiskPart::log_middle, DiskPart::log_tail, DiskPart::snapshot};
  const DiskPart part = kParts[(event.draw >> 40) % kParts.size()];
  if (cluster_.can_salvage()) {
    Random random(event.draw, 0);
    if (!flip_in(id, event.fault, part, random)) return;
  } else {
    if (!simulation_.damage(id, part)) return;
    count(event.fault);
    doom(id);
  }
  later(event.lasts / 2, [this, id, down = event.lasts / 2] { crash_for(id, down); });
}

void Nemesis::rot(const FaultEvent& event, const Target& target, NodeId node) {
  std::vector<NodeId> victims;
  for (const NodeId id : cluster_.ids()) {
    const bool is_in_group =
        target.count > 2 && target.group != 0 ? (target.group >> (id.value - 1) & 1) != 0 : id == node;
    if (target.count > 4 || is_in_group) victims.push_back(id);
  }
  const std::uint64_t state = (event.draw >> 44) % 3;
  for (const NodeId id : victims) {
    if (state == 1 && cluster_.is_running(id)) stop_for(id, event.lasts);
    if (state == 2) crash_for(id, event.lasts);
  }
  later(event.lasts * 4 / 5, [this, victims, draw = event.draw] {
    for (const NodeId id : victims) {
      Random random(draw, id.value);
      do {
        corrupt(id, Fault::rot, draw_rot(*simulation_.disk(id), simulation_.disk(id)->paths(), false, random));
      } while (random.chance(300000));
    }
  });
}

// Another follower misses the last entries, so that the damaged node may decide the next election.
void Nemesis::lose_tail(NodeId id, const FaultEvent& event) {
  const NodeId behind = target_of(event, cluster_.ids().size()).other;
  const auto cut_off = [this](NodeId node, Duration duration) {
    for (const NodeId other : cluster_.ids()) {
      if (other != node) cut_for({{node, other}, {other, node}}, duration);
    }
  };
  if (behind != id) cut_off(behind, event.lasts);
  const bool is_idle = (event.draw >> 44) % 3 == 0;
  later(event.lasts / 4, [=, this] {
    if (is_idle) return cut_off(id, event.lasts * 3 / 4);
    if (cluster_.is_running(id)) stop_for(id, event.lasts * 3 / 4);
  });
  later(event.lasts * 4 / 5, [=, this] {
    if (is_idle) crash_for(id, event.lasts / 5);
    const FaultFileSystem& disk = *simulation_.disk(id);
    const auto before = service_.storage.find ? service_.storage.find(disk, id, DiskPart::log_tail) : std::nullopt;
    Random random(event.draw, 0);
    if (before) corrupt(id, event.fault, {draw_lost_tail(disk, *before, random)});
  });
  ambush(event);
}

bool Nemesis::can_garble() const {
  return cluster_.can_salvage() || (cluster_.has_disks() && service_.storage.survives_garbled_sectors);
}

// In a packed log, the sector may also hold records that were acknowledged long ago. An aligned log has no such excuse.
void Nemesis::garble(NodeId id) {
  const bool is_harmless = limits_.must_survive_garbling(id);
  if (cluster_.is_up(id) || (!is_harmless && !cluster_.can_salvage())) return;  // nothing would repair the damage
  Random random(settings_.seed, id.value << 32 | cluster_.lives(id));
  if (const auto garbled = draw_garbling(disk_of(simulation_, id), is_harmless, random))
    corrupt(id, Fault::garbled_sector, {*garbled});
}

void Nemesis::rot_snapshot(NodeId follower, const FaultEvent& event) {
  if (follower != simulation_.leader()) crash_for(follower, event.lasts);
  later(event.lasts * 3 / 4, [this, event] { caretaker_.take_snapshot(node_or_leader({}, event.draw), event.lasts); });
  later(event.lasts * 19 / 20, [this, event] {
    Random random(event.draw, 0);
    flip_in(node_or_leader({}, event.draw), event.fault, DiskPart::snapshot, random);
  });
}

// Whole disks.

void Nemesis::lose_entries(NodeId id, Duration down) {
  crash_for(id, down);
  if (simulation_.lose_entries(id)) count(Fault::lost_entries);
}

void Nemesis::lose_disk(NodeId id, const FaultEvent& event) {
  const bool is_told = (event.draw >> 44) % 4 == 0;
  if (!limits_.can_lose_disk(id)) return;
  crash_for(id, event.lasts);
  if (!simulation_.replace_disk(id)) return;
  if (is_told) cluster_.tell(id, true);
  count(Fault::lost_disk);
  ambush(event);
}

// The other members need some time to see the later start.
void Nemesis::restore_later(NodeId id, const FaultEvent& event, const Backup& backup, int attempts) {
  later(event.lasts / 2, [=, this] {
    if (!cluster_.is_up(id) || !limits_.can_restore(id, backup)) {
      if (attempts > 1) restore_later(id, event, backup, attempts - 1);
      return;
    }
    crash_for(id, event.lasts);
    if (simulation_.restore_disk(id, backup.image)) {
      if (backup.state) simulation_.state_machine_disk(id).restore(*backup.state);
      count(Fault::old_copy);
    }
    ambush(event);
  });
}

// The node is down only for a moment, so messages of both incarnations are in flight together.
void Nemesis::swap_disk(NodeId id, const FaultEvent& event, std::uint64_t times) {
  if (cluster_.is_up(id) && limits_.can_swap_disk(id)) {
    crash_for(id, std::chrono::milliseconds(1));
    if (simulation_.swap_disk(id)) count(Fault::swapped_disk);
  }
  if (times > 1) later(event.lasts, [=, this] { swap_disk(id, event, times - 1); });
}

}  // namespace libraft::testkit
