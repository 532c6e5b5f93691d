#include "transport/tcp/frame.hpp"

#include "base/digest.hpp"
#include "base/little_endian.hpp"
#include "codec/data.hpp"
#include "codec/pieces.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::transport {
namespace {

enum class FrameType : std::uint8_t { hello = 1, message = 2, notices = 3 };

constexpr std::string_view kMagic = "RAFT";
// The checksum follows the magic number and covers everything after itself: version, type, length and body.
constexpr std::size_t kChecksumAt = kMagic.size();
constexpr std::size_t kCheckedAt = kChecksumAt + 8;
constexpr std::size_t kCheckedHeaderBytes = 6;
constexpr std::size_t kHeaderBytes = kCheckedAt + kCheckedHeaderBytes;

/// Everything in a Hello except the greeting is smaller.
constexpr std::size_t kHelloBytesMax = kGreetingBytesMax + 128;
/// Enough for everything in a message except commands and snapshot data: the positions of 131072 entries, for example.
constexpr std::size_t kEncodingBytesMax = 4u << 20;
static_assert(kNoticesBytesMax <= kEncodingBytesMax);
/// A note may contain as many entries as a message, and their positions. This is its share of kEncodingBytesMax.
constexpr std::size_t kNoteExcessBytesMax = 512u << 10;

/// Enough for a message without a payload.
constexpr std::size_t kReusedBytes = 96;

/// Completes the header, for which `head` has room at its front. `payload` is the rest of the body.
void complete_header(FrameType type, std::string& head, std::span<const Bytes> payload) {
  std::size_t body_bytes = head.size() - kHeaderBytes;
  for (const Bytes& piece : payload) body_bytes += piece.size();
  std::copy(kMagic.begin(), kMagic.end(), head.begin());
  base::put_number(&head[kCheckedAt], kFrameVersion, 1);
  base::put_number(&head[kCheckedAt + 1], static_cast<std::uint8_t>(type), 1);
  base::put_number(&head[kCheckedAt + 2], body_bytes, 4);
  const std::string_view checked = std::string_view(head).substr(kCheckedAt);
  std::uint64_t checksum = 0;
  if (payload.empty()) {
    checksum = base::digest64(checked);
  } else {
    std::vector<std::string_view> pieces{checked};
    for (const Bytes& piece : payload) pieces.push_back(piece.view());
    checksum = base::digest64(pieces);
  }
  base::put_number(&head[kChecksumAt], checksum);
}

Bytes seal(FrameType type, std::string head, std::span<const Bytes> payload) {
  complete_header(type, head, payload);
  return Bytes(std::move(head));
}

struct Sizes {
  std::size_t entries = 0;
  std::size_t data = 0;  ///< of the commands or the snapshot
  std::size_t note = 0;

  [[nodiscard]] bool is_small() const { return data + entries * kEntryOverheadBytes + note <= codec::kCopiedBytesMax; }
};

Sizes sizes_of(const Message& message) {
  Sizes sizes{.note = message.note.size()};
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    sizes.entries = append->entries.size();
    for (const Entry& entry : append->entries) sizes.data += entry.data.size();
  } else if (const auto* chunk = std::get_if<InstallSnapshot>(&message.body)) {
    sizes.data = chunk->data.size();
  }
  return sizes;
}

/// Compares the memory instead of the bytes, which is fast. Followers in step get entries that share their commands.
bool share_memory(const Entries& a, const Entries& b) {
  if (a.size() == b.size() && a.view().data() == b.view().data()) return true;
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const Entry& one, const Entry& other) {
    return one.id == other.id && one.kind == other.kind && one.data.size() == other.data.size() &&
           one.data.view().data() == other.data.view().data();
  });
}

}  // namespace

Bytes frame_of(const Hello& hello) {
  std::string head(kHeaderBytes, '\0');
  codec::Writer out(head);
  out.byte(hello.newest_version);
  codec::write(out, hello.route);
  out.text(hello.greeting);
  return seal(FrameType::hello, std::move(head), {});
}

Bytes frame_of_notices(std::string_view encoded) {
  std::string head(kHeaderBytes, '\0');
  head += encoded;
  return seal(FrameType::notices, std::move(head), {});
}

std::string_view FrameWriter::write_if_small(const Message& message) {
  const Sizes sizes = sizes_of(message);
  if (!sizes.is_small() || sizes.data > message_bytes_max_) return {};
  small_.assign(kHeaderBytes, '\0');
  encode(message, small_);
  complete_header(FrameType::message, small_, {});
  return small_;
}

std::span<const Bytes> FrameWriter::write(const Message& message) {
  const auto* append = std::get_if<AppendEntries>(&message.body);
  const auto* chunk = std::get_if<InstallSnapshot>(&message.body);
  const Sizes sizes = sizes_of(message);
  frame_.clear();
  if (sizes.data > message_bytes_max_ || sizes.entries > CodecLimits{}.entries_max) return frame_;
  if (sizes.data + sizes.note > message_bytes_max_ + kNoteExcessBytesMax) return frame_;
  if (sizes.is_small()) {
    frame_.emplace_back(write_if_small(message));
    return frame_;
  }
  std::string head(kHeaderBytes, '\0');
  codec::encode_head(message, head);
  frame_.emplace_back();
  if (append != nullptr) {
    const std::vector<Bytes>& pieces = encode_once(*append);
    frame_.insert(frame_.end(), pieces.begin(), pieces.end());
  } else if (sizes.data > 0) {
    frame_.push_back(chunk->data);
  }
  for (Bytes& piece : codec::encode_note(message.note)) frame_.push_back(std::move(piece));
  frame_.front() = seal(FrameType::message, std::move(head), std::span(frame_).subspan(1));
  return frame_;
}

