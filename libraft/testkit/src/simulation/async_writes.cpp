#include "simulation/async_writes.hpp"

#include "storage/forwarding_storage.hpp"

#include <functional>
#include <stdexcept>
#include <utility>

namespace libraft::testkit {
namespace {

class AsyncWrites final : public storage::TransparentStorage, private Job {
 public:
  AsyncWrites(std::unique_ptr<Storage> storage, Runtime& runtime)
      : TransparentStorage(std::move(storage)), runtime_(runtime) {}

  bool begin_write(const WriteBatch& batch, WriteListener& listener) override {
    return begin([this, batch] { return wrapped().write(batch); }, listener);
  }
  bool begin_write_memo(std::string_view memo, WriteListener& listener) override {
    return begin([this, memo] { return wrapped().write_memo(memo); }, listener);
  }

  // The node calls these one at a time.
  Result<std::optional<RecoveredState>> open() override { return idle().open(); }
  Result<std::optional<RecoveredState>> open_lazily() override { return idle().open_lazily(); }
  std::error_code format(const Identity& identity, const Configuration& genesis) override {
    return idle().format(identity, genesis);
  }
  std::error_code write(const WriteBatch& batch) override { return idle().write(batch); }
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) override {
    return idle().publish(std::move(snapshot), batch);
  }
  std::error_code write_memo(std::string_view memo) override { return idle().write_memo(memo); }
  std::error_code tend() override { return idle().tend(); }
  Result<std::uint64_t> free_bytes() override { return idle().free_bytes(); }
  Result<Salvage*> salvage() override { return idle().salvage(); }

 private:
  Storage& idle() {
    if (listener_ != nullptr) throw std::logic_error("the node called the storage while a write was running");
    return wrapped();
  }
  bool begin(std::function<std::error_code()> write, WriteListener& listener) {
    idle();
    write_ = std::move(write);
    listener_ = &listener;
    runtime_.submit(Lane::storage, *this);
    return true;
  }
  void run() noexcept override {
    try {
      result_ = write_();
    } catch (...) {
      result_ = errc::io_error;
    }
  }
  void done() noexcept override { std::exchange(listener_, nullptr)->on_written(result_); }

  Runtime& runtime_;
  std::function<std::error_code()> write_;
  WriteListener* listener_ = nullptr;  // while a write runs
  std::error_code result_;
};

}  // namespace

std::unique_ptr<Storage> with_async_writes(std::unique_ptr<Storage> storage, Runtime& runtime) {
  return std::make_unique<AsyncWrites>(std::move(storage), runtime);
}

}  // namespace libraft::testkit
