#include "protocol/marks.hpp"

#include <array>

namespace libraft::protocol {
namespace {

/// In the order of the enumeration.
constexpr std::array<std::string_view, kMarkCount> kNames = {
    "inbox_full",
    "request_timed_out",
    "proposals_lost_with_leadership",
    "held_messages_dropped_with_term",
    "disk_full_met",
    "disk_full_recovered",
    "disk_stalled",
    "space_short",
    "node_failed_by_write",
    "save_cancelled_by_chunk",
    "chunk_of_former_leadership",
    "damaged_snapshot_withheld",
    "repair_begun",
    "repair_fetched_entries",
    "repair_fetched_snapshot",
    "repair_dropped_by_leader",
    "repair_dropped_minority",
    "repair_left_to_leader",
    "old_copy_recognized",
    "second_cluster_recognized",
    "commands_forwarded",
    "commands_forwarded_again",
    "checkpoint_missed",
    "replica_outvoted",
};

}  // namespace

std::string_view name_of(Mark mark) {
  return kNames[static_cast<std::size_t>(mark)];
}

}  // namespace libraft::protocol
