#include "storage/shared/group_storage.hpp"

#include <libraft/codec.hpp>

#include <fmt/format.h>

#include <optional>
#include <string>
#include <utility>

#include "storage/batch_rules.hpp"
#include "storage/segment/segment_storage.hpp"

namespace libraft::storage::shared {
namespace {

/// Returns a copy. It has no generation if the log lacks the group.
Group stored_group(const Journal& journal, GroupId id) {
  return journal.inspect(
      [id](const GroupIndex& index) { return index.find(id) != nullptr ? *index.find(id) : Group{}; });
}

// --- The salvage ---------------------------------------------------------------------------------------------------

/// The Salvage of a claimed group whose entries or snapshot are damaged. The index has its state and the id of each
/// entry, so only data can be missing. The cleaner may move its intact records meanwhile.
class GroupSalvage final : public SegmentSalvage {
 public:
  GroupSalvage(OpenLog& log, GroupSnapshots& snapshots, GroupId id, Explain explain)
      : SegmentSalvage(fmt::format("group {}", id.value), snapshots, std::move(explain)), log_(log), owner_{id, 0} {}

  Expected<> examine(GroupSnapshots& snapshots);

 private:
  Expected<> examine_entries();
  Expected<std::vector<Entry>> read_intact(LogIndex first, LogIndex last, std::size_t bytes_max) override {
    return ExtentReader(log_.journal()).read(owner_.group, first, last, bytes_max);
  }
  Expected<> replace(const Rebuild& contents, const std::optional<SnapshotMeta>& snapshot) override;
  Expected<> collect(const Rebuild& contents, GroupState& state, std::vector<Entry>& copies) const;

  OpenLog& log_;
  Owner owner_;
  GroupState old_;
};

Expected<> GroupSalvage::examine(GroupSnapshots& snapshots) {
  const Group group = stored_group(log_.journal(), owner_.group);
  LIBRAFT_TRY(log_.faults().of_log());
  if (group.generation == 0) return failed(errc::corrupt_data, "the log does not contain this group");
  owner_.generation = group.generation;
  old_ = group.state;
  const auto snapshot = snapshots.open(owner_, old_.identity, Opening::whole_on_device);
  LIBRAFT_TRY(unless_damage(snapshot));
  describe(snapshot ? snapshot_problem(snapshots.path(), *snapshot, old_.start) : reason_of(snapshot));
  auto state = recovered_state(owner_.group, group, snapshot ? *snapshot : std::nullopt);
  LIBRAFT_TRY(state);
  damage_.state = *std::move(state);
  return examine_entries();
}

Expected<> GroupSalvage::examine_entries() {
  const GroupId id = owner_.group;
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
    const auto entries = reader.read(id, extent);
    if (!entries && locate(index).place() != extent.place()) continue;  // the cleaner has moved it meanwhile
    LIBRAFT_TRY(unless_damage(entries));
    if (!entries) {
      if (holes.empty()) describe(reason_of(entries));
      if (holes.empty() || next(holes.back().last) != index) holes.push_back({index, index});
      holes.back().last = previous(extent.end());
      log_.cleaner().evacuate(extent.segment);
    }
    index = extent.end();
  }
  return {};
}

/// The new state record replaces the log.
Expected<> GroupSalvage::replace(const Rebuild& contents, const std::optional<SnapshotMeta>&) {
  GroupState state = old_;
  std::vector<Entry> copies;
  LIBRAFT_TRY(collect(contents, state, copies));
  Request request{.kind = Request::Kind::rebuild, .group = owner_.group, .state = &state};
  request.batch.entries = copies;
  LIBRAFT_TRY(install(contents, [&] { return log_.queue().run(request); }));
  log_.faults().forget(owner_);
  return {};
}

/// Makes the state of the new log, and finds the entries that the old one cannot supply. A copy must not change the old
/// log, because a crash may keep it without the state.
Expected<> GroupSalvage::collect(const Rebuild& contents, GroupState& state, std::vector<Entry>& copies) const {
  state.start = contents.start;
  state.term_runs.clear();
  state.configurations.clear();
  while (contents.next_entries) {
    auto entries = contents.next_entries();
    if (!entries) return failed(entries.error());
    if (entries->empty()) break;
    for (Entry& entry : *entries) {
      const bool was_compacted = entry.id.index <= old_.start.index;
      if (entry.id.index != next(state.last().index) || entry.id.term < state.last().term ||
          !(was_compacted || old_.has_entry(entry.id)) ||
          (entry.kind == EntryKind::configuration && !decode_configuration(entry.data))) {
        return refuse(errc::invalid_argument, fmt::format("entry {} does not belong to the log", entry.id.index.value));
      }
      state.append({entry.id, entry.kind, entry.data.view()});
      const IndexRange* const hole = hole_from(entry.id.index);
      if (was_compacted || (hole != nullptr && hole->first <= entry.id.index)) copies.push_back(std::move(entry));
    }
  }
  state.loss = contents.loss;
  if (state.last() >= state.loss.last) state.loss.last = {};
  return {};
}

// --- The storage ---------------------------------------------------------------------------------------------------

/// Invariant: the group is claimed from a successful open(), or from salvage(), to close(). `owner_` has a generation
/// while the group is open and formatted.
class GroupStorage final : public SegmentStorage, private WriteListener {
 public:
  GroupStorage(std::shared_ptr<OpenLog> log, GroupId group)
      : log_(std::move(log)), owner_{group, 0}, snapshots_(log_->snapshots(), log_->faults()) {}
  GroupStorage(const GroupStorage&) = delete;
  GroupStorage& operator=(const GroupStorage&) = delete;
  ~GroupStorage() override { close(); }

