// StateMachine: the part of your service that the cluster replicates. Every user implements this interface.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/export.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft {

/// @addtogroup write_a_state_machine
/// @{

/// A committed command, together with the reply that the state machine gives to it.
///
/// Your StateMachine::apply() reads command() and sets the reply.
class AppliedCommand {
 public:
  /// Creates the command of the log entry `id`.
  AppliedCommand(LogId id, Bytes command, std::optional<WallTime> time = std::nullopt)
      : id_(id), time_(time.value_or(kNoTime)), command_(std::move(command)) {}

  /// Returns the position of the command in the log, which is the same on every node.
  [[nodiscard]] LogId id() const { return id_; }
  /// Returns the bytes that were proposed.
  [[nodiscard]] std::string_view command() const { return command_.view(); }
  /// Returns the command as shared memory. Use it to keep parts of the command without copying them.
  [[nodiscard]] const Bytes& bytes() const { return command_; }
  /// Returns when the leader appended the command. The time is the same on every node and in every replay, and never
  /// goes back. It is zero for commands from before the first stamp. See docs/using/time.md.
  ///
  /// Throws std::system_error, which fails the node, if the command has no stamp and NodeOptions::stamps_commands is
  /// not set.
  [[nodiscard]] WallTime time() const {
    if (time_ == kNoTime) refuse_time();
    return time_;
  }
  /// Returns time(), or nullopt where that would throw. Use it to pass a command on to another state machine.
  [[nodiscard]] std::optional<WallTime> optional_time() const {
    return time_ == kNoTime ? std::nullopt : std::optional(time_);
  }

  /// Sets the reply to the client. The node that took the request returns it; see also docs/using/sessions.md.
  ///
  /// All nodes must set the same reply, unless NodeOptions::on_different_replies says otherwise.
  void reply(TextOrBytes answer) { reply_ = std::move(answer).to_bytes(); }

  /// Moves the reply out; it is empty if none was set. The node calls this after `StateMachine::apply`.
  [[nodiscard]] Bytes take_reply() { return std::move(reply_); }

 private:
  static constexpr WallTime kNoTime = WallTime::min();

  [[noreturn]] LIBRAFT_EXPORT static void refuse_time();

  LogId id_;
  WallTime time_;
  Bytes command_;
  Bytes reply_;
};

/// The commands that a state machine applies in one call, in the order of the log.
///
/// The node makes the batches. Make one yourself to call StateMachine::apply() in a test.
class ApplyBatch {
 public:
  /// Creates a batch that covers the log up to `last`. See last().
  ApplyBatch(std::vector<AppliedCommand> commands, LogId last, std::uint32_t state_machine_version = 0)
      : commands_(std::move(commands)), last_(last), state_machine_version_(state_machine_version) {}

  /// Returns an iterator to the first command.
  [[nodiscard]] auto begin() { return commands_.begin(); }
  /// Returns the end of the commands.
  [[nodiscard]] auto end() { return commands_.end(); }
  [[nodiscard]] auto begin() const { return commands_.begin(); }  ///< returns an iterator to the first command
  [[nodiscard]] auto end() const { return commands_.end(); }      ///< returns the end of the commands
  /// Returns the number of commands, which may be zero.
  [[nodiscard]] std::size_t size() const { return commands_.size(); }
  /// Returns the last log entry that the batch covers.
  ///
  /// It may lie after the last command, because the log also holds entries without commands. If your state machine
  /// keeps its state on disk itself (see StateMachine::durable_index), store this position together with the state.
  [[nodiscard]] LogId last() const { return last_; }
  /// Returns the version that all members supported at these log entries; see NodeOptions::state_machine_version.
  ///
  /// The entry that raises the version is a batch of its own, without commands. So the version changes at the same
  /// last() on every node, and the state machine can migrate its state there.
  [[nodiscard]] std::uint32_t state_machine_version() const { return state_machine_version_; }

 private:
  std::vector<AppliedCommand> commands_;
  LogId last_;
  std::uint32_t state_machine_version_;
};

/// Tells a long task that it should give up. The task checks it from time to time. Thread-safe.
class StopFlag {
 public:
  /// Returns true once the task should give up.
  [[nodiscard]] bool requested() const noexcept { return requested_.load(std::memory_order_relaxed); }
  /// Asks the task to give up.
  void request() noexcept {
    requested_ = true;
    if (const auto stop_tokens = stop_tokens_.load()) stop_tokens(source_);
  }
  /// Returns a token that is stopped with this flag, and may outlive it. Link `libraft::libraft` to use it.
  ///
  /// Its callbacks run on a thread of their own, so they may block, and may call the node.
  [[nodiscard]] LIBRAFT_EXPORT std::stop_token stop_token() const;

 private:
  std::atomic<bool> requested_{false};
  std::stop_source source_;
  /// Null until a token exists. The core calls request() through this pointer, because it cannot start a thread.
  mutable std::atomic<void (*)(const std::stop_source&) noexcept> stop_tokens_{nullptr};
};

/// Receives the bytes of a snapshot that a SnapshotTask writes.
struct SnapshotSink {
  /// Appends `bytes` to the snapshot. If it returns an error, SnapshotTask::save must stop and return that error.
  [[nodiscard]] virtual std::error_code write(std::string_view bytes) = 0;

 protected:
  ~SnapshotSink() = default;
};

