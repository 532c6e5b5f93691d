// Inspection: shows a running node to the checks of the testkit, by coverage marks, gauges and the steps of its core.
#pragma once

#include "base/coverage_marks.hpp"

#include <libraft/core.hpp>
#include <libraft/effects.hpp>
#include <libraft/event.hpp>
#include <libraft/export.hpp>
#include <libraft/options.hpp>

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace libraft::node {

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
  commands_forwarded_again,         ///< the leader did not answer them in time
  checkpoint_missed,                ///< a member had passed the entry at which it should be compared
  replica_outvoted,                 ///< a node stopped, because a majority contradicts its replica
};
inline constexpr std::size_t kMarkCount = static_cast<std::size_t>(Mark::replica_outvoted) + 1;

/// The name of the enumerator: "inbox_full".
[[nodiscard]] LIBRAFT_EXPORT std::string_view name_of(Mark mark);

using Marks = base::CoverageMarks<Mark, kMarkCount>;

/// The content of a queue.
struct Fill {
  std::size_t count = 0;
  std::size_t bytes = 0;  ///< as charged to the queue's bound; zero if only the count is bounded

  friend bool operator==(const Fill&, const Fill&) = default;
};

/// The content of all queues of a node.
struct Gauges {
  // The inbox is empty after each run of the protocol lane, so these are what it held when it was last emptied. One
  // item may be larger than the bound in bytes.
  Fill messages;  ///< and hints of the transport
  Fill requests;  ///< without start and stop, which have no bound, and without refused ones

  std::size_t requests_waiting = 0;  ///< taken from the inbox and not completed

  Fill write;               ///< entries in the current write
  Fill unwritten;           ///< entries that wait for the next write
  Fill apply;               ///< entries at the state machine
  Fill unapplied;           ///< entries that wait for the state machine
  std::size_t queries = 0;  ///< at the state machine or waiting for it

  std::size_t held_messages = 0;   ///< that wait for a write
  std::size_t log_reads = 0;       ///< that wait for the reads lane
  std::size_t chunks_to_send = 0;  ///< that wait for the reads lane
  Fill chunks_to_store;            ///< that wait for the background lane
  std::size_t saves = 0;           ///< of the node's own snapshots, that wait for the background lane

  bool is_asleep = false;  ///< see Status::is_asleep

  Marks marks;  ///< since the node was created
};

/// The work of a node that counts against the places of its host.
struct PlacesUsed {
  std::size_t elections = 0;
  std::size_t transfers = 0;
  std::size_t restores = 0;
};

/// One step of a core. The references are valid during the call only.
struct CoreStep {
  const Event& event;
  const Effects& effects;
  const CoreStatus& before;
  const CoreStatus& after;
};

/// Observes each step of a core, on the protocol lane. Must not throw.
struct CoreListener {
  virtual void on_core_started(const CoreOptions& options, const CoreStart& start, const CoreStatus& status) = 0;
  /// Called before the effects are carried out. Not called for a step that violated an invariant.
  virtual void on_core_step(const CoreStep& step) = 0;
  /// The node gives up its core and opens its storage again. Its state machine stays, and another core may follow.
  virtual void on_core_ended() {}

 protected:
  ~CoreListener() = default;
};

}  // namespace libraft::node
