// Takes back the note in the metadata of a node that keeps it from starting after a split brain or a divergence.
#pragma once

#include "protocol/metadata.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace libraft::node {

/// Returns nullopt if there is no such note.
[[nodiscard]] inline std::optional<std::string> memo_for_resumption(std::string_view memo) {
  Result<protocol::Metadata> metadata = protocol::decode_metadata(memo);
  if (!metadata || (metadata->rival == NodeId{} && !metadata->outvoted)) return std::nullopt;
  metadata->rival = {};
  metadata->outvoted.reset();
  return protocol::encode_metadata(*metadata);
}

/// Returns true if a stranger has stopped the node.
[[nodiscard]] inline bool has_rival(std::string_view memo) {
  const Result<protocol::Metadata> metadata = protocol::decode_metadata(memo);
  return metadata && metadata->rival != NodeId{};
}

}  // namespace libraft::node
