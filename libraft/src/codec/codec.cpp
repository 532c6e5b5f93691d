// Messages as bytes: version, kind, route, body. docs/internals/formats.md has the grammar.
#include <libraft/codec.hpp>

#include "codec/data.hpp"
#include "codec/old_versions.hpp"
#include "codec/pieces.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

namespace libraft {
namespace {

using codec::Reader;
using codec::Writer;

/// The numbers of the kinds on the wire. They never change meaning; new kinds take new numbers.
template <class Body>
constexpr std::uint8_t kKind = 0;
template <>
constexpr std::uint8_t kKind<PreVote> = 1;
template <>
constexpr std::uint8_t kKind<PreVoteReply> = 2;
template <>
constexpr std::uint8_t kKind<RequestVote> = 3;
template <>
constexpr std::uint8_t kKind<RequestVoteReply> = 4;
template <>
constexpr std::uint8_t kKind<AppendEntries> = 5;
template <>
constexpr std::uint8_t kKind<AppendEntriesReply> = 6;
template <>
constexpr std::uint8_t kKind<InstallSnapshot> = 7;
template <>
constexpr std::uint8_t kKind<InstallSnapshotReply> = 8;
template <>
constexpr std::uint8_t kKind<TimeoutNow> = 9;
template <>
constexpr std::uint8_t kKind<TimeoutNowReply> = 10;
template <>
constexpr std::uint8_t kKind<ReadIndex> = 11;
template <>
constexpr std::uint8_t kKind<ReadIndexReply> = 12;
/// Wraps a whole encoded message, and adds a note. So a configuration in that message keeps a version of its own.
constexpr std::uint8_t kNotedKind = 64;

// The term comes first in each body; it is written and read here once for all of them. The payload, which can be large,
// comes last. See codec/pieces.hpp.
void write_rest(Writer& out, const PreVote& body) {
  write(out, body.last);
}
void write_rest(Writer& out, const PreVoteReply& body) {
  out.varint(body.proposed.value);
  out.boolean(body.granted);
  out.boolean(body.removed);
}
void write_rest(Writer& out, const RequestVote& body) {
  write(out, body.last);
  out.boolean(body.leadership_transfer);
}
void write_rest(Writer& out, const RequestVoteReply& body) {
  out.boolean(body.granted);
  out.boolean(body.removed);
}
void write_rest(Writer& out, const AppendEntries& body) {
  write(out, body.previous);
  out.varint(body.commit.value);
  out.varint(body.read_sequence);
}
void write_payload(Writer& out, const AppendEntries& body) {
  write(out, body.entries);
}
void write_rest(Writer& out, const AppendEntriesReply& body) {
  out.boolean(body.accepted);
  out.varint(body.match.value);
  out.varint(body.rejected.value);
  write(out, body.hint);
  out.varint(body.read_sequence);
}
void write_rest(Writer& out, const InstallSnapshot& body) {
  write(out, body.meta);
  out.varint(body.offset);
  out.varint(body.data.size());
}
void write_payload(Writer& out, const InstallSnapshot& body) {
  out.bytes(body.data.view());
}
void write_rest(Writer& out, const InstallSnapshotReply& body) {
  write(out, body.last);
  out.boolean(body.installed);
  out.varint(body.next_offset);
}
void write_rest(Writer&, const TimeoutNow&) {}
void write_rest(Writer&, const TimeoutNowReply&) {}
void write_rest(Writer& out, const ReadIndex& body) {
  out.varint(body.number);
}
void write_rest(Writer& out, const ReadIndexReply& body) {
  out.varint(body.number);
  out.boolean(body.confirmed);
  out.varint(body.index.value);
}

// These kinds have no payload.
void write_payload(Writer&, const PreVote&) {}
void write_payload(Writer&, const PreVoteReply&) {}
void write_payload(Writer&, const RequestVote&) {}
void write_payload(Writer&, const RequestVoteReply&) {}
void write_payload(Writer&, const AppendEntriesReply&) {}
void write_payload(Writer&, const InstallSnapshotReply&) {}
void write_payload(Writer&, const TimeoutNow&) {}
void write_payload(Writer&, const TimeoutNowReply&) {}
void write_payload(Writer&, const ReadIndex&) {}
void write_payload(Writer&, const ReadIndexReply&) {}

void read_rest(Reader& in, PreVote& body) {
  body.last = codec::read_log_id(in);
}
void read_rest(Reader& in, PreVoteReply& body) {
  body.proposed = Term{in.varint("the proposed term")};
  body.granted = in.boolean("granted");
  body.removed = in.boolean("removed");
}
void read_rest(Reader& in, RequestVote& body) {
  body.last = codec::read_log_id(in);
  body.leadership_transfer = in.boolean("leadership transfer");
}
void read_rest(Reader& in, RequestVoteReply& body) {
  body.granted = in.boolean("granted");
  body.removed = in.boolean("removed");
}
void read_rest(Reader& in, AppendEntries& body) {
  body.previous = codec::read_log_id(in);
  body.commit = LogIndex{in.varint("the commit index")};
  body.read_sequence = in.varint("the read sequence");
  body.entries = codec::read_entries(in);
}
void read_rest(Reader& in, AppendEntriesReply& body) {
  body.accepted = in.boolean("accepted");
  body.match = LogIndex{in.varint("the match index")};
  body.rejected = LogIndex{in.varint("the rejected index")};
  body.hint = codec::read_log_id(in);
  body.read_sequence = in.varint("the read sequence");
}
void read_rest(Reader& in, InstallSnapshot& body) {
  body.meta = codec::read_snapshot_meta(in);
  body.offset = in.varint("the offset of a chunk");
  body.data = in.bytes("the data of a chunk", in.limits().bytes_max);
}
void read_rest(Reader& in, InstallSnapshotReply& body) {
  body.last = codec::read_log_id(in);
  body.installed = in.boolean("installed");
  body.next_offset = in.varint("the next offset");
}
void read_rest(Reader&, TimeoutNow&) {}
void read_rest(Reader&, TimeoutNowReply&) {}
void read_rest(Reader& in, ReadIndex& body) {
  body.number = in.varint("the number of a request");
}
void read_rest(Reader& in, ReadIndexReply& body) {
  body.number = in.varint("the number of a request");
  body.confirmed = in.boolean("confirmed");
  body.index = LogIndex{in.varint("the read index")};
}

template <class Body>
MessageBody read_body(Reader& in) {
  Body body;
  body.term = Term{in.varint("the term")};
  read_rest(in, body);
  return body;
}

using BodyReader = MessageBody (*)(Reader&);

/// Returns the function that reads the body of a kind, or null for an unknown kind.
template <std::size_t... I>
BodyReader reader_of(std::uint8_t number, std::index_sequence<I...>) {
  BodyReader found = nullptr;
  ((number == kKind<std::variant_alternative_t<I, MessageBody>>
        ? void(found = &read_body<std::variant_alternative_t<I, MessageBody>>)
        : void()),
   ...);
  return found;
}

/// Reads what follows the kind `number`.
Message read_plain_message(Reader& in, std::uint8_t number) {
  // Checked before the route, because an unknown kind may have another layout.
  const BodyReader read = reader_of(number, std::make_index_sequence<std::variant_size_v<MessageBody>>{});
  if (read == nullptr) {
    in.fail(errc::unknown_kind, "unknown kind of message " + std::to_string(number), in.at() - 1);
    return {};
  }
  const Routing route = codec::read_routing(in);
  return {route, read(in)};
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
  const auto* chunk = std::get_if<InstallSnapshot>(&body);
  return chunk == nullptr ? kCodecVersion : version_of(chunk->meta);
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
  std::visit([&](const auto& body) { write_payload(writer, body); }, message.body);
  if (!message.note.empty()) writer.text(message.note.view());
}

void codec::encode_head(const Message& message, std::string& out) {
  Writer writer(out);
  if (!message.note.empty()) {
    writer.byte(version_of(message));
    writer.byte(kNotedKind);
  }
  writer.byte(version_of(message.body));
  std::visit(
      [&](const auto& body) {
        writer.byte(kKind<std::decay_t<decltype(body)>>);
        write(writer, message.route);
        writer.varint(body.term.value);
        write_rest(writer, body);
      },
      message.body);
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
