// The errors of the storages. The reason of a Failure names the file, and becomes Storage::error_detail.
#pragma once

#include <libraft/error.hpp>
#include <libraft/result.hpp>

#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/expected.hpp"

/// If the Expected has failed, returns its Failure from the calling function.
#define LIBRAFT_TRY(...)                                                                              \
  do {                                                                                                \
    if (const auto& tried = (__VA_ARGS__); !tried.has_value()) return std::unexpected(tried.error()); \
  } while (false)

namespace libraft::storage {

/// Unlike Expected::error, these two are defined after a success. They are empty then.
template <class T>
[[nodiscard]] std::error_code error_of(const Expected<T>& result) {
  return result.has_value() ? std::error_code{} : result.error().error;
}
template <class T>
[[nodiscard]] std::string reason_of(const Expected<T>& result) {
  return result.has_value() ? std::string() : result.error().reason;
}

/// Ends a public function. `reason` may be null.
template <class T>
[[nodiscard]] Result<T> with_reason(Expected<T> result, std::string* reason) {
  if (reason != nullptr) *reason = reason_of(result);
  return result;
}

/// errc::no_space promises that nothing has changed. Use these functions where that is not certain.
[[nodiscard]] inline std::error_code final_error(std::error_code error) {
  return error == errc::no_space ? make_error_code(errc::io_error) : error;
}
[[nodiscard]] inline Expected<> as_final(const Expected<>& result) {
  return result.has_value() ? result : failed(final_error(error_of(result)), reason_of(result));
}

[[nodiscard]] inline bool is_too_many_files(std::error_code error) {
  return error == std::errc::too_many_files_open || error == std::errc::too_many_files_open_in_system;
}

/// Returns errc::no_space if a file could not be opened for lack of descriptors. The node may then retry.
[[nodiscard]] inline std::error_code as_no_space(std::error_code error) {
  return is_too_many_files(error) ? make_error_code(errc::no_space) : error;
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

/// Names the file of an error.
[[nodiscard]] inline std::unexpected<Failure> failed_in(const std::string& path, std::error_code error) {
  return failed(error, path + ": " + error.message());
}
/// The same for the result of a call that may have succeeded.
[[nodiscard]] inline Expected<> with_path(const std::string& path, std::error_code error) {
  return error ? failed_in(path, error) : Expected<>{};
}
/// The same for a failed read of a file that must exist.
[[nodiscard]] inline std::unexpected<Failure> failed_read(const std::string& path, std::error_code error) {
  const bool is_missing = error == std::errc::no_such_file_or_directory;
  return failed(as_damage(error), path + ": " + (is_missing ? "the file is missing" : error.message()));
}

/// Use it for a write that may wait until there is space.
[[nodiscard]] inline Expected<> unless_full(const Expected<>& result) {
  return error_of(result) == errc::no_space ? Expected<>{} : result;
}

/// A salvage goes on after damage, but not after other errors.
template <class T>
[[nodiscard]] Expected<> unless_damage(const Expected<T>& result) {
  if (error_of(result) != errc::corrupt_data) LIBRAFT_TRY(result);
  return {};
}

/// Explains why a configuration with an intact checksum cannot be decoded. `damage` is the sentence for a wrong one.
[[nodiscard]] inline std::unexpected<Failure> failed_decoding(std::error_code error, std::string_view damage) {
  if (error != errc::unsupported_version) return failed(errc::corrupt_data, std::string(damage));
  return failed(error,
                "a newer release of libraft wrote this file, with a newer cluster version. Use that release again");
}

/// Appends `more` to `text`, unless it is empty.
inline void add_text(std::string& text, std::string_view separator, std::string_view more) {
  if (!text.empty() && !more.empty()) text += separator;
  text += more;
}

}  // namespace libraft::storage
