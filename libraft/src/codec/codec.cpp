// Messages as bytes: version, kind, route, body. docs/internals/formats.md has the grammar.
#include <libraft/codec.hpp>

#include "codec/data.hpp"
#include "codec/fields.hpp"
#include "codec/old_versions.hpp"
#include "codec/pieces.hpp"
#include "codec/previous_wire.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

namespace libraft {
namespace {

using codec::Decoder;
using codec::Encoder;
using codec::MaybeConst;
using codec::Reader;
using codec::Writer;

/// The kind of a message is its position in MessageBody, from 1 on. This one wraps a whole encoded message, and adds a
/// note. So a configuration in that message keeps a version of its own.
constexpr std::uint8_t kNotedKind = 64;

// The fields of each kind, up to its payload. That can be large, and comes last; see codec/pieces.hpp.
void body_fields(auto& io, MaybeConst<PreVote> auto& body) {
  io.varint(body.term.value, body.last.index.value, body.last.term.value);
}
void body_fields(auto& io, MaybeConst<PreVoteReply> auto& body) {
  io.varint(body.term.value, body.proposed.value);
  io.boolean(body.granted, body.removed);
}
void body_fields(auto& io, MaybeConst<RequestVote> auto& body) {
  io.varint(body.term.value, body.last.index.value, body.last.term.value);
  io.boolean(body.leadership_transfer);
}
void body_fields(auto& io, MaybeConst<RequestVoteReply> auto& body) {
  io.varint(body.term.value);
  io.boolean(body.granted, body.removed);
}
void body_fields(auto& io, MaybeConst<AppendEntries> auto& body) {
  io.varint(body.term.value, body.previous.index.value, body.previous.term.value, body.commit.value,
            body.read_sequence);
}
void body_fields(auto& io, MaybeConst<AppendEntriesReply> auto& body) {
  io.varint(body.term.value);
  io.boolean(body.accepted);
  io.varint(body.match.value, body.rejected.value, body.hint.index.value, body.hint.term.value, body.read_sequence);
  if (!body.announcement) return;
  auto& [versions, impairment, readiness, timers] = *body.announcement;
  io.varint(versions.newest.cluster, versions.allowed, versions.newest.state_machine);
  io.choice(impairment, Impairment::stalled_replication);
  io.boolean(readiness.is_applying, readiness.is_stopping, readiness.is_loading, timers.may_quiesce);
  io.duration(timers.election_timeout, timers.heartbeat_interval);
}
void body_fields(Encoder& io, const InstallSnapshot& body) {
  io.varint(body.term.value);
  write(io.out, body.meta);
  io.varint(body.offset, body.data.size());
}
void body_fields(Decoder& io, InstallSnapshot& body) {
  io.varint(body.term.value);
  body.meta = codec::read_snapshot_meta(io.in);
  io.varint(body.offset);
  io.text(body.data);
}
void body_fields(auto& io, MaybeConst<InstallSnapshotReply> auto& body) {
  io.varint(body.term.value, body.last.index.value, body.last.term.value);
  io.boolean(body.installed);
  io.varint(body.next_offset);
}
void body_fields(auto& io, MaybeConst<TimeoutNow, TimeoutNowReply, ProbeReply> auto& body) {
  io.varint(body.term.value);
}
void body_fields(auto& io, MaybeConst<ReadIndex> auto& body) {
  io.varint(body.term.value, body.number);
}
void body_fields(auto& io, MaybeConst<ReadIndexReply> auto& body) {
  io.varint(body.term.value, body.number);
  io.boolean(body.confirmed);
  io.varint(body.index.value);
}
void body_fields(auto& /*io*/, MaybeConst<ProbeRequest> auto& /*body*/) {}
void body_fields(auto& io, MaybeConst<RpcRequest, RpcReply> auto& body) {
  io.choice(body.service, RpcService::host);
}

template <class Body>
MessageBody read_body(Reader& in) {
  Body body;
  if constexpr (std::is_same_v<Body, AppendEntriesReply>) {
    if (in.version() >= codec::kPlainMessagesVersion) body.announcement.emplace();
  }
  Decoder io{in};
  body_fields(io, body);
  if constexpr (std::is_same_v<Body, AppendEntries>) body.entries = codec::read_entries(in);
  return body;
}

template <class... Bodies>
constexpr auto readers_of(std::type_identity<std::variant<Bodies...>> /*kinds*/) {
  return std::array{&read_body<Bodies>...};
}
constexpr auto kBodyReaders = readers_of(std::type_identity<MessageBody>{});

/// Reads what follows the kind `number`.
Message read_plain_message(Reader& in, std::uint8_t number) {
  // Checked before the route, because an unknown kind may have another layout.
  if (number == 0 || number > kBodyReaders.size()) {
    in.fail(errc::unknown_kind, "unknown kind of message " + std::to_string(number), in.at() - 1);
    return {};
  }
  const Routing route = codec::read_routing(in);
  return {route, kBodyReaders[number - 1U](in)};
}

// Each value has the oldest version that can express it. So an older release reads all that it understands, and refuses
// the rest. The data of an entry is opaque here: a configuration in it has a version byte of its own.
std::uint8_t version_of(const Configuration& configuration) {
  return static_cast<std::uint8_t>(configuration.versions.cluster);
}
std::uint8_t version_of(const SnapshotMeta& meta) {
  return version_of(meta.configuration.value);
}
std::uint8_t version_of(const MessageBody& body) {
  if (const auto* chunk = std::get_if<InstallSnapshot>(&body)) return version_of(chunk->meta);
  return codec::is_too_new_for_previous_wire(body) ? codec::kPlainMessagesVersion : kCodecVersion;
}
std::uint8_t version_of(const Message& message) {
  return message.note.empty() ? version_of(message.body) : static_cast<std::uint8_t>(codec::kNotesVersion);
}
std::uint8_t version_of(const Entry&) {
  return kCodecVersion;
}
std::uint8_t version_of(const Entries&) {
  return kCodecVersion;
}

Message read_message(Reader& in) {
  const std::uint8_t number = in.byte("the kind of a message");
  if (number != kNotedKind || in.version() != codec::kNotesVersion) return read_plain_message(in, number);
  const Reader::Version outer = in.enter_nested();
  Message message = read_plain_message(in, in.byte("the kind of a message"));
  if (version_of(message.body) != in.version()) in.refuse_version();
  in.leave_nested(outer);
  const std::size_t at = in.at();
  message.note = in.bytes("the auxiliary RPC", in.limits().bytes_max);
  if (message.note.empty()) in.fail(errc::malformed, "an empty auxiliary RPC", at);
  return message;
}

template <class T>
void encode_versioned(const T& value, std::string& out) {
  Writer writer(out);
  writer.byte(version_of(value));
  write(writer, value);
}

template <class T>
Result<T> decode_versioned(T (*read)(Reader&), const Bytes& bytes, const CodecLimits& limits, std::string* reason) {
  Reader in(bytes, limits, reason);
  in.header();
  if (in.failed()) return in.error();
  const bool is_first = in.version() == codec::kFirstVersion;
  if (is_first && std::is_same_v<T, Message>) in.refuse_version();  // nobody stores messages
  T value = read(in);
  if (!is_first && version_of(value) != in.version()) in.refuse_version();
  in.finish();
  if (in.failed()) return in.error();
  return value;
}

/// Estimates the size of a message, so that the buffer of a large one does not grow several times.
std::size_t expected_bytes(const Message& message) {
  constexpr std::size_t kHeader = 128;
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    std::size_t bytes = kHeader;
    for (const Entry& entry : append->entries) bytes += charged_bytes(entry);
    return bytes;
  }
  if (const auto* chunk = std::get_if<InstallSnapshot>(&message.body)) return kHeader + chunk->data.size();
  return kHeader;
}

}  // namespace

