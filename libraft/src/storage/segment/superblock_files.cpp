#include "storage/segment/superblock_files.hpp"

#include "base/to_size.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::storage {
namespace {

/// A file grows in these steps, so that most updates need no new space.
constexpr std::uint64_t kSuperblockStepBytes = 4096;

}  // namespace

std::string FoundSuperblock::remark() const {
  if (problem.empty()) return {};
  return problem + (is_lost ? ". So nothing confirms where the log ended, and it may lack entries."
                            : ". A start restores it from the other copy.");
}

SuperblockFiles::SuperblockFiles(const Directory& directory) : directory_(directory) {
  for (std::size_t i = 0; i < copies_.size(); ++i) copies_[i].name = fmt::format("{}{}", kSuperblockPrefix, i + 1);
}

// --- Reading -------------------------------------------------------------------------------------------------------

Expected<FoundSuperblock> SuperblockFiles::read() {
  close();
  const std::lock_guard lock(mutex_);
  FoundSuperblock found;
  std::optional<SuperblockFile> newest;
  std::size_t missing = 0;
  for (Copy& copy : copies_) {
    const std::string path = directory_.path(copy.name);
    auto bytes = load(copy);
    auto contents = bytes ? decode_superblock_file(*bytes) : bytes.error();
    if (contents) {
      copy.bytes = *std::move(bytes);
      if (newest && newest->sequence != contents->sequence)
        found.older = newest->sequence < contents->sequence ? newest->current : contents->current;
      if (newest && newest->sequence >= contents->sequence) continue;
      newest = *std::move(contents);
      sequence_ = newest->sequence;
      newest_ = copy.bytes;
    } else if (as_damage(contents.error()) == errc::corrupt_data) {
      const bool is_missing = contents.error() == std::errc::no_such_file_or_directory;
      missing += is_missing ? 1 : 0;
      add_text(found.problem, "; ", path + (is_missing ? ": the file is missing" : ": the file is damaged"));
    } else if (contents.error() == errc::unsupported_version) {
      return failed(contents.error(), path + ": a newer release of libraft wrote this file. Use that release again");
    } else {
      return failed_in(path, contents.error());
    }
  }
  if (missing == copies_.size()) return FoundSuperblock{};  // a new directory, or one of an older release
  if (newest && newest->rebuilt) {
    const auto segments = directory_.segments();
    LIBRAFT_TRY(segments);
    if (!segments->empty() && segments->back() >= newest->rebuilt->end.segment) newest->current = newest->rebuilt;
  }
  if (newest) found.superblock = std::move(newest->current);
  found.is_lost = !found.superblock;
  if (const auto& oldest = found.older ? found.older : found.superblock) end_in_each_copy_ = oldest->end;
  if (found.is_lost && found.problem.empty()) found.problem = directory_.path() + ": a repair was interrupted";
  return found;
}

/// Returns the bytes of a file that count. After a failed sync, the cache can have a vote that the device lacks.
Result<std::string> SuperblockFiles::load(const Copy& copy) const {
  auto file = directory_.open(copy.name, Access::device);
  if (!file) return file.error();
  std::string bytes(8, '\0');
  if (const auto error = file->read_exactly(0, bytes)) return error;
  if (superblock_file_bytes(bytes) > file->size) return errc::corrupt_data;
  bytes.resize(base::to_size(superblock_file_bytes(bytes)));
  if (const auto error = file->read_exactly(0, bytes)) return error;
  return bytes;
}

std::uint64_t SuperblockFiles::verify() {
  const std::lock_guard lock(mutex_);
  std::uint64_t verified = 0;
  for (Copy& copy : copies_) {
    if (copy.bytes.empty()) continue;
    verified += copy.bytes.size();
    const auto bytes = load(copy);
    if (bytes ? *bytes == copy.bytes : as_damage(bytes.error()) != errc::corrupt_data) continue;
    copy.bytes.clear();
    copy.file.reset();
  }
  return verified;
}

Expected<> SuperblockFiles::check_files() {
  const std::lock_guard lock(mutex_);
  for (Copy& copy : copies_) {
    if (!copy.file) continue;
    const Result<std::uint64_t> size = copy.file->size();
    if (!size) return explained(size.error());
    if (*size >= std::max(copy.size, kSuperblockStepBytes) && !copy.file->is_removed()) continue;
    copy.bytes.clear();
    copy.file.reset();
  }
  return {};
}

bool SuperblockFiles::has_files() const {
  const std::lock_guard lock(mutex_);
  return copies_[0].file && copies_[1].file;
}

bool SuperblockFiles::needs_repair() const {
  const std::lock_guard lock(mutex_);
  return copies_[0].bytes.empty() || copies_[0].bytes != copies_[1].bytes;
}

// --- Writing -------------------------------------------------------------------------------------------------------

