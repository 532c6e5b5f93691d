// This process and its threads.
#pragma once

#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <string>

namespace libraft::platform {

[[nodiscard]] std::uint64_t process_id();

/// Returns the variables in the form NAME=value. A null pointer ends the list.
[[nodiscard]] LIBRAFT_EXPORT const char* const* environment();

/// Gives the calling thread a name for debuggers. This is best effort.
void name_this_thread(const std::string& name);

/// Returns how many files and sockets the process may have open, or SIZE_MAX.
[[nodiscard]] std::size_t usable_descriptors();
/// Raises that limit to `wanted`, as far as the system allows, and returns it.
LIBRAFT_EXPORT std::size_t raise_usable_descriptors(std::size_t wanted);

}  // namespace libraft::platform
