#include "storage/shared/extent_reader.hpp"

#include "base/to_size.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

namespace libraft::storage::shared {

Expected<std::span<const EntryView>> ExtentReader::read(GroupId group, const Extent& extent) {
  const Directory& directory = journal_.directory();
  const auto fail = [&](std::error_code error) {
    const std::string what = error == errc::corrupt_data ? "is damaged" : "cannot be read: " + error.message();
    return directory.at(extent.place(), {as_damage(error), fmt::format("entry {} of group {} {}", extent.first.value,
                                                                       group.value, what)});
  };
  if (extent.is_lost()) return failed(errc::corrupt_data, directory.path() + ": " + describe_lost(group, extent));
  if (!file_ || segment_ != extent.segment) {
    file_.reset();
    auto file = directory.files().open(directory.segment_path(extent.segment), OpenMode::read);
    if (!file) return fail(file.error());
    file_ = *std::move(file);
    segment_ = extent.segment;
  }
  record_.resize(extent.bytes);
  const auto got = file_->read_at(extent.offset, record_);
  if (!got) return fail(got.error());
  const auto record = parse_record(std::string_view(record_).substr(0, *got), extent.place());
  if (!record || record->id.index.value != group.value || !decode_change(record->data, change_)) {
    return fail(errc::corrupt_data);
  }
  const std::span<const EntryView> all = change_.entries;
  if (all.empty() || all.front().id.index > extent.first || next(all.back().id.index) < extent.end()) {
    return fail(errc::corrupt_data);
  }
  const auto entries = all.subspan(base::to_size(extent.first.value - all.front().id.index.value), extent.count);
  if (journal_.may_be_unverified(extent.segment) && is_outdated(group, extent, entries.back().id)) {
    return fail(errc::corrupt_data);
  }
  return entries;
}

/// A write that the disk has lost can leave an intact older record. The index has the ids of the right entries, unless
/// they have left this place meanwhile.
bool ExtentReader::is_outdated(GroupId group, const Extent& extent, const LogId& last) const {
  return journal_.inspect([&](const GroupIndex& index) {
    const Group* const found = index.find(group);
    if (found == nullptr || found->state.has_entry(last)) return false;
    const std::size_t now = extent_from(*found, last.index);
    return now < found->extents.size() && found->extents[now].place() == extent.place();
  });
}

Expected<std::vector<Entry>> ExtentReader::read(GroupId group, LogIndex first, LogIndex last, std::size_t bytes_max) {
  auto extents = locate(group, first, last, bytes_max);
  if (!extents) return failed(extents.error());
  std::vector<Entry> entries;
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < extents->size();) {
    const Extent extent = (*extents)[i++];
    const auto found = read(group, extent);
    if (!found) {
      // Since we looked, the entries may have been copied or compacted, and their file deleted or used again.
      extents = locate(group, first, last, bytes_max);
      const auto is_same = [&extent](const Extent& each) { return each.place() == extent.place(); };
      if (extents && std::any_of(extents->begin(), extents->end(), is_same)) return std::unexpected(found.error());
      if (!extents) return failed(extents.error());
      entries.clear();
      bytes = i = 0;
      continue;
    }
    for (const EntryView& entry : *found) {
      if (entry.id.index < first || entry.id.index > last) continue;
      bytes += entry.data.size() + kEntryOverheadBytes;
      if (bytes > bytes_max && !entries.empty()) return entries;
      entries.push_back({entry.id, entry.kind, Bytes(entry.data)});
    }
  }
  return entries;
}

Expected<> ExtentReader::verify_skipped(GroupId group) {
  std::vector<std::pair<LogIndex, LogIndex>> skipped;
  journal_.inspect([&](const GroupIndex& index) {
    const Group* const found = index.find(group);
    if (found == nullptr) return;
    for (const Extent& extent : found->extents) {
      const LogIndex first = std::max(extent.first, next(found->state.start.index));
      if (journal_.may_be_unverified(extent.segment) && first < extent.end())
        skipped.emplace_back(first, previous(extent.end()));
    }
  });
  for (const auto& [first, last] : skipped) LIBRAFT_TRY(read(group, first, last, SIZE_MAX));
  return {};
}

Result<std::vector<Extent>> ExtentReader::locate(GroupId group, LogIndex first, LogIndex last,
                                                 std::size_t bytes_max) const {
  return journal_.inspect([&](const GroupIndex& index) -> Result<std::vector<Extent>> {
    const Group* const found = index.find(group);
    if (found == nullptr) return errc::not_formatted;
    if (first <= found->state.start.index) return errc::compacted;
    if (last > found->state.last().index || first > last) return errc::unavailable;
    // Not even empty entries would fit beyond this one.
    const LogIndex reach{first.value +
                         std::min<std::uint64_t>(last.value - first.value, bytes_max / kEntryOverheadBytes)};
    const auto at = [found](LogIndex entry) {
      return found->extents.begin() + static_cast<std::ptrdiff_t>(extent_from(*found, entry));
    };
    return std::vector<Extent>(at(first), at(reach) + 1);
  });
}

}  // namespace libraft::storage::shared
