// Frames: what the nodes send each other over TCP (docs/internals/formats.md). Nothing here does input or output.
#pragma once

#include "transport/tcp/buffer_pool.hpp"

#include <libraft/bytes.hpp>
#include <libraft/message.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace libraft::transport {

/// The version of frames. The message in a frame has a version of its own.
inline constexpr std::uint8_t kFrameVersion = 2;
inline constexpr std::size_t kGreetingBytesMax = 4096;
/// The group in the hello of a shared endpoint, whose connections carry the messages of all groups.
inline constexpr GroupId kAllGroups{std::numeric_limits<std::uint64_t>::max()};
/// Every reader takes a frame of this size, whatever its options are.
inline constexpr std::size_t kNoticesBytesMax = 4u << 20;

/// The first frame that each end of a connection sends.
struct Hello {
  Routing route;                                ///< who speaks to whom
  std::string greeting;                         ///< the text of the application
  std::uint8_t newest_version = kFrameVersion;  ///< of frames; replies announce the cluster version
};

/// The body of a frame in which shared endpoints tell each other about themselves and their groups.
struct Notices {
  Bytes encoded;
};

/// Returns a frame with `hello`.
[[nodiscard]] Bytes frame_of(const Hello& hello);
/// Returns a frame with notices of at most `kNoticesBytesMax`.
[[nodiscard]] Bytes frame_of_notices(std::string_view encoded);

/// Makes frames of messages. A leader sends the same entries to several followers: it encodes them once.
class FrameWriter {
 public:
  /// Messages with more commands or snapshot data are refused. A note counts as well, but may exceed the limit a
  /// little.
  explicit FrameWriter(std::size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  /// Returns the pieces of a frame with `message`, or none if the message is too large. They are valid until the next
  /// call.
  [[nodiscard]] std::span<const Bytes> write(const Message& message);
  /// Returns the whole frame if copying it costs less than handling pieces, and otherwise nothing. It is valid until
  /// the next call.
  [[nodiscard]] std::string_view write_if_small(const Message& message);
  /// Forgets the encoded entries. Call it after each batch of messages, because they keep memory.
  void forget() { encoded_.clear(); }

 private:
  struct Encoded {
    Entries entries;
    std::vector<Bytes> pieces;
  };

  [[nodiscard]] const std::vector<Bytes>& encode_once(const AppendEntries& body);

  const std::size_t message_bytes_max_;
  std::vector<Encoded> encoded_;
  std::vector<Bytes> frame_;
  std::string small_;
};

/// Reads the frames of one connection: a Hello, then messages. The bytes may come from an attacker.
///
/// Invariant: a frame takes the memory of an earlier one, or at most `kReadAheadBytes` or four times as much as has
/// arrived of it. Only a node that said hello may send more than a Hello needs.
class FrameReader {
 public:
  explicit FrameReader(std::size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  using Item = std::variant<std::monostate, Hello, Message, Notices>;
  /// Takes bytes from the front of `input` until a frame is complete, and returns its content. Returns nothing if it
  /// needs more bytes, or after an error.
  [[nodiscard]] Item next(std::string_view& input);
  /// Says what is wrong with the bytes. Empty if there was no error.
  [[nodiscard]] const std::string& problem() const { return problem_; }
  /// Returns the memory that the incomplete frame takes.
  [[nodiscard]] std::size_t memory() const { return checked_.capacity(); }
  /// True if the memory of large frames is kept for later ones, until release_pool().
  [[nodiscard]] bool has_pool() const { return pool_ != nullptr; }
  void release_pool() { pool_.reset(); }
  /// Without this call, a frame with notices is an error.
  void accept_notices() { accepts_notices_ = true; }

  static constexpr std::size_t kReadAheadBytes = 256u << 10;

 private:
  [[nodiscard]] bool take(std::string_view& input, std::size_t size);
  [[nodiscard]] std::string buffer_for(std::size_t size, std::size_t arrived);
  [[nodiscard]] bool is_header_valid();
  [[nodiscard]] std::size_t body_bytes() const;
  [[nodiscard]] Item finish();
  [[nodiscard]] Item read_checked(const Bytes& checked);
  [[nodiscard]] Item read_hello(const Bytes& body);
  [[nodiscard]] Item read_message(const Bytes& body);

  const std::size_t message_bytes_max_;
  bool has_hello_ = false;
  bool accepts_notices_ = false;
  std::array<char, 12> start_{};  ///< the magic number and the checksum
  std::size_t start_size_ = 0;    ///< how much of it has arrived
  std::string checked_;           ///< what the checksum covers: the rest of the header, then the body
  std::shared_ptr<BufferPool> pool_;
  std::shared_ptr<std::string> unshared_;  ///< held the last frame, of which nothing was kept
  std::string problem_;
};

}  // namespace libraft::transport
