#include <libraft/http/node_names.hpp>

#include "base/digest.hpp"
#include "base/printable.hpp"
#include "json/hex.hpp"

#include <libraft/http/json.hpp>

#include <algorithm>

namespace libraft::http {

NodeId node_id_of(std::string_view name) {
  const std::uint64_t hash = base::digest64(name);
  return {hash == 0 ? 1 : hash};
}

ClusterId cluster_id_of(std::string_view name) {
  return {node_id_of(name).value};
}

void NodeNames::add(NodeId id, std::string_view name) {
  if (name.empty() || !json::is_valid_utf8(name)) return;
  const std::lock_guard lock(mutex_);
  cards_.emplace(id, NodeCard{std::string(name), std::string(name), {}});
}

void NodeNames::learn(NodeId id, std::string_view display_name, std::string_view client_url) {
  const std::lock_guard lock(mutex_);
  auto at = cards_.find(id);
  if (at == cards_.end()) {
    if (display_name.empty() || !json::is_valid_utf8(display_name)) return;
    const std::string name = node_id_of(display_name) == id ? std::string(display_name) : to_hex(id.value);
    at = cards_.emplace(id, NodeCard{name, name, {}}).first;
  }
  if (!display_name.empty() && json::is_valid_utf8(display_name)) at->second.display_name = display_name;
  if (!client_url.empty() && json::is_valid_utf8(client_url)) at->second.client_url = client_url;
}

std::optional<NodeCard> NodeNames::card(NodeId id) const {
  const std::lock_guard lock(mutex_);
  const auto at = cards_.find(id);
  return at == cards_.end() ? std::nullopt : std::optional(at->second);
}

std::map<NodeId, NodeCard> NodeNames::cards() const {
  const std::lock_guard lock(mutex_);
  return cards_;
}

std::string NodeNames::name(std::optional<NodeId> id) const {
  if (!id) return {};
  const auto known = card(*id);
  return known ? known->name : to_hex(id->value);
}

std::string NodeNames::display_name(std::optional<NodeId> id) const {
  if (!id) return {};
  const std::lock_guard lock(mutex_);
  const auto at = cards_.find(*id);
  if (at == cards_.end()) return to_hex(id->value);
  const std::string& shown = at->second.display_name;
  const auto is_shared = [&](const auto& other) { return other.first != *id && other.second.display_name == shown; };
  return base::printable(std::any_of(cards_.begin(), cards_.end(), is_shared) ? at->second.name : shown);
}

std::string NodeNames::client_url(std::optional<NodeId> id) const {
  if (!id) return {};
  const auto known = card(*id);
  return known ? base::printable(known->client_url) : std::string();
}

}  // namespace libraft::http