  Result<std::optional<RecoveredState>> open() override { return open_as(Opening::whole); }
  Result<std::optional<RecoveredState>> open_lazily() override { return open_as(log_->ask_for_lazy_opening()); }
  std::error_code format(const Identity& identity, const Configuration& genesis) override;
  void close() noexcept override;

  std::error_code write(const WriteBatch& batch) override { return run(write_request(batch)); }
  std::error_code write_memo(std::string_view memo) override { return run(memo_request(memo)); }
  bool begin_write(const WriteBatch& batch, WriteListener& listener) override {
    return begin(write_request(batch), listener);
  }
  bool begin_write_memo(std::string_view memo, WriteListener& listener) override {
    return begin(memo_request(memo), listener);
  }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override;

  std::error_code tend() override;
  Result<Scrubbed> scrub(std::size_t bytes) override;
  Result<Salvage*> salvage() override;
  Result<std::uint64_t> free_bytes() override;
  bool lacks_inodes() override { return log_->lacks_inodes(); }
  Result<bool> reclaim() override;

 private:
  Snapshots& snapshots() override { return snapshots_; }
  [[nodiscard]] Expected<> obstacle() const override {
    return owner_.generation == 0 ? failed(errc::not_formatted) : log_->faults().of(owner_);
  }
  [[nodiscard]] std::string_view rule_broken_by(const WriteBatch& batch, LogIndex snapshot) const override;

  [[nodiscard]] Result<std::optional<RecoveredState>> open_as(Opening opening);
  [[nodiscard]] Expected<std::optional<RecoveredState>> load(Opening opening);
  [[nodiscard]] std::error_code claim();

  [[nodiscard]] Request write_request(const WriteBatch& batch) const {
    return {.kind = Request::Kind::write, .group = owner_.group, .batch = batch, .covered = covered()};
  }
  [[nodiscard]] Request memo_request(std::string_view memo) const {
    return {.kind = Request::Kind::memo, .group = owner_.group, .memo = memo};
  }
  std::error_code run(Request request);
  bool begin(Request request, WriteListener& listener);
  void on_written(std::error_code error) noexcept override;

  const std::shared_ptr<OpenLog> log_;
  Owner owner_;
  bool is_claimed_ = false;
  GroupSnapshots snapshots_;
  std::unique_ptr<Salvage> salvage_;
  OpenLog::Seen seen_;

