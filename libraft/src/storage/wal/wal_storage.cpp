// The durable storage of one group. log.hpp has its log, and wal_files.hpp its snapshots and its superblock.
#include "storage/wal/wal_storage.hpp"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "storage/batch_rules.hpp"
#include "storage/segment/segment_storage.hpp"
#include "storage/wal/log.hpp"
#include "storage/wal/scrubber.hpp"
#include "storage/wal/wal_salvage.hpp"

namespace libraft::storage::wal {
namespace {

constexpr std::uint64_t kSegmentBytesMin = 4u << 10;
constexpr std::size_t kMemoBytesMax = 16u << 10;
/// After a failed update of the superblock, tend() waits for twice as many calls as before, up to this number.
constexpr unsigned kSuperblockPauseMax = 64;

/// Returns by how many bytes `batch` can make the superblock grow.
std::uint64_t superblock_growth(const WriteBatch& batch) {
  constexpr std::uint64_t kItemBytes = 32;
  std::uint64_t bytes = 0;
  Term term;
  for (const Entry& entry : batch.entries) {
    if (std::exchange(term, entry.id.term) != entry.id.term) bytes += kItemBytes;
    if (entry.kind == EntryKind::configuration) bytes += kItemBytes + entry.data.size();
  }
  return bytes;
}

/// Invariant: `log_` exists from format() or a successful open() to close(). The superblock is written after the
/// records that it describes.
class WalStorage final : public SegmentStorage {
 public:
  WalStorage(Directory directory, const WalOptions& options)
      : files_{std::move(directory)},
        segment_bytes_(std::max(options.segment_bytes, kSegmentBytesMin)),
        damaged_bytes_max_(options.damaged_bytes_max) {}
  WalStorage(const WalStorage&) = delete;
  WalStorage& operator=(const WalStorage&) = delete;
  ~WalStorage() override { close(); }

  Result<std::optional<RecoveredState>> open() override { return opened(load(Opening::whole)); }
  Result<std::optional<RecoveredState>> open_lazily() override { return opened(load(Opening::lazy)); }
  std::error_code format(const Identity& identity, const Configuration& genesis) override;
  std::error_code write(const WriteBatch& batch) override;
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override;
  void close() noexcept override;
  std::error_code write_memo(std::string_view memo) override;
  std::error_code tend() override;
  Result<Scrubbed> scrub(std::size_t bytes) override;
  Result<Salvage*> salvage() override;
  Result<std::uint64_t> free_bytes() override;
  bool lacks_inodes() override { return directory_.files().lacks_inodes(directory_.path()); }
  Result<bool> reclaim() override;
  [[nodiscard]] std::uint64_t last_padding_bytes() const noexcept override { return padding_bytes_; }

 private:
  Snapshots& snapshots() override { return files_.snapshots; }
  [[nodiscard]] Expected<> obstacle() const override { return log_ ? Expected<>{} : failed(errc::not_formatted); }
  [[nodiscard]] std::string_view rule_broken_by(const WriteBatch& batch, LogIndex snapshot) const override {
    return broken_rule(batch, log_->state().head.start.index, log_->state().head.last.index, snapshot);
  }
  void on_published(const SnapshotMeta& meta) override { log_->set_configuration(meta.configuration); }

  Expected<> take_lock() {
    return lock_.take("another node uses this folder. Stop it, or choose another folder for this node");
  }
  Expected<std::optional<RecoveredState>> load(Opening opening);
  Expected<> resume(LogScan& scan);
  void adopt(std::unique_ptr<Log> log);
  void close_files() noexcept;

  Expected<> append(const WriteBatch& batch);
  Expected<> after_log(Expected<> result);
  Expected<> tend_files();
  Expected<> write_superblock(Log& log, Purpose purpose);
  [[nodiscard]] bool superblock_is_behind() const {
    return recorded_ != log_->writer().end() || files_.superblock.needs_repair();
  }

