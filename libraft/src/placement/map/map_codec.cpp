#include "placement/map/map_codec.hpp"

#include "codec/fields.hpp"
#include "placement/map/old_rules.hpp"

#include <algorithm>
#include <concepts>
#include <limits>
#include <string>
#include <utility>

namespace libraft::placement {
namespace {

using codec::MaybeConst;

constexpr std::uint8_t kCommandsFormat = 1;
constexpr std::size_t kAnyCount = std::numeric_limits<std::size_t>::max();
constexpr CodecLimits kMapLimits{.bytes_max = kAnyCount};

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

/// The fields of each value, for an Encoder or a Decoder.
template <class Io>
struct Grammar {
  void of(MaybeConst<bool> auto& flag) { io.boolean(flag); }
  void of(MaybeConst<std::uint64_t> auto& number) { io.varint(number); }
  void of(MaybeConst<NodeId, GroupId, LogIndex, Term> auto& number) { io.varint(number.value); }
  void of(MaybeConst<Incarnation> auto& founder) { io.fixed(founder.value); }
  void of(MaybeConst<std::string> auto& text) { io.text(text, kMapLimits.address_bytes_max); }
  void of(MaybeConst<HostEntry::State> auto& state) { io.choice(state, HostEntry::State::removed); }
  void of(MaybeConst<HostEntry::Health> auto& health) { io.choice(health, HostEntry::Health::silent); }
  void of(MaybeConst<GroupEntry::State> auto& state) { io.choice(state, GroupEntry::State::recovering); }
  void of(MaybeConst<std::vector<NodeId>> auto& hosts) { list(hosts, kAnyCount, 1); }
  void of(MaybeConst<std::vector<Incarnation>> auto& founders) { list(founders, kAnyCount, sizeof(Incarnation)); }
  void of(MaybeConst<std::vector<Peer>> auto& peers) { list(peers, kMapLimits.peers_max, 1); }
  void of(MaybeConst<Peer> auto& peer) { all(peer.id, peer.address); }
  void of(MaybeConst<ReplicaSet> auto& set) { all(set.voters, set.learners); }
  void of(MaybeConst<Branch> auto& branch) { all(branch.parent, branch.last.index, branch.last.term); }
  void of(MaybeConst<HostCondition> auto& condition) {
    of(condition.capacity_bytes);
    io.text(condition.problem, HostCondition::kProblemBytesMax);
    of(condition.has_handed_over);
  }

  // Commands.
  void of(MaybeConst<AddHost, ReportHost> auto& it) { all(it.host, it.address); }
  void of(MaybeConst<JoinHost> auto& it) { all(it.host, it.groups_max, it.zone); }
  void of(MaybeConst<DrainHost, ForgetHost> auto& it) { of(it.host); }
  void of(MaybeConst<WantGroup, SetFactor> auto& it) { all(it.group, it.factor); }
  void of(MaybeConst<PlaceGroup> auto& it) { all(it.group, it.leader, it.voters); }
  void of(MaybeConst<RestoreGroup> auto& it) {
    all(it.group, it.factor, it.host);
    io.fixed(it.source);
  }
  void of(MaybeConst<DeleteGroup, ForgetGroup> auto& it) { of(it.group); }
  void of(MaybeConst<MoveGroup> auto& it) { all(it.group, it.revision, it.leader, it.target); }
  void of(MaybeConst<ReportGroup> auto& it) {
    all(it.group, it.commit, it.revision, it.founder, it.voters, it.learners);
  }
  void of(MaybeConst<LeaveGroup> auto& it) { all(it.group, it.revision, it.host); }
  void of(MaybeConst<BeginRebalance> auto& /*it*/) {}
  void of(MaybeConst<EndRebalance> auto& it) { of(it.begun_at); }
  void of(MaybeConst<ReplaceGroup> auto& it) {
    all(it.group, it.host, it.factor, it.replaces, it.founder);
    io.fixed(it.source);
  }
  void of(MaybeConst<NoteRecovery> auto& it) { all(it.founder, it.parent, it.is_complete); }
  void of(MaybeConst<ReportCondition> auto& it) { all(it.host, it.condition); }
  void of(MaybeConst<NoteHealth> auto& it) { all(it.host, it.health, it.is_dead); }
  void of(MaybeConst<SetMaintenance> auto& it) { all(it.host, it.is_on); }
  void of(MaybeConst<ReportSize> auto& it) { all(it.group, it.bytes); }
  void of(MaybeConst<DeclineGroup> auto& it) { all(it.group, it.host, it.is_declined); }
  void of(MaybeConst<HoldLog> auto& it) { all(it.group, it.from); }
  void of(MaybeConst<ReleaseLeavers> auto& it) { all(it.group, it.revision); }
  void of(MaybeConst<CancelMoves> auto& it) { of(it.after); }
  void of(MaybeConst<ReportBranch> auto& it) { all(it.group, it.founder, it.branch); }
  void of(MaybeConst<JudgeVoter> auto& it) { all(it.group, it.revision, it.host, it.is_useless); }
  void of(MaybeConst<ReportLoading> auto& it) { all(it.host, it.is_loading); }
  void of(MaybeConst<NoteOutage> auto& it) { all(it.group, it.host, it.outage_ms); }

