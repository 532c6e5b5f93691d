// inspect_shared_log(): reads a shared log as a start does, and changes nothing.
#include <libraft/storage/shared_log.hpp>

#include <libraft/error.hpp>

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "storage/shared/group_manifest.hpp"
#include "storage/shared/group_snapshots.hpp"
#include "storage/shared/log_replay.hpp"
#include "storage/shared/log_salvage.hpp"
#include "storage/shared/stored_group.hpp"

namespace libraft {
namespace shared {
namespace {

InspectedGroup inspect_group(SnapshotFolder& folder, GroupId id, const Group& group) {
  const StoredGroup stored{{id, group.generation}, group.state, entry_bytes(group)};
  folder.note_part(stored.owner, {});  // otherwise, opening the snapshot removes an outdated part
  Faults faults;
  std::string why;
  const auto opened = GroupSnapshots(folder, faults).open(stored.owner, stored.state.identity, why);
  const std::optional<SnapshotMeta> snapshot = opened ? *opened : std::nullopt;
  InspectedGroup found{id, {}, opened ? snapshot_problem(folder, stored, snapshot) : why};
  if (auto state = recovered_state(stored, snapshot, found.damage)) found.state = *std::move(state);
  const auto lost = std::find_if(group.extents.begin(), group.extents.end(), std::mem_fn(&Extent::is_lost));
  if (lost != group.extents.end()) found.damage += (found.damage.empty() ? "" : "; ") + describe_lost(id, *lost);
  return found;
}

}  // namespace
}  // namespace shared

Result<InspectedLog> inspect_shared_log(FileSystem& files, const std::string& folder, std::string& reason) {
  wal::MarkFiles marks(files, folder);
  auto log = shared::replay_log(files, folder, marks, reason);
  if (log.error() == errc::corrupt_data) log = shared::salvage_log(files, folder, marks, reason);
  if (!log) return log.error();
  shared::SnapshotFolder snapshots(std::shared_ptr<FileSystem>(std::shared_ptr<void>(), &files), folder + "/snapshots");
  if (shared::Fault fault = snapshots.survey(*log)) {
    reason = std::move(fault.detail);
    return fault.error;
  }
  if (log->index.segments().empty()) {
    reason = folder + ": there is no log";
    return errc::not_formatted;
  }
  InspectedLog found{{}, log->is_salvaged, log->remarks};
  if (const auto marked = marks.read(reason); marked && marked->mark) {
    const std::string problems = shared::roster_problems(files, folder, marked->mark->appendix);
    found.remarks += (found.remarks.empty() || problems.empty() ? "" : " ") + problems;
  }
  for (const auto& [id, group] : log->index.groups())
    found.groups.push_back(shared::inspect_group(snapshots, id, group));
  std::sort(found.groups.begin(), found.groups.end(), [](const auto& a, const auto& b) { return a.id < b.id; });
  reason.clear();
  return found;
}

}  // namespace libraft
