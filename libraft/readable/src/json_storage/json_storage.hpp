// JsonStorage: the storage of json_storage(). opening.cpp opens, formats and closes it; json_storage.cpp does the rest.
#pragma once

#include "base/exception_text.hpp"
#include "json_storage/format.hpp"
#include "json_storage/log.hpp"
#include "json_storage/snapshot.hpp"
#include "json_storage/superblock.hpp"

#include <libraft/file_system.hpp>
#include <libraft/storage.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::readable::storage {

/// Invariant: `state_` and `log_` agree with the files, except during a write. After an error that may have broken
/// this, `failed_` is set.
class JsonStorage final : public Storage {
 public:
  JsonStorage(std::string folder, std::shared_ptr<FileSystem> files, std::shared_ptr<NodeNames> names)
      : folder_(std::move(folder)), files_(std::move(files)), names_(std::move(names)) {
    while (folder_.size() > 1 && folder_.back() == '/') folder_.pop_back();
  }
  ~JsonStorage() override { close(); }

  Result<std::optional<RecoveredState>> open() override;
  std::error_code format(const Identity& identity, const Configuration& genesis) override;
  std::error_code write(const WriteBatch& batch) override;
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override;
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override;
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& with) override;
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override;
  void close() noexcept override;
  std::error_code write_memo(std::string_view memo) override;
  std::error_code tend() override;
  Result<std::uint64_t> free_bytes() override { return files_->free_bytes(folder_); }
  bool lacks_inodes() override { return files_->lacks_inodes(folder_); }
  [[nodiscard]] std::uint64_t last_padding_bytes() const noexcept override { return padding_bytes_; }
  [[nodiscard]] std::string error_detail() const override;
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }

 private:
  struct Present {
    bool state = false;
    bool log = false;
    bool snapshot = false;
    bool superblock = false;  ///< any copy
  };

  [[nodiscard]] std::string path(std::string_view name) const { return folder_ + "/" + std::string(name); }
  /// Returns the result of `write`. An exception is final: the state in memory may then differ from the files, and no
  /// superblock may record it.
  template <class Write>
  std::error_code run_write(Write write) try {
    return write();
  } catch (...) {
    (void)fail_for_good(errc::io_error, "", base::exception_text("an exception has ended a write: "));
    throw;
  }
  std::error_code fail(std::error_code error, std::string_view file, std::string_view what);
  std::error_code fail_for_good(std::error_code error, std::string_view file, std::string_view what);
  [[nodiscard]] std::error_code usable() const;
  [[nodiscard]] LogIndex snapshot_index() const;

  // Opening.
  Result<std::optional<RecoveredState>> take_over();
  Result<std::optional<RecoveredState>> load(const Present& present);
  Result<Present> look() const;
  std::error_code check_never_used(const Present& present);
  std::error_code load_state();
  std::error_code load_snapshot(const Present& present);
  std::error_code load_superblock();
  Result<RecoveredState> load_log(bool is_fresh, std::string& notice);
  Result<std::string> migrate_format_1(bool is_fresh);
  std::error_code remove_temporary_files();
  [[nodiscard]] RecoveredState recovered(LogFile::Contents log) const;

  // Writing.
  std::error_code check(const WriteBatch& batch, LogIndex snapshot);
  std::error_code apply(const WriteBatch& batch);
  std::error_code install(SnapshotDraft& draft, const WriteBatch& with);
  std::error_code change(const WriteBatch& batch);
  std::error_code append(const WriteBatch& batch);
  std::error_code compact(const WriteBatch& batch);
  std::error_code cut_and_replace_state(const WriteBatch& batch, const StateRecord& compacted);
  std::error_code failed_write(std::error_code error, std::string_view file);
  // After errc::no_space, nothing has changed. Any other error is final.
  std::error_code replace_state(const StateRecord& state);
  std::error_code write_state(const StateRecord& state);
  std::error_code record_superblock();
  std::error_code check_folder();
  std::error_code restore_state(const StateRecord& before);
  [[nodiscard]] bool cuts_log(const WriteBatch& batch) const;
  [[nodiscard]] StateRecord state_for(const WriteBatch& batch) const;

  std::string folder_;
  const std::shared_ptr<FileSystem> files_;
  const std::shared_ptr<NodeNames> names_;
  std::unique_ptr<FileLock> lock_;
  StateRecord state_;
  std::unique_ptr<LogFile> log_;
  std::unique_ptr<SuperblockKeeper> superblock_;
  std::shared_ptr<SnapshotDraft::Shared> drafts_;
  std::atomic<std::uint64_t> padding_bytes_ = 0;

  mutable std::mutex mutex_;  // guards the members below, which other threads read
  bool formatted_ = false;
  std::shared_ptr<const Snapshot> snapshot_;
  std::error_code failed_;
  std::string detail_;
};

}  // namespace libraft::readable::storage
