#include "storage/shared/group_salvage.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/batch_rules.hpp"
#include "storage/shared/extent_reader.hpp"
#include "storage/shared/stored_group.hpp"

namespace libraft::shared {
namespace {

/// Invariant: the contents of the group do not change before rebuild(). The cleaner may move its intact records.
class GroupSalvage final : public Salvage {
 public:
  GroupSalvage(OpenLog& log, GroupSnapshots& snapshots, GroupId group, std::function<std::error_code(Fault)> explain)
      : log_(log), snapshots_(snapshots), explain_(std::move(explain)), group_(stored_group(log.journal(), group)) {}

  std::error_code examine();

  [[nodiscard]] const Damage& damage() const override { return damage_; }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override;
  Result<std::shared_ptr<SnapshotReader>> snapshot() override {
    std::string why;
    auto newest = snapshots_.newest(why);
    if (!newest && !why.empty()) return explain_({newest.error(), why});
    return newest;
  }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta&) override { return snapshots_.create(); }
  std::error_code rebuild(Rebuild contents) override;

 private:
  std::error_code examine_entries();
  void describe(const std::string& finding);
  [[nodiscard]] std::vector<IndexRange>::const_iterator hole_from(LogIndex index) const;
  std::error_code collect(const Rebuild& contents, GroupState& state, std::vector<Entry>& copies) const;
  std::error_code install_snapshot(SnapshotWriter* snapshot);

