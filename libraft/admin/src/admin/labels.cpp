#include "admin/labels.hpp"

#include <libraft/admin/admin_pages.hpp>

#include <algorithm>
#include <charconv>

namespace libraft::admin {

Labels Labels::of_hosts() const {
  Labels labels = *this;
  labels.noun_ = "host ";
  return labels;
}

std::string Labels::text(std::optional<NodeId> id) const {
  if (!id) return {};
  return names_ != nullptr ? names_->display_name(id) : std::to_string(id->value);
}

std::string Labels::protocol_name(NodeId id) const {
  return names_ != nullptr ? names_->name(id) : std::string();
}

std::string Labels::in_words(NodeId id) const {
  return names_ != nullptr ? names_->display_name(id) : noun_ + std::to_string(id.value);
}

std::string Labels::with_names(std::string sentence, std::span<const Peer> members) const {
  for (const Peer& member : members) {
    const std::string numbered = "node " + std::to_string(member.id.value);
    for (std::size_t at = sentence.find(numbered); at != std::string::npos; at = sentence.find(numbered, at + 1)) {
      const char next = sentence[at + numbered.size()];
      if (next < '0' || next > '9') sentence.replace(at, numbered.size(), in_words(member.id));
    }
  }
  return sentence;
}

std::optional<NodeId> Labels::id(std::string_view text, std::span<const NodeId> members) const {
  NodeId number;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number.value);
  const bool is_number = error == std::errc() && end == text.data() + text.size() && number != NodeId{};
  if (names_ == nullptr) return is_number ? std::optional(number) : std::nullopt;
  // People use the display names, which may differ from the names in messages.
  for (const auto& [id, card] : names_->cards()) {
    if (card.name == text || names_->display_name(id) == text) return id;
  }
  const auto is_hashed = [this](NodeId member) { return http::node_id_of(names_->name(member)) == member; };
  const bool are_numbered = !members.empty() && std::none_of(members.begin(), members.end(), is_hashed);
  return is_number && are_numbered ? number : http::node_id_of(text);
}

std::string Labels::client_url(std::optional<NodeId> id) const {
  return names_ != nullptr ? names_->client_url(id) : std::string();
}

}  // namespace libraft::admin

namespace libraft {

std::string_view role_word(Role role) {
  switch (role) {
    case Role::leader:
      return "leader";
    case Role::follower:
      return "follower";
    case Role::pre_candidate:
    case Role::candidate:
      break;
  }
  return "candidate";
}

}  // namespace libraft
