#include "codec/rpc_codec.hpp"

#include "codec/starts.hpp"

#include <libraft/codec.hpp>

#include <string>
#include <utility>

namespace libraft::codec {
namespace {

using namespace rpc;

/// Writes a value in its own encoding, with its length.
template <class Value>
void write_nested(Writer& out, const Value& value) {
  std::string bytes;
  encode(value, bytes);
  out.text(bytes);
}

template <class Value>
Value read_nested(Reader& in, Result<Value> (*decode)(const Bytes&, const CodecLimits&, std::string*)) {
  auto value = decode(in.bytes("a nested value", in.limits().bytes_max), in.limits(), nullptr);
  if (value) return *std::move(value);
  in.fail(errc::malformed, "a nested value that cannot be read");
  return {};
}

void write_note(Writer&, const Declined&) {}

void write_note(Writer& out, const Handshake& handshake) {
  write_starts(out, handshake.starts);
  write_seen(out, handshake.seen);
  out.boolean(handshake.is_member);
  out.fixed(handshake.recorded.value);
}
Handshake read_handshake(Reader& in) {
  Handshake handshake;
  handshake.starts = read_starts(in);
  handshake.seen = read_seen(in);
  handshake.is_member = in.boolean("the membership");
  handshake.recorded.value = in.fixed("the recorded incarnation");
  return handshake;
}

void write_note(Writer& out, const EntriesWanted& wanted) {
  out.fixed(wanted.round);
  for (const std::uint64_t number :
       {wanted.anchor.index.value, wanted.anchor.term.value, wanted.range.first.value, wanted.range.last.value}) {
    out.varint(number);
  }
}
EntriesWanted read_entries_wanted(Reader& in) {
  EntriesWanted wanted;
  wanted.round = in.fixed("the round");
  for (std::uint64_t* number :
       {&wanted.anchor.index.value, &wanted.anchor.term.value, &wanted.range.first.value, &wanted.range.last.value}) {
    *number = in.varint("an index or a term");
  }
  return wanted;
}

void write_note(Writer& out, const EntriesOffer& offer) {
  out.fixed(offer.round);
  out.byte(static_cast<std::uint8_t>(offer.holding));
  out.varint(offer.leads_in.value);
  out.boolean(offer.snapshot.has_value());
  if (offer.snapshot) write_nested(out, *offer.snapshot);
  write_nested(out, offer.entries);
}
EntriesOffer read_entries_offer(Reader& in) {
  EntriesOffer offer;
  offer.round = in.fixed("the round");
  offer.holding = static_cast<Holding>(in.byte("the holding"));
  if (offer.holding > Holding::compacted) in.fail(errc::unknown_kind, "an unknown holding");
  offer.leads_in.value = in.varint("the term of the leader");
  if (in.boolean("the presence of a snapshot")) offer.snapshot = read_nested(in, &decode_snapshot_meta);
  offer.entries = read_nested(in, &decode_entries);
  return offer;
}

void write_note(Writer& out, const SnapshotWanted& wanted) {
  write_nested(out, wanted.meta);
  out.varint(wanted.offset);
}
SnapshotWanted read_snapshot_wanted(Reader& in) {
  SnapshotWanted wanted;
  wanted.meta = read_nested(in, &decode_snapshot_meta);
  wanted.offset = in.varint("the offset");
  return wanted;
}

void write_note(Writer& out, const SnapshotPart& part) {
  write_note(out, part.wanted);
  out.text(part.data.view());
}
SnapshotPart read_snapshot_part(Reader& in) {
  SnapshotPart part;
  part.wanted = read_snapshot_wanted(in);
  part.data = in.bytes("the data of a snapshot", in.limits().bytes_max);
  return part;
}

void write_note(Writer&, const AddressesWanted&) {}

void write_note(Writer& out, const AddressesInUse& addresses) {
  out.varint(addresses.members.size());
  for (const Peer& member : addresses.members) {
    out.fixed(member.id.value);
    out.text(member.address);
  }
}
AddressesInUse read_addresses(Reader& in) {
  AddressesInUse addresses;
  const std::uint64_t count = in.varint("the number of members");
  if (count > 2 * in.limits().peers_max) in.fail(errc::message_too_large, "too many members");
  for (std::uint64_t i = 0; i < count && !in.failed(); ++i) {
    Peer& member = addresses.members.emplace_back();
    member.id.value = in.fixed("the id of a member");
    member.address = in.bytes("an address", in.limits().address_bytes_max).view();
  }
  return addresses;
}

void write_note(Writer& out, const Forwarded& forwarded) {
  out.fixed(forwarded.batch);
  out.varint(forwarded.entries.size());
  for (const Bytes& entry : forwarded.entries) out.text(entry.view());
}
Forwarded read_forwarded(Reader& in) {
  Forwarded forwarded;
  forwarded.batch = in.fixed("the batch");
  forwarded.entries.resize(in.count("the number of commands", in.limits().bytes_max / kEntryOverheadBytes, 1));
  for (Bytes& entry : forwarded.entries) entry = in.bytes("a command", in.limits().bytes_max);
  return forwarded;
}

void write_note(Writer& out, const ForwardResult& result) {
  out.fixed(result.batch);
  out.boolean(result.is_appended);
}

void write_note(Writer& out, const JoinWanted& wanted) {
  out.text(wanted.address);
}

void write_note(Writer& out, const JoinReply& reply) {
  out.fixed(reply.leader.id.value);
  out.text(reply.leader.address);
  out.text(reply.obstacle);
}
JoinReply read_join_reply(Reader& in) {
  JoinReply reply;
  reply.leader.id.value = in.fixed("the id of the leader");
  reply.leader.address = in.bytes("an address", in.limits().address_bytes_max).view();
  reply.obstacle = in.bytes("the obstacle", 2 * in.limits().address_bytes_max).view();
  return reply;
}

void write_note(Writer& out, const CheckpointWanted& wanted) {
  for (const std::uint64_t number : {wanted.round.term.value, wanted.round.number, wanted.at.value}) out.varint(number);
  out.varint(wanted.findings.size());
  for (const auto& [divergence, replica] : wanted.findings) {
    out.fixed(divergence.node.value);
    out.fixed(replica);
    out.varint(divergence.first.value);
    out.varint(divergence.last.value);
    out.boolean(divergence.is_of_state);
    out.boolean(divergence.is_outvoted);
  }
}
CheckpointWanted read_checkpoint_wanted(Reader& in) {
  CheckpointWanted wanted{{{in.varint("the term")}, in.varint("the round")}, {in.varint("the entry")}, {}};
  // Two kinds for each voter, outgoing voter and learner.
  wanted.findings.resize(in.count("the number of findings", 6 * in.limits().peers_max, 1));
  for (auto& [divergence, replica] : wanted.findings) {
    divergence.node.value = in.fixed("the id of a member");
    replica = in.fixed("the replica");
    divergence.first.value = in.varint("the first entry");
    divergence.last.value = in.varint("the last entry");
    divergence.is_of_state = in.boolean("the kind of a finding");
    divergence.is_outvoted = in.boolean("the verdict");
  }
  return wanted;
}

void write_note(Writer& out, const CheckpointOffer& offer) {
  out.varint(offer.round.term.value);
  out.varint(offer.round.number);
  out.boolean(offer.is_pending);
  out.boolean(offer.checkpoint.has_value());
  if (!offer.checkpoint) return;
  const Checkpoint& checkpoint = *offer.checkpoint;
  out.fixed(checkpoint.replica);
  out.varint(checkpoint.reply_sums.size());
  for (const std::uint64_t sum : checkpoint.reply_sums) out.fixed(sum);
  out.varint(checkpoint.digest_version);
  out.boolean(checkpoint.digest.has_value());
  if (checkpoint.digest) out.fixed(*checkpoint.digest);
}
CheckpointOffer read_checkpoint_offer(Reader& in) {
  CheckpointOffer offer{{{in.varint("the term")}, in.varint("the round")}, in.boolean("the progress"), {}};
  if (!in.boolean("the presence of a checkpoint")) return offer;
  Checkpoint& checkpoint = offer.checkpoint.emplace();
  checkpoint.replica = in.fixed("the replica");
  checkpoint.reply_sums.resize(in.count("the number of sums", Checkpoint::kReplySumsMax, sizeof(std::uint64_t)));
  for (std::uint64_t& sum : checkpoint.reply_sums) sum = in.fixed("a sum");
  const std::uint64_t version = in.varint("the version of the digest");
  checkpoint.digest_version = static_cast<std::uint32_t>(version);
  if (checkpoint.digest_version != version) in.fail(errc::malformed, "a version above 32 bits");
  if (in.boolean("the presence of a digest")) checkpoint.digest = in.fixed("the digest");
  return offer;
}

// A probe and its reply have no note.
void write_note(Writer&, const Probe&) {}
void write_note(Writer&, const ProbeReply&) {}

Result<Body> read_note(Reader& in) {
  switch (in.byte("the kind of a note")) {
    case 0:
      return Body(Declined{});
    case 1:
      return Body(read_handshake(in));
    case 2:
      return Body(read_entries_wanted(in));
    case 3:
      return Body(read_entries_offer(in));
    case 4:
      return Body(read_snapshot_wanted(in));
    case 5:
      return Body(read_snapshot_part(in));
    case 6:
      return Body(AddressesWanted{});
    case 7:
      return Body(read_addresses(in));
    case 8:
      return Body(read_forwarded(in));
    case 9:
      return Body(ForwardResult{in.fixed("the batch"), in.boolean("the result")});
    case 10:
      return Body(JoinWanted{std::string(in.bytes("an address", in.limits().address_bytes_max).view())});
    case 11:
      return Body(read_join_reply(in));
    case 12:
      return Body(read_checkpoint_wanted(in));
    case 13:
      return Body(read_checkpoint_offer(in));
    default:
      in.fail(errc::unknown_kind, "an unknown kind of note");
      return Body(Declined{});
  }
}

Bytes to_note(const Body& note) {
  std::string bytes;
  Writer out(bytes);
  out.byte(static_cast<std::uint8_t>(note.index()));
  std::visit([&out](const auto& alternative) { write_note(out, alternative); }, note);
  return Bytes(std::move(bytes));
}

Result<Body> from_note(const Bytes& bytes) {
  const CodecLimits limits;
  Reader in(bytes, limits, nullptr);
  Result<Body> note = read_note(in);
  in.finish();
  if (in.failed()) note = in.error();
  return note;
}

bool is_carrier(const MessageBody& body) {
  const bool is_read = std::holds_alternative<ReadIndex>(body) || std::holds_alternative<ReadIndexReply>(body);
  return is_read && term_of(body) == Term{};
}

}  // namespace

Unpacked unpack(const Message& message, bool reads_notes) {
  Unpacked unpacked;
  if (!message.note.empty() && reads_notes) {
    Result<Body> body = from_note(message.note);
    unpacked.error = body.error();
    unpacked.is_for_core = !is_carrier(message.body);
    unpacked.rpcs.push_back(
        {message.route, body ? *std::move(body) : Body{}, is_request(message.body), unpacked.is_for_core});
  }
  if (const auto* probe = std::get_if<PreVote>(&message.body); probe != nullptr && probe->term == Term{}) {
    unpacked.rpcs.push_back({message.route, Probe{}});
  }
  if (const auto* reply = std::get_if<PreVoteReply>(&message.body); reply != nullptr && reply->proposed == Term{}) {
    unpacked.rpcs.push_back({message.route, ProbeReply{reply->term}, false});
  }
  return unpacked;
}

Message pack(const Rpc& rpc) {
  if (std::holds_alternative<Probe>(rpc.body)) return {rpc.route, PreVote{}};
  if (const auto* reply = std::get_if<ProbeReply>(&rpc.body)) return {rpc.route, PreVoteReply{reply->term, {}, false}};
  return {rpc.route, rpc.is_request ? MessageBody(ReadIndex{}) : MessageBody(ReadIndexReply{}), to_note(rpc.body)};
}

void attach(const Handshake& handshake, Message& message) {
  message.note = to_note(handshake);
}

}  // namespace libraft::codec
