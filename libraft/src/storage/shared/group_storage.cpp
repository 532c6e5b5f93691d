#include "storage/shared/group_storage.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <fmt/format.h>

#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "storage/batch_rules.hpp"
#include "storage/shared/extent_reader.hpp"
#include "storage/shared/group_salvage.hpp"
#include "storage/shared/group_snapshots.hpp"
#include "storage/shared/stored_group.hpp"

namespace libraft::shared {
namespace {

/// Invariant: the group is claimed from a successful open(), or from salvage(), to close(). `owner_` has a generation
/// while the group is open and formatted.
class GroupStorage final : public Storage, private WriteListener {
 public:
  GroupStorage(std::shared_ptr<OpenLog> log, GroupId group)
      : log_(std::move(log)), owner_{group, 0}, snapshots_(log_->snapshots(), log_->faults()) {}
  GroupStorage(const GroupStorage&) = delete;
  GroupStorage& operator=(const GroupStorage&) = delete;
  ~GroupStorage() override { close(); }

  Result<std::optional<RecoveredState>> open() override { return open_as(wal::Opening::whole); }
  Result<std::optional<RecoveredState>> open_lazily() override { return open_as(log_->ask_for_lazy_opening()); }
  std::error_code format(const Identity& identity, const Configuration& genesis) override;
  void close() noexcept override;
  [[nodiscard]] std::string error_detail() const override;
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }

  std::error_code write(const WriteBatch& batch) override { return run(write_request(batch)); }
  std::error_code write_memo(std::string_view memo) override { return run(memo_request(memo)); }
  bool begin_write(const WriteBatch& batch, WriteListener& listener) override {
    return begin(write_request(batch), listener);
  }
  bool begin_write_memo(std::string_view memo, WriteListener& listener) override {
    return begin(memo_request(memo), listener);
  }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override;

  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override;
  Result<std::unique_ptr<SnapshotWriter>> receive_snapshot(const SnapshotMeta& meta) override;
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) override;
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override;

  std::error_code tend() override;
  Result<Scrubbed> scrub(std::size_t bytes) override;
  [[nodiscard]] bool can_salvage() const override { return true; }
  Result<Salvage*> salvage() override;
  Result<std::uint64_t> free_bytes() override;
  Result<bool> reclaim() override;

 private:
  [[nodiscard]] Result<std::optional<RecoveredState>> open_as(wal::Opening opening);
  [[nodiscard]] Result<std::optional<RecoveredState>> load(wal::Opening opening);
  [[nodiscard]] std::error_code claim();

  [[nodiscard]] Request write_request(const WriteBatch& batch) {
    needs_alignment_ = needs_alignment_ || storage::needs_alignment(batch);
    return {.kind = Request::Kind::write,
            .group = owner_.group,
            .batch = batch,
            .covered = covered_,
            .needs_alignment = needs_alignment_};
  }
  [[nodiscard]] Request memo_request(std::string_view memo) const {
    return {.kind = Request::Kind::memo, .group = owner_.group, .memo = memo, .needs_alignment = needs_alignment_};
  }
  std::error_code run(Request request);
  bool begin(Request request, WriteListener& listener);
  void on_written(std::error_code error) noexcept override;

  [[nodiscard]] std::error_code usable();
  std::error_code fail(Fault fault);
  std::error_code end_write(Fault result);

  const std::shared_ptr<OpenLog> log_;
  Owner owner_;
  bool is_claimed_ = false;
  GroupSnapshots snapshots_;
  std::unique_ptr<Salvage> salvage_;
  OpenLog::Seen seen_;

  // Used by the one call that writes.
  LogIndex covered_;         // the last entry of the newest snapshot
  bool was_tended_ = false;  // since it was opened
  bool needs_alignment_ = false;
  Request begun_;
  WriteListener* listener_ = nullptr;

  mutable std::mutex mutex_;  // guards the members below
  std::error_code final_error_;
  std::string detail_;
};

// --- Errors --------------------------------------------------------------------------------------------------------

std::error_code GroupStorage::usable() {
  if (owner_.generation == 0) return errc::not_formatted;
  if (Fault fault = log_->faults().of(owner_)) return fail(std::move(fault));
  const std::lock_guard lock(mutex_);
  return final_error_;
}

std::error_code GroupStorage::fail(Fault fault) {
  const std::lock_guard lock(mutex_);
  if (!final_error_) detail_ = std::move(fault.detail);
  return fault.error;
}

std::error_code GroupStorage::end_write(Fault result) {
  if (!result) return {};
  const std::lock_guard lock(mutex_);
  detail_ = std::move(result.detail);
  if (result.error != errc::no_space) final_error_ = result.error;
  return result.error;
}

std::string GroupStorage::error_detail() const {
  const std::lock_guard lock(mutex_);
  return detail_;
}

// --- Opening -------------------------------------------------------------------------------------------------------

std::error_code GroupStorage::claim() {
  close();
  is_claimed_ = log_->claim(owner_.group);
  if (is_claimed_) return {};
  return fail({errc::locked,
               fmt::format("another storage of group {} is open, or the group is being removed", owner_.group.value)});
}

Result<std::optional<RecoveredState>> GroupStorage::open_as(wal::Opening opening) {
  if (const auto error = claim()) return error;
  auto loaded = load(opening);
  if (loaded) return loaded;
  std::string detail = error_detail();
  close();
  return fail({loaded.error(), std::move(detail)});
}

