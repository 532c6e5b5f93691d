// The FileSystem of Windows.
//
// Windows can rename an open file, but not replace it, and a deleted file may keep its name until it is closed. So a
// file gets a unique name before it is deleted, and an open file `x` is replaced in three steps:
//
//     1. x -> x.raft-replaced      2. new -> x      3. delete x.raft-replaced
//
// After a crash between 1 and 2, `x` is missing. Each function then uses x.raft-replaced in its place, so the
// replacement is atomic. This relies on NTFS, whose journal keeps changes of names in order.
#include "platform/files.hpp"
#include "platform/windows/file.hpp"
#include "platform/windows/win32.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <mutex>
#include <random>
#include <shared_mutex>
#include <vector>

namespace libraft::platform {
namespace {

constexpr std::wstring_view kReplaced = L".raft-replaced";
constexpr std::wstring_view kRemoved = L".raft-removed";

enum class Kind { missing, file, directory, link };

using Search = std::unique_ptr<void, decltype(&::FindClose)>;

Search search(const std::wstring& pattern, WIN32_FIND_DATAW& first) {
  const HANDLE handle = ::FindFirstFileExW(pattern.c_str(), FindExInfoBasic, &first, FindExSearchNameMatch, nullptr, 0);
  return {handle == INVALID_HANDLE_VALUE ? nullptr : handle, &::FindClose};
}

/// Other reparse points, such as those of deduplication, are regular files.
bool is_link(const WIN32_FIND_DATAW& entry) {
  return (entry.dwFileAttributes & FILE_ATTRIBUTE_REPARSE_POINT) != 0 && entry.dwReserved0 == IO_REPARSE_TAG_SYMLINK;
}

/// A link to a directory counts as a directory, because people use it to move data to another disk.
Result<Kind> kind_of(const std::wstring& path) {
  const DWORD attributes = ::GetFileAttributesW(path.c_str());
  if (attributes == INVALID_FILE_ATTRIBUTES) {
    const std::error_code error = windows_error();
    if (error == std::errc::no_such_file_or_directory || error == std::errc::not_a_directory) return Kind::missing;
    return error;
  }
  if ((attributes & FILE_ATTRIBUTE_DIRECTORY) != 0) return Kind::directory;
  WIN32_FIND_DATAW entry{};
  const bool is_special = (attributes & FILE_ATTRIBUTE_REPARSE_POINT) != 0;
  return is_special && search(path, entry) && is_link(entry) ? Kind::link : Kind::file;
}

bool is(Kind kind, const std::wstring& path) {
  const auto found = kind_of(path);
  return found && *found == kind;
}

std::wstring replaced(const std::wstring& path) {
  return path + std::wstring(kReplaced);
}

/// Returns the name under which the file `path` exists.
std::wstring present_name(const std::wstring& path) {
  return is(Kind::missing, path) && is(Kind::file, replaced(path)) ? replaced(path) : path;
}

/// The result ends with a backslash.
std::wstring parent_path(const std::wstring& path) {
  return path.substr(0, path.rfind(L'\\', path.size() - 2) + 1);
}

std::wstring as_directory(const std::wstring& path) {
  return path.ends_with(L'\\') ? path : path + L'\\';
}

/// Repeats `call` for about a second while another program, such as a virus scanner, has the file without sharing it.
/// Then the call fails with `busy`.
template <class Call>
std::error_code when_shared(const Call& call, DWORD busy = ERROR_SHARING_VIOLATION) {
  constexpr DWORD kPauseMsMax = 512;
  for (DWORD pause_ms = 1; !call(); pause_ms *= 2) {
    const DWORD error = ::GetLastError();
    if ((error != ERROR_SHARING_VIOLATION && error != busy) || pause_ms > kPauseMsMax) return windows_error(error);
    ::Sleep(pause_ms);
  }
  return {};
}

std::error_code move_file(const std::wstring& from, const std::wstring& to) {
  constexpr DWORD kFlags = MOVEFILE_REPLACE_EXISTING | MOVEFILE_WRITE_THROUGH;
  return when_shared([&] { return ::MoveFileExW(from.c_str(), to.c_str(), kFlags) != 0; });
}

/// Replaces an empty directory, as POSIX does. An open file in `from` prevents the move.
std::error_code move_directory(const std::wstring& from, const std::wstring& to) {
  if (from != to && is(Kind::directory, to)) {
    if (const auto error = when_shared([&] { return ::RemoveDirectoryW(to.c_str()) != 0; })) return error;
  }
  return when_shared([&] { return ::MoveFileExW(from.c_str(), to.c_str(), MOVEFILE_WRITE_THROUGH) != 0; },
                     ERROR_ACCESS_DENIED);
}

/// Frees the name at once, also if the file is open.
std::error_code delete_file(const std::wstring& path) {
  const auto kind = kind_of(path);
  if (!kind || *kind == Kind::missing) return kind.error();
  if (*kind == Kind::directory) return std::make_error_code(std::errc::is_a_directory);
  std::random_device random;
  const std::wstring unique =
      parent_path(path) + std::to_wstring(random()) + L'-' + std::to_wstring(random()) + std::wstring(kRemoved);
  const std::error_code error = move_file(path, unique);
  if (!error) ::DeleteFileW(unique.c_str());                                   // if this fails, list() tries again
  if (error == errc::no_space && ::DeleteFileW(path.c_str()) != 0) return {};  // the new name needed room
  return error == std::errc::no_such_file_or_directory ? std::error_code{} : error;
}

Result<Handle> open_handle(const std::wstring& path, DWORD access, DWORD creation) {
  const auto kind = kind_of(path);
  if (kind && *kind == Kind::directory) return std::make_error_code(std::errc::is_a_directory);
  if (kind && *kind == Kind::link) return std::make_error_code(std::errc::too_many_symbolic_link_levels);
  HANDLE opened = INVALID_HANDLE_VALUE;
  const std::error_code error = when_shared([&] {
    opened = ::CreateFileW(path.c_str(), access, kShareAll, nullptr, creation, FILE_ATTRIBUTE_NORMAL, nullptr);
    return opened != INVALID_HANDLE_VALUE;
  });
  if (error) return error;
  Handle handle(opened);
  // Pipes and devices have no offsets.
  if (::GetFileType(opened) != FILE_TYPE_DISK) return std::make_error_code(std::errc::invalid_argument);
  return handle;
}

/// A flush of a directory makes its entries durable ([MS-FSA], "Server Requests Flushing Cached Data"). The right to
/// add a subdirectory is enough for it, and is the only one that users have in the root of a drive.
std::error_code flush_directory(const std::wstring& path) {
  if (is(Kind::file, path)) return std::make_error_code(std::errc::not_a_directory);
  const auto open = [&path](DWORD access) {
    return ::CreateFileW(path.c_str(), access, kShareAll, nullptr, OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS, nullptr);
  };
  HANDLE opened = open(GENERIC_WRITE);
  if (opened == INVALID_HANDLE_VALUE && ::GetLastError() == ERROR_ACCESS_DENIED) opened = open(FILE_ADD_SUBDIRECTORY);
  const Handle directory(opened);
  return directory.valid() && ::FlushFileBuffers(opened) != 0 ? std::error_code{} : windows_error();
}

/// Creates `path` and its missing parents. Makes each one durable before it creates the next.
std::error_code create_directory(std::wstring path) {
  const std::wstring parent = parent_path(path);
  const bool is_root = parent.size() <= std::wstring_view(LR"(\\?\)").size();
  if (!is_root && path.ends_with(L'\\')) path.pop_back();
  const auto kind = kind_of(path);
  if (!kind) return kind.error();
  if (*kind == Kind::directory) {
    // A crash may have prevented the flush after an earlier creation. We did not create `path` if we may not write to
    // the parent, or if that is no directory, as the server of a share.
    const std::error_code error = is(Kind::directory, parent) ? flush_directory(parent) : std::error_code{};
    const bool is_foreign = error == std::errc::permission_denied || error == std::errc::read_only_file_system ||
                            error == std::errc::invalid_argument;
    return is_foreign ? std::error_code{} : error;
  }
  if (*kind != Kind::missing) return std::make_error_code(std::errc::not_a_directory);
  if (is_root) return std::make_error_code(std::errc::no_such_file_or_directory);
  if (!is(Kind::directory, parent)) {
    if (const auto error = create_directory(parent)) return error;
  }
  if (::CreateDirectoryW(path.c_str(), nullptr) == 0) {
    const std::error_code error = windows_error();
    if (!is(Kind::directory, path)) return error;
  }
  return flush_directory(parent);
}

class WindowsFileSystem final : public FileSystem {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    const auto native = native_path(path);
    if (!native) return native.error();
    const DWORD access = mode == OpenMode::read ? GENERIC_READ : GENERIC_READ | GENERIC_WRITE;
    const bool truncates = mode == OpenMode::create_or_truncate;  // CREATE_ALWAYS would refuse a hidden file
    const DWORD creation = truncates ? OPEN_ALWAYS : mode == OpenMode::create ? CREATE_NEW : OPEN_EXISTING;
    const std::shared_lock lock(replacing_);
    auto handle = open_handle(present_name(*native), access, creation);
    if (!handle) return handle.error();
    auto file = file_of(*std::move(handle), mode);
    if (const auto error = truncates ? file->truncate(0) : std::error_code{}) return error;
    return file;
  }

