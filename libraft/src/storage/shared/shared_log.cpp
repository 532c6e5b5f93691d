// The shared log. A write goes from group_storage through write_queue and group_commit to the journal.
#include "storage/shared/shared_log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

#include "storage/shared/group_storage.hpp"
#include "storage/shared/log_salvage.hpp"

namespace libraft::storage::shared {
namespace {

/// Runs the writer as long as the SharedLog or one of its storages exists.
class WriterThread {
 public:
  explicit WriterThread(const std::shared_ptr<OpenLog>& log) : log_(log), thread_([log] { log->queue().serve(); }) {}
  WriterThread(const WriterThread&) = delete;
  WriterThread& operator=(const WriterThread&) = delete;
  ~WriterThread() {
    log_->queue().stop();
    // A listener may have released the last storage. The thread then closes the log itself.
    if (thread_.get_id() == std::this_thread::get_id()) {
      thread_.detach();
    } else {
      thread_.join();
    }
  }

 private:
  const std::shared_ptr<OpenLog> log_;
  std::thread thread_;
};

/// Invariant: `log_` exists after a successful open(). Until then, `refusal_` says why it does not.
class SharedLogOnFiles final : public DrivenLog {
 public:
  SharedLogOnFiles(std::string folder, SharedLogOptions options, LogSettings settings)
      : folder_(std::move(folder)), options_(std::move(options)), settings_(settings) {}

  std::error_code open() override {
    if (opened()) return report({errc::invalid_argument, folder_ + ": the shared log is already open"});
    auto log = std::make_shared<OpenLog>(folder_, options_, settings_);
    if (is_driven_) log->queue().expect_turns();
    const Expected<std::string> remarks = log->open();
    if (remarks && settings_.has_thread) log = std::shared_ptr<OpenLog>(std::make_shared<WriterThread>(log), log.get());
    const std::lock_guard lock(mutex_);
    detail_ = remarks ? *remarks : reason_of(remarks);
    if (remarks) {
      log_ = std::move(log);
    } else {
      refusal_ = remarks.error();
    }
    return error_of(remarks);
  }

  [[nodiscard]] std::vector<GroupId> groups() const override {
    std::vector<GroupId> found;
    if (const auto log = opened()) {
      log->journal().inspect([&found](const GroupIndex& index) {
        for (const auto& [id, group] : index.groups()) found.push_back(id);
      });
    }
    std::sort(found.begin(), found.end());
    return found;
  }

  std::unique_ptr<Storage> storage(GroupId group) override {
    auto log = opened();
    return log ? group_storage(std::move(log), group) : refusing_storage(refusal());
  }

  std::error_code remove(GroupId group) override {
    const auto log = opened();
    if (!log) return report(refusal());
    if (!log->claim(group)) {
      return report({errc::locked, fmt::format("the storage of group {} is open. Stop its node first", group.value)});
    }
    const Expected<> removed = log->remove(group);
    log->release(group);
    return removed.has_value() ? std::error_code{} : report(removed.error());
  }

  [[nodiscard]] std::string error_detail() const override {
    const std::lock_guard lock(mutex_);
    return detail_;
  }

  [[nodiscard]] std::vector<Identity> identities() const override {
    std::vector<Identity> found;
    if (const auto log = opened()) {
      log->journal().inspect([&found](const GroupIndex& index) {
        for (const auto& [id, group] : index.groups()) found.push_back(group.state.identity);
      });
    }
    return found;
  }
  [[nodiscard]] std::optional<Identity> identity_of(GroupId group) const override {
    std::optional<Identity> found;
    if (const auto log = opened()) {
      log->journal().inspect([&](const GroupIndex& index) {
        if (const auto at = index.groups().find(group); at != index.groups().end()) found = at->second.state.identity;
      });
    }
    return found;
  }
  [[nodiscard]] GroupSummary summary_of(GroupId group) const override {
    const auto log = opened();
    if (!log) return {};
    return log->journal().inspect([group](const GroupIndex& index) {
      const Group* const found = index.find(group);
      if (found == nullptr) return GroupSummary();
      const GroupState& state = found->state;
      return GroupSummary{state.hard_state.term, std::max(state.last(), state.loss.last), state.loss.is_suspected,
                          state.memo};
    });
  }
  [[nodiscard]] Duration busy_for() const override {
    const auto log = opened();
    return log ? log->queue().busy_for() : Duration::zero();
  }
  [[nodiscard]] bool has_failed() const override {
    const auto log = opened();
    return log && log->faults().has_failed();
  }

