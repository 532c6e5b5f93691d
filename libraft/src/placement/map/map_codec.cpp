#include "placement/map/map_codec.hpp"

#include "codec/fields.hpp"
#include "placement/map/old_rules.hpp"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

namespace libraft::placement {
namespace {

using codec::MaybeConst;

constexpr std::uint8_t kCommandsFormat = 1;
constexpr std::size_t kAnyCount = std::numeric_limits<std::size_t>::max();
constexpr CodecLimits kMapLimits{.bytes_max = kAnyCount};

void map_fields(auto& io, MaybeConst<std::vector<NodeId>> auto& hosts) {
  for (auto& host : io.count(hosts, kAnyCount, 1)) io.varint(host.value);
}

void map_fields(auto& io, MaybeConst<std::vector<Incarnation>> auto& founders) {
  for (auto& founder : io.count(founders, kAnyCount, sizeof(Incarnation))) io.fixed(founder.value);
}

void map_fields(auto& io, MaybeConst<std::vector<Peer>> auto& peers) {
  for (auto& peer : io.count(peers, kMapLimits.peers_max, 1)) {
    io.varint(peer.id.value);
    io.text(peer.address, kMapLimits.address_bytes_max);
  }
}

void map_fields(auto& io, MaybeConst<ReplicaSet> auto& set) {
  map_fields(io, set.voters);
  map_fields(io, set.learners);
}

void map_fields(auto& io, MaybeConst<HostCondition> auto& condition) {
  io.varint(condition.capacity_bytes);
  io.text(condition.problem, HostCondition::kProblemBytesMax);
  io.boolean(condition.has_handed_over);
}

void map_fields(auto& io, MaybeConst<Branch> auto& branch) {
  io.fixed(branch.parent.value);
  io.varint(branch.last.index.value, branch.last.term.value);
}

// Commands.

void map_fields(auto& io, MaybeConst<AddHost> auto& command) {
  io.varint(command.host.value);
  io.text(command.address, kMapLimits.address_bytes_max);
}
void map_fields(auto& io, MaybeConst<ReportHost> auto& command) {
  io.varint(command.host.value);
  io.text(command.address, kMapLimits.address_bytes_max);
}
void map_fields(auto& io, MaybeConst<JoinHost> auto& command) {
  io.varint(command.host.value, command.groups_max);
  io.text(command.zone, kMapLimits.address_bytes_max);
}
void map_fields(auto& io, MaybeConst<DrainHost> auto& command) {
  io.varint(command.host.value);
}
void map_fields(auto& io, MaybeConst<ForgetHost> auto& command) {
  io.varint(command.host.value);
}
void map_fields(auto& io, MaybeConst<WantGroup> auto& command) {
  io.varint(command.group.value, command.factor);
}
void map_fields(auto& io, MaybeConst<PlaceGroup> auto& command) {
  io.varint(command.group.value, command.leader.value);
  map_fields(io, command.voters);
}
void map_fields(auto& io, MaybeConst<RestoreGroup> auto& command) {
  io.varint(command.group.value, command.factor, command.host.value);
  io.fixed(command.source);
}
void map_fields(auto& io, MaybeConst<DeleteGroup> auto& command) {
  io.varint(command.group.value);
}
void map_fields(auto& io, MaybeConst<MoveGroup> auto& command) {
  io.varint(command.group.value, command.revision.value, command.leader.value);
  map_fields(io, command.target);
}
void map_fields(auto& io, MaybeConst<ReportGroup> auto& command) {
  io.varint(command.group.value, command.commit.value, command.revision.value);
  io.fixed(command.founder.value);
  map_fields(io, command.voters);
  map_fields(io, command.learners);
}
void map_fields(auto& io, MaybeConst<LeaveGroup> auto& command) {
  io.varint(command.group.value, command.revision.value, command.host.value);
}
void map_fields(auto& /*io*/, MaybeConst<BeginRebalance> auto& /*command*/) {}
void map_fields(auto& io, MaybeConst<EndRebalance> auto& command) {
  io.varint(command.begun_at.value);
}
void map_fields(auto& io, MaybeConst<ReplaceGroup> auto& command) {
  io.varint(command.group.value, command.host.value, command.factor);
  io.fixed(command.replaces.value, command.founder.value, command.source);
}
void map_fields(auto& io, MaybeConst<NoteRecovery> auto& command) {
  io.fixed(command.founder.value, command.parent.value);
  io.boolean(command.is_complete);
}
void map_fields(auto& io, MaybeConst<ReportCondition> auto& command) {
  io.varint(command.host.value);
  map_fields(io, command.condition);
}
void map_fields(auto& io, MaybeConst<NoteHealth> auto& command) {
  io.varint(command.host.value);
  io.choice(command.health, HostEntry::Health::silent);
  io.boolean(command.is_dead);
}
void map_fields(auto& io, MaybeConst<SetMaintenance> auto& command) {
  io.varint(command.host.value);
  io.boolean(command.is_on);
}
void map_fields(auto& io, MaybeConst<ReportSize> auto& command) {
  io.varint(command.group.value, command.bytes);
}
void map_fields(auto& io, MaybeConst<SetFactor> auto& command) {
  io.varint(command.group.value, command.factor);
}
void map_fields(auto& io, MaybeConst<DeclineGroup> auto& command) {
  io.varint(command.group.value, command.host.value);
  io.boolean(command.is_declined);
}
void map_fields(auto& io, MaybeConst<HoldLog> auto& command) {
  io.varint(command.group.value, command.from.value);
}
void map_fields(auto& io, MaybeConst<ReleaseLeavers> auto& command) {
  io.varint(command.group.value, command.revision.value);
}
void map_fields(auto& io, MaybeConst<CancelMoves> auto& command) {
  io.varint(command.after.value);
}
void map_fields(auto& io, MaybeConst<ReportBranch> auto& command) {
  io.varint(command.group.value);
  io.fixed(command.founder.value);
  map_fields(io, command.branch);
}
void map_fields(auto& io, MaybeConst<JudgeVoter> auto& command) {
  io.varint(command.group.value, command.revision.value, command.host.value);
  io.boolean(command.is_useless);
}
void map_fields(auto& io, MaybeConst<ReportLoading> auto& command) {
  io.varint(command.host.value);
  io.boolean(command.is_loading);
}
void map_fields(auto& io, MaybeConst<ForgetGroup> auto& command) {
  io.varint(command.group.value);
}

template <std::size_t kPosition = 0>
void read_command(codec::Decoder& io, std::size_t kind, Command& command) {
  if constexpr (kPosition == std::variant_size_v<Command>) {
    io.in.fail(errc::unknown_kind, "an unknown kind of command");
  } else {
    kind == kPosition ? map_fields(io, command.emplace<kPosition>()) : read_command<kPosition + 1>(io, kind, command);
  }
}

// The map.

void map_fields(auto& io, MaybeConst<HostEntry> auto& host) {
  io.text(host.address, kMapLimits.address_bytes_max);
  io.text(host.zone, kMapLimits.address_bytes_max);
  io.choice(host.state, HostEntry::State::removed);
  io.boolean(host.has_moved, host.is_moving, host.has_joined);
  io.varint(host.groups_max);
}

void map_fields(auto& io, MaybeConst<GroupEntry> auto& group) {
  io.choice(group.state, GroupEntry::State::recovering);
  io.varint(group.factor, group.leader.value, group.seen_at.value, group.revision.value);
  io.fixed(group.founder.value, group.source);
  map_fields(io, group.members);
  map_fields(io, group.leavers);
  if (io.presence(group.target)) map_fields(io, *group.target);
}

void entries(codec::Encoder& io, const auto& all) {
  for (const auto& [id, entry] : io.count(all, kAnyCount, 1)) {
    io.varint(id.value);
    map_fields(io, entry);
  }
}

template <class Id, class Value>
void entries(codec::Decoder& io, std::map<Id, Value>& all) {
  for (std::size_t left = io.in.count("a count", kAnyCount, 1); left > 0 && !io.in.failed(); --left) {
    map_fields(io, all[Id{io.in.varint("an id")}]);
  }
}

/// Each format adds fields to all groups. So a decoder collects them in a `groups` of its own, whose entries can
/// change.
void first_fields(auto& io, MaybeConst<ClusterMap> auto& map, auto& groups) {
  io.varint(map.rebalance.value, map.rebalanced.value);
  io.boolean(map.has_adopted);
  entries(io, map.hosts);
  entries(io, groups);
}

void lineage_fields(auto& io, MaybeConst<ClusterMap> auto& map, auto& groups) {
  io.fixed(map.lineage.founder.value);
  io.boolean(map.lineage.is_complete);
  map_fields(io, map.lineage.ancestors);
  for (auto& [id, group] : groups) map_fields(io, group.ancestors);
}

void condition_fields(auto& io, MaybeConst<ClusterMap> auto& map, auto& groups) {
  io.varint(map.cancelled.value);
  for (auto& [id, host] : map.hosts) {
    map_fields(io, host.condition);
    io.choice(host.health, HostEntry::Health::silent);
    io.boolean(host.is_dead, host.is_in_maintenance);
  }
  for (auto& [id, group] : groups) {
    io.varint(group.bytes, group.held_from.value, group.released_at.value);
    io.boolean(group.is_shrinking);
    map_fields(io, group.decliners);
  }
}

/// Each range has its distance from the end of the last one, and its length minus one.
void range_fields(codec::Encoder& io, const GroupRanges& all) {
  std::uint64_t end = 0;
  for (const auto& [first, last] : io.count(all.ranges(), kAnyCount, 2)) {
    const std::uint64_t distance = first.value - std::exchange(end, last.value);
    const std::uint64_t more = last.value - first.value;
    io.varint(distance, more);
  }
}

void range_fields(codec::Decoder& io, GroupRanges& all) {
  std::uint64_t end = 0;
  for (std::size_t left = io.in.count("a count", kAnyCount, 2); left > 0 && !io.in.failed(); --left) {
    const std::uint64_t first = end + io.in.varint("a distance");
    const std::uint64_t last = first + io.in.varint("a length");
    if (first < std::exchange(end, last) || last < first)
      return io.in.fail(errc::malformed, "a range that ends too high");
    all.add({first}, {last});
  }
}

void verdict_fields(auto& io, MaybeConst<ClusterMap> auto& map, auto& groups) {
  for (auto& [id, host] : map.hosts) io.boolean(host.is_loading);
  for (auto& [id, group] : groups) map_fields(io, group.useless);
  range_fields(io, map.forgotten);
}

void fields_of_format(auto& io, MapFormat format, MaybeConst<ClusterMap> auto& map, auto& groups) {
  first_fields(io, map, groups);
  if (format >= MapFormat::lineage) lineage_fields(io, map, groups);
  if (format >= MapFormat::conditions) condition_fields(io, map, groups);
  if (format >= MapFormat::branches) {
    for (auto& [id, group] : groups) map_fields(io, group.branch);
  }
  if (format >= MapFormat::verdicts) verdict_fields(io, map, groups);
}

}  // namespace

Bytes encode_commands(std::span<const Command> commands) {
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  io.out.byte(kCommandsFormat);
  for (const Command& command : io.count(commands, kAnyCount, 1)) {
    io.out.byte(static_cast<std::uint8_t>(command.index()));
    std::visit([&io](const auto& alternative) { map_fields(io, alternative); }, command);
  }
  return Bytes(std::move(bytes));
}

Result<std::vector<Command>> decode_commands(const Bytes& bytes) {
  codec::Reader in(bytes, kMapLimits, nullptr);
  codec::Decoder io{in};
  if (in.byte("the version") != kCommandsFormat) return errc::unsupported_version;
  std::vector<Command> commands;
  for (Command& command : io.count(commands, kAnyCount, 1)) read_command(io, in.byte("the kind"), command);
  in.finish();
  if (in.failed()) return in.error();
  return commands;
}

Bytes encode_map(const ClusterMap& map) {
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  io.out.byte(std::to_underlying(MapFormat::verdicts));
  fields_of_format(io, MapFormat::verdicts, map, map.groups);
  return Bytes(std::move(bytes));
}

Result<ClusterMap> decode_map(const Bytes& bytes) {
  codec::Reader in(bytes, kMapLimits, nullptr);
  codec::Decoder io{in};
  const MapFormat format{in.byte("the version")};
  if (format < MapFormat::first || format > MapFormat::verdicts) return errc::unsupported_version;
  ClusterMap map;
  std::map<GroupId, GroupEntry> groups;
  fields_of_format(io, format, map, groups);
  in.finish();
  if (in.failed()) return in.error();
  for (auto& [id, group] : groups) map.groups.put(id, std::move(group));
  return map;
}

Bytes encode_ranges(const GroupRanges& groups) {
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  range_fields(io, groups);
  return Bytes(std::move(bytes));
}

Result<GroupRanges> decode_ranges(const Bytes& bytes) {
  codec::Reader in(bytes, kMapLimits, nullptr);
  codec::Decoder io{in};
  GroupRanges groups;
  range_fields(io, groups);
  in.finish();
  if (in.failed()) return in.error();
  return groups;
}

}  // namespace libraft::placement
