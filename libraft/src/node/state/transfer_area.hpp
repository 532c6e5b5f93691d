// TransferArea: the snapshots of a DurableState on their way to and from other nodes, in its TransferFolder.
//
//     outgoing-N/, outgoing-N.rest   a capture; it exists while outgoing-N.lock is locked
//     incoming/, incoming.rest       the snapshot that incoming.meta describes, or its first bytes
#pragma once

#include "node/state/file_set.hpp"

#include <libraft/durable_state.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>
#include <libraft/storage.hpp>

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <system_error>

namespace libraft::node {

/// The files of one capture. They end with this object, which a Backup can keep beyond the life of its node.
class CaptureSlot {
 public:
  CaptureSlot(SnapshotFolder folder, std::unique_ptr<FileLock> lock)
      : folder_(std::move(folder)), lock_(std::move(lock)) {}
  CaptureSlot(const CaptureSlot&) = delete;
  CaptureSlot& operator=(const CaptureSlot&) = delete;
  ~CaptureSlot();

  [[nodiscard]] const SnapshotFolder& folder() const { return folder_; }

 private:
  const SnapshotFolder folder_;
  const std::unique_ptr<FileLock> lock_;
};

/// A state that was captured, but not read yet.
struct BegunCapture {
  std::shared_ptr<CaptureSlot> slot;
  std::unique_ptr<SnapshotTask> rest;  ///< writes the bytes that are not in the folder
};

/// Writes the rest of a capture and reads all of it for its digest. Of `meta`, `last` and `configuration` count.
[[nodiscard]] Result<std::shared_ptr<SnapshotReader>> finish_capture(
    BegunCapture capture, const SnapshotMeta& meta, const StopFlag& stop,
    const std::function<void(WorkProgress)>& on_read = {});

/// Used by the apply lane and the background lane. The core lets no snapshot arrive while another is restored.
///
/// Invariant: if the stored snapshot is a placeholder, either the state machine has made its entries durable, or the
/// incoming snapshot is whole, durable and covers the same entries.
class TransferArea {
 public:
  TransferArea(DurableState& state, TransferFolder folder) : state_(state), root_(std::move(folder)) {}

  /// Creates the folder, removes the captures of earlier lives, and finds the incoming snapshot.
  [[nodiscard]] std::error_code open();

  [[nodiscard]] DurableState& state() const { return state_; }
  [[nodiscard]] std::error_code sync();
  /// Keeps sync() from running beside a restore.
  [[nodiscard]] std::unique_lock<std::mutex> exclude_sync() { return std::unique_lock(state_mutex_); }

  /// Returns an empty folder for a capture, or `errc::overloaded` if all are in use.
  [[nodiscard]] Result<std::shared_ptr<CaptureSlot>> claim_slot();

  /// Continues the incoming snapshot if it is `meta`, and otherwise replaces it. The writer must not outlive this
  /// object. After an error, it keeps nothing. Returns `errc::no_space` while release_incoming() does.
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> receive(const SnapshotMeta& meta);
  /// Makes a copy of `snapshot` the incoming snapshot.
  [[nodiscard]] std::error_code unpack(SnapshotReader& snapshot, const StopFlag& stop);
  /// Opens the incoming snapshot without verifying it. Returns `errc::no_snapshot` unless it ends with `last`.
  [[nodiscard]] Result<std::shared_ptr<SnapshotReader>> received(LogId last);
  [[nodiscard]] SnapshotFolder incoming_folder() const { return {root_.files, root_.path + "/incoming"}; }
  /// Returns the last entry that the incoming snapshot covers, if there is one.
  [[nodiscard]] std::optional<LogIndex> incoming_index();
  /// Removes the incoming snapshot if it covers no more than `upto`. Files that stay after an error cost only space.
  void discard_incoming(LogIndex upto);
  /// Syncs the state, which holds the entries up to `applied`, and then discards an incoming snapshot that they cover.
  [[nodiscard]] std::error_code release_incoming(LogIndex applied);

 private:
  class Receiver;

  [[nodiscard]] Result<std::shared_ptr<CaptureSlot>> claim_slot(unsigned number);
  [[nodiscard]] std::error_code clear_incoming();

  DurableState& state_;
  const TransferFolder root_;
  std::mutex state_mutex_;
  std::mutex incoming_mutex_;  // guards incoming_ and its file
  std::optional<SnapshotMeta> incoming_;
  bool is_only_copy_ = false;  // the state has restored incoming_, but could not sync
};

}  // namespace libraft::node
