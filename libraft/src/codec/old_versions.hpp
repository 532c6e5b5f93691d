// The cluster versions below the floor that have changed a format or the meaning of an entry. Only the readers of
// formats and the rules of replay may include this file.
#pragma once

#include <cstdint>

namespace libraft::codec {

/// A message with a note has this version on the wire.
inline constexpr std::uint32_t kNotesVersion = 4;
/// From here on, a command that begins with the mark of an envelope is one.
inline constexpr std::uint32_t kEnvelopesVersion = 5;
/// From here on, a configuration has joiners and attributes.
inline constexpr std::uint32_t kAttributesVersion = 7;
/// From here on, a session has the digest of its last command, and the filter of expired clients can be cleared.
inline constexpr std::uint32_t kSessionDigestsVersion = 7;
/// From here on, the sessions of the library have owners, who release them.
inline constexpr std::uint32_t kSessionOwnersVersion = 9;

}  // namespace libraft::codec
