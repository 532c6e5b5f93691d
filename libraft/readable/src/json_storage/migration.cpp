#include "json_storage/migration.hpp"

#include "json_storage/lines.hpp"

#include <libraft/error.hpp>

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <variant>

namespace libraft::readable::storage {
namespace {

/// One run of migrate().
class Migration {
 public:
  Migration(FileSystem& files, const CheckedFolder& folder, NodeNames& names)
      : files_(files), folder_(folder), names_(names) {}

  std::error_code run() {
    if (const auto error = write_temporary_files()) {
      // Frees the space. If a removal fails, the next start removes the file.
      for (const std::string_view name : {kLogName, kSnapshotName, kStateName}) (void)files_.remove(temporary(name));
      return error;
    }
    const auto error = rename_files();
    return error == errc::no_space ? make_error_code(errc::io_error) : error;  // a file may have been replaced
  }

 private:
  static constexpr std::size_t kBlockBytes = 1u << 20u;

  [[nodiscard]] std::string path(std::string_view name) const { return folder_.path + "/" + std::string(name); }
  [[nodiscard]] std::string temporary(std::string_view name) const {
    return path(name) + std::string(kTemporarySuffix);
  }

  std::error_code write_temporary_files() {
    if (const auto error = write_log()) return error;
    if (folder_.snapshot != nullptr) {
      const auto file = files_.open(temporary(kSnapshotName), OpenMode::create_or_truncate);
      if (!file) return file.error();
      if (const auto error = write_snapshot(**file, *folder_.snapshot, folder_.state.identity, names_)) return error;
    }
    const auto file = files_.open(temporary(kStateName), OpenMode::create_or_truncate);
    if (!file) return file.error();
    if (const auto error = (*file)->write_at(0, state_text(folder_.state, names_))) return error;
    return (*file)->sync();
  }

  std::error_code rename_files() {
    if (const auto error = files_.rename(temporary(kLogName), path(kLogName))) return error;
    if (folder_.snapshot != nullptr) {
      if (const auto error = files_.rename(temporary(kSnapshotName), path(kSnapshotName))) return error;
    }
    if (const auto error = files_.sync_directory(folder_.path)) return error;
    if (const auto error = files_.rename(temporary(kStateName), path(kStateName))) return error;
    return files_.sync_directory(folder_.path);
  }

  /// All lines count as kept bytes: they are synced before the rename, so damage in them is never a torn write. The
  /// header states their size, which takes a pass of its own, because a log may be larger than the memory.
  std::error_code write_log() {
    LogHeader header{folder_.state.identity, folder_.log.header.base, folder_.log.batch, 0};
    const auto count = [&header](std::string_view block) {
      header.kept_bytes += block.size();
      return std::error_code{};
    };
    if (const auto error = convert_lines(count)) return error;

    const auto file = files_.open(temporary(kLogName), OpenMode::create_or_truncate);
    if (!file) return file.error();
    std::uint64_t end = 0;
    const auto append = [&file, &end](std::string_view block) {
      const std::uint64_t offset = end;
      end += block.size();
      return (*file)->write_at(offset, block);
    };
    if (const auto error = append(header_line(header, names_))) return error;
    if (const auto error = convert_lines(append)) return error;
    return (*file)->sync();
  }

  /// Passes the lines between the header and a torn write to `take`, in the current format and in blocks.
  template <class Take>
  std::error_code convert_lines(const Take& take) {
    const auto file = files_.open(path(kLogName), OpenMode::read);
    if (!file) return file.error();
    LineScanner lines(**file, 0, folder_.log.end);
    std::string block;
    while (lines.offset() < folder_.log.end) {
      LineScanner::Line line;
      const auto more = lines.next(line);
      if (!more) return more.error();
      // Without this check, a line that changed after the scan would get a valid checksum.
      if (!*more || !line.whole || !is_sealed_line(line.text)) return errc::corrupt_data;
      if (line.offset == 0) continue;
      const auto converted = convert(line.text);
      if (!converted) return converted.error();
      block += *converted;
      if (block.size() < kBlockBytes) continue;
      if (const auto error = take(block)) return error;
      block.clear();
    }
    return block.empty() ? std::error_code{} : take(block);
  }

  Result<std::string> convert(std::string_view text) {
    std::string why;
    const auto line = read_line(text, folder_.log.header.format, names_, why);
    if (!line) return line.error();
    if (const auto* cut = std::get_if<TruncateLine>(&*line)) return truncate_line(cut->place, cut->from);
    const auto& entry = std::get<EntryLine>(*line);
    return entry_line(entry.place, entry.entry, names_);
  }

  FileSystem& files_;
  const CheckedFolder& folder_;
  NodeNames& names_;
};

}  // namespace

std::error_code migrate(FileSystem& files, const CheckedFolder& folder, NodeNames& names) {
  return Migration(files, folder, names).run();
}

}  // namespace libraft::readable::storage
