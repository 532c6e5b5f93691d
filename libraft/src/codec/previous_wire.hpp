// The translator to and from the wire of cluster version 9, which release 0.13.0 speaks. No other file knows that wire.
//
// It turns a Message into another one, above the transport. So it serves each encoding, also that of a user's transport
// which copies the fields of version 9 one by one. docs/decisions/0040 says when a node sends which wire.
#pragma once

#include <libraft/export.hpp>
#include <libraft/message.hpp>

#include <cstdint>
#include <optional>

namespace libraft::codec {

/// From this cluster version on, messages travel as the protocol makes them.
inline constexpr std::uint8_t kPlainMessagesVersion = 10;

/// Translates a message that leaves, unless its receiver reads plain messages. Routing::version decides that, or else
/// `cluster_version`, which must be committed.
LIBRAFT_EXPORT void to_wire(std::uint32_t cluster_version, Message& message);
/// Makes a message plain that has arrived in either wire. Sets Routing::version if the kind of the reply depends on it.
LIBRAFT_EXPORT void from_wire(Message& message);

/// Returns true if from_wire() changes the body.
[[nodiscard]] LIBRAFT_EXPORT bool is_of_previous_wire(const Message& message);
/// Returns true if the body has a kind or a field that version 9 lacks.
[[nodiscard]] LIBRAFT_EXPORT bool is_too_new_for_previous_wire(const MessageBody& body);
/// Returns the service of an RpcRequest or RpcReply in either wire, and nullopt for each other message.
[[nodiscard]] LIBRAFT_EXPORT std::optional<RpcService> rpc_service_of(const Message& message);

}  // namespace libraft::codec
