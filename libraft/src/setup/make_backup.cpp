// Writes the backup of a cluster that never ran. Its snapshot is the one that a node without sessions would make.
#include <libraft/storage/make_backup.hpp>

#include "base/exception_text.hpp"
#include "node/state/saved_state.hpp"
#include "node/state/snapshot_trailer.hpp"
#include "node/state/transfer_area.hpp"
#include "platform/paths.hpp"
#include "storage/backup.hpp"
#include "storage/failures.hpp"

#include <libraft/durable_state.hpp>
#include <libraft/error.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/versions.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <string_view>
#include <utility>

namespace libraft {
namespace {

constexpr std::size_t kImportBlockBytes = 256u << 10;

/// Writes the data of a backup, and then the head before them.
///
/// Invariant: the head has the length that the largest snapshot needs, so the data never move. The size of a snapshot
/// is a varint. The address of the only member, which each restore replaces, takes up the difference.
class NewBackupWriter final : public SnapshotWriter {
 public:
  NewBackupWriter(File& file, BackupInfo info) : file_(file), info_(std::move(info)) {
    info_.snapshot.size = std::numeric_limits<std::uint64_t>::max();
    head_bytes_ = head().size();
    info_.size = head_bytes_;
  }

  [[nodiscard]] std::uint64_t size() const override { return info_.size - head_bytes_ + buffer_.size(); }
  std::error_code write(std::string_view bytes) override {
    buffer_ += bytes;
    return buffer_.size() < kImportBlockBytes ? std::error_code{} : flush();
  }
  std::error_code finish(const SnapshotMeta& meta) override {
    if (const auto error = flush()) return error;
    info_.snapshot = meta;
    Configuration& members = info_.snapshot.configuration.value;
    members.founder = {meta.digest[1] | 1};  // other data are another history
    members.voters.front().address.append(head_bytes_ - head().size(), ' ');
    if (const auto error = file_.write_at(0, head())) return error;
    return file_.sync();
  }
  /// Describes the file after finish().
  [[nodiscard]] const BackupInfo& info() const { return info_; }

 private:
  [[nodiscard]] std::string head() const { return storage::head_of_backup(info_.source, info_.snapshot); }
  std::error_code flush() {
    const std::error_code error = file_.write_at(info_.size, buffer_);
    info_.size += buffer_.size();
    buffer_.clear();
    return error;
  }

  File& file_;
  BackupInfo info_;
  std::size_t head_bytes_ = 0;
  std::string buffer_;  // gathers the small writes of a state machine
};

/// Writes the files that a DurableState has captured.
class CapturedFilesTask final : public SnapshotTask {
 public:
  explicit CapturedFilesTask(std::shared_ptr<node::CaptureSlot> slot) : slot_(std::move(slot)) {}

  std::error_code save(SnapshotSink& sink, const StopFlag& stop) override {
    auto list = node::describe_files(slot_->folder());
    if (!list) return list.error();
    const auto files = node::finish_capture({slot_, snapshot_of(Bytes(*std::move(list)))}, {}, stop);
    if (!files) return files.error();
    std::string block(kImportBlockBytes, '\0');
    for (std::uint64_t offset = 0; offset < (*files)->meta().size;) {
      const auto count = (*files)->read_at(offset, block);
      if (const auto error = count ? sink.write({block.data(), *count}) : count.error()) return error;
      offset += *count;
    }
    return {};
  }

 private:
  const std::shared_ptr<node::CaptureSlot> slot_;
};

/// One call of make_backup().
class BackupMaker {
 public:
  BackupMaker(StateMachine& machine, const MakeBackupOptions& options) : machine_(machine), options_(options) {}

