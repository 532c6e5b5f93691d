#include "node/state/restoring.hpp"

#include "base/limits.hpp"
#include "node/state/checked_snapshot.hpp"
#include "node/state/snapshot_trailer.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace libraft::node {
namespace {

constexpr std::uint64_t kReplayEntriesMax = base::Limits{}.apply_entries_max;
constexpr std::size_t kReplayBytesMax = base::Limits{}.apply_bytes_max;

Restored restore_checked(SnapshotReader& snapshot, SessionMachine& machine, const StopFlag& stop) {
  CheckedSnapshot checked(snapshot, stop);
  const std::error_code error = machine.restore(checked);
  return {error, checked.is_damaged()};
}

Restored restore_durable_state(SnapshotReader& stored, SessionMachine& machine, const StopFlag& stop) {
  TransferArea& area = *machine.area();
  const Result<bool> is_received = is_placeholder(stored);
  if (!is_received) return {is_received.error()};
  if (!*is_received) {
    const Result<bool> has_files = is_file_set(stored);
    if (!has_files) return {has_files.error()};
    if (!*has_files) return restore_checked(stored, machine, stop);
    if (const auto error = area.unpack(stored, stop)) return {error, error == errc::corrupt_data};
  }
  const auto received = area.received(stored.meta().last);
  const Result<bool> has_files = received ? is_file_set(**received) : received.error();
  if (!has_files) return {has_files.error()};
  return *has_files ? Restored{machine.restore_files(**received)} : restore_checked(**received, machine, stop);
}

std::error_code for_each_run(Storage& storage, LogIndex after, LogIndex last, const StopFlag& stop,
                             const std::function<bool(const std::vector<Entry>&)>& use) {
  while (after < last) {
    if (stop.requested()) return errc::cancelled;
    const LogIndex end = std::min(last, LogIndex{after.value + kReplayEntriesMax});
    const auto entries = storage.read(next(after), end, kReplayBytesMax);
    if (!entries) return entries.error();
    if (entries->empty() || !use(*entries)) return errc::unavailable;
    after = entries->back().id.index;
  }
  return {};
}

}  // namespace

Restored restore_from(SnapshotReader& stored, SessionMachine& machine, const StopFlag& stop) {
  TransferArea* const area = machine.area();
  if (area == nullptr) return restore_checked(stored, machine, stop);
  const Restored restored = restore_durable_state(stored, machine, stop);
  if (restored.error || restored.is_damaged) return restored;
  // The received snapshot is the only durable copy until the state machine has synced.
  const std::error_code error = area->release_incoming(stored.meta().last.index);
  return {error == errc::no_space ? std::error_code{} : error};
}

/// The sessions at `applied` are gone, so they cannot tell a first execution from a repeat. The replies in the snapshot
/// can, as far as it still has them. A first pass finds that out, and also any damage, before the state changes.
Result<bool> replay_up_to(SnapshotReader& snapshot, LogIndex applied, Storage& storage, SessionMachine& machine,
                          const StopFlag& stop) {
  const SnapshotMeta& meta = snapshot.meta();
  // The versions before the configuration of the snapshot are unknown.
  if (meta.configuration.at.index > applied || !machine.load(snapshot)) return false;
  const auto is_decided = [&machine](const std::vector<Entry>& entries) {
    return std::all_of(entries.begin(), entries.end(), [&](const Entry& entry) { return machine.can_redo(entry); });
  };
  if (for_each_run(storage, applied, meta.last.index, stop, is_decided)) return false;
  const auto redo = [&](const std::vector<Entry>& entries) {
    machine.redo(entries, meta.configuration.value.versions.state_machine);
    return true;
  };
  if (const auto error = for_each_run(storage, applied, meta.last.index, stop, redo)) return error;
  return true;
}

}  // namespace libraft::node