Result<std::optional<RecoveredState>> GroupStorage::load(wal::Opening opening) {
  const StoredGroup group = stored_group(log_->journal(), owner_.group);
  if (Fault fault = log_->faults().of(group.owner)) return fail(std::move(fault));
  if (group.owner.generation == 0) return std::optional<RecoveredState>{};
  std::string why;
  if (opening == wal::Opening::whole) {
    if (const auto error = ExtentReader(log_->journal()).verify_skipped(owner_.group, why)) return fail({error, why});
  }
  const auto snapshot = snapshots_.open(group.owner, group.state.identity, why, opening);
  if (!snapshot) return fail({snapshot.error(), why});
  why = snapshot_problem(log_->snapshots(), group, *snapshot);
  if (!why.empty()) return fail({errc::corrupt_data, why});
  auto found = recovered_state(group, *snapshot, why);
  if (!found) return fail({found.error(), why});
  owner_ = group.owner;
  was_tended_ = false;
  needs_alignment_ = storage::needs_alignment(found->configurations);
  covered_ = *snapshot ? (*snapshot)->last.index : LogIndex{};
  return std::optional(*std::move(found));
}

Result<Salvage*> GroupStorage::salvage() {
  if (const auto error = claim()) return error;
  const auto explain = [this](Fault fault) { return fail(std::move(fault)); };
  auto salvage = salvage_group(*log_, snapshots_, owner_.group, explain);
  if (!salvage) return salvage.error();
  salvage_ = *std::move(salvage);
  return salvage_.get();
}

std::error_code GroupStorage::format(const Identity& identity, const Configuration& genesis) {
  if (!is_claimed_) return errc::not_formatted;
  GroupState first;
  first.identity = identity;
  encode(genesis, first.genesis);
  Request request{.kind = Request::Kind::format, .group = owner_.group, .state = &first};
  request.needs_alignment = storage::needs_alignment(genesis);
  if (Fault fault = log_->queue().run(std::move(request))) return fail(std::move(fault));
  return load(wal::Opening::whole).error();
}

void GroupStorage::close() noexcept {
  salvage_.reset();
  try {
    snapshots_.close();
  } catch (...) {  // NOLINT(bugprone-empty-catch): a reader that is left over then reads by the name of the file
  }
  if (std::exchange(is_claimed_, false)) log_->release(owner_.group);
  owner_.generation = 0;
  const std::lock_guard lock(mutex_);
  final_error_.clear();
  detail_.clear();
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
  if (error) end_write(std::move(begun_.result));
  listener_->on_written(error);
}

Result<std::vector<Entry>> GroupStorage::read(LogIndex first, LogIndex last, std::size_t bytes_max) {
  if (const auto error = usable()) return error;
  std::string why;
  auto entries = ExtentReader(log_->journal()).read(owner_.group, first, last, bytes_max, why);
  if (!entries && !why.empty()) return fail({entries.error(), why});
  return entries;
}

// --- Snapshots -----------------------------------------------------------------------------------------------------

Result<std::unique_ptr<SnapshotWriter>> GroupStorage::create_snapshot(const SnapshotMeta&) {
  if (const auto error = usable()) return error;
  return snapshots_.create();
}

Result<std::unique_ptr<SnapshotWriter>> GroupStorage::receive_snapshot(const SnapshotMeta& meta) {
  if (const auto error = usable()) return error;
  return snapshots_.receive(meta);
}

std::error_code GroupStorage::publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) {
  if (const auto error = usable()) return error;
  const auto meta = snapshots_.finished(snapshot.get());
  if (!meta) return fail({meta.error(), "the snapshot is not finished, or a newer one was begun"});
  const LogIndex covered = meta->last.index;
  if (snapshots_.covers(covered)) return fail({errc::snapshot_stale, "the newest snapshot already covers as much"});
  const auto [start, last] = log_->journal().inspect([this](const GroupIndex& index) {
    const GroupState& state = index.find(owner_.group)->state;
    return std::pair(state.start.index, state.last().index);
  });
  const std::string_view rule = storage::broken_rule(batch, start, last, covered);
  if (!rule.empty()) return end_write({errc::invalid_argument, std::string(rule)});
  if (const auto error = end_write(snapshots_.publish(*snapshot))) return error;
  snapshot.reset();
  covered_ = covered;
  needs_alignment_ = needs_alignment_ || storage::needs_alignment(meta->configuration.value);
  return write(batch);
}

Result<std::shared_ptr<SnapshotReader>> GroupStorage::newest_snapshot() {
  if (const auto error = usable()) return error;
  std::string why;
  auto newest = snapshots_.newest(why);
  if (!newest && !why.empty()) return fail({newest.error(), why});
  return newest;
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
  std::string why;
  const auto scrubbed = log_->scrub(seen_, bytes, why);
  if (scrubbed) return scrubbed;
  if (const auto error = usable()) return error;  // the damage is that of this group
  return fail({scrubbed.error(), why});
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
  explicit RefusingStorage(Fault fault) : fault_(std::move(fault)) {}

  Result<std::optional<RecoveredState>> open() override { return fault_.error; }
  std::error_code format(const Identity&, const Configuration&) override { return fault_.error; }
  std::error_code write(const WriteBatch&) override { return fault_.error; }
  Result<std::vector<Entry>> read(LogIndex, LogIndex, std::size_t) override { return fault_.error; }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta&) override { return fault_.error; }
  std::error_code publish(std::unique_ptr<SnapshotWriter>, const WriteBatch&) override { return fault_.error; }
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override { return fault_.error; }
  void close() noexcept override {}
  [[nodiscard]] std::string error_detail() const override { return fault_.detail; }

 private:
  const Fault fault_;
};

}  // namespace

std::unique_ptr<Storage> group_storage(std::shared_ptr<OpenLog> log, GroupId group) {
  return std::make_unique<GroupStorage>(std::move(log), group);
}

std::unique_ptr<Storage> refusing_storage(Fault fault) {
  return std::make_unique<RefusingStorage>(std::move(fault));
}

}  // namespace libraft::shared
