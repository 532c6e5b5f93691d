// OpenedStorage: a storage whose first open() has already happened.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "storage/forwarding_storage.hpp"

namespace libraft::storage {

/// The result of Storage::open.
using Opened = Result<std::optional<RecoveredState>>;

/// Passes a storage that is already open to a node. Its first open() returns what was found, so that the data are read
/// only once, and no other process can lock the folder in between.
class OpenedStorage final : public TransparentStorage {
 public:
  /// `is_lazy`: `opened` is a result of Storage::open_lazily.
  OpenedStorage(std::unique_ptr<Storage> storage, Opened opened, bool is_lazy = false)
      : TransparentStorage(std::move(storage)), opened_(std::move(opened)), is_lazy_(is_lazy) {}

  [[nodiscard]] Opened open() override {
    auto opened = std::exchange(opened_, std::nullopt);
    if (opened && is_lazy_) wrapped().close();
    return opened && !is_lazy_ ? *std::move(opened) : wrapped().open();
  }
  [[nodiscard]] Opened open_lazily() override {
    auto opened = std::exchange(opened_, std::nullopt);
    return opened ? *std::move(opened) : wrapped().open_lazily();
  }
  void close() noexcept override {
    opened_.reset();
    wrapped().close();
  }

 private:
  std::optional<Opened> opened_;
  const bool is_lazy_;
};

}  // namespace libraft::storage
