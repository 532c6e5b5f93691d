#include "codec/rpc_codec.hpp"

#include "codec/fields.hpp"
#include "codec/previous_wire.hpp"

#include <libraft/codec.hpp>

#include <string>
#include <utility>

namespace libraft::codec {
namespace {

using namespace rpc;

constexpr CodecLimits kRpcLimits;

template <class Empty>
requires std::is_empty_v<Empty>
void fields(auto&, Empty&) {}

void fields(auto& io, MaybeConst<Handshake> auto& handshake) {
  start_fields(io, handshake);
  io.boolean(handshake.is_member);
  io.fixed(handshake.recorded.value);
}

void fields(auto& io, MaybeConst<EntriesWanted> auto& wanted) {
  io.fixed(wanted.round);
  io.varint(wanted.anchor.index.value, wanted.anchor.term.value, wanted.range.first.value, wanted.range.last.value);
}

void fields(auto& io, MaybeConst<EntriesOffer> auto& offer) {
  io.fixed(offer.round);
  io.choice(offer.holding, Holding::compacted);
  io.varint(offer.leads_in.value);
  if (io.presence(offer.snapshot)) io.nested(*offer.snapshot, &decode_snapshot_meta);
  io.nested(offer.entries, &decode_entries);
}

void fields(auto& io, MaybeConst<SnapshotWanted> auto& wanted) {
  io.nested(wanted.meta, &decode_snapshot_meta);
  io.varint(wanted.offset);
}

void fields(auto& io, MaybeConst<SnapshotPart> auto& part) {
  fields(io, part.wanted);
  io.text(part.data);
}

void fields(auto& io, MaybeConst<AddressesInUse> auto& addresses) {
  for (auto& member : io.count(addresses.members, 2 * kRpcLimits.peers_max, 1)) {
    io.fixed(member.id.value);
    io.text(member.address, kRpcLimits.address_bytes_max);
  }
}

void fields(auto& io, MaybeConst<Forwarded> auto& forwarded) {
  io.fixed(forwarded.batch);
  for (auto& entry : io.count(forwarded.entries, kRpcLimits.bytes_max / kEntryOverheadBytes, 1)) io.text(entry);
}

void fields(auto& io, MaybeConst<ForwardResult> auto& result) {
  io.fixed(result.batch);
  io.boolean(result.is_appended);
}

void fields(auto& io, MaybeConst<JoinWanted> auto& wanted) {
  io.text(wanted.address, kRpcLimits.address_bytes_max);
}

void fields(auto& io, MaybeConst<JoinReply> auto& reply) {
  io.fixed(reply.leader.id.value);
  io.text(reply.leader.address, kRpcLimits.address_bytes_max);
  io.text(reply.obstacle, 2 * kRpcLimits.address_bytes_max);
}

void fields(auto& io, MaybeConst<CheckpointWanted> auto& wanted) {
  io.varint(wanted.round.term.value, wanted.round.number, wanted.at.value);
  // Two kinds for each voter, outgoing voter and learner.
  for (auto& [divergence, replica] : io.count(wanted.findings, 6 * kRpcLimits.peers_max, 1)) {
    io.fixed(divergence.node.value, replica);
    io.varint(divergence.first.value, divergence.last.value);
    io.boolean(divergence.is_of_state, divergence.is_outvoted);
  }
}

void fields(auto& io, MaybeConst<CheckpointOffer> auto& offer) {
  io.varint(offer.round.term.value, offer.round.number);
  io.boolean(offer.is_pending);
  if (!io.presence(offer.checkpoint)) return;
  auto& checkpoint = *offer.checkpoint;
  io.fixed(checkpoint.replica);
  for (auto& sum : io.count(checkpoint.reply_sums, Checkpoint::kReplySumsMax, sizeof(std::uint64_t))) io.fixed(sum);
  io.varint(checkpoint.digest_version);
  if (io.presence(checkpoint.digest)) io.fixed(*checkpoint.digest);
}

void fields(auto& io, MaybeConst<Relayed> auto& relayed) {
  io.nested(relayed.message, &decode_message);
}

void fields(auto& io, MaybeConst<Recovered> auto& recovered) {
  io.varint(recovered.commit.value);
}

/// A duration or a point in time, as its ticks in two's complement.
template <class Rep, class Period>
void ticks(Encoder& io, std::chrono::duration<Rep, Period> duration) {
  io.fixed(static_cast<std::uint64_t>(duration.count()));
}
template <class Clock, class Ticks>
void ticks(Encoder& io, std::chrono::time_point<Clock, Ticks> time) {
  ticks(io, time.time_since_epoch());
}
template <class Rep, class Period>
void ticks(Decoder& io, std::chrono::duration<Rep, Period>& duration) {
  duration = std::chrono::duration<Rep, Period>(static_cast<Rep>(io.in.fixed("a time")));
}
template <class Clock, class Ticks>
void ticks(Decoder& io, std::chrono::time_point<Clock, Ticks>& time) {
  Ticks count{};
  ticks(io, count);
  time = std::chrono::time_point<Clock, Ticks>(count);
}

void fields(auto& io, MaybeConst<ProfileWanted> auto& wanted) {
  ticks(io, wanted.asked_at);
  if (io.presence(wanted.clock_error)) ticks(io, *wanted.clock_error);
}

void fields(auto& io, MaybeConst<Profile> auto& profile) {
  ticks(io, profile.asked_at);
  ticks(io, profile.clock);
  for (auto& value : io.count(profile.options, Profile::kOptionsMax, 1)) io.varint(value);
}

Bytes to_note(const Body& note) {
  std::string bytes;
  Encoder io{Writer(bytes)};
  io.out.byte(static_cast<std::uint8_t>(note.index()));
  std::visit([&io](const auto& alternative) { fields(io, alternative); }, note);
  return Bytes(std::move(bytes));
}

/// Reads the alternative at position `kind`.
template <std::size_t kPosition = 0>
void read_note(Decoder& io, std::size_t kind, Body& note) {
  if constexpr (kPosition == std::variant_size_v<Body>) {
    io.in.fail(errc::unknown_kind, "an unknown kind of auxiliary RPC");
  } else {
    kind == kPosition ? fields(io, note.emplace<kPosition>()) : read_note<kPosition + 1>(io, kind, note);
  }
}

}  // namespace

Unpacked unpack(const Message& message) {
  const std::optional<RpcService> service = rpc_service_of(message);
  Unpacked unpacked{{message.route, {}, is_request(message.body), !service}, {}};
  Reader in(message.note, kRpcLimits, nullptr);
  Decoder io{in};
  if (service == RpcService::host) in.fail(errc::unknown_kind, "an RPC for a host");
  read_note(io, in.byte("the kind of an auxiliary RPC"), unpacked.rpc.body);
  in.finish();
  if (in.failed()) {
    unpacked.rpc.body = Declined{};
    unpacked.error = in.error();
  }
  return unpacked;
}

Message pack(const Rpc& rpc) {
  return {rpc.route, rpc.is_request ? MessageBody(RpcRequest{}) : MessageBody(RpcReply{}), to_note(rpc.body)};
}

void attach(const Body& body, Message& message) {
  message.note = to_note(body);
}

}  // namespace libraft::codec
