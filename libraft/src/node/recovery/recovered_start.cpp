#include "node/recovery/recovered_start.hpp"

#include "base/limits.hpp"
#include "node/state/saved_state.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::node {
namespace {

constexpr std::uint64_t kBumpEntriesMax = base::Limits{}.apply_entries_max;
constexpr std::size_t kBumpBytesMax = base::Limits{}.apply_bytes_max;

/// Makes the batches as the Applier does: the entry that raises the version is one of its own.
std::error_code apply_rest(LogIndex applied, const RecoveredState& state, Storage& storage, SessionMachine& machine,
                           const StopFlag& stop) {
  std::uint32_t version = 0;
  for (const ConfigurationAt& members : state.configurations) {
    if (members.at.index <= applied) version = members.value.versions.state_machine;
  }
  machine.continue_after(applied);
  while (applied < state.last.index) {
    if (stop.requested()) return errc::cancelled;
    const LogIndex end = std::min(state.last.index, LogIndex{applied.value + kBumpEntriesMax});
    const auto entries = storage.read(next(applied), end, kBumpBytesMax);
    if (!entries) return entries.error();
    if (entries->empty()) return errc::unavailable;
    std::vector<AppliedCommand> commands;
    LogId last;
    const auto apply = [&] {
      if (last.index <= applied) return;
      ApplyBatch batch(std::exchange(commands, {}), last, version);
      machine.apply(batch);
      applied = last.index;
    };
    for (const Entry& entry : *entries) {
      if (entry.kind == EntryKind::command) commands.emplace_back(entry.id, entry.data);
      if (entry.kind == EntryKind::configuration) {
        const auto members = decode_configuration(entry.data);
        if (!members) return members.error();
        apply();
        machine.on_members({entry.id, *members});
        version = members->versions.state_machine;
      }
      last = entry.id;
      if (entry.kind == EntryKind::configuration) apply();
    }
    apply();
  }
  return {};
}

Failure refusal_of_bump() {
  return {errc::no_snapshot,
          "a recovered cluster begins with a snapshot, but the state machine has no snapshots. The log still has all "
          "entries. Implement begin_snapshot() and restore(), and start again with the same data"};
}

void adopt(SnapshotMeta meta, RecoveredState& state) {
  state.start = state.last = meta.last;
  state.term_runs.clear();
  state.log_bytes = 0;
  state.configurations = {meta.configuration};
  state.snapshot = std::move(meta);
}

}  // namespace

std::optional<Failure> bump_log(LogId start, LogIndex applied, RecoveredState& state, Storage& storage,
                                SessionMachine& machine, const StopFlag& stop) {
  const auto failure = [&](std::error_code error, std::string_view what) {
    const std::string detail = storage.error_detail();
    return Failure{error, fmt::format("the first start of the recovered cluster could not {}: {}", what,
                                      detail.empty() ? error.message() : detail)};
  };
  SnapshotMeta meta;
  meta.last = start;
  meta.configuration = state.configurations.back();
  WriteBatch batch;
  batch.new_start = start;
  if (applied < start.index) {
    // A durable state at `start` would no longer fit the old data, so it is refused before it changes.
    if (machine.durable_index() && machine.area() == nullptr && !machine.begin_snapshot()) return refusal_of_bump();
    if (const auto error = apply_rest(applied, state, storage, machine, stop))
      return failure(error == errc::no_space ? errc::io_error : error, "read the log");
    machine.skip_to(start, meta.configuration.value.versions.state_machine);
  } else if (const auto newest = storage.newest_snapshot(); newest && (*newest)->meta().last == start) {
    // The last attempt had room for the snapshot, but not for the batch.
    if (const auto error = storage.write(batch)) return failure(error, "replace the log");
    adopt((*newest)->meta(), state);
    return std::nullopt;
  }

  const std::unique_ptr<SnapshotTask> task = machine.begin_snapshot();
  if (!task) return refusal_of_bump();
  auto writer = storage.create_snapshot(meta);
  const SaveErrors errors = writer ? save_state(*task, stop, **writer, meta) : SaveErrors{writer.error(), {}};
  std::error_code error = errors.storage ? errors.storage : errors.machine;
  if (!error) error = storage.publish(*std::move(writer), batch);
  if (error) return failure(error, "save a snapshot");
  adopt(std::move(meta), state);
  return std::nullopt;
}

}  // namespace libraft::node
