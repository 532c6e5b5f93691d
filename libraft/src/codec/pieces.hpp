// Encodes a message in pieces, so that a transport sends large commands without copying them, and encodes entries once
// for several followers.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/export.hpp>
#include <libraft/message.hpp>

#include <cstddef>
#include <string>
#include <vector>

namespace libraft::codec {

/// Up to this size, copying data costs less than handling one more piece.
inline constexpr std::size_t kCopiedBytesMax = 2048;

/// Appends the encoding of `message` up to its payload: the entries of an AppendEntries, or the data of an
/// InstallSnapshot. Followed by the pieces of encode_payload() and encode_note(), it is the same as encode().
LIBRAFT_EXPORT void encode_head(const Message& message, std::string& out);
/// Returns the encoding of the payload. Data of more than `kCopiedBytesMax` is not copied. Empty for messages without a
/// payload.
[[nodiscard]] LIBRAFT_EXPORT std::vector<Bytes> encode_payload(const MessageBody& body);
/// Returns the encoding of a note, which is not copied. Empty for an empty note.
[[nodiscard]] LIBRAFT_EXPORT std::vector<Bytes> encode_note(const Bytes& note);

}  // namespace libraft::codec
