// The errors of the storages that have segments. Each comes with a sentence for Storage::error_detail.
#pragma once

#include <libraft/error.hpp>
#include <libraft/result.hpp>

#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace libraft::storage {

/// An error, and a sentence about it that names the file. An error that needs no explanation has no sentence.
struct Fault {
  std::error_code error;
  std::string detail = {};

  explicit operator bool() const { return static_cast<bool>(error); }
};

/// A Result that keeps the sentence about its error.
template <class T>
class [[nodiscard]] Outcome : public Result<T> {
 public:
  using Result<T>::Result;
  Outcome(Fault fault) : Result<T>(fault.error), detail_(std::move(fault.detail)) {}

  [[nodiscard]] Fault fault() const { return {this->error(), detail_}; }

 private:
  std::string detail_;
};

/// errc::no_space promises that nothing has changed. Use this function where that is not certain.
[[nodiscard]] inline std::error_code final_error(std::error_code error) {
  return error == errc::no_space ? make_error_code(errc::io_error) : error;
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

/// Names the file of an error, if there is an error.
[[nodiscard]] inline Fault fault_in(const std::string& path, std::error_code error) {
  return error ? Fault{error, path + ": " + error.message()} : Fault{};
}

/// The same for a read of a file that must exist.
[[nodiscard]] inline Fault read_fault(const std::string& path, std::error_code error) {
  if (error == std::errc::no_such_file_or_directory) return {errc::corrupt_data, path + ": the file is missing"};
  return {as_damage(error), fault_in(path, error).detail};
}

/// Use it for a write that may wait until there is space.
[[nodiscard]] inline Fault unless_full(const Fault& fault) {
  return fault.error == errc::no_space ? Fault{} : fault;
}

/// A salvage goes on after damage, but not after other errors.
[[nodiscard]] inline Fault unless_damage(const Fault& fault) {
  return fault.error == errc::corrupt_data ? Fault{} : fault;
}

/// Explains why a configuration with an intact checksum cannot be decoded. `damage` is the sentence for a wrong one.
[[nodiscard]] inline Fault decoding_fault(std::error_code error, std::string_view damage) {
  if (error != errc::unsupported_version) return {errc::corrupt_data, std::string(damage)};
  return {error, "a newer release of libraft wrote this file, with a newer cluster version. Use that release again"};
}

/// Appends `more` to `text`, unless it is empty.
inline void add_text(std::string& text, std::string_view separator, std::string_view more) {
  if (!text.empty() && !more.empty()) text += separator;
  text += more;
}

}  // namespace libraft::storage
