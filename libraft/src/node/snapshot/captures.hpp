// Captures: captures a DurableState when a follower, a peer under repair or a backup needs it.
//
// The core knows only the stored snapshot, which is a placeholder. When it wants to send that, the Captures take the
// state as it is now, and tell the core to send this snapshot instead.
#pragma once

#include "node/event_sink.hpp"
#include "node/lanes/errands.hpp"
#include "node/reporter.hpp"
#include "node/state/transfer_area.hpp"

#include <libraft/core.hpp>

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace libraft::node {

/// Protocol lane only, except newest(). Invariant: at most one capture is being made.
///
/// Removing the files of a capture can block, so this object drops its captures on the background lane.
class Captures {
 public:
  using Capture = std::shared_ptr<SnapshotReader>;
  struct Parts {
    const Core& core;
    const CoreStatus& status;  ///< after the last step
    EventSink& events;
    Reporter& reporter;
    Runtime& runtime;
  };

  /// `is_state_stored` is true if the stored snapshot is no placeholder.
  Captures(const CoreOptions& options, const Parts& parts, bool is_state_stored);

  /// Sends a chunk of a capture. If the core asks for another snapshot, the follower waits for a capture.
  void send(const SendSnapshotChunk& chunk);
  /// Answers with a BackupOpened, whose capture covers the stored snapshot.
  void open_backup(RequestId id);
  /// Returns the snapshot for a peer that repairs its log from `first` on. If the peer needs one and there is none, a
  /// later call may return it.
  [[nodiscard]] std::optional<SnapshotMeta> offer_for(LogIndex first);
  /// Keeps the newest capture for a peer that fetches it.
  void on_fetched();
  /// Thread-safe.
  [[nodiscard]] Result<Capture> newest() const;

  void on_begun(CaptureBegun state);
  void on_step(const Event& event, const Effects& effects);
  void on_time(const std::vector<PeerProgress>& followers);
  /// True if the core takes the stored snapshot for a copy of the state. The next one is a small placeholder.
  [[nodiscard]] bool is_oversized() const { return oversized_ == parts_.status.snapshot; }

  [[nodiscard]] bool is_capturing() const { return is_capturing_; }
  /// True if the node may sleep. It may keep captures for peers that are silent, and ends them when it wakes.
  [[nodiscard]] bool is_idle() const { return !is_capturing_ && !is_in_use_; }

  /// Starts nothing more, and asks the current capture to stop.
  void close();
  /// Drops all captures. Call it after close(), when all lanes are idle.
  void release() noexcept;

 private:
  struct Recipient {
    Capture capture;  ///< that it got last; may be null
    bool is_waiting = false;
    TimePoint active_at;  ///< by the clock of the node, because that of the core stands still during quiescence
  };
  struct BackupWaiter {
    LogIndex covered;
    RequestId id;
  };

  /// True if the log continues the capture.
  [[nodiscard]] bool is_usable(const Capture& capture) const;
  [[nodiscard]] bool needs_log_kept(const PeerProgress& follower) const;
  void serve(const std::vector<PeerProgress>& followers);
  void begin();
  void on_finished(const Result<Capture>& capture);
  void set_newest(Capture capture);
  void drop(Capture capture);

  const CoreOptions& options_;
  const Parts parts_;
  Errands errands_;
  StopFlag stop_;
  bool is_capturing_ = false;
  bool is_in_use_ = false;  // a capture is new, or has an active recipient
  TimePoint retry_at_;      // for followers and peers, after a failed capture
  TimePoint keep_until_;    // for peers under repair
  std::optional<LogId> oversized_;
  std::map<NodeId, Recipient> recipients_;  // until they have caught up
  std::vector<BackupWaiter> backups_;

  mutable std::mutex mutex_;  // the protocol lane holds it to change newest_, and other threads to read it
  Capture newest_;
};

}  // namespace libraft::node