  [[nodiscard]] bool has_work() const override { return log_ && log_->queue().has_work(); }
  [[nodiscard]] std::size_t waiting() const override { return log_ ? log_->queue().waiting() : 0; }
  void take_turn() override {
    if (log_) log_->queue().take_turn();
  }
  [[nodiscard]] bool was_salvaged() const override { return log_ && log_->was_salvaged(); }
  [[nodiscard]] bool is_usable() const override { return log_ && log_->is_open() && !log_->faults().has_failed(); }
  [[nodiscard]] bool is_marked() const override {
    return is_usable() && !log_->journal().superblock_is_behind() && !log_->journal().superblock_needs_repair();
  }
  void expect_turns() { is_driven_ = true; }

 private:
  [[nodiscard]] std::shared_ptr<OpenLog> opened() const {
    const std::lock_guard lock(mutex_);
    return log_;
  }
  [[nodiscard]] Failure refusal() const {
    const std::lock_guard lock(mutex_);
    return refusal_;
  }
  std::error_code report(const Failure& failure) {
    const std::lock_guard lock(mutex_);
    detail_ = failure.reason;
    return failure.error;
  }

  const std::string folder_;
  const SharedLogOptions options_;
  const LogSettings settings_;
  bool is_driven_ = false;

  mutable std::mutex mutex_;  // guards the members below
  std::shared_ptr<OpenLog> log_;
  Failure refusal_{errc::invalid_argument, "the shared log is not open. Call SharedLog::open first"};
  std::string detail_;
};

// --- The inspection ------------------------------------------------------------------------------------------------

InspectedGroup inspect_group(const SnapshotDirectory& snapshots, GroupId id, const Group& group) {
  const Owner owner{id, group.generation};
  const auto snapshot = snapshots.verify(owner, group.state.identity, Opening::whole);
  const std::string path = snapshots.directory().path(snapshot_name(owner));
  InspectedGroup found{id, {}, snapshot ? snapshot_problem(path, *snapshot, group.state.start) : reason_of(snapshot)};
  auto state = recovered_state(id, group, snapshot ? *snapshot : std::nullopt);
  add_text(found.damage, "; ", reason_of(state));
  if (state) found.state = *std::move(state);
  const auto lost = std::find_if(group.extents.begin(), group.extents.end(), std::mem_fn(&Extent::is_lost));
  if (lost != group.extents.end()) add_text(found.damage, "; ", describe_lost(id, *lost));
  return found;
}

/// Reads a log as a start does, and changes nothing.
Expected<InspectedLog> inspect_log(const Directory& directory) {
  const auto superblock = SuperblockFiles(directory).read();
  LIBRAFT_TRY(superblock);
  auto log = replay_or_salvage(directory, *superblock);
  LIBRAFT_TRY(log);
  SnapshotDirectory snapshots(directory);
  LIBRAFT_TRY(snapshots.survey(*log));
  if (log->index.segments().empty()) return failed(errc::not_formatted, directory.path() + ": there is no log");
  InspectedLog found{{}, log->is_salvaged, log->scanned.remarks};
  add_text(found.remarks, " ", manifest_problems(directory, superblock->superblock->appendix));
  for (const auto& [id, group] : log->index.groups()) found.groups.push_back(inspect_group(snapshots, id, group));
  std::sort(found.groups.begin(), found.groups.end(), [](const auto& a, const auto& b) { return a.id < b.id; });
  return found;
}

}  // namespace

std::unique_ptr<HostedLog> hosted_log(std::string folder, SharedLogOptions options, LogSettings settings) {
  return std::make_unique<SharedLogOnFiles>(std::move(folder), std::move(options), settings);
}

std::unique_ptr<DrivenLog> driven_log(std::string folder, SharedLogOptions options) {
  auto log =
      std::make_unique<SharedLogOnFiles>(std::move(folder), std::move(options), LogSettings{.has_thread = false});
  log->expect_turns();
  return log;
}

}  // namespace libraft::storage::shared

namespace libraft {

std::unique_ptr<SharedLog> shared_log(std::string folder, SharedLogOptions options) {
  return storage::shared::hosted_log(std::move(folder), std::move(options));
}

Result<InspectedLog> inspect_shared_log(FileSystem& files, const std::string& folder, std::string& reason) {
  return storage::with_reason(storage::shared::inspect_log(storage::Directory(&files, folder)), &reason);
}

}  // namespace libraft
