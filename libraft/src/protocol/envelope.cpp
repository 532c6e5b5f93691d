// Each node reads the head of each command, so this file works on plain bytes instead of codec::Reader and Writer.
#include "protocol/envelope.hpp"

#include "base/assert.hpp"
#include "base/little_endian.hpp"
#include "protocol/sessions/head_reader.hpp"

#include <libraft/options.hpp>

#include <array>

namespace libraft::protocol {
namespace {

constexpr std::size_t kOriginKeyBytes = 1 + sizeof(Stamp::origin);

class HeadWriter {
 public:
  void bytes(std::string_view text) { size_ += text.copy(head_.data() + size_, text.size()); }
  void byte(char value) { head_[size_++] = value; }
  void fixed(std::uint64_t value) {
    for (std::size_t i = 0; i < sizeof value; ++i) byte(static_cast<char>(value >> (8 * i)));
  }
  void varint(std::uint64_t value) {
    for (; value >= 0x80; value >>= 7) byte(static_cast<char>(value | 0x80));
    byte(static_cast<char>(value));
  }
  [[nodiscard]] std::string_view view() const { return {head_.data(), size_}; }

 private:
  // The magic number, the origin and seven varints take less than 128 bytes.
  std::array<char, SubmitOptions::kClientBytesMax + 128> head_;
  std::size_t size_ = 0;
};

/// Unlike starts_with(), this needs no call of memcmp().
bool begins_with_mark(const HeadReader& in, std::string_view mark) {
  return in.rest.size() >= 2 && in.rest[0] == mark[0] && in.rest[1] == mark[1];
}

bool read_origin(HeadReader& in, Envelope& envelope) {
  const std::string_view key = envelope.session;
  if (!envelope.is_named() && key.front() != kOriginSession) return false;
  if (!envelope.is_named() && key.size() != kOriginKeyBytes) {
    const std::optional<SessionName> name = name_in(key);
    if (name) envelope.stamp.origin = name->origin();
    return name.has_value();
  }
  const std::string_view origin = envelope.is_named() ? in.bytes(sizeof(Stamp::origin)) : key.substr(1);
  if (!in.has_failed) envelope.stamp.origin = base::get_number(origin, 0);
  return !in.has_failed;
}

bool read_stamp(HeadReader& in, Envelope& envelope) {
  Stamp& stamp = envelope.stamp;
  stamp.is_routed = envelope.session.starts_with(kRoutedSession);
  const bool has_client = envelope.is_named();
  if (!read_origin(in, envelope)) return false;
  if (has_client) stamp.sequence = in.varint();
  if (envelope.is_ordered() || stamp.is_routed) {
    stamp.window = in.varint();
    if (stamp.window == 0 || stamp.window > stamp.sequence) return false;
  }
  stamp.ticket = in.varint();
  if (!has_client) stamp.sequence = stamp.ticket;
  const std::uint64_t open = in.varint();
  stamp.oldest_open = stamp.ticket - open;
  stamp.since.value = in.varint();
  stamp.sessions_max = in.varint();
  return open < stamp.ticket && stamp.sequence != 0 && stamp.sessions_max - 1 < kSessionsMax;
}

}  // namespace

void append_envelope(const Stamp& stamp, std::string_view client, std::string_view command, std::string& out,
                     std::string_view core) {
  RAFT_ASSERT(client.size() <= SubmitOptions::kClientBytesMax, "a longer client is refused before");
  HeadWriter head;
  head.bytes(kEnvelopeMagic);
  if (stamp.forgets_clients) head.bytes(kForgetMark);
  if (stamp.releases_sessions) head.bytes(kReleaseMark);
  const std::string_view id = client.empty() ? core : client;
  const char kind_of_client = stamp.window == 0 ? kClientSession : stamp.is_routed ? kRoutedSession : kOrderedSession;
  head.varint(id.empty() ? kOriginKeyBytes : 1 + id.size());
  head.byte(client.empty() ? kOriginSession : kind_of_client);
  head.bytes(id);
  if (!client.empty() || core.empty()) head.fixed(stamp.origin);
  if (!client.empty()) head.varint(stamp.sequence);
  if (stamp.window != 0) head.varint(stamp.window);
  head.varint(stamp.ticket);
  head.varint(stamp.ticket - stamp.oldest_open);
  head.varint(stamp.since.value);
  head.varint(stamp.sessions_max);
  out.append(head.view()).append(command);
}

Bytes escaped(const Bytes& command) {
  std::string entry(kEnvelopeMagic);
  entry += '\0';
  entry += command.view();
  return Bytes(std::move(entry));
}

/// All entries share one block of memory.
void add_time(WallTime time, std::span<Bytes> entries) {
  HeadWriter head;
  head.bytes(kEnvelopeMagic);
  head.bytes(kTimeMark);
  head.fixed(static_cast<std::uint64_t>(time.time_since_epoch().count()));
  const auto size_of = [](const Bytes& entry) {
    return entry.size() + kTimeBytes + (has_envelope(entry.view()) ? 0 : kEscapeBytes);
  };
  std::size_t bytes = 0;
  for (const Bytes& entry : entries) bytes += size_of(entry);
  std::string text;
  text.reserve(bytes);
  for (const Bytes& entry : entries) {
    const bool is_wrapped = has_envelope(entry.view());
    text.append(head.view()).append(is_wrapped ? 0 : 1, '\0');
    text.append(entry.view().substr(is_wrapped ? kEnvelopeMagic.size() : 0));
  }
  const Bytes block(std::move(text));
  std::size_t begin = 0;
  for (Bytes& entry : entries) {
    entry = block.slice(begin, size_of(entry));
    begin += entry.size();
  }
}

bool read_envelope(const Bytes& entry, Envelope& envelope) {
  if (!has_envelope(entry.view())) return false;
  HeadReader in{entry.view().substr(kEnvelopeMagic.size())};
  if (in.rest.size() >= kTimeBytes && begins_with_mark(in, kTimeMark)) {
    const auto count = static_cast<WallTime::rep>(base::get_number(in.bytes(kTimeBytes), kTimeMark.size()));
    envelope.time = WallTime(WallTime::duration(count));
    in.has_failed = count <= 0;
  }
  const bool forgets = envelope.stamp.forgets_clients = begins_with_mark(in, kForgetMark);
  const bool releases = envelope.stamp.releases_sessions = begins_with_mark(in, kReleaseMark);
  if (forgets || releases) in.bytes(kForgetMark.size());
  const std::string_view key = envelope.session = in.bytes(in.varint());
  const bool is_valid = key.empty() || (key.size() <= 1 + SubmitOptions::kClientBytesMax && read_stamp(in, envelope));
  envelope.command = entry.slice(entry.size() - in.rest.size(), entry.size());
  const bool is_request =
      envelope.stamp.has_command() ||
      (key.starts_with(kOriginSession) && (forgets ? in.rest.empty() : release_in(envelope.command).has_value()));
  return is_valid && !in.has_failed && is_request;
}

std::optional<Envelope> open_envelope(const Bytes& entry) {
  Envelope envelope;
  return read_envelope(entry, envelope) ? std::optional(std::move(envelope)) : std::nullopt;
}

}  // namespace libraft::protocol