  Result<bool> exists(const std::string& path) override {
    const auto native = native_path(path);
    if (!native) return path.empty() ? Result<bool>(false) : native.error();
    const std::shared_lock lock(replacing_);
    const auto kind = kind_of(present_name(*native));
    if (!kind) return kind.error();
    return *kind != Kind::missing;
  }

  std::error_code rename(const std::string& from, const std::string& to) override {
    const auto source = native_path(from);
    const auto target = native_path(to);
    if (!source || !target) return source ? target.error() : source.error();
    if (is(Kind::directory, *source)) return move_directory(*source, *target);
    std::unique_lock lock(replacing_);
    const std::wstring moved = present_name(*source);
    // An old copy must not take the place of the file that leaves.
    if (const auto error = moved == *source ? delete_file(replaced(*source)) : std::error_code{}) return error;
    std::error_code error = move_file(moved, *target);
    if (error == std::errc::permission_denied && is(Kind::file, *target) && is(Kind::file, moved)) {
      error = delete_file(replaced(*target));
      if (!error) error = move_file(*target, replaced(*target));
      if (!error) error = move_file(moved, *target);
    }
    if (error) return error;
    static_cast<void>(delete_file(replaced(*target)));  // if it stays, it is not seen
    // "File Caching" promises durable metadata only after a flush of the file itself. That needs the right to write.
    const auto renamed = open_handle(*target, GENERIC_WRITE, OPEN_EXISTING);
    lock.unlock();
    if (!renamed && renamed.error() == std::errc::permission_denied) return {};  // so it is not ours
    return renamed && ::FlushFileBuffers(renamed->get()) != 0 ? std::error_code{} : errc::io_error;
  }

