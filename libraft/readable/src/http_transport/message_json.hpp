// The messages between nodes as JSON, the bodies of requests and replies on the Raft port. docs/internals/formats.md
// describes them.
//
// The path of a request determines its kind. The kind of a reply follows from its request.
#pragma once

#include <libraft/http/node_names.hpp>
#include <libraft/message.hpp>

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::http {

/// A message, and what the sender adds to it.
struct WireMessage {
  Message message;               ///< `exchange` is not sent
  std::uint64_t request_id = 0;  ///< chosen by the sender of a request and repeated in the reply
  std::string display_name;      ///< the name of the sender that people see
  std::string client_url;        ///< where clients reach the sender
  /// What the sender knows about third nodes. Followers learn about each other from the leader, because they exchange
  /// no messages.
  std::vector<NodeCard> introductions;

  friend bool operator==(const WireMessage&, const WireMessage&) = default;
};

/// Why a body was refused.
struct MessageRefused {
  std::string word;  ///< malformed, unsupported_version or unknown_kind
  std::string sentence = {};
};

/// The path for a request. Votes and pre-votes share a path.
[[nodiscard]] std::string_view path_of(const MessageBody& request);

/// Writes a message as JSON. Returns nullopt if a text in it is not UTF-8.
[[nodiscard]] std::optional<std::string> write_message(const WireMessage& wire, const NodeNames& names);

/// Reads the request that was posted to `path`.
[[nodiscard]] std::expected<WireMessage, MessageRefused> read_request(std::string_view path, std::string_view body);
/// Reads the reply to `request`.
[[nodiscard]] std::expected<WireMessage, MessageRefused> read_reply(const MessageBody& request, std::string_view body);

}  // namespace libraft::http