void encode(const Message& message, std::string& out) {
  // Growing at least by half again, so that many messages in one buffer don't move it each time.
  const std::size_t wanted = out.size() + expected_bytes(message) + message.note.size();
  if (wanted > out.capacity()) out.reserve(std::max(wanted, out.capacity() + out.capacity() / 2));
  codec::encode_head(message, out);
  Writer writer(out);
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) write(writer, append->entries);
  if (const auto* chunk = std::get_if<InstallSnapshot>(&message.body)) writer.bytes(chunk->data.view());
  if (!message.note.empty()) writer.text(message.note.view());
}

void codec::encode_head(const Message& message, std::string& out) {
  Encoder io{Writer(out)};
  if (!message.note.empty()) {
    io.out.byte(version_of(message));
    io.out.byte(kNotedKind);
  }
  io.out.byte(version_of(message.body));
  io.out.byte(static_cast<std::uint8_t>(message.body.index() + 1));
  write(io.out, message.route);
  std::visit([&io](const auto& body) { body_fields(io, body); }, message.body);
}

void encode(const Entry& entry, std::string& out) {
  encode_versioned(entry, out);
}
void encode(const Entries& entries, std::string& out) {
  encode_versioned(entries, out);
}
void encode(const Configuration& configuration, std::string& out) {
  encode_versioned(configuration, out);
}
void encode(const SnapshotMeta& meta, std::string& out) {
  encode_versioned(meta, out);
}

Result<Message> decode_message(const Bytes& bytes, const CodecLimits& limits, std::string* reason) {
  return decode_versioned(&read_message, bytes, limits, reason);
}
Result<Entry> decode_entry(const Bytes& bytes, const CodecLimits& limits, std::string* reason) {
  return decode_versioned(&codec::read_entry, bytes, limits, reason);
}
Result<Entries> decode_entries(const Bytes& bytes, const CodecLimits& limits, std::string* reason) {
  return decode_versioned(&codec::read_entries, bytes, limits, reason);
}
Result<Configuration> decode_configuration(const Bytes& bytes, const CodecLimits& limits, std::string* reason) {
  return decode_versioned(&codec::read_configuration, bytes, limits, reason);
}
Result<SnapshotMeta> decode_snapshot_meta(const Bytes& bytes, const CodecLimits& limits, std::string* reason) {
  return decode_versioned(&codec::read_snapshot_meta, bytes, limits, reason);
}

}  // namespace libraft
