#include "storage/segment/manifest_files.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/segment/fault.hpp"
#include "storage/wal/device_file.hpp"
#include "storage/wal/log_scan.hpp"

namespace libraft::wal {
namespace {

/// A file grows in these steps, so that most updates need no new space.
constexpr std::uint64_t kMarkStepBytes = 4096;

}  // namespace

MarkFiles::MarkFiles(FileSystem& files, const std::string& folder) : files_(files), folder_(folder) {
  for (std::size_t i = 0; i < copies_.size(); ++i) copies_[i].path = fmt::format("{}/{}{}", folder, kMarkPrefix, i + 1);
}

// --- Reading -------------------------------------------------------------------------------------------------------

Result<FoundMark> MarkFiles::read(std::string& why) {
  close();
  const std::lock_guard lock(mutex_);
  FoundMark found;
  std::optional<MarkFile> newest;
  std::size_t missing = 0;
  for (Copy& copy : copies_) {
    auto bytes = load(copy.path, false);
    auto contents = bytes ? decode_mark_file(*bytes) : bytes.error();
    if (contents) {
      copy.bytes = *std::move(bytes);
      if (newest && newest->sequence >= contents->sequence) continue;
      newest = *std::move(contents);
      sequence_ = newest->sequence;
      newest_ = copy.bytes;
    } else if (as_damage(contents.error()) == errc::corrupt_data) {
      const bool is_missing = contents.error() == std::errc::no_such_file_or_directory;
      missing += is_missing ? 1 : 0;
      found.problem += fmt::format("{}{}: the file is {}", found.problem.empty() ? "" : "; ", copy.path,
                                   is_missing ? "missing" : "damaged");
    } else {
      why = copy.path + ": " +
            (contents.error() == errc::unsupported_version
                 ? "a newer release of libraft wrote this file. Use that release again"
                 : contents.error().message());
      return contents.error();
    }
  }
  if (missing == copies_.size()) return FoundMark{};  // a new folder, or one of an older release
  if (newest) {
    const auto is_rebuilt = newest->rebuilt ? has_segment_from(newest->rebuilt->end.segment) : false;
    if (!is_rebuilt) {
      why = folder_ + ": " + is_rebuilt.error().message();
      return is_rebuilt.error();
    }
    found.mark = std::move(*is_rebuilt ? newest->rebuilt : newest->current);
  }
  found.is_lost = !found.mark;
  if (found.is_lost && found.problem.empty()) found.problem = folder_ + ": a repair was interrupted";
  return found;
}

/// Returns the bytes of a file that count.
Result<std::string> MarkFiles::load(const std::string& path, bool from_device) {
  const auto file = from_device ? open_on_device(files_, path) : files_.open(path, OpenMode::read);
  const auto size = file ? (*file)->size() : file.error();
  if (!size) return size.error();
  std::string bytes(8, '\0');
  if (const auto got = (*file)->read_at(0, bytes); !got) return got.error();
  if (mark_file_bytes(bytes) > *size) return errc::corrupt_data;
  bytes.resize(mark_file_bytes(bytes));
  if (const auto got = (*file)->read_at(0, bytes); !got) return got.error();
  return bytes;
}

Result<bool> MarkFiles::has_segment_from(std::uint64_t number) {
  const auto numbers = list_segments(files_, folder_);
  if (!numbers) return numbers.error();
  return !numbers->empty() && numbers->back() >= number;
}

std::uint64_t MarkFiles::verify() {
  const std::lock_guard lock(mutex_);
  std::uint64_t verified = 0;
  for (Copy& copy : copies_) {
    if (copy.bytes.empty()) continue;
    verified += copy.bytes.size();
    const auto bytes = load(copy.path, true);
    if (bytes ? *bytes == copy.bytes : as_damage(bytes.error()) != errc::corrupt_data) continue;
    copy.bytes.clear();
    copy.file.reset();
  }
  return verified;
}

bool MarkFiles::needs_repair() const {
  const std::lock_guard lock(mutex_);
  return copies_[0].bytes.empty() || copies_[0].bytes != copies_[1].bytes;
}

// --- Writing -------------------------------------------------------------------------------------------------------

/// After a failed sync or a killed process, a copy can be readable but torn on the disk. An update of the other copy
/// would then put both at risk. So each copy is first written again with its own bytes. A power failure can garble the
/// copy that is being written, so the other one is synced or restored before that.
void MarkFiles::resume() {
  const std::lock_guard lock(mutex_);
  for (Copy& copy : copies_) {
    if (copy.bytes.empty()) continue;
    auto file = files_.open(copy.path, OpenMode::write);
    const auto size = file ? (*file)->size() : file.error();
    if (!size || (*file)->sync()) {
      copy.bytes.clear();
      continue;
    }
    copy.file = *std::move(file);
    copy.size = *size;
  }
  for (Copy& copy : copies_) {
    if (copy.bytes.empty() && (newest_.empty() || replace(copy, newest_))) return;
  }
  for (Copy& copy : copies_) {
    const std::string bytes = copy.bytes;
    const auto error = overwrite(copy, bytes);
    if (error == errc::no_space) copy.bytes = bytes;
    if (error) return;
  }
}

void MarkFiles::close() {
  const std::lock_guard lock(mutex_);
  for (Copy& copy : copies_) {
    copy.bytes.clear();
    copy.file.reset();
  }
  sequence_ = 0;
  newest_.clear();
}

std::error_code MarkFiles::write(std::optional<Mark> current, std::optional<Mark> rebuilt) {
  const std::lock_guard lock(mutex_);
  return update({0, std::move(current), std::move(rebuilt)});
}

std::error_code MarkFiles::reserve(Mark current, std::uint64_t more_bytes) {
  const std::lock_guard lock(mutex_);
  MarkFile contents{0, std::move(current), std::nullopt};
  const std::uint64_t bytes = encode_mark_file(contents).size() + more_bytes;
  const auto has_file = [](const Copy& copy) { return copy.file && !copy.file->is_removed(); };
  if (!std::all_of(copies_.begin(), copies_.end(), has_file)) {
    if (const auto error = update(std::move(contents))) return error;
  }
  for (Copy& copy : copies_) {
    if (const auto error = copy.file ? grow(copy, bytes) : make_error_code(errc::no_space)) return error;
  }
  return {};
}

std::error_code MarkFiles::update(MarkFile contents) {
  contents.sequence = sequence_;
  if (encode_mark_file(contents) != newest_) {
    contents.sequence = ++sequence_;
    newest_ = encode_mark_file(contents);
  }
  for (Copy& copy : copies_) {
    if (!copy.file || !copy.file->is_removed()) continue;
    copy.bytes.clear();
    copy.file.reset();
  }
  const std::size_t first = copies_[1].bytes.empty() && !copies_[0].bytes.empty() ? 1 : 0;
  for (const std::size_t i : {first, 1 - first}) {
    Copy& copy = copies_[i];
    if (copy.bytes == newest_) continue;
    const auto error = copy.file ? overwrite(copy, newest_) : replace(copy, newest_);
    if (error) return error == errc::no_space && copies_[1 - i].bytes == newest_ ? std::error_code{} : error;
  }
  return {};
}

std::error_code MarkFiles::overwrite(Copy& copy, const std::string& bytes) {
  if (const auto error = grow(copy, bytes.size())) return error;
  copy.bytes.clear();
  auto error = copy.file->write_at(0, bytes);
  if (!error) error = final_error(copy.file->sync());
  if (!error) copy.bytes = bytes;
  if (error && error != errc::no_space) copy.file.reset();
  return error;
}

/// A new file has a temporary name until it is complete, so that a crash cannot leave a damaged first mark.
std::error_code MarkFiles::replace(Copy& copy, const std::string& bytes) {
  Copy made{copy.path + std::string(kTemporarySuffix), {}, nullptr, 0};
  auto file = files_.open(made.path, OpenMode::create_or_truncate);
  if (!file) return is_too_many_files(file.error()) ? make_error_code(errc::no_space) : file.error();
  made.file = *std::move(file);
  auto error = overwrite(made, bytes);
  if (!error) error = files_.rename(made.path, copy.path);
  if (error) {
    static_cast<void>(files_.remove(made.path));  // if this fails, the next open() removes the file
    return error;
  }
  if (const auto failure = files_.sync_directory(folder_)) return final_error(failure);
  made.path = copy.path;
  copy = std::move(made);
  return {};
}

std::error_code MarkFiles::grow(Copy& copy, std::uint64_t bytes) {
  if (bytes <= copy.size) return {};
  const std::uint64_t size = (bytes / kMarkStepBytes + 1) * kMarkStepBytes;
  if (const auto error = copy.file->truncate(size)) return error;
  copy.size = size;
  return {};
}

}  // namespace libraft::wal
