#include "schema/entry_json.hpp"

#include "codec/old_versions.hpp"
#include "json/hex.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <limits>
#include <string>
#include <utility>
#include <vector>

namespace libraft::readable {
namespace {

constexpr std::string_view kConfiguration = "configuration";

std::string_view name_of(EntryKind kind) {
  switch (kind) {
    case EntryKind::noop:
      return "noop";
    case EntryKind::command:
      return "command";
    case EntryKind::configuration:
      return "configuration";
  }
  return {};
}

void write_peers(json::Writer& to, std::string_view member, const std::vector<Peer>& peers, const NodeNames& names) {
  to.key(member).begin_array();
  for (const Peer& peer : peers) {
    to.begin_object().member("name", names.name(peer.id)).member("id", to_hex(peer.id.value));
    to.bytes("address", peer.address).member("incarnation", to_hex(peer.incarnation.value)).end_object();
  }
  to.end_array();
}

/// Applies the limits of the codec, because entries contain configurations in its encoding.
std::vector<Peer> read_peers(json::Fields& from, std::string_view member, NodeNames* names) {
  constexpr CodecLimits kLimits;
  const json::Array& elements = from.array(member);
  if (elements.size() > kLimits.peers_max) from.fail(member, "has too many elements");
  std::vector<Peer> peers;
  for (std::size_t i = 0; i < elements.size() && from.ok(); ++i) {
    json::Fields element = from.element(member, elements, i);
    Peer peer{read_node(element, "id", "name", names), element.bytes("address"), {element.hex("incarnation")}};
    if (peer.address.size() > kLimits.address_bytes_max) element.fail("address", "is too long");
    peers.push_back(std::move(peer));
  }
  return peers;
}

void write_ids(json::Writer& to, std::string_view member, const std::vector<NodeId>& ids) {
  to.key(member).begin_array();
  for (const NodeId id : ids) to.string(to_hex(id.value));
  to.end_array();
}

std::vector<NodeId> read_ids(json::Fields& from, std::string_view member) {
  const json::Array& elements = from.array(member);
  if (elements.size() > CodecLimits{}.peers_max) from.fail(member, "has too many elements");
  std::vector<NodeId> ids;
  for (std::size_t i = 0; i < elements.size() && from.ok(); ++i) {
    const std::string* const text = elements[i].string();
    const auto id = text == nullptr ? std::nullopt : from_hex(*text);
    if (!id) from.fail(member, "has an element that is not a text of 16 hexadecimal digits");
    ids.push_back({id.value_or(0)});
  }
  return ids;
}

void write_attributes(json::Writer& to, const std::vector<MemberAttributes>& attributes) {
  to.key("attributes").begin_array();
  for (const MemberAttributes& member : attributes) {
    to.begin_object().member("id", to_hex(member.id.value)).member("priority", member.priority);
    to.bytes("metadata", member.metadata).end_object();
  }
  to.end_array();
}

std::vector<MemberAttributes> read_attributes(json::Fields& from) {
  const json::Array& elements = from.array("attributes");
  if (elements.size() > CodecLimits{}.peers_max) from.fail("attributes", "has too many elements");
  std::vector<MemberAttributes> attributes;
  for (std::size_t i = 0; i < elements.size() && from.ok(); ++i) {
    json::Fields element = from.element("attributes", elements, i);
    const std::uint64_t priority = element.u64("priority");
    MemberAttributes member{{element.hex("id")}, static_cast<std::uint32_t>(priority), element.bytes("metadata")};
    if (member.priority != priority) element.fail("priority", "is too large");
    if (member.metadata.size() > MemberAttributes::kMetadataBytesMax) element.fail("metadata", "is too long");
    attributes.push_back(std::move(member));
  }
  return attributes;
}

Versions read_versions(json::Fields& from) {
  const std::uint64_t cluster = from.u64("clusterVersion");
  const std::uint64_t state_machine = from.u64("stateMachineVersion");
  if (cluster <= kUnsetClusterVersion || cluster > kNewestClusterVersion) from.fail("clusterVersion", "is unknown");
  if (state_machine > std::numeric_limits<std::uint32_t>::max()) from.fail("stateMachineVersion", "is too large");
  if (!from.ok()) return {};
  return {static_cast<std::uint32_t>(cluster), static_cast<std::uint32_t>(state_machine)};
}

void write_members(json::Writer& to, const Configuration& configuration, const NodeNames& names) {
  write_peers(to, "voters", configuration.voters, names);
  write_peers(to, "outgoingVoters", configuration.outgoing_voters, names);
  write_peers(to, "learners", configuration.learners, names);
  if (configuration.goal) {
    to.key("goal").begin_object();
    write_peers(to, "voters", configuration.goal->voters, names);
    write_peers(to, "learners", configuration.goal->learners, names);
    to.end_object();
  }
  to.member("founder", to_hex(configuration.founder.value));
  if (configuration.versions.cluster == kUnsetClusterVersion) return;
  to.member("clusterVersion", std::uint64_t{configuration.versions.cluster});
  to.member("stateMachineVersion", std::uint64_t{configuration.versions.state_machine});
  write_ids(to, "unmoved", configuration.addresses.unmoved);
  write_ids(to, "moved", configuration.addresses.moved);
  if (!configuration.joiners.empty()) write_ids(to, "joiners", configuration.joiners);
  if (!configuration.attributes.empty()) write_attributes(to, configuration.attributes);
}

Configuration read_members(json::Fields& from, NodeNames* names) {
  Configuration configuration;
  configuration.voters = read_peers(from, "voters", names);
  configuration.outgoing_voters = read_peers(from, "outgoingVoters", names);
  configuration.learners = read_peers(from, "learners", names);
  if (from.has("goal")) {
    json::Fields goal = from.object("goal");
    configuration.goal.emplace();
    configuration.goal->voters = read_peers(goal, "voters", names);
    configuration.goal->learners = read_peers(goal, "learners", names);
  }
  configuration.founder = {from.hex("founder")};
  if (!from.has("clusterVersion")) return configuration;
  configuration.versions = read_versions(from);
  configuration.addresses = {read_ids(from, "unmoved"), read_ids(from, "moved")};
  const bool can_have_joiners = configuration.goal && configuration.versions.cluster >= codec::kAttributesVersion;
  if (can_have_joiners && from.has("joiners")) configuration.joiners = read_ids(from, "joiners");
  if (configuration.versions.cluster >= codec::kAttributesVersion && from.has("attributes")) {
    configuration.attributes = read_attributes(from);
  }
  return configuration;
}

}  // namespace

std::uint32_t version_of(const Entry& entry) {
  if (entry.kind != EntryKind::configuration) return kUnsetClusterVersion;
  const auto configuration = decode_configuration(entry.data);
  return configuration ? configuration->versions.cluster : kUnsetClusterVersion;
}

void write_content(json::Writer& to, const Entry& entry, const NodeNames& names) {
  to.member("kind", name_of(entry.kind));
  if (entry.kind == EntryKind::configuration) {
    to.key(kConfiguration).begin_object();
    if (const auto configuration = decode_configuration(entry.data)) write_members(to, *configuration, names);
    to.end_object();
  } else if (entry.kind == EntryKind::command || !entry.data.empty()) {
    to.bytes("command", entry.data.view());
  }
}

bool read_content(json::Fields& from, Entry& entry, NodeNames* names) {
  const std::string_view kind = from.string("kind");
  if (!from.ok()) return true;
  if (kind == name_of(EntryKind::configuration)) {
    entry.kind = EntryKind::configuration;
    json::Fields members = from.object(kConfiguration);
    std::string data;
    encode(read_members(members, names), data);
    entry.data = Bytes(std::move(data));
    return true;
  }
  if (kind == name_of(EntryKind::command)) {
    entry.kind = EntryKind::command;
  } else if (kind != name_of(EntryKind::noop)) {
    from.fail("kind", fmt::format("\"{}\" is unknown to this release", kind));
    return false;
  }
  if (entry.kind == EntryKind::command || from.has("command")) entry.data = Bytes(from.bytes("command"));
  return true;
}

void write_configuration(json::Writer& to, const ConfigurationAt& configuration, const NodeNames& names) {
  to.key(kConfiguration).begin_object();
  to.member("index", configuration.at.index.value).member("term", configuration.at.term.value);
  write_members(to, configuration.value, names);
  to.end_object();
}

ConfigurationAt read_configuration(json::Fields& from, NodeNames* names) {
  json::Fields members = from.object(kConfiguration);
  const LogIndex index{members.u64("index")};
  const LogId at{index, Term{members.u64("term")}};
  return {at, read_members(members, names)};
}

NodeId read_node(json::Fields& from, std::string_view id, std::string_view name, NodeNames* names) {
  const NodeId node{from.hex(id)};
  const std::string_view text = from.string(name);
  // A node without a name was written with its id instead.
  if (names != nullptr && from.ok() && text != from.string(id)) names->add(node, text);
  return node;
}

}  // namespace libraft::readable
