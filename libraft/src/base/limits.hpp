// The bounds of a node for which no user needs another value. Tests and the simulator lower them to reach rare paths.
#pragma once

#include <libraft/options.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <utility>

namespace libraft::base {

struct Limits {
  /// The messages with entries in flight to one follower. The transport may allow fewer.
  std::size_t in_flight_messages_max = 64;
  /// The entries in one ApplyBatch. With more, the first commands wait longer for their replies, and the disks idle.
  std::size_t apply_entries_max = 512;
  /// The bytes of the commands in one ApplyBatch. A single command is applied even if it is larger.
  std::size_t apply_bytes_max = 4u << 20;
  /// The linearizable reads in progress. Further ones end with errc::overloaded.
  std::size_t reads_waiting_max = 65536;
  /// The snapshot data in one message. On a slow link, the leader sends less.
  std::size_t snapshot_chunk_bytes = 256u << 10;
  /// One write to the storage. It bounds the time of one sync.
  std::size_t write_bytes_max = 4u << 20;
  /// How often the node retries a write, a restore, a repair or its start while the disk is full.
  Duration no_space_retry_interval = std::chrono::milliseconds(500);
  /// The node stores its commit index this long after it has moved, or after its sleep interval. RaftNode sets it.
  Duration commit_store_delay = Duration::max();

  friend bool operator==(const Limits&, const Limits&) = default;
};

/// All that a core runs with.
struct CoreSettings : CoreOptions, Limits {
  CoreSettings(const CoreOptions& options = {}, const Limits& limits = {}) : CoreOptions(options), Limits(limits) {}

  friend bool operator==(const CoreSettings&, const CoreSettings&) = default;
};

/// All that a node runs with. Its parts keep a reference, so no temporary may stand for it.
struct NodeSettings : NodeOptions, Limits {
  NodeSettings() = default;
  explicit NodeSettings(NodeOptions options, const Limits& limits = {})
      : NodeOptions(std::move(options)), Limits(limits) {}
};

}  // namespace libraft::base
