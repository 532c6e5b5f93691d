// OpenedStorage: a storage whose first open() has already happened.
#pragma once

#include <functional>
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
  /// `is_lazy`: `opened` is a result of Storage::open_lazily. `on_used` runs once, before the first use.
  OpenedStorage(std::unique_ptr<Storage> storage, Opened opened, bool is_lazy = false,
                std::function<void()> on_used = {})
      : TransparentStorage(std::move(storage)),
        opened_(std::move(opened)),
        is_lazy_(is_lazy),
        on_used_(std::move(on_used)) {}

  [[nodiscard]] Opened open() override {
    auto opened = take_opened();
    if (opened && is_lazy_) wrapped().close();
    return opened && !is_lazy_ ? *std::move(opened) : wrapped().open();
  }
  [[nodiscard]] Opened open_lazily() override {
    auto opened = take_opened();
    return opened ? *std::move(opened) : wrapped().open_lazily();
  }
  std::error_code format(const Identity& identity, const Configuration& genesis) override {
    return used().format(identity, genesis);
  }
  std::error_code write(const WriteBatch& batch) override { return used().write(batch); }
  void close() noexcept override {
    take_opened();
    wrapped().close();
  }

 private:
  Storage& used() {
    if (on_used_) std::exchange(on_used_, {})();
    return wrapped();
  }
  std::optional<Opened> take_opened() {
    used();
    return std::exchange(opened_, std::nullopt);
  }

  std::optional<Opened> opened_;
  const bool is_lazy_;
  std::function<void()> on_used_;
};

}  // namespace libraft::storage
