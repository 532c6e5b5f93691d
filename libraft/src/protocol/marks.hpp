// Coverage marks of the protocol and the node. The core has its own.
#pragma once

#include "base/coverage_marks.hpp"

#include <cstddef>
#include <cstdint>

namespace libraft::protocol {

/// Rare paths around the core. Each is counted where it is taken.
enum class Mark : std::uint8_t {
  inbox_full,                       ///< a message was dropped because the inbox was full
  request_timed_out,                ///< a request reached its deadline
  proposals_lost_with_leadership,   ///< a leader lost its role while proposals waited
  held_messages_dropped_with_term,  ///< messages that waited for a write were dropped because a new term began
  disk_full_met,                    ///< a write found no space and is retried
  disk_full_recovered,              ///< a write succeeded after the disk had been full
  disk_stalled,                     ///< a write took longer than disk_stall_max
  space_short,                      ///< the free space was so low that the node compacted early
  node_failed_by_write,             ///< a failed write failed the node
  save_cancelled_by_chunk,          ///< the node gave up its own snapshot for one from the leader
  chunk_of_former_leadership,       ///< a chunk was read for a follower after the leadership had ended
  damaged_snapshot_withheld,        ///< a leader found that the snapshot that it sends is damaged
  repair_begun,                     ///< a damaged storage was salvaged
  repair_fetched_entries,           ///< a peer supplied entries
  repair_fetched_snapshot,          ///< a peer supplied its snapshot
  repair_dropped_by_leader,         ///< a damaged entry was dropped, because the leader lacks it
  repair_dropped_minority,          ///< a damaged entry was dropped, because no majority ever had it
  repair_left_to_leader,            ///< the log was cut at the damage, because the peers cannot be asked
  old_copy_recognized,              ///< a peer had seen a later start of this node
  second_cluster_recognized,        ///< an older cluster lists this node
  commands_forwarded,               ///< the leader took submitted commands of another node
  commands_forwarded_again,         ///< they were lost, or their answer was
  checkpoint_missed,                ///< a member had passed the entry at which it should be compared
  detour_taken,                     ///< a member answered only through another one
  replica_outvoted,                 ///< a node stopped, because a majority contradicts its replica
};
inline constexpr std::size_t kMarkCount = static_cast<std::size_t>(Mark::replica_outvoted) + 1;

using Marks = base::CoverageMarks<Mark, kMarkCount>;

}  // namespace libraft::protocol
