// The files and streams of the system.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <system_error>

namespace libraft::platform {

/// Returns the file system on which posix_file_system() stands.
[[nodiscard]] std::shared_ptr<FileSystem> system_files();

/// Returns an error if the folder exists and the system knows that this process cannot read and write in it.
[[nodiscard]] std::error_code check_folder_access(const std::string& path);

/// Waits for bytes and returns their number, or 0 at the end. The last copy closes the stream.
using ReadSome = std::function<Result<std::size_t>(std::span<char>)>;
/// Opens a pipe or a device, or the standard input if `path` is "-".
[[nodiscard]] Result<ReadSome> open_input(const std::string& path);

/// Does not use stdio, whose lock would make every other user of stderr wait too. Returns false if bytes are lost.
[[nodiscard]] bool write_to_stderr(std::string_view text);

}  // namespace libraft::platform
