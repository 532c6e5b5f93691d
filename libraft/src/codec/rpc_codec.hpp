// How auxiliary RPCs travel in a Message. docs/internals/formats.md has the grammar.
//
// A probe is a pre-vote for term zero, which no node grants. All other kinds are in Message::note, either of a message
// of Raft or of a ReadIndex or ReadIndexReply of term zero, which is not meant for the core.
#pragma once

#include "codec/rpc.hpp"

#include <libraft/export.hpp>
#include <libraft/message.hpp>

#include <system_error>
#include <vector>

namespace libraft::codec {

struct Unpacked {
  std::vector<rpc::Rpc> rpcs;  ///< that of the note comes first
  bool is_for_core = true;
  std::error_code error;  ///< if the note cannot be read, a Declined stands for it
};

/// Returns what a message contains.
[[nodiscard]] LIBRAFT_EXPORT Unpacked unpack(const Message& message);
[[nodiscard]] LIBRAFT_EXPORT Message pack(const rpc::Rpc& rpc);
/// Lets a handshake, a profile or the question for one travel with a message of Raft.
LIBRAFT_EXPORT void attach(const rpc::Body& body, Message& message);

}  // namespace libraft::codec
