#include "storage/survivor.hpp"

#include "base/to_size.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>
#include <vector>

namespace libraft::storage {
namespace {

/// Returns true if the log has this entry, or starts after it. If a crash interrupted the installation of a snapshot,
/// the log is older than the snapshot.
bool has_entry(const RecoveredState& state, LogId id) {
  const auto run = std::find_if(state.term_runs.begin(), state.term_runs.end(),
                                [id](const LogId& last) { return last.index >= id.index; });
  return id == state.start || (id.index > state.start.index && run != state.term_runs.end() && run->term == id.term);
}

/// Returns the id of an entry from `state.start` up to `state.last`.
LogId id_in(const RecoveredState& state, LogIndex index) {
  if (index == state.start.index) return state.start;
  const auto run = std::find_if(state.term_runs.begin(), state.term_runs.end(),
                                [index](const LogId& last) { return last.index >= index; });
  return {index, run == state.term_runs.end() ? state.last.term : run->term};
}

}  // namespace

std::unexpected<Failure> failed_in(const Storage& where, std::error_code error, const char* what) {
  const std::string detail = where.error_detail();
  return failed(error, std::string(what) + ": " + (detail.empty() ? error.message() : detail));
}

Expected<OldData> open_old_data(Storage& storage, bool accepts_damage) {
  auto opened = storage.open();
  if (opened && !*opened) return failed_in(storage, errc::not_formatted, "there is no old data");
  // open() need not read every byte, so its success does not rule out damage. It may need space, unlike a salvage.
  const bool is_readable = opened || opened.error() == errc::corrupt_data || opened.error() == errc::no_space;
  if (accepts_damage && storage.can_salvage() && is_readable) {
    const auto salvage = storage.salvage();
    if (!salvage) return failed_in(storage, salvage.error(), "the old data could not be opened");
    return OldData{(*salvage)->damage(), *salvage};
  }
  if (!opened) return failed_in(storage, opened.error(), "the old data could not be opened");
  return OldData{{**std::move(opened), {}, {}}};
}

Survivor survivor_of(const Damage& found) {
  const RecoveredState& state = found.state;
  Survivor survivor{state.snapshot ? state.snapshot->last : LogId{}, state.configurations.back().value.voters.size(),
                    state.loss, found.description};
  const LogIndex covered = survivor.last.index;
  if (has_entry(state, survivor.last)) {
    const auto gap = std::find_if(found.unreadable.begin(), found.unreadable.end(),
                                  [covered](const IndexRange& range) { return range.last > covered; });
    survivor.last =
        gap == found.unreadable.end() ? state.last : id_in(state, std::max(covered, LogIndex{gap->first.value - 1}));
  }
  survivor.loss.last = std::max(survivor.loss.last, state.last);
  if (survivor.loss.last <= survivor.last) survivor.loss.last = {};
  return survivor;
}

Expected<> copy_snapshot(SnapshotReader& reader, const SnapshotMeta& meta, FromTo storages) {
  const auto unwritten = [&](std::error_code error) {
    return error ? failed_in(storages.to, error, "the new snapshot could not be written") : Expected<>{};
  };
  auto writer = storages.to.create_snapshot(meta);
  if (!writer) return unwritten(writer.error());
  std::vector<char> block(base::to_size(std::min<std::uint64_t>(kCopyBytes, meta.size)));
  for (std::uint64_t at = 0; at < meta.size;) {
    const auto count = reader.read_at(at, block);
    if (!count || *count == 0) {
      const std::error_code error = count ? make_error_code(errc::corrupt_data) : count.error();
      return failed_in(storages.from, error, "the old snapshot ends too early");
    }
    if (const auto error = (*writer)->write({block.data(), *count})) return unwritten(error);
    at += *count;
  }
  if (const auto error = (*writer)->finish(meta)) return unwritten(error);
  return unwritten(storages.to.publish(*std::move(writer), {.new_start = meta.last}));
}

}  // namespace libraft::storage
