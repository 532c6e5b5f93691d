#include "simulation/simulation_watchers.hpp"

#include "storage/forwarding_storage.hpp"

#include <libraft/durable_state.hpp>
#include <libraft/error.hpp>
#include <libraft/salvage.hpp>

#include <functional>
#include <optional>
#include <stdexcept>
#include <utility>

namespace libraft::testkit {
namespace {

/// Remembers the metadata of the finished snapshot.
class WatchedWriter final : public SnapshotWriter {
 public:
  explicit WatchedWriter(std::unique_ptr<SnapshotWriter> writer) : writer_(std::move(writer)) {}

  [[nodiscard]] std::uint64_t size() const override { return writer_->size(); }
  std::error_code write(std::string_view bytes) override { return writer_->write(bytes); }
  std::error_code finish(const SnapshotMeta& meta) override {
    meta_ = meta;
    return writer_->finish(meta);
  }
  void discard() noexcept override { writer_->discard(); }
  [[nodiscard]] const SnapshotMeta& meta() const { return meta_; }
  [[nodiscard]] std::unique_ptr<SnapshotWriter> take() { return std::move(writer_); }

 private:
  std::unique_ptr<SnapshotWriter> writer_;
  SnapshotMeta meta_;
};

Result<std::unique_ptr<SnapshotWriter>> with_meta(Result<std::unique_ptr<SnapshotWriter>> writer) {
  if (!writer) return writer.error();
  return std::unique_ptr<SnapshotWriter>(std::make_unique<WatchedWriter>(*std::move(writer)));
}

class WatchedSalvage final : public Salvage {
 public:
  WatchedSalvage(Salvage& salvage, NodeId node, Watchers& watchers, SimulatedDisk* disk)
      : salvage_(salvage), node_(node), watchers_(watchers), disk_(disk) {}

  [[nodiscard]] const Damage& damage() const override { return salvage_.damage(); }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override {
    return salvage_.read(first, last, bytes_max);
  }
  Result<std::shared_ptr<SnapshotReader>> snapshot() override { return salvage_.snapshot(); }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override {
    return with_meta(salvage_.create_snapshot(meta));
  }
  std::error_code rebuild(Rebuild contents) override {
    Rebuilt rebuilt{std::nullopt, contents.start, {}, contents.loss};
    if (contents.snapshot) {
      auto& writer = static_cast<WatchedWriter&>(*contents.snapshot);
      rebuilt.snapshot = writer.meta();
      contents.snapshot = writer.take();
    }
    if (contents.next_entries) {
      contents.next_entries = [&rebuilt, source = std::move(contents.next_entries)] {
        auto entries = source();
        if (entries) rebuilt.entries.insert(rebuilt.entries.end(), entries->begin(), entries->end());
        return entries;
      };
    }
    const std::error_code error = salvage_.rebuild(std::move(contents));
    if (disk_ != nullptr) disk_->forget_flip();
    watchers_.on_rebuilt(node_, rebuilt, error);
    return error;
  }

 private:
  Salvage& salvage_;
  NodeId node_;
  Watchers& watchers_;
  SimulatedDisk* disk_;
};

class WatchedStorage : public storage::TransparentStorage {
 public:
  WatchedStorage(std::unique_ptr<Storage> storage, NodeId node, Watchers& watchers, SimulatedDisk* disk)
      : TransparentStorage(std::move(storage)), node_(node), watchers_(watchers), disk_(disk) {}

  Result<std::optional<RecoveredState>> open() override { return note_opened(wrapped().open()); }
  Result<std::optional<RecoveredState>> open_lazily() override {
    auto opened = note_opened(wrapped().open_lazily());
    is_unverified_ = is_sound_;
    if (is_unverified_) watchers_.on_opened_lazily(node_);
    return opened;
  }
  std::error_code write(const WriteBatch& batch) override { return note_write(batch, wrapped().write(batch)); }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override {
    return with_meta(wrapped().create_snapshot(meta));
  }
  Result<std::unique_ptr<SnapshotWriter>> receive_snapshot(const SnapshotMeta& meta) override {
    return with_meta(wrapped().receive_snapshot(meta));
  }
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& with) override {
    auto& writer = static_cast<WatchedWriter&>(*snapshot);
    const std::error_code error = wrapped().publish(writer.take(), with);
    note_change(error);
    watchers_.on_published(node_, writer.meta(), with, error);
    return error;
  }
  void close() noexcept override {
    wrapped().close();
    if (std::exchange(is_sound_, false) && can_seal()) watchers_.on_sealed(node_);
  }

