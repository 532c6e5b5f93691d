#include "storage/shared/manifest.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "base/to_size.hpp"
#include "storage/segment/fields.hpp"

namespace libraft::storage::shared {
namespace {

constexpr std::string_view kManifestPrefix = "roster.";
constexpr std::array kCopies{1, 2};
constexpr std::size_t kAppendixHeadBytes = 40;
/// With this much, a superblock stays within its first 4 KiB, and so never needs new space.
constexpr std::size_t kItemBytesInSuperblockMax = 3584;
/// New files have room for as many changes as they have states, and at least for this many bytes.
constexpr std::uint64_t kRoomMin = 16u << 10;

std::string copy_name(std::uint64_t number, int copy) {
  return fmt::format("{}{}.{}", kManifestPrefix, number, copy);
}

std::string encode_appendix(std::uint64_t next_generation, const CountedPart& part, std::string_view items) {
  return fixed_fields(next_generation, part.number, part.bytes, part.digest[0], part.digest[1]).append(items);
}

CountedPart part_in(std::string_view appendix) {
  if (appendix.size() < kAppendixHeadBytes) return {};
  FixedReader in(appendix.substr(8));
  return {in.number(), in.number(), {in.number(), in.number()}};
}

/// Returns errc::corrupt_data for any damage.
Result<std::string> load_part(const Directory& directory, const CountedPart& part, int copy, Access access) {
  auto file = directory.open(copy_name(part.number, copy), access);
  if (!file) return as_damage(file.error());
  if (file->size < part.bytes) return errc::corrupt_data;
  std::string items(base::to_size(part.bytes), '\0');
  if (const auto error = file->read_exactly(0, items)) return as_damage(error);
  if (base::digest128(items) != part.digest) return errc::corrupt_data;
  return items;
}

}  // namespace

// --- Writing -------------------------------------------------------------------------------------------------------

Expected<> Manifest::survey() {
  const auto names = directory_.list();
  LIBRAFT_TRY(names);
  for (const std::string& name : *names) {
    if (!name.starts_with(kManifestPrefix)) continue;
    std::uint64_t number = 0;
    std::from_chars(name.data() + kManifestPrefix.size(), name.data() + name.size(), number);
    if (number == 0) continue;  // not ours
    last_number_ = std::max(last_number_, number);
    replaced_.push_back(name);
  }
  return {};
}

Result<std::string> Manifest::prepare(const GroupIndex& index, std::uint64_t next_generation) {
  if (!needs_repair()) {
    const std::string items = encode_changes(index);
    if (items.size() <= kItemBytesInSuperblockMax) return encode_appendix(next_generation, part_, items);
    const std::error_code error = append(items);
    if (!error) return encode_appendix(next_generation, part_, {});
    const bool needs_new_files =
        error == errc::no_space || error == std::errc::no_such_file_or_directory || is_too_many_files(error);
    if (!needs_new_files) return error;
  }
  std::string items = begin_anew(index);
  if (items.size() > kItemBytesInSuperblockMax) {
    if (const auto error = create(items)) return as_no_space(error);
    items.clear();
  }
  const std::lock_guard lock(mutex_);
  is_whole_ = true;
  return encode_appendix(next_generation, part_, items);
}

bool Manifest::has_room(const GroupIndex& index, std::uint64_t bytes) const {
  if (needs_repair()) return false;
  bytes += encode_changes(index).size();
  return bytes <= kItemBytesInSuperblockMax || part_.bytes + bytes <= reserved_;
}

std::error_code Manifest::reserve(const GroupIndex& index, std::uint64_t bytes) {
  if (has_room(index, bytes)) return {};
  const std::string items = begin_anew(index);
  if (items.size() + bytes > kItemBytesInSuperblockMax) {
    if (const auto error = create(items, bytes)) return as_no_space(error);
  }
  const std::lock_guard lock(mutex_);
  is_whole_ = true;
  return {};
}

std::string Manifest::begin_anew(const GroupIndex& index) {
  give_up_files();
  changed_.clear();
  for (const auto& [id, group] : index.groups()) changed_.insert(id);
  return encode_changes(index);
}

/// Sorted, so that equal calls give equal files.
std::string Manifest::encode_changes(const GroupIndex& index) const {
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

std::error_code Manifest::append(std::string_view items) {
  if (part_.bytes + items.size() > reserved_) return errc::no_space;
  for (const int copy : kCopies) {
    const auto file = directory_.files().open(directory_.path(copy_name(part_.number, copy)), OpenMode::write);
    if (!file) return file.error();
    if (const auto error = (*file)->write_at(part_.bytes, items)) return error;
    if (const auto error = (*file)->sync()) return final_error(error);
  }
  add_to_part(part_.number, items);
  return {};
}

/// No superblock names the new number yet, so the files need no temporary names.
std::error_code Manifest::create(std::string_view items, std::uint64_t more_room) {
  const std::uint64_t number = ++last_number_;
  const std::uint64_t size = items.size() + std::max<std::uint64_t>(items.size(), kRoomMin) + more_room;
  bool is_reserved = true;
  std::vector<std::unique_ptr<File>> made;
  std::error_code error;
  for (const int copy : kCopies) {
    auto file =
        error ? error : directory_.files().open(directory_.path(copy_name(number, copy)), OpenMode::create_or_truncate);
    error = file ? (*file)->write_at(0, items) : file.error();
    if (file) made.push_back(*std::move(file));
  }
  for (const std::unique_ptr<File>& file : made) {
    if (error) break;
    // The states come first. Without room for changes, the next append() finds no space.
    const std::error_code failure = file->truncate(size);
    if (failure != errc::no_space || more_room != 0) error = failure;
    is_reserved = is_reserved && !failure;
    if (!error) error = final_error(file->sync());
  }
  if (!error) error = directory_.sync();
  if (error) {
    for (const int copy : kCopies) directory_.discard(copy_name(number, copy));
    return error;
  }
  reserved_ = is_reserved ? size : items.size();
  add_to_part(number, items);
  return {};
}

void Manifest::add_to_part(std::uint64_t number, std::string_view items) {
  changed_.clear();
  digest_.update(items);
  const std::lock_guard lock(mutex_);
  part_ = {number, part_.bytes + items.size(), digest_.value()};
}

void Manifest::give_up_files() {
  for (const int copy : kCopies) {
    if (part_.number != 0) replaced_.push_back(copy_name(part_.number, copy));
  }
  reserved_ = 0;
  digest_ = base::Digest();
  const std::lock_guard lock(mutex_);
  part_ = {};
  is_whole_ = false;
}

/// If a file stays, or a crash brings it back, the next start removes it.
bool Manifest::remove_replaced() {
  for (const std::string& name : replaced_) directory_.discard(name);
  return !std::exchange(replaced_, {}).empty();
}

// --- Reading -------------------------------------------------------------------------------------------------------

bool Manifest::needs_repair() const {
  const std::lock_guard lock(mutex_);
  return !is_whole_;
}

std::uint64_t Manifest::verify() {
  std::unique_lock lock(mutex_);
  const CountedPart part = part_;
  lock.unlock();
  if (part.number == 0) return 0;
  const bool is_damaged = std::any_of(kCopies.begin(), kCopies.end(), [&](int copy) {
    return load_part(directory_, part, copy, Access::device).error() == errc::corrupt_data;
  });
  lock.lock();
  if (is_damaged && part_.number == part.number) is_whole_ = false;
  return kCopies.size() * part.bytes;
}

Expected<ListedLog> read_manifest(const Directory& directory, std::string_view appendix) {
  if (appendix.size() < kAppendixHeadBytes) {
    return failed(errc::corrupt_data,
                  "The superblock has no manifest, because an older release wrote it or the disk was full");
  }
  const CountedPart part = part_in(appendix);
  Result<std::string> items = std::string();
  for (const int copy : kCopies) {
    if (part.number != 0) items = load_part(directory, part, copy, Access::cached);
    if (items.error() != errc::corrupt_data) break;
  }
  ListedLog contents{base::get_number(appendix, 0), {}};
  if (items && decode_listed(*items, contents.groups) &&
      decode_listed(appendix.substr(kAppendixHeadBytes), contents.groups)) {
    return contents;
  }
  const std::string path = fmt::format("{}{}.*", directory.path(kManifestPrefix), part.number);
  if (!items && items.error() != errc::corrupt_data) return failed_in(path, items.error());
  return failed(errc::corrupt_data, path + ": both copies are damaged or missing");
}

std::string manifest_problems(const Directory& directory, std::string_view appendix) {
  const CountedPart part = part_in(appendix);
  std::string problems;
  for (const int copy : kCopies) {
    if (part.number == 0 || load_part(directory, part, copy, Access::device)) continue;
    const std::string path = directory.path(copy_name(part.number, copy));
    add_text(problems, " ", path + ": the file is damaged or missing. A start replaces it.");
  }
  return problems;
}

Expected<bool> has_manifest(const Directory& directory) {
  const auto names = directory.list();
  LIBRAFT_TRY(names);
  return std::any_of(names->begin(), names->end(),
                     [](const std::string& name) { return name.starts_with(kManifestPrefix); });
}

}  // namespace libraft::storage::shared
