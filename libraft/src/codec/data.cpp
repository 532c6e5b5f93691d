#include "codec/data.hpp"

#include "codec/old_versions.hpp"

#include <limits>
#include <string>
#include <utility>
#include <vector>

namespace libraft::codec {
namespace {

constexpr std::size_t kNoLimit = std::numeric_limits<std::size_t>::max();  // bounded by the input itself
constexpr std::size_t kEntryBytesMin = 4;                                  // kind, index, term, length
constexpr std::size_t kPeerBytesMin = 17;                                  // id, length, incarnation

void write_peers(Writer& out, const std::vector<Peer>& peers) {
  out.varint(peers.size());
  for (const Peer& peer : peers) {
    out.fixed(peer.id.value);
    out.text(peer.address);
    out.fixed(peer.incarnation.value);
  }
}

std::vector<Peer> read_peers(Reader& in, std::string_view what) {
  const bool has_incarnations = in.version() != kFirstVersion;
  const std::size_t bytes_min = kPeerBytesMin - (has_incarnations ? 0 : sizeof(Incarnation::value));
  const std::size_t count = in.count(what, in.limits().peers_max, bytes_min);
  std::vector<Peer> peers;
  peers.reserve(count);
  while (peers.size() < count && !in.failed()) {
    const NodeId id{in.fixed("the id of a peer")};
    std::string address(in.bytes("the address of a peer", in.limits().address_bytes_max).view());
    peers.push_back(
        {id, std::move(address), Incarnation{has_incarnations ? in.fixed("the incarnation of a peer") : 0}});
  }
  return peers;
}

void write_ids(Writer& out, const std::vector<NodeId>& ids) {
  out.varint(ids.size());
  for (const NodeId id : ids) out.fixed(id.value);
}

std::vector<NodeId> read_ids(Reader& in, std::string_view what) {
  std::vector<NodeId> ids(in.count(what, in.limits().peers_max, sizeof(NodeId::value)));
  for (NodeId& id : ids) id.value = in.fixed("the id of a node");
  return ids;
}

// The optional parts of a configuration.
constexpr std::uint8_t kHasGoal = 1;
constexpr std::uint8_t kHasAttributes = 2;

std::uint8_t read_parts(Reader& in) {
  if (in.version() < kAttributesVersion) return in.boolean("the presence of a goal") ? kHasGoal : 0;
  const std::size_t start = in.at();
  const std::uint8_t parts = in.byte("the parts of a configuration");
  if (parts > (kHasGoal | kHasAttributes)) in.fail(errc::malformed, "an unknown part of a configuration", start);
  return parts;
}

void write_attributes(Writer& out, const std::vector<MemberAttributes>& attributes) {
  out.varint(attributes.size());
  for (const MemberAttributes& member : attributes) {
    out.fixed(member.id.value);
    out.varint(member.priority);
    out.text(member.metadata);
  }
}

std::vector<MemberAttributes> read_attributes(Reader& in) {
  constexpr std::size_t kBytesMin = 10;  // id, priority, length
  const std::size_t start = in.at();
  std::vector<MemberAttributes> attributes(in.count("the number of attributes", in.limits().peers_max, kBytesMin));
  if (attributes.empty()) in.fail(errc::malformed, "an empty list of attributes", start);
  for (MemberAttributes& member : attributes) {
    member.id.value = in.fixed("the id of a node");
    const std::uint64_t priority = in.varint("a priority");
    member.priority = static_cast<std::uint32_t>(priority);
    if (member.priority != priority) in.fail(errc::malformed, "a priority with more than 32 bits");
    member.metadata = in.bytes("the metadata of a member", MemberAttributes::kMetadataBytesMax).view();
  }
  return attributes;
}

}  // namespace

void write(Writer& out, const Routing& route) {
  out.fixed(route.cluster.value);
  out.varint(route.group.value);
  out.fixed(route.from.value);
  out.fixed(route.to.value);
  out.fixed(route.from_incarnation.value);
  out.fixed(route.to_incarnation.value);
  out.fixed(route.founder.value);
}

Routing read_routing(Reader& in) {
  Routing route;
  route.cluster = ClusterId{in.fixed("the cluster")};
  route.group = GroupId{in.varint("the group")};
  route.from = NodeId{in.fixed("the sender")};
  route.to = NodeId{in.fixed("the receiver")};
  route.from_incarnation = Incarnation{in.fixed("the sender's incarnation")};
  route.to_incarnation = Incarnation{in.fixed("the receiver's incarnation")};
  route.founder = Incarnation{in.fixed("the bootstrap id")};
  return route;
}

void write(Writer& out, const LogId& id) {
  out.varint(id.index.value);
  out.varint(id.term.value);
}

LogId read_log_id(Reader& in) {
  const LogIndex index{in.varint("an index")};
  return {index, Term{in.varint("a term")}};
}

void write_head(Writer& out, const Entry& entry) {
  out.byte(static_cast<std::uint8_t>(entry.kind));
  write(out, entry.id);
  out.varint(entry.data.size());
}

void write(Writer& out, const Entry& entry) {
  write_head(out, entry);
  out.bytes(entry.data.view());
}

Entry read_entry(Reader& in) {
  const std::size_t start = in.at();
  const std::uint8_t number = in.byte("the kind of an entry");
  const auto kind = static_cast<EntryKind>(number);
  if (kind != EntryKind::noop && kind != EntryKind::command && kind != EntryKind::configuration) {
    in.fail(errc::unknown_kind, "unknown kind of entry " + std::to_string(number), start);
  }
  const LogId id = read_log_id(in);
  return {id, kind, in.bytes("the data of an entry", kNoLimit)};
}

void write(Writer& out, const Entries& entries) {
  out.varint(entries.size());
  for (const Entry& entry : entries) write(out, entry);
}

Entries read_entries(Reader& in) {
  const std::size_t count = in.count("the number of entries", in.limits().entries_max, kEntryBytesMin);
  std::vector<Entry> entries;
  entries.reserve(count);
  while (entries.size() < count && !in.failed()) {
    const std::size_t start = in.at();
    entries.push_back(read_entry(in));
    if (entries.size() == 1) continue;
    const LogIndex before = entries[entries.size() - 2].id.index;
    const LogIndex index = entries.back().id.index;
    if (index.value == 0 || previous(index) != before) {
      in.fail(errc::malformed, "an entry that does not follow the one before it", start);
    }
  }
  return entries.empty() || in.failed() ? Entries{} : Entries(std::move(entries));
}

void write(Writer& out, const Configuration& configuration) {
  write_peers(out, configuration.voters);
  write_peers(out, configuration.outgoing_voters);
  write_peers(out, configuration.learners);
  const bool has_attributes = !configuration.attributes.empty() && configuration.versions.cluster >= kAttributesVersion;
  out.byte(static_cast<std::uint8_t>((configuration.goal ? kHasGoal : 0) | (has_attributes ? kHasAttributes : 0)));
  if (configuration.goal) {
    write_peers(out, configuration.goal->voters);
    write_peers(out, configuration.goal->learners);
  }
  out.fixed(configuration.founder.value);
  if (configuration.versions.cluster == kCodecVersion) return;
  out.varint(configuration.versions.state_machine);
  write_ids(out, configuration.addresses.unmoved);
  write_ids(out, configuration.addresses.moved);
  if (configuration.goal && configuration.versions.cluster >= kAttributesVersion) write_ids(out, configuration.joiners);
  if (has_attributes) write_attributes(out, configuration.attributes);
}

Configuration read_configuration(Reader& in) {
  Configuration configuration;
  configuration.voters = read_peers(in, "the number of voters");
  configuration.outgoing_voters = read_peers(in, "the number of outgoing voters");
  configuration.learners = read_peers(in, "the number of learners");
  if (in.version() == kFirstVersion) return configuration;
  const std::uint8_t parts = read_parts(in);
  if ((parts & kHasGoal) != 0) {
    configuration.goal.emplace();
    configuration.goal->voters = read_peers(in, "the number of voters in the goal");
    configuration.goal->learners = read_peers(in, "the number of learners in the goal");
  }
  configuration.founder = Incarnation{in.fixed("the bootstrap id")};
  if (in.version() == kCodecVersion) return configuration;
  const std::size_t start = in.at();
  const std::uint64_t state_machine = in.varint("the version of the state machine");
  if (state_machine > std::numeric_limits<std::uint32_t>::max()) {
    in.fail(errc::malformed, "a version of the state machine with more than 32 bits", start);
  }
  configuration.versions = {in.version(), static_cast<std::uint32_t>(state_machine)};
  configuration.addresses.unmoved = read_ids(in, "the number of unmoved members");
  configuration.addresses.moved = read_ids(in, "the number of moved nodes");
  if (configuration.goal && in.version() >= kAttributesVersion) {
    configuration.joiners = read_ids(in, "the number of joiners");
  }
  if ((parts & kHasAttributes) != 0) configuration.attributes = read_attributes(in);
  return configuration;
}

void write(Writer& out, const SnapshotMeta& meta) {
  write(out, meta.last);
  write(out, meta.configuration.at);
  write(out, meta.configuration.value);
  out.varint(meta.size);
  for (const std::uint64_t half : meta.digest) out.fixed(half);
}

SnapshotMeta read_snapshot_meta(Reader& in) {
  SnapshotMeta meta;
  meta.last = read_log_id(in);
  meta.configuration.at = read_log_id(in);
  meta.configuration.value = read_configuration(in);
  meta.size = in.varint("the size of a snapshot");
  for (std::uint64_t& half : meta.digest) half = in.fixed("the digest of a snapshot");
  return meta;
}

}  // namespace libraft::codec