  Expected<BackupInfo> make(FileSystem& files, const std::string& path) {
    if (path.empty()) return failed(errc::invalid_argument, "the path of the backup is empty");
    const Result<bool> exists = files.exists(path);
    if (!exists) return cannot_write(path, exists.error());
    if (*exists) return failed(std::make_error_code(std::errc::file_exists), path + " exists. Choose another path");
    // The draft is durable before it gets its name, so a crash cannot leave that name on a part of the data.
    const std::string draft = path + ".tmp";
    Expected<BackupInfo> info = write_draft(files, draft);
    if (const auto error = info ? files.rename(draft, path) : info.error().error) {
      static_cast<void>(files.remove(draft));  // if this fails, the next attempt overwrites the file
      return info ? cannot_write(path, error) : info;
    }
    const std::string folder = platform::text_of(platform::path_of(path).parent_path());
    if (const auto error = files.sync_directory(folder.empty() ? "." : folder)) {
      static_cast<void>(files.remove(path));  // it would refuse the next attempt
      return cannot_write(path, error);
    }
    return info;
  }

 private:
  Expected<BackupInfo> write_draft(FileSystem& files, const std::string& path) try {
    const auto file = files.open(path, OpenMode::create_or_truncate);
    if (!file) return cannot_write(path, file.error());
    BackupInfo info = describe();
    auto state = capture();
    LIBRAFT_TRY(state);
    if (!*state) return failed(errc::no_snapshot, "the state machine has no snapshot to make a backup from");
    // A state that ends like a trailer gets an empty one.
    const std::unique_ptr<SnapshotTask> task = node::with_trailer(*std::move(state), {});
    NewBackupWriter writer(**file, info);
    const node::SaveErrors errors = node::save_state(*task, StopFlag(), writer, info.snapshot);
    if (errors.storage) return cannot_write(path, errors.storage);
    if (errors.machine) return failed(errors.machine, "the state could not be saved: " + errors.machine.message());
    return writer.info();
  } catch (...) {
    return failed(errc::state_machine_failed, base::exception_text("an exception has ended the backup: "));
  }

  [[nodiscard]] BackupInfo describe() const {
    BackupInfo info;
    info.source.group = options_.group;
    // A restore begins above this entry, and so above an index that the state has from an earlier log.
    info.snapshot.last = {std::max(LogIndex{1}, machine_.durable_index().value_or(LogIndex{})), Term{1}};
    ConfigurationAt& members = info.snapshot.configuration;
    members.at = info.snapshot.last;  // without an entry, a node would expect neither sessions nor a trailer
    members.value.voters.push_back({NodeId{1}, {}});
    members.value.versions = {kOldestClusterVersion, options_.state_machine_version};
    return info;
  }

  Expected<std::unique_ptr<SnapshotTask>> capture() {
    DurableState* const state = machine_.durable_state();
    if (state == nullptr) return machine_.begin_snapshot();
    const TransferFolder folder = state->transfer_folder();
    if (!folder.files || folder.path.empty()) {
      return failed(errc::invalid_argument, "DurableState::transfer_folder() names no folder");
    }
    const std::error_code missing = folder.files->create_directories(folder.path);
    auto slot = missing ? missing : node::TransferArea(*state, folder).claim_slot();
    if (!slot) return cannot_write(folder.path, slot.error());
    const std::error_code error = state->capture_files((*slot)->folder().path);
    if (error == std::errc::not_supported) return machine_.begin_snapshot();
    if (error) return failed(error, "the state machine could not capture its files: " + error.message());
    return std::make_unique<CapturedFilesTask>(*std::move(slot));
  }

  static std::unexpected<Failure> cannot_write(const std::string& path, std::error_code error) {
    return failed(error, fmt::format("{} could not be written: {}", path, error.message()));
  }

  StateMachine& machine_;
  const MakeBackupOptions& options_;
};

}  // namespace

Result<BackupInfo> make_backup(StateMachine& filled, const std::string& path, const MakeBackupOptions& options,
                               std::string* reason) {
  auto made = BackupMaker(filled, options).make(options.files != nullptr ? *options.files : *posix_file_system(), path);
  return storage::with_reason(std::move(made), reason);
}

}  // namespace libraft
