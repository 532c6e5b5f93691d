// The feed: the committed commands of a node, for watches, indexes and replication to other systems.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// A command, exactly as StateMachine::apply() got it.
struct CommittedCommand {
  LogId id;                                 ///< its entry in the log, the same on all members
  Bytes command;                            ///< the command, without the head of its session
  std::uint32_t state_machine_version = 0;  ///< see ApplyBatch::state_machine_version()
  std::optional<WallTime> time = {};        ///< see AppliedCommand::time(); nullopt before the first stamp

  friend bool operator==(const CommittedCommand&, const CommittedCommand&) = default;
};

/// The result of RaftNode::read_commands.
struct CommandBatch {
  /// The commands before `next`, in the order of the log. Their indexes have gaps, because other entries and repeated
  /// requests are left out. If it is empty, the member was up to date at most a second before the wait ended.
  std::vector<CommittedCommand> commands;
  LogIndex next;  ///< the index from which to read next
};

/// The options of RaftNode::read_commands.
struct FeedOptions {
  /// No batch is larger, whatever `bytes_max` says. So a reader delays the reads for followers only briefly.
  static constexpr std::size_t kBytesMax = 16u << 20;

  /// The maximum size in bytes of the entries that one batch covers. A single one is delivered even if it is larger.
  std::size_t bytes_max = 1u << 20;
  /// How long the node waits for new commands. The result is then an empty batch, as soon as the leader has confirmed
  /// that the member is up to date. That wakes a sleeping group.
  Duration wait = std::chrono::seconds(1);
};

/// @}

}  // namespace libraft