/// A captured state of the state machine that is waiting to be written as a snapshot.
///
/// The task must write the state as it was when StateMachine::begin_snapshot was called, even if the node applies more
/// commands in the meantime. For a state that fits into memory, use snapshot_of().
struct SnapshotTask {
  virtual ~SnapshotTask() = default;
  /// Writes the captured state to `sink`. If this fails, return:
  /// - `errc::cancelled` if `stop` was requested
  /// - the error of `sink`, if it returned one
  /// - `errc::no_space` if the task writes files itself and the disk is full
  /// - another error if the state can never be saved; the node then fails
  [[nodiscard]] virtual std::error_code save(SnapshotSink& sink, const StopFlag& stop) = 0;
};

/// Creates a snapshot task that writes `whole_state`. Use it for a state that fits into memory.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<SnapshotTask> snapshot_of(Bytes whole_state);
/// Reads a whole snapshot into memory. Returns `errc::message_too_large` if it is longer than `bytes_max`.
[[nodiscard]] LIBRAFT_EXPORT Result<Bytes> read_all(SnapshotReader& reader, std::size_t bytes_max);

struct DurableState;

/// The part of your service that the cluster replicates. Implement it to give your commands a meaning.
///
/// All nodes apply the same commands in the same order (Ongaro's thesis, §3.1). The state must therefore depend on the
/// commands alone. In `apply`, do not use a clock, random numbers or the values of pointers, and do not rely on the
/// order of an unordered container. If you need the time, use AppliedCommand::time().
///
/// ```cpp
/// struct Counter : libraft::StateMachine {
///   std::uint64_t value = 0;
///
///   void apply(libraft::ApplyBatch& batch) override {
///     for (auto& command : batch) {
///       ++value;
///       command.reply(std::to_string(value));
///     }
///   }
///   std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
///     return libraft::snapshot_of(libraft::Bytes(std::to_string(value)));
///   }
///   std::error_code restore(libraft::SnapshotReader& snapshot) override {
///     auto bytes = libraft::read_all(snapshot, 100);
///     if (!bytes) return bytes.error();
///     value = std::stoull(std::string(bytes->view()));
///     return {};
///   }
/// };
/// ```
///
/// **Threads.** The node never runs two functions of the state machine at the same time.
/// `SnapshotTask::save` can run on another thread at the same time as these functions.
///
/// **Errors.** If one of these functions throws an exception, the node enters the state `failed`. The process
/// continues. For error codes, see restore() and SnapshotTask::save.
///
/// The guide is docs/using/state_machine.md. To test your state machine in simulated clusters with faults, use
/// libraft::testkit::simulate().
struct StateMachine {
  virtual ~StateMachine() = default;

  /// Applies the commands of `batch` in order and sets the reply to each.
  ///
  /// Report a bad command in its reply, and do it in the same way on every node. If another release of your service
  /// may understand the command, throw an exception instead: a node that skips it would diverge from the others.
  virtual void apply(ApplyBatch& batch) = 0;

  /// Captures the current state for a snapshot.
  ///
  /// Keep this fast, because no command is applied until it returns. The returned task writes the state later.
  ///
  /// If your service has no snapshots, always return null. The node then keeps its whole log, and calls that need a
  /// snapshot return `errc::no_snapshot`. See docs/using/large_states.md.
  [[nodiscard]] virtual std::unique_ptr<SnapshotTask> begin_snapshot() = 0;

  /// Replaces the whole state with the contents of `snapshot`.
  ///
  /// If your disk is full, remove your temporary files and return `errc::no_space`. The node then applies and reads
  /// nothing, and calls this function again until it succeeds. After any other error, the node fails.
  ///
  /// If the node stops meanwhile, reads of `snapshot` return `errc::cancelled`: return that error. During long work
  /// without reads, check SnapshotReader::stop_requested().
  [[nodiscard]] virtual std::error_code restore(SnapshotReader& snapshot) = 0;

  /// Answers a read. It must not change the state. The default implementation returns `errc::bad_query`.
  [[nodiscard]] virtual Result<Bytes> query(std::string_view request) {
    static_cast<void>(request);
    return errc::bad_query;
  }

  /// Returns the last log index whose effect survives a crash, if the state machine keeps its state on disk itself.
  ///
  /// After a restart, the node continues with the entry after this index. It may call this function more than once.
  ///
  /// The default, nullopt, is for a state in memory. After a restart, the node rebuilds it from the newest snapshot and
  /// the log.
  [[nodiscard]] virtual std::optional<LogIndex> durable_index() const { return std::nullopt; }

  /// Returns a hash of the whole state, so that the members notice if their states diverge. Equal states must have
  /// equal digests on all machines. The default, nullopt, leaves only the replies to compare.
  ///
  /// No command is applied until it returns. For a large state, keep a sum of the stable_hash() of each item up to date
  /// in `apply`. The guide is docs/using/divergence.md.
  [[nodiscard]] virtual std::optional<std::uint64_t> replica_digest() { return std::nullopt; }

  /// Returns an object that lives as long as the state machine, if the node should store no copy of the state; see
  /// durable_state.hpp. The state machine must then have a durable_index(). The node asks once, when it starts.
  [[nodiscard]] virtual DurableState* durable_state() { return nullptr; }
};

/// @}

}  // namespace libraft
