#include "storage/segment/salvage.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <span>
#include <string_view>
#include <utility>

#include "storage/segment/fault.hpp"

namespace libraft::wal {
namespace {

constexpr std::string_view kDamagedPrefix = "damaged.";

class FileWithBadSectors final : public File {
 public:
  explicit FileWithBadSectors(std::unique_ptr<File> file) : file_(std::move(file)) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    constexpr std::uint64_t kSectorBytes = 512;
    if (auto got = file_->read_at(offset, into); !is_unreadable(got.error())) return got;
    std::size_t done = 0;
    while (done < into.size()) {
      const std::uint64_t at = offset + done;
      const auto sector = into.subspan(done, std::min(kSectorBytes - at % kSectorBytes, into.size() - done));
      const auto got = file_->read_at(at, sector);
      if (!got && !is_unreadable(got.error())) return got.error();
      if (got && *got < sector.size()) return done + *got;
      if (!got) std::fill(sector.begin(), sector.end(), '\xff');
      done += sector.size();
    }
    return done;
  }
  Result<std::uint64_t> size() override { return file_->size(); }
  std::error_code write_at(std::uint64_t, std::string_view) override { return errc::invalid_argument; }
  std::error_code truncate(std::uint64_t) override { return errc::invalid_argument; }
  std::error_code sync() override { return errc::invalid_argument; }

 private:
  std::unique_ptr<File> file_;
};

struct KeptFile {
  std::uint64_t repair = 0;
  std::string path;
  std::uint64_t bytes = 0;
};

std::uint64_t size_or_zero(FileSystem& files, const std::string& path) {
  const auto file = files.open(path, OpenMode::read);
  const auto size = file ? (*file)->size() : file.error();
  return size ? *size : 0;
}

/// Returns the copies of earlier repairs, the oldest first.
Result<std::vector<KeptFile>> kept_files(FileSystem& files, const std::string& folder) {
  const auto names = files.list(folder);
  if (!names) return names.error();
  std::vector<KeptFile> kept;
  for (const std::string& name : *names) {
    if (!name.starts_with(kDamagedPrefix)) continue;
    KeptFile file{0, fmt::format("{}/{}", folder, name), 0};
    std::from_chars(name.data() + kDamagedPrefix.size(), name.data() + name.size(), file.repair);
    if (file.repair == 0) continue;  // not ours
    file.bytes = size_or_zero(files, file.path);
    kept.push_back(std::move(file));
  }
  std::sort(kept.begin(), kept.end(), [](const KeptFile& a, const KeptFile& b) {
    return a.repair != b.repair ? a.repair < b.repair : a.path < b.path;
  });
  return kept;
}

struct FilePart {
  std::string name;
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
};

std::error_code copy_part(FileSystem& files, const std::string& folder, const FilePart& part, const std::string& path) {
  const auto from = open_damaged(files, folder + "/" + part.name);
  if (!from) return from.error();
  const auto to = files.open(path, OpenMode::create_or_truncate);
  if (!to) return to.error();
  std::string block;
  for (std::uint64_t done = 0; done < part.bytes; done += block.size()) {
    block.assign(std::min<std::uint64_t>(1u << 20, part.bytes - done), '\0');
    if (const auto got = (*from)->read_at(part.offset + done, block); !got) return got.error();
    if (const auto error = (*to)->write_at(done, block)) return error;
  }
  return (*to)->sync();
}

}  // namespace

Result<std::unique_ptr<File>> open_damaged(FileSystem& files, const std::string& path) {
  auto file = files.open(path, OpenMode::read);
  if (!file) return file.error();
  return std::make_unique<FileWithBadSectors>(*std::move(file));
}

void keep_aside(FileSystem& files, const std::string& folder, const std::vector<DamagedFile>& damaged,
                std::uint64_t bytes_max) {
  const auto kept = kept_files(files, folder);
  if (!kept) return;
  std::uint64_t total = 0;
  std::vector<FilePart> parts;
  for (const DamagedFile& file : damaged) {
    const std::uint64_t size = size_or_zero(files, folder + "/" + file.name);
    const std::uint64_t bytes = std::min(size, bytes_max / damaged.size());
    if (bytes == 0) continue;
    parts.push_back({file.name, std::min(file.offset - std::min(file.offset, bytes / 2), size - bytes), bytes});
    total += bytes;
  }
  for (const KeptFile& file : *kept) total += file.bytes;
  for (const KeptFile& file : *kept) {
    if (total <= bytes_max) break;
    if (files.remove(file.path)) return;
    total -= file.bytes;
  }
  const std::uint64_t repair = kept->empty() ? 1 : kept->back().repair + 1;
  for (const FilePart& part : parts) {
    const std::string path = fmt::format("{}/{}{}.{}.{}", folder, kDamagedPrefix, repair, part.name, part.offset);
    if (copy_part(files, folder, part, path)) static_cast<void>(files.remove(path));
  }
}

}  // namespace libraft::wal
