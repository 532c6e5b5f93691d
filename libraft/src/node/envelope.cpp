#include "node/envelope.hpp"

#include "base/little_endian.hpp"
#include "codec/reader.hpp"
#include "codec/writer.hpp"

#include <libraft/options.hpp>

namespace libraft::node {
namespace {

// The first byte of the key of a session.
constexpr char kOriginSession = 1;
constexpr char kClientSession = 2;
constexpr std::size_t kOriginKeyBytes = 1 + sizeof(Stamp::origin);

}  // namespace

bool Envelope::has_client() const {
  return session.view().starts_with(kClientSession);
}

void append_envelope(const Stamp& stamp, std::string_view client, std::string_view command, std::string& out) {
  codec::Writer writer(out);
  writer.bytes(kEnvelopeMagic);
  if (client.empty()) {
    writer.varint(kOriginKeyBytes);
    writer.byte(kOriginSession);
    writer.fixed(stamp.origin);
  } else {
    writer.varint(1 + client.size());
    writer.byte(kClientSession);
    writer.bytes(client);
    writer.fixed(stamp.origin);
    writer.varint(stamp.sequence);
  }
  writer.varint(stamp.ticket);
  writer.varint(stamp.ticket - stamp.oldest_open);
  writer.varint(stamp.since.value);
  writer.varint(stamp.sessions_max);
  writer.bytes(command);
}

Bytes escaped(const Bytes& command) {
  std::string entry(kEnvelopeMagic);
  entry += '\0';
  entry += command.view();
  return Bytes(std::move(entry));
}

std::optional<Envelope> open_envelope(const Bytes& entry) {
  const CodecLimits limits;
  codec::Reader in(entry, limits, nullptr);
  for (const char expected : kEnvelopeMagic) {
    if (static_cast<char>(in.byte("the magic number")) != expected) return std::nullopt;
  }
  Envelope envelope;
  envelope.session = in.bytes("the session", 1 + SubmitOptions::kClientBytesMax);
  if (const std::string_view key = envelope.session.view(); !key.empty()) {
    Stamp& stamp = envelope.stamp;
    const bool has_client = envelope.has_client();
    if (!has_client && (key.size() != kOriginKeyBytes || key.front() != kOriginSession)) return std::nullopt;
    stamp.origin = has_client ? in.fixed("the origin") : base::get_number(key, 1);
    if (has_client) stamp.sequence = in.varint("the sequence number");
    stamp.ticket = in.varint("the ticket");
    if (!has_client) stamp.sequence = stamp.ticket;
    const std::uint64_t open = in.varint("the number of open tickets");
    stamp.oldest_open = stamp.ticket - open;
    stamp.since.value = in.varint("the index before the request");
    stamp.sessions_max = in.varint("the number of sessions");
    if (open >= stamp.ticket || stamp.sequence == 0 || stamp.sessions_max - 1 >= kSessionsMax) return std::nullopt;
  }
  if (in.failed()) return std::nullopt;
  envelope.command = entry.slice(in.at(), entry.size());
  return envelope;
}

}  // namespace libraft::node
