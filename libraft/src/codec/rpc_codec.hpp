// The auxiliary RPCs of nodes as the note of a message: their kind, then their fields. docs/internals/formats.md has
// the grammar.
#pragma once

#include "codec/rpc.hpp"

#include <libraft/export.hpp>
#include <libraft/message.hpp>

#include <system_error>

namespace libraft::codec {

struct Unpacked {
  rpc::Rpc rpc;
  std::error_code error;  ///< if the note is empty or cannot be read, a Declined stands for it
};

/// Returns the RPC in the note of a message.
[[nodiscard]] LIBRAFT_EXPORT Unpacked unpack(const Message& message);
/// Returns an RpcRequest or an RpcReply.
[[nodiscard]] LIBRAFT_EXPORT Message pack(const rpc::Rpc& rpc);
/// Lets a handshake, a profile or the question for one travel with a message of Raft.
LIBRAFT_EXPORT void attach(const rpc::Body& body, Message& message);

}  // namespace libraft::codec