  WalFiles files_;
  const Directory& directory_ = files_.directory;
  const std::uint64_t segment_bytes_;
  const std::uint64_t damaged_bytes_max_;
  DirectoryLock lock_{directory_};
  std::unique_ptr<Log> log_;
  std::optional<Scrubber> scrubber_;  // exists with log_
  std::unique_ptr<Salvage> salvage_;  // never exists with log_

  // Used by the thread that writes.
  Opening opening_ = Opening::whole;
  SideState side_;
  Place recorded_;  // the end of the log according to the superblock
  Place tended_;    // the end of the log at the last tend()
  unsigned superblock_pause_ = 0;
  unsigned superblock_pause_left_ = 0;
  std::atomic<std::uint64_t> padding_bytes_{0};
};

// --- Opening -------------------------------------------------------------------------------------------------------

Expected<std::optional<RecoveredState>> WalStorage::load(Opening opening) {
  close();
  opening_ = opening;
  LIBRAFT_TRY(with_path(directory_.path(), directory_.files().create_directories(directory_.path())));
  LIBRAFT_TRY(take_lock());
  auto scanned = scan_log(files_, opening_, {});
  LIBRAFT_TRY(scanned);
  if (!*scanned) return std::nullopt;
  LogScan& scan = **scanned;
  LIBRAFT_TRY(lock_.explain(resume(scan)));
  static_cast<void>(fail({{}, scan.log.remarks}));  // the node logs them

  const LogState& log = log_->state();
  RecoveredState state;
  state.identity = log.head.identity;
  state.hard_state = log.head.hard_state;
  state.start = log.head.start;
  state.last = log.head.last;
  state.term_runs = log.term_runs;
  state.log_bytes = log_->bytes();
  state.snapshot = scan.snapshot;
  state.configurations =
      log.configurations.after(log.head.configuration, scan.snapshot ? scan.snapshot->last.index : LogIndex{});
  state.loss = side_.loss;
  state.memo = side_.memo;
  return std::optional(std::move(state));
}

Expected<> WalStorage::resume(LogScan& scan) {
  side_ = std::move(scan.side);
  const auto temporary = directory_.temporary_files(kSnapshotName);
  LIBRAFT_TRY(temporary);
  LIBRAFT_TRY(directory_.remove(*temporary));
  if (scan.snapshot) files_.snapshots.remove_parts(scan.snapshot->last.index);
  auto log = std::make_unique<Log>(directory_, *files_.retired, segment_bytes_);
  LIBRAFT_TRY(log->resume(scan));
  if (log->state().head.configuration.at != LogId{}) log->set_configuration({{}, side_.genesis});
  if (scan.snapshot) log->set_configuration(scan.snapshot->configuration);
  files_.superblock.resume();
  // The node acts on all that it finds, also on a write that a crash has kept from reaching the superblock (§3.8).
  LIBRAFT_TRY(scan.has_unrecorded_promise ? write_superblock(*log, Purpose::promise)
                                          : unless_full(write_superblock(*log, Purpose::upkeep)));
  LIBRAFT_TRY(log->writer().remove_remains(scan.log));
  adopt(std::move(log));
  return {};
}

void WalStorage::adopt(std::unique_ptr<Log> log) {
  log_ = std::move(log);
  scrubber_.emplace(files_, *log_);
  tended_ = log_->writer().end();
  superblock_pause_ = superblock_pause_left_ = 0;
}

std::error_code WalStorage::format(const Identity& identity, const Configuration& genesis) {
  if (!lock_.is_taken()) return errc::not_formatted;
  if (log_ || salvage_)
    return fail({errc::already_formatted, directory_.path() + ": the folder already contains a log"});
  auto log = std::make_unique<Log>(directory_, *files_.retired, segment_bytes_);
  if (const auto error = error_of(log->create({identity, {}, {}, {}, {{}, genesis}}))) {
    return report(with_path(directory_.path(), error));
  }
  side_ = {genesis, {}, {}};
  files_.snapshots.format(identity);
  adopt(std::move(log));
  return run_write([this] { return lock_.explain(unless_full(write_superblock(*log_, Purpose::upkeep))); });
}

Result<Salvage*> WalStorage::salvage() {
  // The lock stays. A new one could be in another directory, for example under a mount point.
  close_files();
  if (const auto error = report(lock_.is_taken() ? lock_.check() : take_lock())) return error;
  auto salvage =
      salvage_files(files_, damaged_bytes_max_, [this](Expected<> result) { return report(std::move(result)); });
  if (!salvage) {
    close();
    return fail(salvage.error());
  }
  salvage_ = *std::move(salvage);
  return salvage_.get();
}

void WalStorage::close() noexcept {
  close_files();
  lock_.release();
}

void WalStorage::close_files() noexcept {
  try {
    if (!usable() && superblock_is_behind() && lock_.check().has_value())
      static_cast<void>(write_superblock(*log_, Purpose::upkeep));
  } catch (...) {  // NOLINT(bugprone-empty-catch): the older superblock stays, as after a crash
  }
  salvage_.reset();
  scrubber_.reset();
  files_.superblock.close();
  files_.snapshots.close();
  files_.retired->close();
  log_.reset();
  recorded_ = {};
  clear_errors();
}

// --- Writing and reading -------------------------------------------------------------------------------------------

std::error_code WalStorage::write(const WriteBatch& batch) {
  if (const auto error = usable()) return error;
  const std::string_view rule = rule_broken_by(batch, covered());
  if (!rule.empty()) return end_write(failed(errc::invalid_argument, std::string(rule)));
  return run_write([&] { return lock_.explain(append(batch)); });
}

/// Most writes need no superblock. It is needed where damage could otherwise hide a vote, a change of the voters, a
/// whole segment, or the removal of entries from the end of the log.
Expected<> WalStorage::append(const WriteBatch& batch) {
  const SegmentHead& head = log_->state().head;
  const bool votes = batch.hard_state && *batch.hard_state != head.hard_state;
  const bool cuts = (batch.truncate_from && *batch.truncate_from <= head.last.index) ||
                    (batch.new_start && batch.new_start->index > head.last.index);
  const std::uint64_t segment = log_->writer().end().segment;
  const bool is_promise = votes || changes_voters(batch);
  if (is_promise) {
    // Once the batch is in the log, it is too late for errc::no_space.
    LIBRAFT_TRY(files_.superblock.reserve(log_->manifest(side_), superblock_growth(batch)));
  }
  LIBRAFT_TRY(after_log(log_->write(batch)));
  padding_bytes_ = log_->last_padding_bytes();
  if (!batch.entries.empty()) side_.loss.is_suspected = false;
  if (head.last >= side_.loss.last) side_.loss.last = {};
  if (!is_promise && !cuts && log_->writer().end().segment == segment) return {};
  LIBRAFT_TRY(lock_.check());
  if (!is_promise) return unless_full(write_superblock(*log_, Purpose::upkeep));  // tend() tries again
  return as_final(write_superblock(*log_, Purpose::promise));
}

/// The superblock gets all acknowledged entries of a deleted segment, so that a repair knows which ones to fetch.
/// Without it, a repair suspects a loss.
Expected<> WalStorage::after_log(Expected<> result) {
  if (error_of(result) == errc::corrupt_data && lock_.check().has_value())
    static_cast<void>(write_superblock(*log_, Purpose::upkeep));
  return result;
}

Result<std::vector<Entry>> WalStorage::read(LogIndex first, LogIndex last, std::size_t bytes_max) {
  if (const auto error = usable()) return error;
  return report(log_->read(first, last, bytes_max));
}

Result<std::uint64_t> WalStorage::free_bytes() {
  if (const auto error = usable()) return error;
  const auto snapshot = files_.snapshots.newest();
  return log_->free_bytes(snapshot ? (*snapshot)->meta().size : 0);
}

Result<bool> WalStorage::reclaim() {
  if (usable()) return false;  // the call that has failed reports it
  const auto has_freed = files_.retired->reclaim();
  if (!has_freed) return end_write(std::unexpected(has_freed.error()));
  return *has_freed;
}

// --- The superblock and the scrub ------------------------------------------------------------------------------------

/// No space is reserved for the segment index, so a superblock does without it if either copy has no room.
Expected<> WalStorage::write_superblock(Log& log, Purpose purpose) {
  const bool has_index = opening_ == Opening::lazy;
  Superblock superblock = log.manifest(side_);
  if (has_index) superblock.appendix = encode_index(log.index());
  auto written = files_.superblock.write(purpose, std::move(superblock));
  const bool lacks_room = written.has_value() ? files_.superblock.needs_repair() : error_of(written) == errc::no_space;
  if (has_index && lacks_room) written = files_.superblock.write(purpose, log.manifest(side_));
  recorded_ = written.has_value() ? log.writer().end() : Place{};
  return written;
}

std::error_code WalStorage::write_memo(std::string_view memo) {
  if (const auto error = usable()) return error;
  if (memo.size() > kMemoBytesMax)
    return end_write(failed(errc::invalid_argument, "the node metadata has more than 16 KiB"));
  return run_write([&]() -> Expected<> {
    LIBRAFT_TRY(lock_.check());
    std::string old = std::exchange(side_.memo, std::string(memo));
    const auto written = write_superblock(*log_, Purpose::upkeep);
    if (!written.has_value()) side_.memo = std::move(old);
    return lock_.explain(written);
  });
}

std::error_code WalStorage::tend() {
  if (const auto error = usable()) return error;
  return run_write([this] { return tend_files(); });
}

Expected<> WalStorage::tend_files() {
  LIBRAFT_TRY(lock_.check());
  LIBRAFT_TRY(after_log(log_->writer().check_file()));
  LIBRAFT_TRY(after_log(log_->writer().prepare_ahead()));
  const bool is_idle = std::exchange(tended_, log_->writer().end()) == log_->writer().end();
  if (superblock_pause_left_ > 0) {
    --superblock_pause_left_;
  } else if (is_idle ? superblock_is_behind() : files_.superblock.needs_repair()) {
    const bool has_failed = !write_superblock(*log_, Purpose::upkeep).has_value() || files_.superblock.needs_repair();
    superblock_pause_ = superblock_pause_left_ =
        has_failed ? std::min(2 * superblock_pause_ + 1, kSuperblockPauseMax) : 0;
  }
  return {};
}

Result<Scrubbed> WalStorage::scrub(std::size_t bytes) {
  if (const auto error = usable()) return error;
  return report(scrubber_->step(bytes));
}

}  // namespace

std::unique_ptr<Storage> storage_in(Directory directory, const WalOptions& options) {
  return std::make_unique<WalStorage>(std::move(directory), options);
}

}  // namespace libraft::storage::wal

namespace libraft {

std::unique_ptr<Storage> wal_storage(std::string folder, WalOptions options) {
  return storage::wal::storage_in({options.files, std::move(folder)}, options);
}

Result<std::string> inspect_wal(FileSystem& files, const std::string& folder,
                                const std::function<void(const WalRecord&)>& visit, std::string& reason) {
  const auto report = [&visit](const storage::Place& place, const storage::Record& record) {
    if (record.type == storage::kPaddingRecord) return;
    const std::string file = storage::segment_name(place.segment);
    visit({file, place.offset, record.bytes, record.type, record.id, record.begins_write, record.data});
  };
  storage::wal::WalFiles parts{storage::Directory(&files, folder)};
  auto scan = scan_log(parts, storage::Opening::whole, report);
  if (scan && !*scan) scan = failed(errc::not_formatted, folder + ": there is no log");
  if (scan && (*scan)->is_manifest_lost) scan = failed(errc::corrupt_data, (*scan)->log.remarks);
  reason = storage::reason_of(scan);
  if (!scan) return scan.error().error;
  return (*scan)->log.remarks;
}

}  // namespace libraft
