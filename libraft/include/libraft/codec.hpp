// The codec: converts messages, entries, configurations and snapshot descriptions to bytes and back.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>
#include <libraft/export.hpp>
#include <libraft/message.hpp>
#include <libraft/result.hpp>

#include <cstddef>
#include <cstdint>
#include <string>

namespace libraft {

/// @addtogroup write_a_transport
/// @{

/// The oldest version of the encoding, which is its first byte.
///
/// An encoding with a configuration has the cluster version of that configuration instead, up to
/// kNewestClusterVersion. A message has the cluster version that has added its kind or one of its fields, and version 4
/// if it has a note. Decoding another version returns `errc::unsupported_version`.
inline constexpr std::uint8_t kCodecVersion = 2;

/// The limits of a decoder. Larger input returns `errc::message_too_large` before any memory is allocated for it.
struct CodecLimits {
  std::size_t bytes_max = 80u << 20;     ///< bytes of input; more than the 64 MiB of TransportLimits
  std::size_t entries_max = 1u << 17;    ///< entries in one message
  std::size_t peers_max = 1024;          ///< members in each list of a configuration
  std::size_t address_bytes_max = 4096;  ///< bytes in one address
};

/// Appends the encoding of `message` to `out`.
///
/// ```cpp
/// std::string frame;
/// libraft::encode(message, frame);
/// libraft::Result<libraft::Message> same = libraft::decode_message(libraft::Bytes(std::move(frame)));
/// ```
///
/// The encoding contains neither its length nor a checksum: your transport or storage must add both. Each value has
/// exactly one encoding; docs/internals/formats.md describes it. `Routing::exchange` is not part of it.
LIBRAFT_EXPORT void encode(const Message& message, std::string& out);
/// Appends the encoding of `entry` to `out`.
LIBRAFT_EXPORT void encode(const Entry& entry, std::string& out);
/// Appends the encoding of `entries` to `out`.
LIBRAFT_EXPORT void encode(const Entries& entries, std::string& out);
/// Appends the encoding of `configuration` to `out`.
LIBRAFT_EXPORT void encode(const Configuration& configuration, std::string& out);
/// Appends the encoding of `meta` to `out`.
LIBRAFT_EXPORT void encode(const SnapshotMeta& meta, std::string& out);

/// Decodes a message, which must fill `bytes` completely. The input may come from an untrusted source.
///
/// The commands, the snapshot data and the note in the result share the memory of `bytes`. Errors:
/// - `errc::unsupported_version`: another release encoded the message.
/// - `errc::unknown_kind`: this release does not know the kind of message or entry.
/// - `errc::message_too_large`: the message exceeds `limits`.
/// - `errc::malformed`: the bytes are not a valid encoding.
///
/// If `reason` is given, an error stores a sentence there that names the problem and its position.
LIBRAFT_EXPORT Result<Message> decode_message(const Bytes& bytes, const CodecLimits& limits = {},
                                              std::string* reason = nullptr);
/// Decodes an entry. See decode_message().
LIBRAFT_EXPORT Result<Entry> decode_entry(const Bytes& bytes, const CodecLimits& limits = {},
                                          std::string* reason = nullptr);
/// Decodes contiguous entries. See decode_message().
LIBRAFT_EXPORT Result<Entries> decode_entries(const Bytes& bytes, const CodecLimits& limits = {},
                                              std::string* reason = nullptr);
/// Decodes a configuration. See decode_message().
LIBRAFT_EXPORT Result<Configuration> decode_configuration(const Bytes& bytes, const CodecLimits& limits = {},
                                                          std::string* reason = nullptr);
/// Decodes the description of a snapshot. See decode_message().
LIBRAFT_EXPORT Result<SnapshotMeta> decode_snapshot_meta(const Bytes& bytes, const CodecLimits& limits = {},
                                                         std::string* reason = nullptr);

/// @}

}  // namespace libraft
