// Validates options.
#include <libraft/options.hpp>

#include "base/to_size.hpp"

#include <set>

namespace libraft {
namespace {

/// No batch has more entries. With larger limits, sums of indexes could overflow.
constexpr std::size_t kEntriesMax = base::to_size(std::uint64_t{1} << 32);

std::string validate_configuration(const Configuration& configuration, NodeId self) {
  std::set<NodeId> seen;
  for (const auto* group : {&configuration.voters, &configuration.learners}) {
    for (const Peer& peer : *group) {
      if (peer.id == NodeId{}) return "bootstrap: a member has the id 0, which stands for nobody.";
      if (!seen.insert(peer.id).second) {
        return "bootstrap: the id " + std::to_string(peer.id.value) + " is there twice.";
      }
    }
  }
  std::set<NodeId> without_attributes = seen;
  for (const MemberAttributes& member : configuration.attributes) {
    const std::string what = "bootstrap: the attributes of node " + std::to_string(member.id.value);
    if (without_attributes.erase(member.id) == 0) return what + " are there twice, or it is no member.";
    if (member.metadata.size() > MemberAttributes::kMetadataBytesMax) {
      return what + " have more than " + std::to_string(MemberAttributes::kMetadataBytesMax) + " bytes of metadata.";
    }
  }
  if (configuration.voters.empty()) return "bootstrap: there is no voter.";
  if (!configuration.outgoing_voters.empty()) return "bootstrap: a new cluster has no outgoing voters.";
  if (!seen.contains(self)) return "bootstrap: this node is not a member.";
  return {};
}

}  // namespace

std::string validate(const CoreOptions& options) {
  if (options.heartbeat_interval <= Duration::zero()) return "heartbeat_interval must be positive.";
  if (options.election_timeout / 2 < options.heartbeat_interval) {
    return "election_timeout must be at least twice heartbeat_interval: one lost heartbeat would cost the leadership.";
  }
  if (options.election_timeout > std::chrono::hours(24)) return "election_timeout must be at most a day.";
  if (options.append_bytes_max == 0) return "append_bytes_max must be positive.";
  if (options.append_entries_max == 0) return "append_entries_max must be positive.";
  if (options.in_flight_bytes_max < options.append_bytes_max) {
    return "in_flight_bytes_max must be at least append_bytes_max: no full message could be sent.";
  }
  if (options.command_bytes_max == 0) return "command_bytes_max must be positive.";
  if (options.uncommitted_bytes_max < options.command_bytes_max) {
    return "uncommitted_bytes_max must be at least command_bytes_max: the longest command could never be proposed.";
  }
  if (options.append_entries_max > kEntriesMax) return "append_entries_max must be at most 2^32.";
  if (options.trailing_bytes_max < options.append_bytes_max) {
    return "trailing_bytes_max must be at least append_bytes_max: a follower that misses one message would need a "
           "snapshot.";
  }
  if (options.snapshot_growth_factor == 0) return "snapshot_growth_factor must be positive; 1 is the least.";
  if (options.snapshot_chunks_in_flight_max == 0) return "snapshot_chunks_in_flight_max must be positive.";
  if (options.commit_stall_max <= Duration::zero()) return "commit_stall_max must be positive.";
  return {};
}

std::string validate(const NodeOptions& options) {
  if (options.id == NodeId{}) return "id must not be 0, which stands for nobody.";
  if (options.inbox_messages_max == 0) return "inbox_messages_max must be positive.";
  if (options.inbox_bytes_max < options.core.command_bytes_max) {
    return "inbox_bytes_max must be at least command_bytes_max: the longest command could never be proposed.";
  }
  if (options.no_space_max <= Duration::zero()) return "no_space_max must be positive.";
  if (options.disk_stall_max <= Duration::zero()) return "disk_stall_max must be positive.";
  if (options.apply_stall_max <= Duration::zero()) return "apply_stall_max must be positive.";
  if (options.close_timeout <= Duration::zero()) return "close_timeout must be positive.";
  if (options.scrub_pause < Duration::zero()) return "scrub_pause must not be negative.";
  if (options.compare_interval <= Duration::zero()) return "compare_interval must be positive.";
  if (options.sessions_max == 0 || options.sessions_max > 1u << 20) return "sessions_max must be from 1 to 2^20.";
  if (options.sleep_interval != Duration::zero()) {
    const CoreOptions& core = options.core;
    if (options.sleep_interval < core.election_timeout) return "sleep_interval must be 0 or at least election_timeout.";
    if (core.heartbeat_interval > core.election_timeout / 4) {
      return "sleep_interval needs an election_timeout of at least four heartbeat intervals: a node that wakes must "
             "have time to reach its leader.";
    }
  }
  if (options.preferred_leader == NodeId{}) return "preferred_leader must not be 0, which stands for nobody.";
  if (options.join) {
    if (options.bootstrap) return "join: a node that joins a cluster has no bootstrap.";
    const NodeId through = options.join->through.id;
    if (through == NodeId{} || through == options.id) return "join: name a member other than this node.";
  }
  if (options.bootstrap) {
    if (auto reason = validate_configuration(*options.bootstrap, options.id); !reason.empty()) return reason;
  }
  return validate(options.core);
}

}  // namespace libraft
