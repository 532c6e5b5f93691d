// Each node reads the head of each command, so this file works on plain bytes instead of codec::Reader and Writer.
#include "protocol/envelope.hpp"

#include "base/assert.hpp"
#include "base/little_endian.hpp"
#include "base/to_size.hpp"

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

/// Accepts the same bytes as codec::Reader. After an error, the results are arbitrary.
struct HeadReader {
  std::string_view rest;
  bool has_failed = false;

  std::string_view bytes(std::uint64_t count) {
    has_failed = has_failed || count > rest.size();
    const std::string_view part = rest.substr(0, base::to_size(count));
    rest.remove_prefix(part.size());
    return part;
  }
  std::uint64_t varint() {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < rest.size() && i < 10; ++i) {
      const auto part = static_cast<std::uint8_t>(rest[i]);
      value |= std::uint64_t{part & 0x7fu} << (7 * i);
      if (part >= 0x80) continue;
      if ((part == 0 && i > 0) || (part > 1 && i == 9)) break;  // not the shortest form, or above 64 bits
      rest.remove_prefix(i + 1);
      return value;
    }
    has_failed = true;
    return 0;
  }
};

bool read_stamp(HeadReader& in, Envelope& envelope) {
  const std::string_view key = envelope.session;
  const bool has_client = envelope.is_named();
  if (!has_client && (key.size() != kOriginKeyBytes || key.front() != kOriginSession)) return false;
  Stamp& stamp = envelope.stamp;
  const std::string_view origin = has_client ? in.bytes(sizeof stamp.origin) : key.substr(1);
  if (in.has_failed) return false;
  stamp.origin = base::get_number(origin, 0);
  if (has_client) stamp.sequence = in.varint();
  if (envelope.is_ordered()) {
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

void append_envelope(const Stamp& stamp, std::string_view client, std::string_view command, std::string& out) {
  RAFT_ASSERT(client.size() <= SubmitOptions::kClientBytesMax, "a longer client is refused before");
  HeadWriter head;
  head.bytes(kEnvelopeMagic);
  if (stamp.forgets_clients) head.bytes(kForgetMark);
  head.varint(client.empty() ? kOriginKeyBytes : 1 + client.size());
  head.byte(client.empty() ? kOriginSession : stamp.window != 0 ? kOrderedSession : kClientSession);
  head.bytes(client);
  head.fixed(stamp.origin);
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

std::optional<Envelope> open_envelope(const Bytes& entry) {
  std::optional<Envelope> envelope;  // the only result, so that it is built in place
  if (!has_envelope(entry.view())) return envelope;
  HeadReader in{entry.view().substr(kEnvelopeMagic.size())};
  envelope.emplace();
  if (in.rest.size() >= kTimeBytes && in.rest.starts_with(kTimeMark)) {
    const auto count = static_cast<WallTime::rep>(base::get_number(in.bytes(kTimeBytes), kTimeMark.size()));
    envelope->time = WallTime(WallTime::duration(count));
    in.has_failed = count <= 0;
  }
  const bool forgets = envelope->stamp.forgets_clients = in.rest.starts_with(kForgetMark);
  if (forgets) in.bytes(kForgetMark.size());
  const std::string_view key = envelope->session = in.bytes(in.varint());
  const bool is_valid = key.empty() || (key.size() <= 1 + SubmitOptions::kClientBytesMax && read_stamp(in, *envelope));
  if (is_valid && !in.has_failed && (!forgets || (key.starts_with(kOriginSession) && in.rest.empty()))) {
    envelope->command = entry.slice(entry.size() - in.rest.size(), entry.size());
  } else {
    envelope.reset();
  }
  return envelope;
}

}  // namespace libraft::protocol
