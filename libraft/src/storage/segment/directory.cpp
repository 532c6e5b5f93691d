#include "storage/segment/directory.hpp"

#include "base/to_size.hpp"

#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <charconv>

namespace libraft::storage {
namespace {

Result<std::size_t> read_around_bad_sectors(File& file, std::uint64_t offset, std::span<char> into) {
  constexpr std::uint64_t kSectorBytes = 512;
  std::size_t done = 0;
  while (done < into.size()) {
    const std::uint64_t at = offset + done;
    const auto sector =
        into.subspan(done, std::min(base::to_size(kSectorBytes - at % kSectorBytes), into.size() - done));
    const auto got = file.read_at(at, sector);
    if (!got && !is_unreadable(got.error())) return got.error();
    if (got && *got < sector.size()) return done + *got;
    if (!got) std::fill(sector.begin(), sector.end(), '\xff');
    done += sector.size();
  }
  return done;
}

}  // namespace

std::string segment_name(std::uint64_t number) {
  return fmt::format("{:016}{}", number, kSegmentSuffix);
}

Result<std::size_t> InputFile::read_at(std::uint64_t offset, std::span<char> into) {
  auto got = access == Access::device ? file->read_from_device(offset, into) : file->read_at(offset, into);
  if (access == Access::damaged && is_unreadable(got.error())) got = read_around_bad_sectors(*file, offset, into);
  return got.error() == errc::corrupt_data ? std::make_error_code(std::errc::bad_message) : got;
}

std::error_code InputFile::read_exactly(std::uint64_t offset, std::span<char> into) {
  const auto got = read_at(offset, into);
  return got && *got != into.size() ? errc::corrupt_data : got.error();
}

// --- Directory -----------------------------------------------------------------------------------------------------

Directory::Directory(FileSystem* files, std::string path)
    : Directory(files == nullptr ? posix_file_system() : std::shared_ptr<FileSystem>(std::shared_ptr<void>(), files),
                std::move(path)) {}

Directory::Directory(std::shared_ptr<FileSystem> files, std::string path)
    : files_(std::move(files)), path_(std::move(path)) {
  while (path_.size() > 1 && path_.back() == '/') path_.pop_back();
}

Directory Directory::child(std::string_view name) const {
  Directory inner = *this;
  inner.path_ = path(name);
  return inner;
}

std::uint64_t Directory::page_bytes() const {
  return std::bit_ceil(std::clamp(files_->block_bytes(path_), kPageBytesMin, kPageBytesMax));
}

Expected<std::vector<std::string>> Directory::list() const {
  auto names = files_->list(path_);
  if (!names) return failed_in(path_, names.error());
  return *std::move(names);
}

Expected<std::vector<std::uint64_t>> Directory::segments() const {
  const auto names = list();
  LIBRAFT_TRY(names);
  std::vector<std::uint64_t> numbers;
  for (const std::string& name : *names) {
    std::uint64_t number = 0;
    std::from_chars(name.data(), name.data() + std::min<std::size_t>(name.size(), 16), number);
    if (number != 0 && name == segment_name(number)) numbers.push_back(number);
  }
  std::sort(numbers.begin(), numbers.end());
  return numbers;
}

Expected<std::vector<std::string>> Directory::temporary_files(std::string_view also) const {
  auto names = list();
  if (!names) return names;
  std::erase_if(*names, [also](std::string_view name) {
    if (!name.ends_with(kTemporarySuffix)) return true;
    name.remove_suffix(kTemporarySuffix.size());
    return !name.ends_with(kSegmentSuffix) && !name.starts_with(kSuperblockPrefix) && !name.starts_with(also);
  });
  return names;
}

Result<InputFile> Directory::open(std::string_view name, Access access) const {
  auto file = files_->open(path(name), OpenMode::read);
  const auto size = file ? (*file)->size() : file.error();
  if (!size) return size.error();
  return InputFile{*std::move(file), *size, access};
}

Expected<InputFile> Directory::open_segment(std::uint64_t number, Access access) const {
  auto file = open(segment_name(number), access);
  if (!file) return failed_read(segment_path(number), file.error());
  return *std::move(file);
}

Expected<> Directory::remove(const std::vector<std::string>& names) const {
  for (const std::string& name : names) {
    LIBRAFT_TRY(with_path(path(name), files_->remove(path(name))));
  }
  return {};
}

std::unexpected<Failure> Directory::at(const Place& place, const Failure& failure) const {
  return failed(failure.error,
                fmt::format("{}: byte {}: {}", segment_path(place.segment), place.offset, failure.reason));
}

std::unexpected<Failure> Directory::unreadable(const Place& place, std::error_code error) const {
  return at(place, {as_damage(error), error == errc::corrupt_data ? "the record is damaged" : error.message()});
}

// --- DirectoryLock -------------------------------------------------------------------------------------------------

Expected<> DirectoryLock::take(std::string_view if_locked) {
  const std::string path = directory_.path("lock");
  auto lock = directory_.files().lock(path);
  if (lock.error() == errc::locked) return failed(errc::locked, fmt::format("{}: {}", path, if_locked));
  if (!lock) return failed_in(path, lock.error());
  lock_ = *std::move(lock);
  return {};
}

Expected<> DirectoryLock::check() const {
  if (!lock_->is_lost()) return {};
  return failed(errc::io_error,
                directory_.path() +
                    ": the folder or its file 'lock' was deleted, moved or unmounted while the log was open. "
                    "Nothing can be stored any more");
}

Expected<> DirectoryLock::explain(Expected<> result) const {
  if (!result.has_value()) LIBRAFT_TRY(check());
  return result;
}

}  // namespace libraft::storage
