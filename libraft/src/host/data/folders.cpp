#include "host/data/folders.hpp"

#include "base/to_size.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <span>

namespace libraft::hosting {

Result<std::vector<std::string>> names_in(FileSystem& files, const std::string& folder) {
  Result<std::vector<std::string>> names = files.list(folder);
  if (names.error() == std::errc::no_such_file_or_directory) return std::vector<std::string>();
  return names;
}

std::uint64_t bytes_in(FileSystem& files, const std::string& folder) {
  const Result<std::vector<std::string>> names = files.list(folder);
  if (!names) return 0;
  std::uint64_t bytes = 0;
  for (const std::string& name : *names) {
    const auto file = files.open(fmt::format("{}/{}", folder, name), OpenMode::read);
    const Result<std::uint64_t> size = file ? (*file)->size() : file.error();
    if (size) bytes += *size;
  }
  return bytes;
}

std::error_code remove_folder(FileSystem& files, const std::string& folder) {
  const Result<std::vector<std::string>> names = files.list(folder);
  if (!names) return names.error() == std::errc::no_such_file_or_directory ? std::error_code{} : names.error();
  for (const std::string& name : *names) {
    if (const auto error = files.remove(fmt::format("{}/{}", folder, name))) return error;
  }
  if (const auto error = files.sync_directory(folder)) return error;
  files.remove_empty_directory(folder);
  return {};
}

std::error_code copy_file(FileSystem& files, const std::string& from, const std::string& to) {
  constexpr std::size_t kBlockBytes = 1u << 20;
  constexpr std::size_t kSectorBytes = 512;
  const auto source = files.open(from, OpenMode::read);
  const Result<std::uint64_t> size = source ? (*source)->size() : source.error();
  if (!size) return size.error();
  const auto target = files.open(to, OpenMode::create_or_truncate);
  if (!target) return target.error();
  for (std::uint64_t at = 0; at < *size; at += kBlockBytes) {
    std::string block(base::to_size(std::min<std::uint64_t>(kBlockBytes, *size - at)), '\0');
    const bool is_whole = static_cast<bool>((*source)->read_at(at, block));
    for (std::size_t offset = 0; !is_whole && offset < block.size(); offset += kSectorBytes) {
      const std::span<char> sector = std::span(block).subspan(offset, std::min(kSectorBytes, block.size() - offset));
      const std::error_code error = (*source)->read_at(at + offset, sector).error();
      if (error && error != std::errc::io_error) return error;
      if (error) std::fill(sector.begin(), sector.end(), '\0');
    }
    if (const auto error = (*target)->write_at(at, block)) return error;
  }
  return (*target)->sync();
}

}  // namespace libraft::hosting
