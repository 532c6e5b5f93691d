// Handles, errors and paths of the Windows API.
#pragma once

#include <libraft/result.hpp>

#include <winsock2.h>

#include <windows.h>

#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace libraft::platform {

/// Lets others rename and remove a file while it is open.
inline constexpr DWORD kShareAll = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;

/// Owns the handle of a file.
class Handle {
 public:
  explicit Handle(HANDLE handle) : handle_(handle) {}
  Handle(Handle&& other) noexcept : handle_(std::exchange(other.handle_, INVALID_HANDLE_VALUE)) {}
  Handle& operator=(Handle&& other) noexcept {
    std::swap(handle_, other.handle_);
    return *this;
  }
  ~Handle() {
    if (valid()) ::CloseHandle(handle_);
  }

  [[nodiscard]] HANDLE get() const { return handle_; }
  [[nodiscard]] bool valid() const { return handle_ != INVALID_HANDLE_VALUE; }

 private:
  HANDLE handle_;
};

/// Converts the errors that callers tell apart to those of std::errc, or to errc::no_space.
[[nodiscard]] std::error_code windows_error(DWORD error = ::GetLastError());

/// Replaces what is not UTF-8, or not UTF-16.
[[nodiscard]] std::wstring to_utf16(std::string_view text);
[[nodiscard]] std::string to_utf8(std::wstring_view text);

/// Returns the absolute path with the prefix \\?\, which lifts the limit of 260 characters.
[[nodiscard]] Result<std::wstring> native_path(const std::string& path);

}  // namespace libraft::platform
