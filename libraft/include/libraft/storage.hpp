// Storage: where a node keeps its term, its vote, its log and its snapshots. Implement it to use a store of your own.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>
#include <libraft/error.hpp>
#include <libraft/export.hpp>
#include <libraft/identity.hpp>
#include <libraft/message.hpp>
#include <libraft/result.hpp>
#include <libraft/types.hpp>
#include <libraft/versions.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace libraft {

/// @addtogroup write_a_storage
/// @{

/// The term and the vote of a node, which elections depend on (Ongaro's thesis, figure 3.1).
struct HardState {
  Term term;                   ///< the current term; it never decreases
  std::optional<NodeId> vote;  ///< the candidate that this node voted for in `term`

  friend bool operator==(const HardState&, const HardState&) = default;
};

/// The changes that one call of Storage::write makes durable.
///
/// The changes take effect in the order in which the fields are declared. If a crash interrupts a write, the last
/// changes may be missing. But if a change or an entry is there, everything before it is there too.
struct WriteBatch {
  std::optional<HardState> hard_state = {};  ///< replaces the hard state
  /// Removes this entry and all entries after it. The index may be one higher than that of the last entry. Then there
  /// is nothing to remove.
  std::optional<LogIndex> truncate_from = {};
  /// Makes the log start after this entry. Removes this entry and all entries before it, which the newest snapshot
  /// covers.
  ///
  /// If the snapshot came from the leader, this entry may lie beyond the end of the log. Then remove all entries. The
  /// next entry of the log will be the one after `new_start`.
  std::optional<LogId> new_start = {};
  /// Appends these entries to the log, after the changes above. Their indexes continue those of the log without a gap.
  EntryRange entries = {};
};

/// Says which acknowledged entries a log may lack. The node then helps to elect no leader that lacks them too.
struct LogLoss {
  /// The log once ended with this entry, and now ends before it. Zero if no loss is certain. The storage reports it at
  /// each start, until the end of its log is at least as new (see the order of LogId).
  LogId last = {};
  /// True if the log ended in damaged bytes. A power failure leaves those, but they may have destroyed the acknowledged
  /// entries before them. The storage reports it at each start, until it has appended another entry.
  bool is_suspected = false;

  friend bool operator==(const LogLoss&, const LogLoss&) = default;
};

/// The contents of a storage when it is opened. The node reads the entries themselves later, when it needs them.
struct RecoveredState {
  Identity identity;             ///< the identity that was passed to Storage::format
  HardState hard_state;          ///< the newest hard state
  LogId start;                   ///< the log starts after this entry; zero if nothing was ever removed
  LogId last;                    ///< the last entry of the log, or `start` if the log is empty
  std::vector<LogId> term_runs;  ///< the last entry of each term in the log; ascending
  std::uint64_t log_bytes = 0;   ///< the size in bytes of the entries after `start`; an estimate is enough
  /// The members of the cluster, and how they changed in the log. The first element is the configuration of the newest
  /// snapshot, or the one passed to `format` if there is no snapshot. After it comes one element for each later entry
  /// of the kind EntryKind::configuration. Use decode_configuration() to read the data of these entries.
  std::vector<ConfigurationAt> configurations;
  std::optional<SnapshotMeta> snapshot;  ///< the newest snapshot; it covers all entries up to `start`, or more
  LogLoss loss = {};                     ///< the entries that the log may have lost
  std::string memo = {};                 ///< the bytes of the last Storage::write_memo; empty if there was none

  friend bool operator==(const RecoveredState&, const RecoveredState&) = default;
};

/// Writes one snapshot. The caller writes all bytes in order, calls finish(), and passes the writer to
/// Storage::publish.
///
/// If a writer of Storage::create_snapshot is destroyed before it is passed to Storage::publish, the storage deletes
/// the snapshot. For snapshots from a leader, see Storage::receive_snapshot. If a call fails because the device is
/// broken (`errc::io_error`, or EIO, ENXIO or EROFS of the system), the node fails. After any other error of the
/// writer, the node gives up this snapshot and takes another one later.
struct SnapshotWriter {
  virtual ~SnapshotWriter() = default;

