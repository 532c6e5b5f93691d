#include "platform/files.hpp"
#include "platform/windows/win32.hpp"

#include <algorithm>

namespace libraft::platform {
namespace {

DWORD bytes_of_call(std::size_t bytes) {
  return static_cast<DWORD>(std::min<std::size_t>(bytes, 1u << 20));
}

Result<Handle> open_stream(const std::string& path) {
  HANDLE handle = INVALID_HANDLE_VALUE;
  if (path == "-") {
    const HANDLE self = ::GetCurrentProcess();
    if (::DuplicateHandle(self, ::GetStdHandle(STD_INPUT_HANDLE), self, &handle, 0, FALSE, DUPLICATE_SAME_ACCESS) ==
        0) {
      return windows_error();
    }
    return Handle(handle);
  }
  const auto native = native_path(path);
  if (!native) return native.error();
  handle = ::CreateFileW(native->c_str(), GENERIC_READ, kShareAll, nullptr, OPEN_EXISTING, 0, nullptr);
  if (handle == INVALID_HANDLE_VALUE) return windows_error();
  return Handle(handle);
}

}  // namespace

Result<ReadSome> open_input(const std::string& path) {
  auto opened = open_stream(path);
  if (!opened) return opened.error();
  const auto stream = std::make_shared<Handle>(*std::move(opened));
  return ReadSome([stream](std::span<char> into) -> Result<std::size_t> {
    DWORD count = 0;
    const bool has_read = ::ReadFile(stream->get(), into.data(), bytes_of_call(into.size()), &count, nullptr) != 0;
    if (!has_read && ::GetLastError() != ERROR_BROKEN_PIPE) return windows_error();  // that one is the end of a pipe
    return std::size_t{count};
  });
}

bool write_to_stderr(std::string_view text) {
  const HANDLE stream = ::GetStdHandle(STD_ERROR_HANDLE);
  DWORD count = 0;
  if (DWORD mode = 0; ::GetConsoleMode(stream, &mode) != 0) {  // a console would read the bytes in its own code page
    const std::wstring wide = to_utf16(text);
    return ::WriteConsoleW(stream, wide.data(), bytes_of_call(wide.size()), &count, nullptr) != 0;
  }
  for (; !text.empty(); text.remove_prefix(count)) {
    if (::WriteFile(stream, text.data(), bytes_of_call(text.size()), &count, nullptr) == 0 || count == 0) return false;
  }
  return true;
}

}  // namespace libraft::platform