const std::vector<Bytes>& FrameWriter::encode_once(const AppendEntries& body) {
  for (const Encoded& known : encoded_) {
    if (share_memory(known.entries, body.entries)) return known.pieces;
  }
  encoded_.push_back({body.entries, codec::encode_payload(body)});
  return encoded_.back().pieces;
}

FrameReader::Item FrameReader::next(std::string_view& input) {
  if (!problem_.empty()) return {};
  const std::string_view start = input.substr(0, start_.size() - start_size_);
  std::copy(start.begin(), start.end(), start_.begin() + static_cast<std::ptrdiff_t>(start_size_));
  start_size_ += start.size();
  input.remove_prefix(start.size());
  if (start_size_ < start_.size() || !take(input, kCheckedHeaderBytes) || !is_header_valid()) return {};
  if (!take(input, kCheckedHeaderBytes + body_bytes())) return {};
  return finish();
}

/// Returns true if `checked_` has `size` bytes.
bool FrameReader::take(std::string_view& input, std::size_t size) {
  if (checked_.size() >= size) return true;
  const std::string_view taken = input.substr(0, size - checked_.size());
  const std::size_t arrived = checked_.size() + taken.size();
  if (arrived > checked_.capacity()) {
    std::string larger = buffer_for(size, arrived);
    larger += checked_;
    checked_ = std::move(larger);
  }
  checked_ += taken;
  input.remove_prefix(taken.size());
  return checked_.size() == size;
}

/// Returns an empty string with room for more than what has `arrived` of `size` bytes.
std::string FrameReader::buffer_for(std::size_t size, std::size_t arrived) {
  if (pool_ && size >= BufferPool::kBufferBytesMin) {
    if (auto used = pool_->take(size)) return *std::move(used);
  }
  // A new string, because reserve() of a used one may take more than asked.
  std::string buffer;
  buffer.reserve(std::min(BufferPool::capacity_for(size), std::max(kReadAheadBytes, 4 * arrived)));
  return buffer;
}

bool FrameReader::is_header_valid() {
  const auto version = static_cast<std::uint8_t>(checked_[0]);
  const std::size_t bytes_max = has_hello_ ? message_bytes_max_ + kEncodingBytesMax : kHelloBytesMax;
  if (std::string_view(start_.data(), kMagic.size()) != kMagic) {
    problem_ = "it does not speak the protocol of libraft, or it uses TLS and this node does not";
  } else if (version != kFrameVersion) {
    problem_ = fmt::format("it uses version {} of the protocol, and this node uses version {}", version, kFrameVersion);
  } else if (body_bytes() > bytes_max) {
    problem_ = fmt::format("it sent a frame of {} bytes, and at most {} are allowed here", body_bytes(), bytes_max);
  }
  return problem_.empty();
}

std::size_t FrameReader::body_bytes() const {
  return static_cast<std::size_t>(base::get_number(checked_, 2, 4));
}

FrameReader::Item FrameReader::finish() {
  if (checked_.size() >= BufferPool::kBufferBytesMin) {
    if (!pool_) pool_ = std::make_shared<BufferPool>();
    return read_checked(pool_->share(std::exchange(checked_, {})));
  }
  std::shared_ptr<std::string> memory = unshared_ ? std::move(unshared_) : std::make_shared<std::string>();
  memory->swap(checked_);
  Item item = read_checked(Bytes::sharing(memory));
  // Most messages have no entries. The next frame takes their memory, unless it would keep much more than it needs.
  if (memory.use_count() == 1 && memory->capacity() <= kReusedBytes) {
    memory->swap(checked_);
    checked_.clear();
    unshared_ = std::move(memory);
  }
  return item;
}

FrameReader::Item FrameReader::read_checked(const Bytes& checked) {
  start_size_ = 0;
  if (base::digest64(checked.view()) != base::get_number({start_.data(), start_.size()}, kChecksumAt)) {
    problem_ = "a frame was damaged on the way: its checksum is wrong";
    return {};
  }
  const auto type = static_cast<FrameType>(checked.view()[1]);
  const Bytes body = checked.slice(kCheckedHeaderBytes, checked.size());
  if (type == FrameType::hello && !has_hello_) return read_hello(body);
  if (type == FrameType::message && has_hello_) return read_message(body);
  if (type == FrameType::notices && has_hello_ && accepts_notices_) return Notices{body};
  problem_ = fmt::format("it sent an unexpected frame of type {}", static_cast<int>(type));
  return {};
}

FrameReader::Item FrameReader::read_hello(const Bytes& body) {
  const CodecLimits limits;
  std::string reason;
  codec::Reader in(body, limits, &reason);
  Hello hello;
  hello.newest_version = in.byte("the newest version");
  hello.route = codec::read_routing(in);
  hello.greeting = std::string(in.bytes("the greeting", kGreetingBytesMax).view());
  in.finish();
  if (in.failed()) {
    problem_ = "its first frame cannot be read: " + reason;
    return {};
  }
  has_hello_ = true;
  return hello;
}

FrameReader::Item FrameReader::read_message(const Bytes& body) {
  CodecLimits limits;
  limits.bytes_max = body.size();  // checked already
  std::string reason;
  Result<Message> message = decode_message(body, limits, &reason);
  if (message) return *std::move(message);
  problem_ = fmt::format("a message cannot be read: {} ({})", reason, message.error().message());
  return {};
}

}  // namespace libraft::transport
