// What a shared log offers to a host and to the simulator, beyond its public interface.
#pragma once

#include <libraft/export.hpp>
#include <libraft/storage/shared_log.hpp>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::storage::shared {

/// What the index knows about a group, also if its entries or its snapshot are damaged.
struct GroupSummary {
  Term term;
  LogId last;  ///< includes entries that the log has lost
  bool suspects_loss = false;
  std::string memo;
};

/// Thread-safe.
struct HostedLog : SharedLog {
  /// Returns the identity that is stored for each group, in any order.
  [[nodiscard]] virtual std::vector<Identity> identities() const = 0;
  [[nodiscard]] virtual std::optional<Identity> identity_of(GroupId group) const = 0;
  /// Returns the default if there is no such group.
  [[nodiscard]] virtual GroupSummary summary_of(GroupId group) const = 0;
  /// Returns how long the present turn of the writer has taken; zero between turns. It never waits for the disk.
  [[nodiscard]] virtual Duration busy_for() const = 0;
  /// Returns true after a final error.
  [[nodiscard]] virtual bool has_failed() const = 0;
};

/// Only the testkit and the tests change these.
struct LogSettings {
  /// If false, the log starts no thread. The blocking calls then write themselves, and Storage::begin_write returns
  /// false. The same calls give the same files, as a deterministic simulation needs.
  bool has_thread = true;
  /// If true, the log writes a summary of each full file once a group has called Storage::open_lazily, as a node with a
  /// durable state does. `open` reads the summary instead of the file. If false, each start verifies all data.
  bool may_open_lazily = true;
};

/// Exported for the testkit.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<HostedLog> hosted_log(std::string folder, SharedLogOptions options,
                                                                   LogSettings settings = {});

/// The owner takes the turns of the writer thread, as the simulator does in virtual time. Storage::begin_write queues a
/// write until the next turn. A blocking call takes a turn itself. Use it from one thread.
struct DrivenLog : HostedLog {
  /// Returns true if the writer thread would take a turn now.
  [[nodiscard]] virtual bool has_work() const = 0;
  /// Returns how many writes wait for that turn. Without one, the turn copies records or deletes files.
  [[nodiscard]] virtual std::size_t waiting() const = 0;
  virtual void take_turn() = 0;
  /// Returns true if open() has found damage that a crash cannot cause.
  [[nodiscard]] virtual bool was_salvaged() const = 0;
  /// Returns true if the log is open and has no final error.
  [[nodiscard]] virtual bool is_usable() const = 0;
  /// Returns true if the log is usable, and has written its end to both copies of the superblock, with a manifest.
  [[nodiscard]] virtual bool is_marked() const = 0;
};

/// Exported for the testkit.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<DrivenLog> driven_log(std::string folder, SharedLogOptions options);

}  // namespace libraft::storage::shared
