// Snapshots: writes the node's own snapshots and those that it receives from a leader, on the background lane.
#pragma once

#include "base/digest.hpp"
#include "base/memory/boxed.hpp"
#include "base/runtime.hpp"
#include "node/event_sink.hpp"
#include "node/inspection.hpp"
#include "node/reporter.hpp"
#include "node/snapshot/pacing.hpp"
#include "node/state/transfer_area.hpp"

#include <libraft/core.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <variant>

namespace libraft::node {

/// Invariant: the background lane has at most one job, and at most one snapshot is being written, finished or
/// published. While a finished one waits to be published, no other begins.
///
/// The core learns of a finished snapshot by SnapshotSaved or SnapshotChunkStored. In that step it asks for the
/// publication (`take_finished`); otherwise the snapshot is deleted.
class Snapshots final : private Job {
 public:
  struct Parts {
    EventSink& events;
    Reporter& reporter;
    /// Of a DurableState. It gets the snapshots of leaders, and the storage only their placeholders.
    TransferArea* area = nullptr;
    const std::function<void(Duration)>* pause = nullptr;  ///< see Setup
  };

  Snapshots(Storage& storage, Runtime& runtime, const Parts& parts)
      : storage_(storage), runtime_(runtime), parts_(parts) {}

  /// Writes the state that the state machine captured.
  void save(const TakeSnapshot& what, std::unique_ptr<SnapshotTask> task);
  /// Writes a chunk from the leader. The first chunk cancels all other snapshots that are not finished.
  void store(StoreSnapshotChunk chunk);

  [[nodiscard]] Pacing& pacing() { return pacing_; }

  /// The finished snapshot `meta`, which the write `by` will publish; null if it is not the one just finished.
  [[nodiscard]] std::unique_ptr<SnapshotWriter> take_finished(const SnapshotMeta& meta, PersistId by);
  void on_persisted(PersistId upto);
  /// Deletes the unfinished snapshot of a leader if the log has brought its entries in the meantime.
  void on_applied(LogIndex applied);

  /// Counts the work that waits for the background lane.
  void read(Gauges& gauges) const;
  /// Starts nothing more, and asks the current save to stop. No event follows.
  void close();
  /// Releases unpublished snapshots. Call it on the storage lane, after close(), when the background lane is idle.
  void release() noexcept;

 private:
  struct Finished {
    SnapshotMeta meta;
    std::unique_ptr<SnapshotWriter> writer;
  };
  struct Publishing {
    LogId last;
    PersistId by;
    bool is_own;  ///< not from a leader
  };
  struct Save {
    TakeSnapshot what;
    std::unique_ptr<SnapshotTask> task;
    std::shared_ptr<StopFlag> stop;
    std::error_code error;
    Finished finished;
  };
  struct Store {
    InstallSnapshot chunk;
    SnapshotChunkStored stored;
    Finished finished;
  };
  /// Deletes a finished snapshot that the core did not publish.
  struct Delete {
    std::unique_ptr<SnapshotWriter> writer;
  };
  /// Deletes the incoming snapshot if it covers no more than `upto`.
  struct Discard {
    LogIndex upto;
  };
  using Task = std::variant<Save, Store, Delete, Discard>;

  /// A snapshot of which some chunks are stored.
  struct Incoming {
    SnapshotMeta meta;
    std::unique_ptr<SnapshotWriter> writer;
    std::uint64_t size;
    std::optional<base::Digest> digest;  ///< nullopt if the writer compares the digest
  };

  void add(Task task);
  void start_next();
  void cancel_saves();
  void run() noexcept override;
  void done() noexcept override;

  // On the background lane.
  void carry_out(Save& task);
  void carry_out(Store& task);
  void carry_out(Delete& task);
  void carry_out(Discard& task);
  /// Fails the node if `error` says that the device is broken: then the log is not safe on it either. Any other error,
  /// such as a full disk, costs only this snapshot. Returns `error`.
  std::error_code fail_if_device_is_broken(std::error_code error);
  [[nodiscard]] std::error_code write_snapshot(Save& task);
  [[nodiscard]] std::error_code store_chunk(Store& task);
  [[nodiscard]] std::error_code begin_incoming(const SnapshotMeta& meta);
  [[nodiscard]] std::error_code finish_incoming(Store& task);
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> write_placeholder_of(SnapshotMeta received);

  // On the protocol lane.
  void report(Save& task);
  void report(Store& task);
  void report(Delete&) {}
  void report(Discard&) {}
  void delete_unpublished();

  Storage& storage_;
  Runtime& runtime_;
  const Parts parts_;

  Pacing pacing_;
  std::list<Task> queue_;
  std::shared_ptr<StopFlag> running_save_;
  base::Boxed<Finished> finished_;  // while it is reported
  bool is_finished_own_ = false;
  std::optional<Publishing> publishing_;
  std::optional<LogIndex> receiving_;  // the last entry of the snapshot of which chunks were stored
  bool is_running_ = false;
  bool is_closed_ = false;

  // Used by the background lane while is_running_.
  base::Boxed<Task> task_;
  base::Boxed<Incoming> incoming_;
  std::uint64_t last_saved_bytes_ = 0;
  std::error_code error_;  // fails the node
  std::string detail_;
};

}  // namespace libraft::node