/// After a failed sync or a killed process, a copy can be readable but torn on the disk. An update of the other copy
/// would then put both at risk. So each copy is first written again with its own bytes. A power failure can garble the
/// copy that is being written, so the other one is synced or restored before that.
void SuperblockFiles::resume() {
  const std::lock_guard lock(mutex_);
  for (Copy& copy : copies_) {
    if (!copy.bytes.empty() && open(copy)) copy.bytes.clear();
  }
  for (Copy& copy : copies_) {
    if (copy.bytes.empty() && (newest_.empty() || restore(copy))) return;
  }
  for (Copy& copy : copies_) {
    const std::string bytes = copy.bytes;
    const auto error = overwrite(copy, bytes);
    if (error == errc::no_space) copy.bytes = bytes;
    if (error) return;
  }
}

/// Takes the existing file of a copy, and makes it durable.
std::error_code SuperblockFiles::open(Copy& copy) const {
  auto file = directory_.files().open(directory_.path(copy.name), OpenMode::write);
  const auto size = file ? (*file)->size() : file.error();
  if (const auto error = size ? (*file)->sync() : size.error()) return error;
  copy.file = *std::move(file);
  copy.size = *size;
  return {};
}

/// A new file avoids bad sectors. On a full disk, the old one still has its reserved space, and may be overwritten
/// while the other copy is durable.
std::error_code SuperblockFiles::restore(Copy& copy) {
  const auto error = replace(copy, newest_);
  const bool has_other = copies_[0].file || copies_[1].file;
  if (error != errc::no_space || !has_other) return error;
  if (!open(copy) && !overwrite(copy, newest_)) return {};
  copy.file.reset();
  return error;
}

void SuperblockFiles::close() {
  const std::lock_guard lock(mutex_);
  for (Copy& copy : copies_) {
    copy.bytes.clear();
    copy.file.reset();
  }
  sequence_ = 0;
  newest_.clear();
  end_in_each_copy_ = {};
}

Expected<> SuperblockFiles::write(Purpose purpose, std::optional<Superblock> current,
                                  std::optional<Superblock> rebuilt) {
  const std::lock_guard lock(mutex_);
  const Place end = current ? current->end : Place{};
  if (const auto error = update({0, std::move(current), std::move(rebuilt)})) return explained(error);
  return purpose == Purpose::promise && end_in_each_copy_ != end ? explained(errc::no_space) : Expected<>{};
}

Expected<> SuperblockFiles::reserve(Superblock current, std::uint64_t more_bytes) {
  LIBRAFT_TRY(check_files());
  const std::lock_guard lock(mutex_);
  SuperblockFile contents{0, std::move(current), std::nullopt};
  const std::uint64_t bytes = encode_superblock_file(contents).size() + more_bytes;
  if (!copies_[0].file || !copies_[1].file) {
    if (const auto error = update(std::move(contents))) return explained(error);
  }
  for (Copy& copy : copies_) {
    if (const auto error = copy.file ? grow(copy, bytes) : make_error_code(errc::no_space)) return explained(error);
  }
  return {};
}

std::error_code SuperblockFiles::update(SuperblockFile contents) {
  contents.sequence = sequence_;
  if (encode_superblock_file(contents) != newest_) {
    contents.sequence = ++sequence_;
    newest_ = encode_superblock_file(contents);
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
  end_in_each_copy_ = contents.current ? contents.current->end : Place{};
  return {};
}

std::error_code SuperblockFiles::overwrite(Copy& copy, const std::string& bytes) {
  if (const auto error = grow(copy, bytes.size())) return error;
  copy.bytes.clear();
  auto error = copy.file->write_at(0, bytes);
  if (!error) error = final_error(copy.file->sync());
  if (!error) copy.bytes = bytes;
  if (error && error != errc::no_space) copy.file.reset();
  return error;
}

/// A new file has a temporary name until it is complete, so that a crash cannot leave a damaged first superblock.
std::error_code SuperblockFiles::replace(Copy& copy, const std::string& bytes) {
  const std::string temporary = copy.name + std::string(kTemporarySuffix);
  auto file = directory_.files().open(directory_.path(temporary), OpenMode::create_or_truncate);
  if (!file) return as_no_space(file.error());
  Copy made{copy.name, {}, *std::move(file), 0};
  auto error = overwrite(made, bytes);
  if (!error) error = directory_.files().rename(directory_.path(temporary), directory_.path(copy.name));
  if (error) {
    directory_.discard(temporary);
    return error;
  }
  if (const auto failure = directory_.sync()) return failure;
  copy = std::move(made);
  return {};
}

std::error_code SuperblockFiles::grow(Copy& copy, std::uint64_t bytes) {
  if (bytes <= copy.size) return {};
  const std::uint64_t size = (bytes / kSuperblockStepBytes + 1) * kSuperblockStepBytes;
  if (const auto error = copy.file->truncate(size)) return error;
  copy.size = size;
  return {};
}

}  // namespace libraft::storage