  OpenLog& log_;
  GroupSnapshots& snapshots_;
  const std::function<std::error_code(Fault)> explain_;
  const StoredGroup group_;
  Damage damage_;
  bool is_used_up_ = false;
};

// --- Reading -------------------------------------------------------------------------------------------------------

std::error_code GroupSalvage::examine() {
  if (Fault fault = log_.faults().of_log()) return explain_(std::move(fault));
  if (group_.owner.generation == 0) return explain_({errc::corrupt_data, "the log does not contain this group"});
  std::string why;
  const auto opened = snapshots_.open(group_.owner, group_.state.identity, why, wal::Opening::whole_on_device);
  if (!opened && opened.error() != errc::corrupt_data) return explain_({opened.error(), why});
  const std::optional<SnapshotMeta> snapshot = opened ? *opened : std::nullopt;
  describe(opened ? snapshot_problem(log_.snapshots(), group_, snapshot) : why);
  auto state = recovered_state(group_, snapshot, why);
  if (!state) return explain_({state.error(), why});
  damage_.state = *std::move(state);
  return examine_entries();
}

std::error_code GroupSalvage::examine_entries() {
  const GroupId id = group_.owner.group;
  const auto locate = [this, id](LogIndex entry) {
    return log_.journal().inspect([id, entry](const GroupIndex& index) {
      const Group& group = *index.find(id);
      return group.extents[extent_from(group, entry)];
    });
  };
  ExtentReader reader(log_.journal());
  std::vector<IndexRange>& holes = damage_.unreadable;
  for (LogIndex index = next(damage_.state.start.index); index <= damage_.state.last.index;) {
    const Extent extent = locate(index);
    std::string why;
    const std::error_code error = reader.read(id, extent, why).error();
    if (error && locate(index).place() != extent.place()) continue;  // the cleaner has moved it meanwhile
    if (error && error != errc::corrupt_data) return explain_({error, why});
    if (error) {
      if (holes.empty()) describe(why);
      if (holes.empty() || next(holes.back().last) != index) holes.push_back({index, index});
      holes.back().last = previous(extent.end());
      log_.cleaner().evacuate(extent.segment);
    }
    index = extent.end();
  }
  return {};
}

void GroupSalvage::describe(const std::string& finding) {
  if (!damage_.description.empty() && !finding.empty()) damage_.description += "; ";
  damage_.description += finding;
}

std::vector<IndexRange>::const_iterator GroupSalvage::hole_from(LogIndex index) const {
  return std::partition_point(damage_.unreadable.begin(), damage_.unreadable.end(),
                              [index](const IndexRange& hole) { return hole.last < index; });
}

Result<std::vector<Entry>> GroupSalvage::read(LogIndex first, LogIndex last, std::size_t bytes_max) {
  if (first <= damage_.state.start.index) return errc::compacted;
  if (last > damage_.state.last.index || first > last) return errc::unavailable;
  if (const auto hole = hole_from(first); hole != damage_.unreadable.end()) {
    if (hole->first <= first) {
      return explain_({errc::corrupt_data,
                       fmt::format("entry {} of group {} is unreadable", first.value, group_.owner.group.value)});
    }
    last = std::min(last, previous(hole->first));
  }
  std::string why;
  auto entries = ExtentReader(log_.journal()).read(group_.owner.group, first, last, bytes_max, why);
  if (!entries) return explain_({entries.error(), why});
  return entries;
}

// --- Rebuilding ----------------------------------------------------------------------------------------------------

/// The new state record replaces the log. The new log needs the new snapshot, so that comes first. But if it is older
/// than an intact one, the old log needs the old snapshot, which serves the new log too. Then the log comes first.
std::error_code GroupSalvage::rebuild(Rebuild contents) {
  if (std::exchange(is_used_up_, true)) return explain_({errc::invalid_argument, "a repair was already tried"});
  LogId covered = damage_.state.snapshot ? damage_.state.snapshot->last : LogId{};
  bool is_older = false;
  if (contents.snapshot) {
    const auto meta = snapshots_.finished(contents.snapshot.get());
    if (!meta) return explain_({meta.error(), "the snapshot is not finished, or a newer one was begun"});
    is_older = meta->last.index < covered.index;
    covered = meta->last;
  }
  if (covered.index <= contents.start.index && covered != contents.start) {
    return explain_({errc::invalid_argument, "no snapshot covers the start of the new log"});
  }
  GroupState state = group_.state;
  std::vector<Entry> copies;
  if (const auto error = collect(contents, state, copies)) return error;

  if (const auto error = is_older ? std::error_code{} : install_snapshot(contents.snapshot.get())) return error;
  Request request{.kind = Request::Kind::rebuild, .group = group_.owner.group, .state = &state};
  request.batch.entries = copies;
  request.needs_alignment = storage::needs_alignment(damage_.state.configurations);
  if (Fault fault = log_.queue().run(std::move(request))) return explain_(std::move(fault));
  if (const auto error = is_older ? install_snapshot(contents.snapshot.get()) : std::error_code{}) return error;
  log_.faults().forget(group_.owner);
  return {};
}

/// Makes the state of the new log, and finds the entries that the old one cannot supply. A copy must not change the old
/// log, because a crash may keep it without the state.
std::error_code GroupSalvage::collect(const Rebuild& contents, GroupState& state, std::vector<Entry>& copies) const {
  state.start = contents.start;
  state.term_runs.clear();
  state.configurations.clear();
  while (contents.next_entries) {
    auto entries = contents.next_entries();
    if (!entries) return entries.error();
    if (entries->empty()) break;
    for (Entry& entry : *entries) {
      const bool was_compacted = entry.id.index <= group_.state.start.index;
      if (entry.id.index != next(state.last().index) || entry.id.term < state.last().term ||
          !(was_compacted || group_.state.has_entry(entry.id)) ||
          (entry.kind == EntryKind::configuration && !decode_configuration(entry.data))) {
        return explain_({errc::invalid_argument, fmt::format("entry {} does not belong to the log of group {}",
                                                             entry.id.index.value, group_.owner.group.value)});
      }
      state.append({entry.id, entry.kind, entry.data.view()});
      const auto hole = hole_from(entry.id.index);
      if (was_compacted || (hole != damage_.unreadable.end() && hole->first <= entry.id.index)) {
        copies.push_back(std::move(entry));
      }
    }
  }
  state.loss = contents.loss;
  if (state.last() >= state.loss.last) state.loss.last = {};
  return {};
}

std::error_code GroupSalvage::install_snapshot(SnapshotWriter* snapshot) {
  Fault fault;
  if (snapshot != nullptr) {
    fault = snapshots_.publish(*snapshot);
  } else if (!damage_.state.snapshot) {
    fault = snapshots_.remove_damaged();
  }
  return fault ? explain_(std::move(fault)) : std::error_code{};
}

}  // namespace

Result<std::unique_ptr<Salvage>> salvage_group(OpenLog& log, GroupSnapshots& snapshots, GroupId group,
                                               std::function<std::error_code(Fault)> explain) {
  auto salvage = std::make_unique<GroupSalvage>(log, snapshots, group, std::move(explain));
  if (const auto error = salvage->examine()) return error;
  return std::unique_ptr<Salvage>(std::move(salvage));
}

}  // namespace libraft::shared
