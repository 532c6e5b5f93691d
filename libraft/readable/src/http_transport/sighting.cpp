#include "http_transport/sighting.hpp"

#include <libraft/http/node_names.hpp>
#include <libraft/http/url.hpp>
#include <libraft/storage/data_folder.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

namespace libraft::http {
namespace {

/// Compares two URLs of nodes, and takes localhost for 127.0.0.1.
bool is_same_url(std::string_view one, std::string_view other) {
  const auto authority = [](std::string_view text) {
    std::string ignored;
    auto url = parse_node_url(text, ignored).value_or(NodeUrl{});
    if (url.host == "localhost") url.host = "127.0.0.1";
    return url.authority();
  };
  return authority(one) == authority(other);
}

/// Returns the protocol name of this node if it is this element of /raft/members, and otherwise an empty text.
std::string own_name_in(const SearchOptions& options, const json::Value& member) {
  const std::string shown = text_in(member, "id");
  const std::string name = text_in(member, "name");
  const auto is_named = [&](const std::string& candidate) {
    // A node knows only the id of a member that it has not met since its start.
    const std::string& listed = name.empty() ? shown : name;
    return listed == candidate || listed == fmt::format("{:016x}", node_id_of(candidate).value);
  };
  if (is_named(options.self.name)) return options.self.name;
  // Nodes on different machines may have the same port, so the other name alone proves nothing.
  const bool is_this_node =
      shown == options.display_name || is_same_url(text_in(member, "raftUrl"), options.self.raft_url);
  return is_this_node && is_named(options.other_name) ? options.other_name : "";
}

}  // namespace

std::optional<Sighting> read_sighting(const SearchOptions& options, std::string_view members_page,
                                      std::string_view status_page) {
  std::string ignored;
  const json::Value members = json::parse(members_page, ignored).value_or(json::Value());
  const json::Value status = json::parse(status_page, ignored).value_or(json::Value());
  const json::Value* const list = members.find("members");
  Sighting sighting;
  sighting.cluster.value = std::strtoull(text_in(members, "cluster").c_str(), nullptr, 16);
  if (sighting.cluster.value == 0 || list == nullptr || list->array() == nullptr) return std::nullopt;
  const json::Value* const last = status.find("lastLogIndex");
  sighting.has_log = last != nullptr && last->u64().value_or(0) > 0;
  sighting.has_leader = !text_in(status, "leaderId").empty();
  const auto is_seen = [&sighting](ClusterId wanted) {
    return ((sighting.cluster.value ^ wanted.value) & ~DataFolder::kRenewedIdBits) == 0;
  };
  const std::vector<ClusterId>& wanted = options.clusters;
  if (!wanted.empty() && std::none_of(wanted.begin(), wanted.end(), is_seen)) return sighting;
  for (const json::Value& member : *list->array()) {
    sighting.names.push_back(text_in(member, member.find("name") != nullptr ? "name" : "id"));
    const std::string own_name = own_name_in(options, member);
    if (own_name.empty() || sighting.own_name == options.self.name) continue;
    sighting.own_name = own_name;
    sighting.has_own_url = is_same_url(text_in(member, "raftUrl"), options.self.raft_url);
  }
  return sighting;
}

std::string text_in(const json::Value& body, std::string_view name) {
  const std::string* const text = body.find_string(name);
  return text == nullptr ? std::string() : *text;
}

}  // namespace libraft::http
