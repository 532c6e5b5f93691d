// The bases of all storages that change a few calls of another one, in the library, the testkit and the tests.
#pragma once

#include <libraft/storage.hpp>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::storage {

/// Passes on the calls for the log and the snapshots. It lacks the optional features, like a minimal storage of a user:
/// it has no memo, scrub or salvage.
class ForwardingStorage : public Storage {
 public:
  explicit ForwardingStorage(std::unique_ptr<Storage> below) : below_(std::move(below)) {}

  Result<std::optional<RecoveredState>> open() override { return below_->open(); }
  std::error_code format(const Identity& identity, const Configuration& genesis) override {
    return below_->format(identity, genesis);
  }
  std::error_code write(const WriteBatch& batch) override { return below_->write(batch); }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override {
    return below_->read(first, last, bytes_max);
  }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override {
    return below_->create_snapshot(meta);
  }
  Result<std::unique_ptr<SnapshotWriter>> receive_snapshot(const SnapshotMeta& meta) override {
    return below_->receive_snapshot(meta);
  }
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) override {
    return below_->publish(std::move(snapshot), batch);
  }
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override { return below_->newest_snapshot(); }
  void close() noexcept override { below_->close(); }
  [[nodiscard]] std::string error_detail() const override { return below_->error_detail(); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return below_->newest_cluster_version(); }

 protected:
  [[nodiscard]] Storage& wrapped() const { return *below_; }
  void wrap(std::unique_ptr<Storage> below) { below_ = std::move(below); }

 private:
  std::unique_ptr<Storage> below_;
};

/// Passes on the optional features too. Each new function of Storage needs a line here.
class TransparentStorage : public ForwardingStorage {
 public:
  using ForwardingStorage::ForwardingStorage;

  Result<std::optional<RecoveredState>> open_lazily() override { return wrapped().open_lazily(); }
  std::error_code write_memo(std::string_view memo) override { return wrapped().write_memo(memo); }
  std::error_code tend() override { return wrapped().tend(); }
  Result<Scrubbed> scrub(std::size_t bytes) override { return wrapped().scrub(bytes); }
  [[nodiscard]] bool can_salvage() const override { return wrapped().can_salvage(); }
  Result<Salvage*> salvage() override { return wrapped().salvage(); }
  Result<std::uint64_t> free_bytes() override { return wrapped().free_bytes(); }
  bool lacks_inodes() override { return wrapped().lacks_inodes(); }
  [[nodiscard]] std::uint64_t last_padding_bytes() const noexcept override { return wrapped().last_padding_bytes(); }
  Result<bool> reclaim() override { return wrapped().reclaim(); }
  bool begin_write(const WriteBatch& batch, WriteListener& listener) override {
    return wrapped().begin_write(batch, listener);
  }
  bool begin_write_memo(std::string_view memo, WriteListener& listener) override {
    return wrapped().begin_write_memo(memo, listener);
  }
};

}  // namespace libraft::storage