  // The map.
  void of(MaybeConst<HostEntry> auto& host) {
    all(host.address, host.zone, host.state, host.has_moved, host.is_moving, host.has_joined, host.groups_max);
  }
  void of(MaybeConst<GroupEntry> auto& group) {
    all(group.state, group.factor, group.leader, group.seen_at, group.revision, group.founder);
    io.fixed(group.source);
    all(group.members, group.leavers);
    if (io.presence(group.target)) of(*group.target);
  }
  /// Each format adds fields to all groups. So a decoder collects them in a `groups` of its own, whose entries can
  /// change.
  void snapshot(MapFormat format, MaybeConst<ClusterMap> auto& map, auto& groups) {
    all(map.rebalance, map.rebalanced, map.has_adopted);
    entries(map.hosts);
    entries(groups);
    if (format < MapFormat::lineage) return;
    all(map.lineage.founder, map.lineage.is_complete, map.lineage.ancestors);
    for (auto& [id, group] : groups) of(group.ancestors);
    if (format < MapFormat::conditions) return;
    of(map.cancelled);
    for (auto& [id, host] : map.hosts) all(host.condition, host.health, host.is_dead, host.is_in_maintenance);
    for (auto& [id, group] : groups)
      all(group.bytes, group.held_from, group.released_at, group.is_shrinking, group.decliners);
    if (format < MapFormat::branches) return;
    for (auto& [id, group] : groups) of(group.branch);
    if (format < MapFormat::verdicts) return;
    for (auto& [id, host] : map.hosts) of(host.is_loading);
    for (auto& [id, group] : groups) of(group.useless);
    range_fields(io, map.forgotten);
    if (format < MapFormat::outages) return;
    for (auto& [id, host] : map.hosts) of(host.outage_ms);
    for (auto& [id, group] : groups) entries(group.outages_ms);
  }

  void all(auto&... values) { (of(values), ...); }
  void list(auto& values, std::size_t count_max, std::size_t value_bytes_min) {
    for (auto& value : io.count(values, count_max, value_bytes_min)) of(value);
  }
  void entries(auto& values) {
    if constexpr (std::same_as<Io, codec::Encoder>) {
      for (const auto& [id, value] : io.count(values, kAnyCount, 1)) all(id, value);
    } else {
      for (std::size_t left = io.in.count("a count", kAnyCount, 1); left > 0 && !io.in.failed(); --left)
        of(values[{io.in.varint("an id")}]);
    }
  }

  Io& io;
};

template <std::size_t kPosition = 0>
void read_command(codec::Decoder& io, std::size_t kind, Command& command) {
  if constexpr (kPosition == std::variant_size_v<Command>) {
    io.in.fail(errc::unknown_kind, "an unknown kind of command");
  } else {
    kind == kPosition ? Grammar{io}.of(command.emplace<kPosition>()) : read_command<kPosition + 1>(io, kind, command);
  }
}

/// Only a map of the version 4 has outages. So a host that holds its versions writes what its previous release reads.
MapFormat format_of(const ClusterMap& map) {
  const bool has_outages =
      std::ranges::any_of(map.hosts, [](const auto& each) { return each.second.outage_ms != 0; }) ||
      std::any_of(map.groups.begin(), map.groups.end(),
                  [](const auto& each) { return !each.second.outages_ms.empty(); });
  return has_outages ? MapFormat::outages : MapFormat::verdicts;
}

}  // namespace

Bytes encode_commands(std::span<const Command> commands) {
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  io.out.byte(kCommandsFormat);
  for (const Command& command : io.count(commands, kAnyCount, 1)) {
    io.out.byte(static_cast<std::uint8_t>(command.index()));
    std::visit([&io](const auto& alternative) { Grammar{io}.of(alternative); }, command);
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
  const MapFormat format = format_of(map);
  io.out.byte(std::to_underlying(format));
  Grammar{io}.snapshot(format, map, map.groups);
  return Bytes(std::move(bytes));
}

Result<ClusterMap> decode_map(const Bytes& bytes) {
  codec::Reader in(bytes, kMapLimits, nullptr);
  codec::Decoder io{in};
  const MapFormat format{in.byte("the version")};
  if (format < MapFormat::first || format > MapFormat::outages) return errc::unsupported_version;
  ClusterMap map;
  std::map<GroupId, GroupEntry> groups;
  Grammar{io}.snapshot(format, map, groups);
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
