#include "placement/map/map_codec.hpp"

#include "codec/fields.hpp"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

namespace libraft::placement {
namespace {

using codec::MaybeConst;

constexpr std::uint8_t kMapVersion = 1;
/// Of a snapshot with ancestors. Others keep version 1, which release 0.11.0 reads.
constexpr std::uint8_t kLineageVersion = 2;
/// Of a snapshot with any effect of the commands of kConditionsPlacementVersion.
constexpr std::uint8_t kConditionsVersion = 3;
/// Of a snapshot with a Branch.
constexpr std::uint8_t kBranchesVersion = 4;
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

template <class Id, class Value>
void entries(codec::Encoder& io, const std::map<Id, Value>& all) {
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

void map_fields(auto& io, MaybeConst<ClusterMap> auto& map) {
  io.varint(map.rebalance.value, map.rebalanced.value);
  io.boolean(map.has_adopted);
  entries(io, map.hosts);
  entries(io, map.groups);
}

void lineage_fields(auto& io, MaybeConst<ClusterMap> auto& map) {
  io.fixed(map.lineage.founder.value);
  io.boolean(map.lineage.is_complete);
  map_fields(io, map.lineage.ancestors);
  for (auto& [id, group] : map.groups) map_fields(io, group.ancestors);
}

void condition_fields(auto& io, MaybeConst<ClusterMap> auto& map) {
  io.varint(map.cancelled.value);
  for (auto& [id, host] : map.hosts) {
    map_fields(io, host.condition);
    io.choice(host.health, HostEntry::Health::silent);
    io.boolean(host.is_dead, host.is_in_maintenance);
  }
  for (auto& [id, group] : map.groups) {
    io.varint(group.bytes, group.held_from.value, group.released_at.value);
    io.boolean(group.is_shrinking);
    map_fields(io, group.decliners);
  }
}

void branch_fields(auto& io, MaybeConst<ClusterMap> auto& map) {
  for (auto& [id, group] : map.groups) map_fields(io, group.branch);
}

bool has_lineage(const ClusterMap& map) {
  const auto has_ancestors = [](const auto& each) { return !each.second.ancestors.empty(); };
  return map.lineage != Lineage{} || std::any_of(map.groups.begin(), map.groups.end(), has_ancestors);
}

}  // namespace

Bytes encode_commands(std::span<const Command> commands) {
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  io.out.byte(kMapVersion);
  for (const Command& command : io.count(commands, kAnyCount, 1)) {
    io.out.byte(static_cast<std::uint8_t>(command.index()));
    std::visit([&io](const auto& alternative) { map_fields(io, alternative); }, command);
  }
  return Bytes(std::move(bytes));
}

Result<std::vector<Command>> decode_commands(const Bytes& bytes) {
  codec::Reader in(bytes, kMapLimits, nullptr);
  codec::Decoder io{in};
  if (in.byte("the version") != kMapVersion) return errc::unsupported_version;
  std::vector<Command> commands;
  for (Command& command : io.count(commands, kAnyCount, 1)) read_command(io, in.byte("the kind"), command);
  in.finish();
  if (in.failed()) return in.error();
  return commands;
}

Bytes encode_map(const ClusterMap& map) {
  std::string conditions;
  codec::Encoder of_conditions{codec::Writer(conditions)};
  condition_fields(of_conditions, map);
  std::uint8_t version = has_lineage(map) ? kLineageVersion : kMapVersion;
  if (conditions.find_first_not_of('\0') != std::string::npos) version = kConditionsVersion;  // each default is zero
  const auto has_branch = [](const auto& each) { return each.second.branch != Branch{}; };
  if (std::any_of(map.groups.begin(), map.groups.end(), has_branch)) version = kBranchesVersion;
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  io.out.byte(version);
  map_fields(io, map);
  if (version >= kLineageVersion) lineage_fields(io, map);
  if (version >= kConditionsVersion) condition_fields(io, map);
  if (version >= kBranchesVersion) branch_fields(io, map);
  return Bytes(std::move(bytes));
}

Result<ClusterMap> decode_map(const Bytes& bytes) {
  codec::Reader in(bytes, kMapLimits, nullptr);
  codec::Decoder io{in};
  const std::uint8_t version = in.byte("the version");
  if (version < kMapVersion || version > kBranchesVersion) return errc::unsupported_version;
  ClusterMap map;
  map_fields(io, map);
  if (version >= kLineageVersion) lineage_fields(io, map);
  if (version >= kConditionsVersion) condition_fields(io, map);
  if (version >= kBranchesVersion) branch_fields(io, map);
  in.finish();
  if (in.failed()) return in.error();
  return map;
}

}  // namespace libraft::placement
