// OpenedStorage: a storage whose first open() has already happened.
#pragma once

#include <libraft/storage.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::storage {

/// The result of Storage::open.
using Opened = Result<std::optional<RecoveredState>>;

/// Passes a storage that is already open to a node. Its first open() returns what was found, so that the data are read
/// only once, and no other process can lock the folder in between.
class OpenedStorage final : public Storage {
 public:
  /// `is_lazy`: `opened` is a result of Storage::open_lazily.
  OpenedStorage(std::unique_ptr<Storage> storage, Opened opened, bool is_lazy = false)
      : storage_(std::move(storage)), opened_(std::move(opened)), is_lazy_(is_lazy) {}

  [[nodiscard]] Opened open() override {
    auto opened = std::exchange(opened_, std::nullopt);
    if (opened && is_lazy_) storage_->close();
    return opened && !is_lazy_ ? *std::move(opened) : storage_->open();
  }
  [[nodiscard]] Opened open_lazily() override {
    auto opened = std::exchange(opened_, std::nullopt);
    return opened ? *std::move(opened) : storage_->open_lazily();
  }
  void close() noexcept override {
    opened_.reset();
    storage_->close();
  }
  // All other calls are passed on.
  std::error_code format(const Identity& identity, const Configuration& genesis) override {
    return storage_->format(identity, genesis);
  }
  std::error_code write(const WriteBatch& batch) override { return storage_->write(batch); }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override {
    return storage_->read(first, last, bytes_max);
  }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override {
    return storage_->create_snapshot(meta);
  }
  Result<std::unique_ptr<SnapshotWriter>> receive_snapshot(const SnapshotMeta& meta) override {
    return storage_->receive_snapshot(meta);
  }
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) override {
    return storage_->publish(std::move(snapshot), batch);
  }
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override { return storage_->newest_snapshot(); }
  std::string error_detail() const override { return storage_->error_detail(); }
  std::uint32_t newest_cluster_version() const override { return storage_->newest_cluster_version(); }
  std::error_code write_memo(std::string_view memo) override { return storage_->write_memo(memo); }
  std::error_code tend() override { return storage_->tend(); }
  Result<Scrubbed> scrub(std::size_t bytes) override { return storage_->scrub(bytes); }
  bool can_salvage() const override { return storage_->can_salvage(); }
  Result<Salvage*> salvage() override { return storage_->salvage(); }
  Result<std::uint64_t> free_bytes() override { return storage_->free_bytes(); }
  [[nodiscard]] std::uint64_t last_padding_bytes() const noexcept override { return storage_->last_padding_bytes(); }
  Result<bool> reclaim() override { return storage_->reclaim(); }
  bool begin_write(const WriteBatch& batch, WriteListener& listener) override {
    return storage_->begin_write(batch, listener);
  }
  bool begin_write_memo(std::string_view memo, WriteListener& listener) override {
    return storage_->begin_write_memo(memo, listener);
  }

 private:
  const std::unique_ptr<Storage> storage_;
  std::optional<Opened> opened_;
  const bool is_lazy_;
};

}  // namespace libraft::storage