  /// Returns how many bytes the snapshot already has. write() continues after them. This is zero, unless the writer
  /// continues an interrupted transfer (see Storage::receive_snapshot).
  [[nodiscard]] virtual std::uint64_t size() const { return 0; }
  /// Appends `bytes` to the snapshot. They need not be durable before finish().
  [[nodiscard]] virtual std::error_code write(std::string_view bytes) = 0;
  /// Makes the snapshot durable. `meta` contains the size and the digest of the whole snapshot.
  ///
  /// The snapshot becomes the newest one only when it is passed to Storage::publish.
  [[nodiscard]] virtual std::error_code finish(const SnapshotMeta& meta) = 0;
  /// The node calls this function when it gives up an unfinished snapshot for good, and then destroys the writer. If
  /// your storage keeps the bytes of unfinished transfers (see Storage::receive_snapshot), delete those of this
  /// snapshot. By default, this function does nothing.
  virtual void discard() noexcept {}
};

/// Reads one snapshot. Several threads may use it at the same time.
///
/// A reader stays valid and returns the same bytes even after a newer snapshot is published or the storage is closed.
struct SnapshotReader {
  virtual ~SnapshotReader() = default;

  /// Returns the description that was passed to SnapshotWriter::finish. In StateMachine::restore, the size leaves out
  /// the sessions of RaftNode::submit, and the digest includes them.
  [[nodiscard]] virtual const SnapshotMeta& meta() const = 0;
  /// Reads `into.size()` bytes from `offset` on, or fewer if the snapshot ends before that. Returns the number of bytes
  /// read.
  [[nodiscard]] virtual Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) = 0;
  /// In StateMachine::restore, returns true once the node is stopping. read_at() then returns `errc::cancelled`. A
  /// storage need not implement it.
  [[nodiscard]] virtual bool stop_requested() const { return false; }
};

/// The result of one step of Storage::scrub.
struct Scrubbed {
  std::uint64_t bytes = 0;  ///< how many bytes the step has verified
  bool is_complete = true;  ///< true if the step has ended a pass over all data
};

/// Receives the result of Storage::begin_write or Storage::begin_write_memo.
struct WriteListener {
  /// Gets the result that the blocking function would have returned. Call it exactly once, on any thread, but never
  /// inside the call that began the write. It neither blocks nor calls the storage.
  virtual void on_written(std::error_code error) noexcept = 0;

 protected:
  ~WriteListener() = default;
};

struct Salvage;

/// Where a node keeps its term, its vote, its log and its snapshots. Implement it to use a store of your own.
///
/// Most services use wal_storage(). For tests and examples, there is memory_storage().
///
/// **Durability.** A node promises something to other nodes only after `write` has returned. `write` must therefore
/// return only when the data would survive a power failure.
///
/// **Threads.** The node calls `open`, `format`, `write`, `publish`, `write_memo`, `tend`, `free_bytes`, `salvage` and
/// `close` one at a time. While `write`, `publish`, `write_memo`, `tend` or `free_bytes` is running, other threads may
/// call:
/// - `read`, for entries whose write has returned. If the running `write` or `publish` removes these entries, `read`
///   returns either the unchanged entries, `errc::compacted` or `errc::unavailable`;
/// - `create_snapshot`, `receive_snapshot`, `newest_snapshot`, `scrub`, `reclaim` and `error_detail`;
/// - all functions of the snapshot writers and readers.
///
/// **Testing.** libraft::testkit::run_storage_conformance() checks your implementation. Its variants for storages on
/// files also try power failures at every point. Write your own tests for damaged data, because the suites do not know
/// your format. The guide is docs/internals/writing_a_storage.md.
struct Storage {
  virtual ~Storage() = default;

  /// Locks the storage and returns its contents, or nullopt if it was never formatted.
  ///
  /// If a crash interrupted the last write, `open` removes the incomplete part. It reports any other damage as an error
  /// and then changes nothing.
  [[nodiscard]] virtual Result<std::optional<RecoveredState>> open() = 0;

  /// Initializes an empty storage. It stores `identity` and `genesis` durably. `genesis` lists the first members of the
  /// cluster. The node calls this function only after `open` has returned nullopt.
  ///
  /// If the process crashes during `format`, the storage is afterwards either completely formatted or still empty.
  [[nodiscard]] virtual std::error_code format(const Identity& identity, const Configuration& genesis) = 0;