  std::error_code write_memo(std::string_view memo) override { return note_memo(memo, wrapped().write_memo(memo)); }
  std::error_code tend() override {
    const std::error_code error = wrapped().tend();
    if (error) note_change(error);
    // The first call cannot know yet that the log is idle.
    if (!error && ++idle_tends_ == 2 && is_sound_ && can_seal()) watchers_.on_sealed(node_);
    return error;
  }
  Result<std::uint64_t> free_bytes() override {
    const Result<std::uint64_t> free = wrapped().free_bytes();
    if (free) watchers_.on_measured(node_);
    return free;
  }
  Result<Scrubbed> scrub(std::size_t bytes) override {
    const Result<Scrubbed> step = wrapped().scrub(bytes);
    if (step && !step->is_complete) return step;
    // A group of a shared log reports an empty pass while another one scrubs.
    if (std::exchange(is_unverified_, false) && step && step->bytes != 0) watchers_.on_verified(node_);
    return step;
  }
  Result<bool> reclaim() override {
    const Result<bool> has_freed = wrapped().reclaim();
    if (!has_freed && has_freed.error() != std::errc::not_supported) note_change(has_freed.error());
    return has_freed;
  }
  Result<Salvage*> salvage() override {
    is_sound_ = false;
    const Result<Salvage*> salvage = wrapped().salvage();
    if (!salvage) return salvage;
    watchers_.on_salvaged(node_, (*salvage)->damage());
    return static_cast<Salvage*>(&salvage_.emplace(**salvage, node_, watchers_, disk_));
  }
  // The node then calls write() and write_memo(), which are watched.
  bool begin_write(const WriteBatch&, WriteListener&) override { return false; }
  bool begin_write_memo(std::string_view, WriteListener&) override { return false; }

 protected:
  std::error_code note_write(const WriteBatch& batch, std::error_code error) {
    note_change(error);
    watchers_.on_written(node_, batch, error);
    return error;
  }
  std::error_code note_memo(std::string_view memo, std::error_code error) {
    if (!error) watchers_.on_memo_written(node_, memo);
    return error;
  }

 private:
  Result<std::optional<RecoveredState>> note_opened(Result<std::optional<RecoveredState>> opened) {
    is_sound_ = opened && *opened;
    is_unverified_ = false;
    idle_tends_ = 0;
    if (opened) watchers_.on_recovered(node_, *opened);
    return opened;
  }
  void note_change(std::error_code error) {
    idle_tends_ = 0;
    if (error && error != errc::no_space && error != errc::snapshot_stale) is_sound_ = false;
  }
  [[nodiscard]] bool can_seal() const { return disk_ != nullptr && !disk_->may_refuse_writes(); }

  NodeId node_;
  Watchers& watchers_;
  SimulatedDisk* disk_;
  std::optional<WatchedSalvage> salvage_;
  bool is_sound_ = false;         // it is open, and no call has failed for good
  bool is_unverified_ = false;    // it was opened lazily, and the first pass of the scrub goes on
  std::uint64_t idle_tends_ = 0;  // since the last change
};

class WatchedBegunWrites final : public WatchedStorage, private WriteListener {
 public:
  using WatchedStorage::WatchedStorage;

  bool begin_write(const WriteBatch& batch, WriteListener& listener) override {
    batch_ = batch;
    listener_ = &listener;
    return wrapped().begin_write(batch, *this);
  }
  bool begin_write_memo(std::string_view memo, WriteListener& listener) override {
    batch_.reset();
    memo_ = memo;
    listener_ = &listener;
    return wrapped().begin_write_memo(memo, *this);
  }

