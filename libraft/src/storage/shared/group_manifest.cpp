#include "storage/shared/group_manifest.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "base/little_endian.hpp"
#include "storage/segment/fault.hpp"
#include "storage/wal/device_file.hpp"

namespace libraft::shared {
namespace {

constexpr std::string_view kRosterPrefix = "roster.";
constexpr std::array kRosterCopies{1, 2};
constexpr std::size_t kAppendixHeadBytes = 40;
/// With this much, a mark stays within its first 4 KiB, and so never needs new space.
constexpr std::size_t kItemBytesInMarkMax = 3584;
/// New files have room for as many changes as they have states, and at least for this many bytes.
constexpr std::uint64_t kRosterRoomMin = 16u << 10;

std::string roster_path(const std::string& folder, std::uint64_t number, int copy) {
  return fmt::format("{}/{}{}.{}", folder, kRosterPrefix, number, copy);
}

std::string encode_appendix(std::uint64_t next_generation, const RosterPart& part, std::string_view items) {
  const std::array numbers{next_generation, part.number, part.bytes, part.digest[0], part.digest[1]};
  std::string appendix(kAppendixHeadBytes, '\0');
  for (std::size_t i = 0; i < numbers.size(); ++i) base::put_number(appendix.data() + 8 * i, numbers[i]);
  appendix += items;
  return appendix;
}

RosterPart part_in(std::string_view appendix) {
  const auto field = [appendix](std::size_t number) { return base::get_number(appendix, 8 * number); };
  return {field(1), field(2), {field(3), field(4)}};
}

/// Returns errc::corrupt_data for any damage.
Result<std::string> load_part(const Result<std::unique_ptr<File>>& file, const RosterPart& part) {
  const auto size = file ? (*file)->size() : file.error();
  if (!size) return wal::as_damage(size.error());
  if (*size < part.bytes) return errc::corrupt_data;
  std::string items(part.bytes, '\0');
  if (const auto got = (*file)->read_at(0, items); !got) return wal::as_damage(got.error());
  if (base::digest128(items) != part.digest) return errc::corrupt_data;
  return items;
}

}  // namespace

// --- Writing -------------------------------------------------------------------------------------------------------

std::error_code Roster::survey() {
  const auto names = files_.list(folder_);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!name.starts_with(kRosterPrefix)) continue;
    std::uint64_t number = 0;
    std::from_chars(name.data() + kRosterPrefix.size(), name.data() + name.size(), number);
    if (number == 0) continue;  // not ours
    last_number_ = std::max(last_number_, number);
    replaced_.push_back(folder_ + "/" + name);
  }
  return {};
}

Result<std::string> Roster::prepare(const GroupIndex& index, std::uint64_t next_generation) {
  if (!needs_repair()) {
    const std::string items = encode_changes(index);
    if (items.size() <= kItemBytesInMarkMax) return encode_appendix(next_generation, part_, items);
    const std::error_code error = append(items);
    if (!error) return encode_appendix(next_generation, part_, {});
    const bool needs_new_files =
        error == errc::no_space || error == std::errc::no_such_file_or_directory || wal::is_too_many_files(error);
    if (!needs_new_files) return error;
  }
  give_up_files();
  changed_.clear();
  for (const auto& [id, group] : index.groups()) changed_.insert(id);
  std::string items = encode_changes(index);
  if (items.size() > kItemBytesInMarkMax) {
    if (const auto error = create(items)) {
      return wal::is_too_many_files(error) ? make_error_code(errc::no_space) : error;
    }
    items.clear();
  }
  const std::lock_guard lock(mutex_);
  is_whole_ = true;
  return encode_appendix(next_generation, part_, items);
}

/// Sorted, so that equal calls give equal files.
std::string Roster::encode_changes(const GroupIndex& index) const {
  std::vector<GroupId> ids(changed_.begin(), changed_.end());
  std::sort(ids.begin(), ids.end());
  std::string items;
  for (const GroupId id : ids) {
    const Group* const group = index.find(id);
    if (group != nullptr) {
      list_group({id, group->generation}, group->state, items);
    } else {
      list_removal(id, items);
    }
  }
  return items;
}

std::error_code Roster::append(std::string_view items) {
  if (part_.bytes + items.size() > reserved_) return errc::no_space;
  for (const int copy : kRosterCopies) {
    const auto file = files_.open(roster_path(folder_, part_.number, copy), OpenMode::write);
    if (!file) return file.error();
    if (const auto error = (*file)->write_at(part_.bytes, items)) return error;
    if (const auto error = (*file)->sync()) return wal::final_error(error);
  }
  add_to_part(part_.number, items);
  return {};
}