  // Used by the one call that writes.
  bool was_tended_ = false;  // since it was opened
  Request begun_;
  WriteListener* listener_ = nullptr;
};

std::error_code GroupStorage::claim() {
  close();
  is_claimed_ = log_->claim(owner_.group);
  if (is_claimed_) return {};
  return fail({errc::locked,
               fmt::format("another storage of group {} is open, or the group is being removed", owner_.group.value)});
}

Result<std::optional<RecoveredState>> GroupStorage::open_as(Opening opening) {
  if (const auto error = claim()) return error;
  return opened(log_->finish_opening(seen_).and_then([&] { return load(opening); }));
}

Expected<std::optional<RecoveredState>> GroupStorage::load(Opening opening) {
  const Group group = stored_group(log_->journal(), owner_.group);
  const Owner owner{owner_.group, group.generation};
  LIBRAFT_TRY(log_->faults().of(owner));
  if (owner.generation == 0) return std::nullopt;
  if (opening == Opening::whole) {
    LIBRAFT_TRY(ExtentReader(log_->journal()).verify_skipped(owner.group));
  }
  const auto snapshot = snapshots_.open(owner, group.state.identity, opening);
  LIBRAFT_TRY(snapshot);
  const std::string problem = snapshot_problem(snapshots_.path(), *snapshot, group.state.start);
  if (!problem.empty()) return failed(errc::corrupt_data, problem);
  auto found = recovered_state(owner.group, group, *snapshot);
  LIBRAFT_TRY(found);
  owner_ = owner;
  was_tended_ = false;
  return std::optional(*std::move(found));
}

Result<Salvage*> GroupStorage::salvage() {
  if (const auto error = claim()) return error;
  if (const auto error = report(log_->finish_opening(seen_))) return error;
  const auto explain = [this](Expected<> result) { return report(std::move(result)); };
  auto salvage = std::make_unique<GroupSalvage>(*log_, snapshots_, owner_.group, explain);
  if (const auto error = report(salvage->examine(snapshots_))) return error;
  salvage_ = std::move(salvage);
  return salvage_.get();
}

std::error_code GroupStorage::format(const Identity& identity, const Configuration& genesis) {
  if (!is_claimed_) return errc::not_formatted;
  GroupState first;
  first.identity = identity;
  encode(genesis, first.genesis);
  if (const auto error =
          report(log_->queue().run({.kind = Request::Kind::format, .group = owner_.group, .state = &first})))
    return error;
  return report(load(Opening::whole)).error();
}

void GroupStorage::close() noexcept {
  salvage_.reset();
  try {
    snapshots_.close();
  } catch (...) {  // NOLINT(bugprone-empty-catch): a reader that is left over then reads by the name of the file
  }
  if (std::exchange(is_claimed_, false)) log_->release(owner_.group);
  owner_.generation = 0;
  clear_errors();
}

// --- Writing and reading -------------------------------------------------------------------------------------------

std::error_code GroupStorage::run(Request request) {
  if (const auto error = usable()) return error;
  return end_write(log_->queue().run(std::move(request)));
}

bool GroupStorage::begin(Request request, WriteListener& listener) {
  if (usable()) return false;  // the blocking call reports the error
  listener_ = &listener;
  begun_ = std::move(request);
  begun_.listener = this;
  return log_->queue().begin(begun_);
}

void GroupStorage::on_written(std::error_code error) noexcept {
  if (error) static_cast<void>(end_write(std::move(begun_.result)));
  listener_->on_written(error);
}

Result<std::vector<Entry>> GroupStorage::read(LogIndex first, LogIndex last, std::size_t bytes_max) {
  if (const auto error = usable()) return error;
  return report(ExtentReader(log_->journal()).read(owner_.group, first, last, bytes_max));
}

std::string_view GroupStorage::rule_broken_by(const WriteBatch& batch, LogIndex snapshot) const {
  const auto [start, last] = log_->journal().inspect([this](const GroupIndex& index) {
    const GroupState& state = index.find(owner_.group)->state;
    return std::pair(state.start.index, state.last().index);
  });
  return broken_rule(batch, start, last, snapshot);
}

// --- The work for the whole log ------------------------------------------------------------------------------------

std::error_code GroupStorage::tend() {
  if (const auto error = usable()) return error;
  // The log writes before its nodes run, above all after a salvage. A node that tends can take a snapshot.
  if (!std::exchange(was_tended_, true)) log_->cleaner().ask_again(owner_.group);
  if (const auto error = end_write(log_->tend(seen_))) return error;
  return usable();
}

Result<Scrubbed> GroupStorage::scrub(std::size_t bytes) {
  if (const auto error = usable()) return error;
  const auto scrubbed = log_->scrub(seen_, bytes);
  if (scrubbed) return *scrubbed;
  if (const auto error = usable()) return error;  // the damage is that of this group
  return fail(scrubbed.error());
}

Result<std::uint64_t> GroupStorage::free_bytes() {
  if (const auto error = usable()) return error;
  return log_->free_bytes(seen_);
}

Result<bool> GroupStorage::reclaim() {
  if (usable()) return false;  // tend() reports it
  const auto has_freed = log_->reclaim(seen_);
  if (!has_freed) return usable();
  return has_freed;
}

class RefusingStorage final : public Storage {
 public:
  /// A node would wait in vain for space, because nobody opens the log again.
  explicit RefusingStorage(Failure failure) : failure_{final_error(failure.error), std::move(failure.reason)} {}

  Result<std::optional<RecoveredState>> open() override { return failure_.error; }
  std::error_code format(const Identity&, const Configuration&) override { return failure_.error; }
  std::error_code write(const WriteBatch&) override { return failure_.error; }
  Result<std::vector<Entry>> read(LogIndex, LogIndex, std::size_t) override { return failure_.error; }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta&) override { return failure_.error; }
  std::error_code publish(std::unique_ptr<SnapshotWriter>, const WriteBatch&) override { return failure_.error; }
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override { return failure_.error; }
  void close() noexcept override {}
  [[nodiscard]] std::string error_detail() const override { return failure_.reason; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }

 private:
  const Failure failure_;
};

}  // namespace

std::unique_ptr<Storage> group_storage(std::shared_ptr<OpenLog> log, GroupId group) {
  return std::make_unique<GroupStorage>(std::move(log), group);
}

std::unique_ptr<Storage> refusing_storage(Failure failure) {
  return std::make_unique<RefusingStorage>(std::move(failure));
}

}  // namespace libraft::storage::shared