 private:
  void on_written(std::error_code error) noexcept override {
    listener_->on_written(batch_ ? note_write(*batch_, error) : note_memo(memo_, error));
  }

  std::optional<WriteBatch> batch_;  // nullopt: the write is that of memo_
  std::string_view memo_;
  WriteListener* listener_ = nullptr;
};

class WatchedMachine final : public StateMachine, private DurableState {
 public:
  WatchedMachine(std::unique_ptr<StateMachine> machine, NodeId node, Watchers& watchers, const SimulatedDisk* disk)
      : machine_(std::move(machine)), node_(node), watchers_(watchers), disk_(disk) {}

  void apply(ApplyBatch& batch) override {
    if (is_power_off()) return;
    watchers_.on_batch(node_, batch);
    try {
      machine_->apply(batch);
    } catch (...) {
      if (!is_power_off()) {
        if (disk_ != nullptr && disk_->has_had_fault()) watchers_.on_batch_interrupted(node_, batch);
        throw;
      }
    }
    if (is_power_off()) return watchers_.on_batch_interrupted(node_, batch);
    for (AppliedCommand& command : batch) {
      Bytes reply = command.take_reply();
      watchers_.on_applied(node_, command.id(), command.bytes(), reply);
      command.reply(std::move(reply));
    }
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override {
    watchers_.on_capture(node_);
    return machine_->begin_snapshot();
  }
  std::error_code restore(SnapshotReader& snapshot) override {
    const std::error_code error = machine_->restore(snapshot);
    if (!error && !is_power_off()) watchers_.on_restored(node_, snapshot.meta());
    return error;
  }
  Result<Bytes> query(std::string_view request) override { return machine_->query(request); }
  std::optional<std::uint64_t> replica_digest() override { return machine_->replica_digest(); }
  [[nodiscard]] std::optional<LogIndex> durable_index() const override {
    const std::optional<LogIndex> durable = machine_->durable_index();
    if (durable && !std::exchange(was_asked_, true)) watchers_.on_state_found(node_, *durable);
    return durable;
  }
  DurableState* durable_state() override {
    state_ = machine_->durable_state();
    return state_ != nullptr ? this : nullptr;
  }

 private:
  TransferFolder transfer_folder() override { return state_->transfer_folder(); }
  std::error_code sync() override { return state_->sync(); }
  std::error_code capture_files(const std::string& folder) override {
    watchers_.on_capture(node_);
    return state_->capture_files(folder);
  }
  std::error_code restore_files(const std::string& folder, const SnapshotMeta& snapshot) override {
    const std::error_code error = state_->restore_files(folder, snapshot);
    if (!error && !is_power_off()) watchers_.on_restored(node_, snapshot);
    return error;
  }

  /// The node crashes at the end of its present job, so nobody sees what the state machine does until then.
  [[nodiscard]] bool is_power_off() const { return disk_ != nullptr && disk_->files().power_is_off(); }

  std::unique_ptr<StateMachine> machine_;
  NodeId node_;
  Watchers& watchers_;
  const SimulatedDisk* disk_;
  DurableState* state_ = nullptr;
  mutable bool was_asked_ = false;  // for its durable index
};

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

std::unique_ptr<Storage> watched(std::unique_ptr<Storage> storage, NodeId node, Watchers& watchers,
                                 SimulatedDisk* disk) {
  return std::make_unique<WatchedStorage>(std::move(storage), node, watchers, disk);
}

std::unique_ptr<Storage> watched_with_begun_writes(std::unique_ptr<Storage> storage, NodeId node, Watchers& watchers) {
  return std::make_unique<WatchedBegunWrites>(std::move(storage), node, watchers, nullptr);
}

std::unique_ptr<StateMachine> watched(std::unique_ptr<StateMachine> machine, NodeId node, Watchers& watchers,
                                      const SimulatedDisk* disk) {
  return std::make_unique<WatchedMachine>(std::move(machine), node, watchers, disk);
}

std::unique_ptr<Storage> with_async_writes(std::unique_ptr<Storage> storage, Runtime& runtime) {
  return std::make_unique<AsyncWrites>(std::move(storage), runtime);
}

}  // namespace libraft::testkit
