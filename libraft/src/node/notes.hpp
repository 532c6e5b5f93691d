// The auxiliary RPCs, for the parts of the node that send them themselves.
#pragma once

#include "codec/rpc_codec.hpp"
#include "node/comparison.hpp"

#include <libraft/effects.hpp>

namespace libraft::node {

using Note = rpc::Body;
using rpc::AddressesInUse;
using rpc::AddressesWanted;
using rpc::CheckpointOffer;
using rpc::CheckpointWanted;
using rpc::Declined;
using rpc::EntriesOffer;
using rpc::EntriesWanted;
using rpc::Forwarded;
using rpc::ForwardResult;
using rpc::Holding;
using rpc::JoinReply;
using rpc::JoinWanted;
using rpc::RoundId;
using rpc::SnapshotPart;
using rpc::SnapshotWanted;

[[nodiscard]] inline Outgoing note_to(NodeId peer, Incarnation founder, const Note& note) {
  return {codec::pack(rpc::request_to(peer, founder, note)), {}};
}
[[nodiscard]] inline Outgoing answer_to(const Routing& request, Incarnation founder, const Note& note) {
  return {codec::pack(rpc::reply_to(request, founder, note)), {}};
}
[[nodiscard]] inline bool is_note_alone(const Message& message) {
  return !codec::unpack(message).is_for_core;
}
[[nodiscard]] inline Result<Note> decode_note(const Bytes& note) {
  const codec::Unpacked unpacked = codec::unpack({{}, ReadIndex{}, note});
  if (unpacked.rpcs.empty() || unpacked.error) return errc::malformed;
  return unpacked.rpcs.front().body;
}

}  // namespace libraft::node