  /// Makes `batch` durable before it returns. To be fast, it should need only one sync of the device.
  ///
  /// If the device is full, it returns `errc::no_space` and keeps nothing of the batch. The log then ends where it
  /// ended before, and the node may retry the same batch. Any other error is final: after it, the node only calls
  /// `error_detail` and `close`.
  [[nodiscard]] virtual std::error_code write(const WriteBatch& batch) = 0;

  /// Returns the entries from `first` up to and including `last`. If they do not all fit into `bytes_max` (see
  /// charged_bytes()), it returns as many as fit, beginning with `first`, but at least one.
  ///
  /// Returns `errc::compacted` if `first` is no longer in the log, and `errc::unavailable` if `first` or `last` is
  /// beyond the end of the log.
  [[nodiscard]] virtual Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) = 0;

  /// Begins a new snapshot. Deletes what is left of an earlier snapshot that was begun with this function but never
  /// published, for example because of a crash.
  ///
  /// Only `last` and `configuration` of `meta` are final at this point.
  [[nodiscard]] virtual Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) = 0;

  /// Begins to store a snapshot that a leader sends. Unlike in create_snapshot(), `meta` is complete.
  ///
  /// A storage may keep the bytes of an unfinished snapshot, even after its writer is destroyed and after a restart. If
  /// this function is then called with an equal `meta`, it returns a writer that continues after these bytes. A large
  /// transfer then survives an interruption. SnapshotWriter::finish must then check all bytes against the digest in
  /// `meta`. The node cannot do this, because it has seen only the bytes that arrived after the interruption. If the
  /// digest differs, `finish` returns `errc::corrupt_data` and keeps nothing.
  ///
  /// By default, each transfer starts over.
  [[nodiscard]] virtual Result<std::unique_ptr<SnapshotWriter>> receive_snapshot(const SnapshotMeta& meta) {
    return create_snapshot(meta);
  }

  /// Makes a finished snapshot the newest one, atomically. Then makes `batch` durable, as `write` does.
  ///
  /// The writer cannot be used again, whatever the result is.
  /// - `errc::snapshot_stale` means that the newest snapshot already covers the same entries or more. Nothing changes,
  ///   and the storage remains usable.
  /// - `errc::no_space` means that nothing of the batch was kept. The storage remains usable, and the snapshot may have
  ///   been published or not. To find out, the node calls `newest_snapshot`.
  /// - Any other error is final, as for `write`.
  [[nodiscard]] virtual std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) = 0;

  /// Returns a reader of the newest published snapshot, or `errc::no_snapshot` if there is none.
  [[nodiscard]] virtual Result<std::shared_ptr<SnapshotReader>> newest_snapshot() = 0;

  /// Releases all resources and the lock. `open` works again after it.
  ///
  /// The node may call it in any state, for example before `open` or after an error, and more than once. No other call
  /// of the storage runs at the same time.
  virtual void close() noexcept = 0;

  /// Returns a sentence about the last error: the file, the position in it, and the problem. Empty if there was none.
  ///
  /// After `open` has removed an incomplete write, the sentence says what was removed, and the node logs it.
  [[nodiscard]] virtual std::string error_detail() const { return {}; }

  /// Returns the newest cluster version whose data this storage keeps whole. The cluster does not rise above it. If it
  /// is below kOldestClusterVersion, the node does not start.
  ///
  /// If you store configurations and SnapshotMeta with encode(), return kNewestClusterVersion. If you store their
  /// fields one by one, return the number of the version that you wrote the code for, because a later version may add
  /// fields. A wrapper returns the version of the storage that it wraps.
  [[nodiscard]] virtual std::uint32_t newest_cluster_version() const = 0;

  // The functions below are optional. They protect against damaged, deleted and outdated data.

  /// Replaces RecoveredState::memo, atomically and durably. The node keeps there to which cluster it belongs, and which
  /// starts of its peers it has seen. A memo has at most 16 KiB, and changes about once a second under load.
  ///
  /// Returns `errc::no_space` as `write` does. The default returns `std::errc::not_supported`: the node then cannot
  /// recognize an old copy of its data. Any other error is final.
  [[nodiscard]] virtual std::error_code write_memo(std::string_view memo) {
    static_cast<void>(memo);
    return std::make_error_code(std::errc::not_supported);
  }

  /// Does the work for which `write` has no time. The node calls it several times a second.
  ///
  /// Use it to notice that the files are gone, and to record the end of an idle log. After `errc::corrupt_data`, the
  /// node calls `salvage`. Any other error except `errc::no_space` is final.
  [[nodiscard]] virtual std::error_code tend() { return {}; }

  /// Verifies about `bytes` of the stored data, after those of the last call. Calls do not overlap.
  ///
  /// Returns `errc::corrupt_data` for damage, and `error_detail` names it. The node then calls `salvage`.
  [[nodiscard]] virtual Result<Scrubbed> scrub(std::size_t bytes) {
    static_cast<void>(bytes);
    return Scrubbed{};
  }

  /// Returns true if the storage implements `salvage`. Otherwise, a damaged log fails the node.
  [[nodiscard]] virtual bool can_salvage() const { return false; }

  /// Closes the storage, locks it again and returns its intact parts; see salvage.hpp. The storage owns the result
  /// until `close` or `open`.
  ///
  /// The node calls it after any function has returned `errc::corrupt_data`. It may find no damage. It returns
  /// `errc::corrupt_data` if not even the identity and the hard state are left.
  [[nodiscard]] virtual Result<Salvage*> salvage() { return errc::corrupt_data; }

  /// Returns how many more bytes the log and the snapshots can take together. With this number, the node compacts
  /// before the volume is full, and keeps room for its next snapshot. After an error, it does neither.
  [[nodiscard]] virtual Result<std::uint64_t> free_bytes() { return std::make_error_code(std::errc::not_supported); }
  /// Returns true if the volume can take no more files, whatever `free_bytes` says. The node asks after that call.
  [[nodiscard]] virtual bool lacks_inodes() { return false; }

  /// Frees a little of the space of replaced snapshots and compacted entries, so that `write` and `publish` need not.
  /// Returns false if nothing is left to free. The node calls it several times a second, and again at once after true.
  ///
  /// Calls overlap neither each other nor `create_snapshot` and `receive_snapshot`. The default returns
  /// `std::errc::not_supported`, and the node then stops calling it. Any other error is final.
  [[nodiscard]] virtual Result<bool> reclaim() { return std::make_error_code(std::errc::not_supported); }

  // The functions below are optional. With them, many nodes wait for one sync without a thread for each.

  /// Begins a `write` without blocking, and returns true. It counts as a running `write` until `listener` is called.
  /// The entries of `batch` stay valid until then.
  ///
  /// If it returns false, as the default does, it has done nothing, and the node calls `write`.
  [[nodiscard]] virtual bool begin_write(const WriteBatch& batch, WriteListener& listener) {
    static_cast<void>(batch);
    static_cast<void>(listener);
    return false;
  }

  /// Begins a `write_memo` as `begin_write` begins a `write`. `memo` stays valid until `listener` is called.
  [[nodiscard]] virtual bool begin_write_memo(std::string_view memo, WriteListener& listener) {
    static_cast<void>(memo);
    static_cast<void>(listener);
    return false;
  }

  /// Does the same as `open`, but need not verify the older entries and the data of the snapshot. By default, it calls
  /// `open`. A node calls it if its state machine has a durable index, and if it scrubs and can salvage the storage.
  ///
  /// The result must be that of `open` on intact data, and a log that has lost its end must be noticed as well. `read`
  /// and the next pass of `scrub` must find all other damage.
  [[nodiscard]] virtual Result<std::optional<RecoveredState>> open_lazily() { return open(); }

  /// Returns how many bytes of padding the last `write` or `publish` has added to the log, if only a compaction frees
  /// them. They count toward `snapshot_after_bytes` and `trailing_bytes_max`. It may run beside any other call, and
  /// must not block.
  [[nodiscard]] virtual std::uint64_t last_padding_bytes() const noexcept { return 0; }
};

/// @}

}  // namespace libraft
