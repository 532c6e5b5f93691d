#include "json_storage/format_1.hpp"

#include "schema/entry_json.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::readable::storage {
namespace {

/// Applies the limits of format 2, so that a migration cannot write files that the next start refuses.
std::vector<Peer> read_format_1_peers(json::Fields& from, std::string_view member, NodeNames& names) {
  constexpr CodecLimits kLimits;
  const json::Array& elements = from.array(member);
  if (elements.size() > kLimits.peers_max) from.fail(member, "has too many elements");
  std::vector<Peer> peers;
  for (std::size_t i = 0; i < elements.size() && from.ok(); ++i) {
    json::Fields element = from.element(member, elements, i);
    Peer peer{read_node(element, "id", "name", &names), std::string(element.string("address"))};
    if (peer.address.size() > kLimits.address_bytes_max) element.fail("address", "is too long");
    peers.push_back(std::move(peer));
  }
  return peers;
}

}  // namespace

ConfigurationAt read_format_1_configuration(json::Fields& from, NodeNames& names) {
  json::Fields members = from.object("configuration");
  ConfigurationAt configuration;
  configuration.at = {LogIndex{members.u64("index")}, Term{members.u64("term")}};
  configuration.value.voters = read_format_1_peers(members, "voters", names);
  configuration.value.outgoing_voters = read_format_1_peers(members, "outgoingVoters", names);
  configuration.value.learners = read_format_1_peers(members, "learners", names);
  return configuration;
}

bool read_format_1_content(json::Fields& from, Entry& entry) {
  const std::string_view kind = from.string("kind");
  if (!from.ok()) return true;
  if (kind != "noop" && kind != "command") {
    from.fail("kind", fmt::format("\"{}\" does not exist in format 1", kind));
    return false;
  }
  entry.kind = kind == "noop" ? EntryKind::noop : EntryKind::command;
  entry.data = Bytes(from.bytes("data"));
  return true;
}

}  // namespace libraft::readable::storage
