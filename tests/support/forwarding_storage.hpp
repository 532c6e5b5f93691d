// ForwardingStorage: the base of storages that change a few calls of another one.
#pragma once

#include <libraft/storage.hpp>

#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::test {

/// Passes all calls on to `below`.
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
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& with) override {
    return below_->publish(std::move(snapshot), with);
  }
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override { return below_->newest_snapshot(); }
  void close() noexcept override { below_->close(); }
  [[nodiscard]] std::string error_detail() const override { return below_->error_detail(); }

 protected:
  [[nodiscard]] Storage& wrapped() const { return *below_; }

 private:
  const std::unique_ptr<Storage> below_;
};

}  // namespace libraft::test
