// What the errors of files mean for the durable storage.
#pragma once

#include <libraft/error.hpp>

#include <system_error>

namespace libraft::wal {

/// errc::no_space promises that nothing has changed. Use this function where that is not certain.
[[nodiscard]] inline std::error_code final_error(std::error_code error) {
  return error == errc::no_space ? make_error_code(errc::io_error) : error;
}

[[nodiscard]] inline bool is_too_many_files(std::error_code error) {
  return error == std::errc::too_many_files_open || error == std::errc::too_many_files_open_in_system;
}

/// Returns true for a bad sector, or for a checksum error of the file system. Other files may still be readable.
[[nodiscard]] inline bool is_unreadable(std::error_code error) {
  return error == std::errc::io_error || error == std::errc::bad_message;
}

/// Returns errc::corrupt_data if `error` says that a file that must exist is missing or unreadable.
[[nodiscard]] inline std::error_code as_damage(std::error_code error) {
  const bool is_damage = is_unreadable(error) || error == std::errc::no_such_file_or_directory;
  return is_damage ? make_error_code(errc::corrupt_data) : error;
}

}  // namespace libraft::wal
