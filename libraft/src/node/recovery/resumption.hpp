// Takes back the note in the metadata of a node that keeps it from starting after a split brain.
#pragma once

#include "protocol/metadata.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace libraft::node {

/// Returns nullopt if no stranger has stopped the node.
[[nodiscard]] inline std::optional<std::string> memo_for_resumption(std::string_view memo) {
  Result<protocol::Metadata> metadata = protocol::decode_metadata(memo);
  if (!metadata || metadata->rival == NodeId{}) return std::nullopt;
  metadata->rival = {};
  return protocol::encode_metadata(*metadata);
}

}  // namespace libraft::node
