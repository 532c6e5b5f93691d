#include "host/data/tombstones.hpp"

#include "core/input.hpp"
#include "host/data/folders.hpp"
#include "protocol/metadata.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace libraft::hosting {
namespace {

constexpr std::string_view kTombstoneExtension = "tombstone";

std::optional<Tombstones::OfGroup> parse_tombstone(std::string_view name) {
  GroupId group;
  core::Tombstone found;
  for (std::uint64_t* const number :
       {&group.value, &found.term.value, &found.last.index.value, &found.last.term.value, &found.founder.value}) {
    const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), *number);
    name.remove_prefix(static_cast<std::size_t>(end - name.data()));
    if (error != std::errc() || !name.starts_with('.')) return std::nullopt;
    name.remove_prefix(1);
  }
  if (name != kTombstoneExtension || found.term.value > core::kNumberMax) return std::nullopt;
  return Tombstones::OfGroup{group, found};
}

/// A replica may be removed before it has caught up with the one before it.
core::Tombstone merge_tombstones(const core::Tombstone& older, const core::Tombstone& newer) {
  if (!older.may_be_of(newer.founder)) return newer;
  return {std::max(older.term, newer.term), std::max(older.last, newer.last),
          newer.last != LogId{} ? newer.founder : older.founder};
}

}  // namespace

std::error_code Tombstones::open(FileSystem& files, std::string folder) {
  files_ = &files;
  folder_ = std::move(folder);
  const Result<std::vector<std::string>> names = names_in(files, folder_);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    const std::optional<OfGroup> parsed = parse_tombstone(name);
    if (!parsed) continue;
    const auto [known, is_new] = tombstones_.insert(*parsed);
    if (!is_new) known->second = merge_tombstones(known->second, parsed->second);
  }
  return {};
}

core::Tombstone Tombstones::find(GroupId group) const {
  const std::lock_guard lock(mutex_);
  const auto found = tombstones_.find(group);
  return found == tombstones_.end() ? core::Tombstone() : found->second;
}

std::error_code Tombstones::add(std::span<const OfGroup> tombstones) {
  if (tombstones.empty()) return {};
  if (const auto error = files_->create_directories(folder_)) return error;
  for (const auto& [group, added] : tombstones) {
    const core::Tombstone before = find(group);
    const core::Tombstone after = before == core::Tombstone() ? added : merge_tombstones(before, added);
    if (after == before) continue;  // but its sync may have failed
    const Result<bool> exists = files_->exists(path_of(group, before));
    if (!exists) return exists.error();
    const std::error_code error = *exists ? files_->rename(path_of(group, before), path_of(group, after))
                                          : files_->open(path_of(group, after), OpenMode::create_or_truncate).error();
    if (error) return error;
    const std::lock_guard lock(mutex_);
    tombstones_[group] = after;
  }
  return files_->sync_directory(folder_);
}

std::error_code Tombstones::erase(std::span<const GroupId> groups) {
  for (const GroupId group : groups) {
    if (const auto error = files_->remove(path_of(group, find(group)))) return error;
    const std::lock_guard lock(mutex_);
    tombstones_.erase(group);
  }
  return {};
}

Expected<> Tombstones::add_for(const LogFolders& logs, std::span<const GroupId> groups, Log kind) {
  std::vector<OfGroup> tombstones;
  for (const GroupId group : groups) {
    for (const Incarnation replica : logs.replicas_of(group)) {
      const storage::shared::GroupSummary stored = logs.log_of(group, replica).summary_of(group);
      if (stored.term == Term{}) continue;
      const Result<protocol::Metadata> metadata = protocol::decode_metadata(stored.memo);
      core::Tombstone tombstone{stored.term, stored.last, metadata ? metadata->founder : Incarnation{}};
      // The end of such a log does not tell what it has promised. An entry of a later term is above all of that
      // (§3.6.3).
      if (kind == Log::forked || stored.suspects_loss || (metadata && metadata->suspects_loss)) {
        ++tombstone.term.value;
        tombstone.last = {LogIndex{}, tombstone.term};
      }
      tombstones.emplace_back(group, tombstone);
    }
  }
  const std::error_code error = add(tombstones);
  return error ? failure_of(error, "the host could not write to " + folder_) : Expected<>();
}

std::string Tombstones::path_of(GroupId group, const core::Tombstone& tombstone) const {
  return fmt::format("{}/{}.{}.{}.{}.{}.{}", folder_, group.value, tombstone.term.value, tombstone.last.index.value,
                     tombstone.last.term.value, tombstone.founder.value, kTombstoneExtension);
}

}  // namespace libraft::hosting
