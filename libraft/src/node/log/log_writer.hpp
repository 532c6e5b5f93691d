// LogWriter: carries out the writes of the core, one at a time. Batches that arrive meanwhile share the next sync.
#pragma once

#include "base/limits.hpp"
#include "base/memory/boxed.hpp"
#include "base/memory/queue.hpp"
#include "base/runtime.hpp"
#include "node/event_sink.hpp"
#include "node/inspection.hpp"
#include "node/lanes/storage_lane.hpp"
#include "node/reporter.hpp"
#include "node/sender.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>
#include <libraft/storage.hpp>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::node {

/// Several batches of the core as one write of Storage.
class MergedWrite {
 public:
  /// True if one write of `batch` merged into this has the same result as two writes.
  [[nodiscard]] bool can_take(const PersistBatch& batch) const;
  /// Merges the batch, with the first `entries` of its entries. The write proves `batch.id` only if these are all.
  void take(const PersistBatch& batch, std::size_t entries);

  [[nodiscard]] bool is_empty() const { return is_empty_; }
  [[nodiscard]] bool has_entries() const { return !runs_.empty(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  /// The last batch that is durable after this write; zero if the write completes no batch.
  [[nodiscard]] PersistId proves() const { return proves_; }
  [[nodiscard]] const base::Boxed<SnapshotMeta>& publish() const { return publish_; }
  [[nodiscard]] std::size_t entry_count() const { return EntryRange(runs_).size(); }

  /// The write for Storage. Valid until the next call of take() or clear().
  [[nodiscard]] WriteBatch view() const;
  void clear();

 private:
  void truncate(LogIndex from);

  bool is_empty_ = true;
  PersistId proves_;
  base::Boxed<SnapshotMeta> publish_;
  std::optional<HardState> hard_state_;
  std::optional<LogIndex> truncate_from_;
  std::optional<LogId> new_start_;
  std::vector<Entries> runs_;  // contiguous, none of them empty
  std::size_t bytes_ = 0;
};

/// Invariant: the storage has at most one write at a time, and batches are written in the order of their ids. The
/// sender learns that a write is durable before the core does.
///
/// One thing goes ahead of a write that waits for space: a compaction, because it frees space. It touches only entries
/// that are durable and committed, so no write before it can depend on the order. The core learns of it in its turn.
class LogWriter final : private WriteJob {
 public:
  struct Parts {
    EventSink& events;
    Sender& sender;
    Reporter& reporter;
    StorageLane* lane = nullptr;  ///< without it, each write blocks
  };

  LogWriter(const base::NodeSettings& options, Storage& storage, Runtime& runtime, const Parts& parts)
      : options_(options), storage_(storage), runtime_(runtime), parts_(parts) {}

  /// Queues a write. `snapshot` is the finished snapshot that `batch.publish` names; null if the batch publishes none.
  void write(PersistBatch batch, std::unique_ptr<SnapshotWriter> snapshot);
  /// Call it after write() if that batch publishes a snapshot of this node's own state, or removes covered entries.
  void note_compaction();
  /// Begins to write what is queued, unless a write is in progress. Call it at the end of each round.
  void start();

  /// Retries a write that found no space, and notices a disk that stalls.
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const;

  /// When the current write was submitted; kNever if there is none.
  [[nodiscard]] TimePoint busy_since() const { return is_writing_ ? begun_at_ : kNever; }
  [[nodiscard]] bool is_waiting_for_space() const { return space_deadline_.has_value(); }
  void read(Gauges& gauges) const;
  /// Starts no further write. The current one ends without an event.
  void close();
  /// Releases snapshots that will not be published. Call it on the storage lane, after close(), when the lane is idle.
  void release() noexcept;

 private:
  struct Queued {
    PersistBatch batch;
    std::unique_ptr<SnapshotWriter> snapshot;
  };

  /// The part of a batch that may go ahead.
  struct Compaction {
    PersistId batch;
    std::optional<LogId> new_start;
  };

  void gather();
  void retry();
  [[nodiscard]] WriteBatch view() const;
  void submit_job();
  void run() noexcept override;
  [[nodiscard]] bool begin(WriteListener& listener) noexcept override;
  void end(std::error_code error) noexcept override;
  template <class Call>
  void attempt(Call call) noexcept;
  void done() noexcept override;
  void write_or_publish();
  void publish();
  void wait_for_space();
  void finish_write();
  void fail(std::error_code error, const std::string& detail);

  const base::NodeSettings& options_;
  Storage& storage_;
  Runtime& runtime_;
  const Parts parts_;

  base::Queue<Queued> queue_;
  bool is_writing_ = false;
  bool is_closed_ = false;
  TimePoint begun_at_;
  std::optional<TimePoint> space_deadline_;  // while the disk is full: when the node fails
  TimePoint retry_at_ = kNever;
  TimePoint stall_at_ = kNever;         // when the current write takes too long; kNever once that is reported
  std::uint64_t padding_bytes_ = 0;     // of the writes that no Persisted has reported yet
  base::Boxed<Compaction> compaction_;  // until it is written; the core asks for one at a time

  // Used by the storage lane while is_writing_.
  MergedWrite write_;
  base::Boxed<Compaction> ahead_;  // the job writes this, and not `write_`
  LogId snapshot_last_;
  WriteBatch begun_;  // the view of `write_` that Storage::begin_write has
  std::unique_ptr<SnapshotWriter> snapshot_;
  std::error_code error_;
  Duration took_{};
  std::string detail_;
};

}  // namespace libraft::node
