// CheckMark: rare situations that only an observer of the whole cluster can notice.
#pragma once

#include "base/coverage_marks.hpp"

#include <cstddef>
#include <cstdint>

namespace libraft::testkit {

enum class CheckMark : std::uint8_t {
  // Disks.
  disk_full,                      ///< a write found no space
  disk_full_ended,                ///< a write succeeded after a lack of space
  write_failed,                   ///< a write failed for good
  crash_lost_write,               ///< a crash lost all writes in flight
  crash_tore_write,               ///< a crash kept a part of the writes in flight
  crash_kept_write,               ///< a crash kept a write that was not reported as durable
  crash_kept_hard_state,          ///< a crash kept a term or vote that was not reported as durable
  crash_between_publish_and_cut,  ///< a crash kept a new snapshot and the log that it replaces
  disk_truncated,                 ///< durable entries were replaced
  majority_entry_replaced,        ///< an entry that a majority had on disk was replaced (Figure 3.7, d)
  acknowledged_entries_lost,      ///< damage took the end of a log
  // Nodes.
  leader_crashed,         ///< a leader crashed
  candidate_crashed,      ///< a candidate crashed
  two_leaders_at_once,    ///< two nodes led at once, in different terms
  snapshot_restored,      ///< a state machine was replaced while the node ran
  commit_known_by_other,  ///< a follower was the first to commit an entry
  // Clients.
  unknown_write_done,      ///< a write with an unknown outcome was committed
  unknown_write_not_done,  ///< a write with an unknown outcome was not committed at that time
  refused_write,           ///< a write was refused for certain
  stale_read,              ///< a local read was stale
  read_beside_write,       ///< a linearizable read and a write overlapped, and the read saw the write
  repeat_skipped,          ///< the log had a second copy of a submitted command
  new_request_refused,     ///< a request that was never executed was skipped, because its session had expired
  early_command_skipped,   ///< a command of an ordered client had overtaken its predecessor
  sessions_released,       ///< an entry released the sessions of closed clients, or replies
  clients_forgotten,       ///< an entry cleared the filter of expired clients
};
inline constexpr std::size_t kCheckMarkCount = static_cast<std::size_t>(CheckMark::clients_forgotten) + 1;

using CheckMarks = base::CoverageMarks<CheckMark, kCheckMarkCount>;

}  // namespace libraft::testkit