  std::error_code remove(const std::string& path) override {
    const auto native = native_path(path);
    if (!native) return native.error();
    const std::shared_lock lock(replacing_);
    if (const auto error = delete_file(replaced(*native))) return error;
    return delete_file(*native);
  }

  void remove_empty_directory(const std::string& path) override {
    if (const auto native = native_path(path)) static_cast<void>(::RemoveDirectoryW(native->c_str()));
  }

  std::error_code create_directories(const std::string& path) override {
    const auto native = native_path(path);
    return native ? create_directory(*native) : native.error();
  }

  Result<std::vector<std::string>> list(const std::string& path) override {
    const auto native = native_path(path);
    if (!native) return native.error();
    if (is(Kind::file, *native)) return std::make_error_code(std::errc::not_a_directory);
    const std::wstring directory = as_directory(*native);
    const std::shared_lock lock(replacing_);
    std::vector<std::string> names;
    WIN32_FIND_DATAW entry{};
    const Search found = search(directory + L'*', entry);
    if (!found && ::GetLastError() == ERROR_FILE_NOT_FOUND) return names;  // the root of a drive has no "."
    for (bool has_entry = found != nullptr; has_entry; has_entry = ::FindNextFileW(found.get(), &entry) != 0) {
      if ((entry.dwFileAttributes & FILE_ATTRIBUTE_DIRECTORY) != 0 || is_link(entry)) continue;
      std::wstring_view name = entry.cFileName;
      if (name.ends_with(kReplaced)) name.remove_suffix(kReplaced.size());
      if (name.ends_with(kRemoved)) {
        ::DeleteFileW((directory + entry.cFileName).c_str());
      } else {
        names.push_back(to_utf8(name));
      }
    }
    if (::GetLastError() != ERROR_NO_MORE_FILES) return windows_error();
    std::sort(names.begin(), names.end());
    names.erase(std::unique(names.begin(), names.end()), names.end());
    return names;
  }

  std::error_code sync_directory(const std::string& path) override {
    const auto native = native_path(path);
    return native ? flush_directory(*native) : native.error();
  }

  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override {
    const auto native = native_path(path);
    if (!native) return native.error();
    auto handle = open_handle(*native, GENERIC_READ | GENERIC_WRITE, OPEN_ALWAYS);
    if (!handle) return handle.error();
    return lock_of(*std::move(handle), *native);
  }

  /// The result takes the quota of the user into account.
  Result<std::uint64_t> free_bytes(const std::string& path) override {
    const auto native = native_path(path);
    if (!native) return native.error();
    ULARGE_INTEGER free{};
    if (::GetDiskFreeSpaceExW(as_directory(*native).c_str(), &free, nullptr, nullptr) == 0) return windows_error();
    return std::uint64_t{free.QuadPart};
  }

 private:
  std::shared_mutex replacing_;  // keeps other threads from seeing the steps of a replacement
};

}  // namespace

std::shared_ptr<FileSystem> system_files() {
  return std::make_shared<WindowsFileSystem>();
}

// Only an attempt tells what the access control lists allow.
std::error_code check_folder_access(const std::string& path) {
  const auto native = native_path(path);
  if (!native) return path.empty() ? std::error_code{} : native.error();
  return is(Kind::file, *native) ? std::make_error_code(std::errc::not_a_directory) : std::error_code{};
}

}  // namespace libraft::platform