/// No mark names the new number yet, so the files need no temporary names.
std::error_code Roster::create(std::string_view items) {
  const std::uint64_t number = ++last_number_;
  const std::uint64_t size = items.size() + std::max<std::uint64_t>(items.size(), kRosterRoomMin);
  std::vector<std::unique_ptr<File>> made;
  std::error_code error;
  for (const int copy : kRosterCopies) {
    auto file = error ? error : files_.open(roster_path(folder_, number, copy), OpenMode::create_or_truncate);
    error = file ? (*file)->write_at(0, items) : file.error();
    if (file) made.push_back(*std::move(file));
  }
  for (const std::unique_ptr<File>& file : made) {
    if (error) break;
    // The states come first. Without room for changes, the next append() finds no space.
    if (const auto failure = file->truncate(size); failure != errc::no_space) error = failure;
    if (!error) error = wal::final_error(file->sync());
  }
  if (!error) error = wal::final_error(files_.sync_directory(folder_));
  if (error) {
    for (const int copy : kRosterCopies) static_cast<void>(files_.remove(roster_path(folder_, number, copy)));
    return error;
  }
  reserved_ = size;
  add_to_part(number, items);
  return {};
}

void Roster::add_to_part(std::uint64_t number, std::string_view items) {
  changed_.clear();
  digest_.update(items);
  const std::lock_guard lock(mutex_);
  part_ = {number, part_.bytes + items.size(), digest_.value()};
}

void Roster::give_up_files() {
  for (const int copy : kRosterCopies) {
    if (part_.number != 0) replaced_.push_back(roster_path(folder_, part_.number, copy));
  }
  reserved_ = 0;
  digest_ = base::Digest();
  const std::lock_guard lock(mutex_);
  part_ = {};
  is_whole_ = false;
}

/// If a file stays, or a crash brings it back, the next start removes it.
bool Roster::remove_replaced() {
  const std::vector<std::string> paths = std::exchange(replaced_, {});
  for (const std::string& path : paths) static_cast<void>(files_.remove(path));
  return !paths.empty();
}

// --- Reading -------------------------------------------------------------------------------------------------------

bool Roster::needs_repair() const {
  const std::lock_guard lock(mutex_);
  return !is_whole_;
}

std::uint64_t Roster::verify() {
  std::unique_lock lock(mutex_);
  const RosterPart part = part_;
  lock.unlock();
  if (part.number == 0) return 0;
  const bool is_damaged = std::any_of(kRosterCopies.begin(), kRosterCopies.end(), [&](int copy) {
    const auto file = wal::open_on_device(files_, roster_path(folder_, part.number, copy));
    return load_part(file, part).error() == errc::corrupt_data;
  });
  lock.lock();
  if (is_damaged && part_.number == part.number) is_whole_ = false;
  return kRosterCopies.size() * part.bytes;
}

Result<RosterContents> read_roster(FileSystem& files, const std::string& folder, std::string_view appendix,
                                   std::string& why) {
  if (appendix.size() < kAppendixHeadBytes) {
    why = "The mark has no roster, because an older release wrote it or the disk was full";
    return errc::corrupt_data;
  }
  const RosterPart part = part_in(appendix);
  Result<std::string> items = std::string();
  for (const int copy : kRosterCopies) {
    if (part.number != 0) items = load_part(files.open(roster_path(folder, part.number, copy), OpenMode::read), part);
    if (items.error() != errc::corrupt_data) break;
  }
  RosterContents contents{base::get_number(appendix, 0), {}};
  if (items && decode_listed(*items, contents.groups) &&
      decode_listed(appendix.substr(kAppendixHeadBytes), contents.groups)) {
    return contents;
  }
  const std::error_code error = items ? make_error_code(errc::corrupt_data) : items.error();
  why = fmt::format("{}/{}{}.*: {}", folder, kRosterPrefix, part.number,
                    error == errc::corrupt_data ? "both copies are damaged or missing" : error.message());
  return error;
}

std::string roster_problems(FileSystem& files, const std::string& folder, std::string_view appendix) {
  const RosterPart part = appendix.size() < kAppendixHeadBytes ? RosterPart{} : part_in(appendix);
  std::string problems;
  for (const int copy : kRosterCopies) {
    const std::string path = roster_path(folder, part.number, copy);
    if (part.number == 0 || load_part(wal::open_on_device(files, path), part)) continue;
    problems +=
        fmt::format("{}{}: the file is damaged or missing. A start replaces it.", problems.empty() ? "" : " ", path);
  }
  return problems;
}

Result<bool> has_roster_files(FileSystem& files, const std::string& folder) {
  const auto names = files.list(folder);
  if (!names) return names.error();
  return std::any_of(names->begin(), names->end(),
                     [](const std::string& name) { return name.starts_with(kRosterPrefix); });
}

}  // namespace libraft::shared
