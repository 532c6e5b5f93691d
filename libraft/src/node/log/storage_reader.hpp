// StorageReader: reads old log entries, and chunks of snapshots that a leader sends. It works beside the writes.
#pragma once

#include "base/limits.hpp"
#include "base/memory/boxed.hpp"
#include "base/runtime.hpp"
#include "node/event_sink.hpp"
#include "node/inspection.hpp"
#include "node/reporter.hpp"
#include "node/sender.hpp"
#include "node/state/outgoing_snapshot.hpp"

#include <libraft/core.hpp>
#include <libraft/storage.hpp>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace libraft::node {

/// Invariant: the reads lane has at most one job, and answers come in the order of the requests. No more chunks wait
/// for a follower than can be in flight to it.
class StorageReader final : private Job {
 public:
  struct Parts {
    EventSink& events;
    Sender& sender;
    Reporter& reporter;
    const CoreStatus& status;  ///< after the last step
  };

  StorageReader(const base::CoreSettings& options, Storage& storage, Runtime& runtime, const Parts& parts);

  /// Reads entries; the core gets them as LogRead.
  void read(const ReadLog& read);
  /// Reads a chunk of a snapshot and sends it. Waiting chunks of this follower that it does not continue are dropped.
  void send(const SendSnapshotChunk& chunk);
  /// Does the same with a capture instead of the stored snapshot.
  void send(const SendSnapshotChunk& chunk, const std::weak_ptr<SnapshotReader>& capture);
  /// Closes this snapshot.
  void forget(const SnapshotMeta& meta);

  /// Closes snapshots from which no chunk was read for a while, unless a live follower `is_receiving` one.
  void on_time(TimePoint now, bool is_receiving);
  [[nodiscard]] TimePoint next_deadline() const { return std::min(close_readers_at_, retry_at_); }

  /// When the current job was submitted; kNever if there is none.
  [[nodiscard]] TimePoint busy_since() const { return is_reading_ ? begun_at_ : kNever; }
  /// Counts the reads that wait for their lane.
  void read(Gauges& gauges) const;
  /// Starts no further read. The current one ends without an event.
  void close();
  /// Closes all snapshots. Call it after close(), when the lane is idle.
  void release() noexcept { readers_.clear(); }

 private:
  struct LogTask {
    ReadLog request;
    LogRead answer;
  };
  struct ChunkTask {
    SendSnapshotChunk request;
    std::optional<Bytes> data;  ///< nullopt: the snapshot is gone or cannot be read
    bool has_found_damage = false;
    std::optional<std::weak_ptr<SnapshotReader>> capture = {};
    std::error_code error = {};
  };
  struct CloseReaders {
    std::optional<SnapshotMeta> only = {};
  };
  using Task = std::variant<LogTask, ChunkTask, CloseReaders>;

  void add(Task task);
  void enqueue(Task task);
  void drop_chunks_outdated_by(const SendSnapshotChunk& newest);
  void start();
  void run() noexcept override;
  void done() noexcept override;
  void postpone();

  // On the reads lane.
  void carry_out(LogTask& task);
  void carry_out(ChunkTask& task);
  void carry_out(CloseReaders& task);
  [[nodiscard]] Result<OutgoingSnapshot*> reader_of(const ChunkTask& task);

  // On the protocol lane.
  void report(LogTask& task);
  void report(ChunkTask& task);
  void report_damage(const SnapshotMeta& meta);
  void report(CloseReaders&) {}

  const std::size_t chunks_max_;  // for each follower
  const std::size_t chunk_bytes_;
  Storage& storage_;
  Runtime& runtime_;
  const Parts parts_;
  std::vector<Task> waiting_;
  bool is_reading_ = false;
  bool is_closed_ = false;
  TimePoint begun_at_;
  TimePoint close_readers_at_ = kNever;
  TimePoint retry_at_ = kNever;  // the reads that had no file descriptor
  bool has_warned_ = false;      // that there are none

  // Used by the reads lane while is_reading_.
  std::vector<Task> tasks_;
  std::vector<OutgoingSnapshot> readers_;
  base::Boxed<SnapshotMeta> damaged_;  // it is not read again
  bool lacks_descriptors_ = false;
  std::error_code error_;  // fails the node
  std::string detail_;
};

}  // namespace libraft::node
