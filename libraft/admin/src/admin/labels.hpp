// Labels: the names of the nodes in the pages.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/types.hpp>

#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace libraft::admin {

/// Translates between ids and the texts in the pages. These are the display names of the nodes, or the ids if the
/// program gives no names.
class Labels {
 public:
  explicit Labels(const http::NodeNames* names) : names_(names) {}

  /// Returns the same labels, but a member without a name is "host 1".
  [[nodiscard]] Labels of_hosts() const;

  /// Empty for nullopt.
  [[nodiscard]] std::string text(std::optional<NodeId> id) const;
  /// The name from which the id is made, or the id in hexadecimal if that is unknown. Empty if there are no names.
  [[nodiscard]] std::string protocol_name(NodeId id) const;
  /// The text for a sentence: "n1" or "node 1".
  [[nodiscard]] std::string in_words(NodeId id) const;
  /// Replaces each "node 1" in a sentence of the library by in_words(), for these members.
  [[nodiscard]] std::string with_names(std::string sentence, std::span<const Peer> members) const;
  /// Also accepts names that the node does not know yet, and hashes them. But if the id of no member is the hash of its
  /// name, digits are a number. Returns nullopt if the text can be no node.
  [[nodiscard]] std::optional<NodeId> id(std::string_view text, std::span<const NodeId> members) const;
  [[nodiscard]] std::string client_url(std::optional<NodeId> id) const;

 private:
  const http::NodeNames* names_;
  const char* noun_ = "node ";
};

}  // namespace libraft::admin
