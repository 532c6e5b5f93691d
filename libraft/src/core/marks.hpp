// Coverage marks: counters of rare and dangerous paths through the protocol.
#pragma once

#include "base/coverage_marks.hpp"

#include <cstddef>
#include <cstdint>

namespace libraft::core {

enum class Mark : std::uint8_t {
  // Elections (thesis §3.4, §4.2.3, §9.6).
  pre_vote_denied_beside_leader,  ///< a pre-vote was refused because a leader was heard lately
  pre_vote_denied_by_newer_log,   ///< a pre-vote was refused because the own log is newer
  pre_vote_lost,                  ///< a quorum refused the pre-vote
  pre_vote_undecided,             ///< a pre-vote timed out without a quorum either way
  pre_vote_reply_raised_term,     ///< the answer to a pre-vote brought a higher term
  pre_candidate_found_leader,     ///< the term's leader spoke to a node that was asking for pre-votes
  vote_denied_beside_leader,      ///< a vote was refused before the term gate: a leader was heard lately
  vote_denied_by_newer_log,       ///< a vote was refused because the own log is newer
  vote_denied_as_given,           ///< a vote was refused because the term's vote was given to another
  vote_denied_to_incarnation,     ///< the vote was given to that id, but maybe to another incarnation
  vote_repeated,                  ///< the same candidate asked again and got the same vote
  removed_node_campaigns,         ///< a node campaigned while its removal was not committed
  told_of_removal,                ///< a node that was removed learned it from another one
  vote_for_transfer,              ///< a vote was given beside a live leader, which asked for that election
  election_lost,                  ///< a quorum refused the vote
  election_timed_out,             ///< a candidate's election ended without a winner
  vote_write_overtaken,           ///< an older write completed while a candidate waited for its own vote's
  candidate_found_leader,         ///< another won the term that this node campaigned in
  leader_connection_lost,         ///< a follower lost the connection to its leader and campaigned soon
  leader_deposed,                 ///< a leader met a higher term
  leader_without_quorum,          ///< a leader heard no quorum for an election timeout and stepped down
  leader_with_bad_disk,           ///< a leader stepped down because its disk was full or stalled
  stale_request_answered,         ///< a request of an older term got its reply
  stale_reply_dropped,            ///< a reply of an older term was dropped
  // Following (§3.5).
  append_beyond_log,          ///< an append was refused: the log ends before its previous entry
  append_over_divergent_log,  ///< an append was refused: its previous entry has another term
  append_hint_skipped_term,   ///< a refusal's hint went back over more than one entry
  append_was_known,           ///< an append brought nothing new: a repeated or a late one
  append_shorter_than_log,    ///< an append ended before the log does, and nothing was cut
  append_before_own_start,    ///< an append began before the own log's start: compacted here already
  append_during_install,      ///< an append came while an installed snapshot waits for its write
  undurable_suffix_cut,       ///< a conflict cut entries whose write was still under way
  durable_suffix_cut,         ///< a conflict cut entries that were durable
  own_entries_lost,           ///< the leader counts on committed entries that this node's disk has lost
  commit_beyond_append,       ///< the leader's commit lay beyond what the append proved
  reply_claims_durable_only,  ///< an append without entries proved more than is durable: the reply claimed less
  // Replication (§3.5, §10.2.1).
  refusal_moved_next,           ///< a follower's refusal moved the leader back
  refusal_was_late,             ///< a refusal came too late to mean anything
  refusal_skipped_term,         ///< the leader skipped entries that can't agree, by term
  follower_lost_entries,        ///< a follower's disk lost entries that the follower had acknowledged
  acknowledgement_before_loss,  ///< a follower's acknowledgement was from before its disk lost entries
  window_full,                  ///< the window of a follower was full
  log_read_for_follower,        ///< a follower needs entries that are no longer in memory
  log_read_for_apply,           ///< the state machine needs entries that are no longer in memory
  log_read_was_late,            ///< entries came from storage for a follower that had moved on
  log_read_failed,              ///< entries for a follower could not be read: compacted meanwhile
  loss_reported,                ///< the transport said that messages to a follower were lost
  link_saturated,               ///< the transport said that it has no room for messages to a follower
  commit_announced,             ///< an idle follower was told of a commit at once, because a read waits for it
  proposal_overloaded,          ///< a proposal was refused: too much is not applied
  proposal_during_transfer,     ///< a proposal was refused: leadership is on its way
  // Commit and apply (§3.6.2).
  commit_before_own_write,   ///< a quorum of others committed an entry before the leader's own disk had it
  old_term_not_counted,      ///< a quorum had an entry of an older term, and it was not committed (Figure 3.7)
  old_term_committed_along,  ///< entries of older terms were committed by the first of the leader's own
  apply_queue_full,          ///< committed entries wait because the state machine has enough to do
  apply_waits_for_install,   ///< committed entries wait for a snapshot that is being installed
  // Reads (§6.4).
  read_waits_for_noop,        ///< a read waits for the first commit of the leader's term
  read_waits_for_round,       ///< a read came while a round was under way
  read_rounds_overlap,        ///< a round began while another one was under way
  read_forwarded,             ///< a follower asked its leader to confirm reads
  read_forwarded_again,       ///< the request was repeated, because no reply had come
  read_proven_by_request,     ///< with the follower that asks, a quorum still follows the leader
  read_lost_with_leadership,  ///< a leader lost its role while reads waited
  // Handing over (§3.10).
  transfer_asked,            ///< the target of a transfer has everything and was told to campaign
  transfer_asked_again,      ///< the request to campaign was repeated, because nothing came of the first one
  transfer_timed_out,        ///< a transfer took too long
  transfer_done,             ///< the leader lost its role to an election that it had asked for
  transfer_overtaken,        ///< the leader lost its role before it could ask for an election
  transfer_obeyed,           ///< a node campaigned because its leader asked
  transfer_waits_for_apply,  ///< the target of a transfer had entries to apply first
  // Snapshots (§5).
  snapshot_waits_for_disk,         ///< a snapshot is due, but what is applied is not durable here yet
  snapshot_given_up,               ///< an own snapshot was ready, and one from the leader had gone past it
  snapshot_not_saved,              ///< an own snapshot could not be written
  compaction_held_back,            ///< a live follower's need kept entries that a snapshot covers
  snapshot_transfer_begun,         ///< a follower needs compacted entries: it gets a snapshot
  snapshot_chunk_repeated,         ///< no chunk was stored for a while: the leader sends them again
  snapshot_chunks_reordered,       ///< chunks overtook each other and were refused: the leader sends them again
  snapshot_transfer_resumed,       ///< the follower had parts that this leader had not sent
  snapshot_transfer_rewound,       ///< the follower asked for an earlier part of the snapshot
  snapshot_answer_was_late,        ///< an answer about another snapshot than the one being sent
  snapshot_not_readable,           ///< a snapshot to be sent could not be read
  snapshot_not_needed,             ///< a snapshot arrived whose entries are in the own log
  snapshot_chunk_refused,          ///< a chunk that does not fit to what is there was refused
  snapshot_chunk_waits,            ///< a chunk was refused because others are being written or restored
  snapshot_chunk_queued,           ///< a chunk arrived while the one before it was written
  snapshot_incoming_replaced,      ///< another snapshot took the place of one that was coming in
  snapshot_overtaken_by_appends,   ///< appends went past a snapshot while its chunk was written
  snapshot_incoming_forgotten,     ///< appends went past a snapshot between its chunks
  snapshot_chunk_not_stored,       ///< a chunk could not be written
  snapshot_over_shorter_log,       ///< a snapshot was installed beyond the end of the log
  snapshot_over_divergent_log,     ///< a snapshot was installed over entries that conflict with it
  snapshot_over_undurable_suffix,  ///< a snapshot was installed while a write of the log was under way
  // Members (§4).
  configuration_changed,    ///< a leader appended a configuration that needs one majority
  joint_consensus_begun,    ///< a leader appended a configuration that needs two majorities
  configuration_undone,     ///< a conflict cut a configuration from the log, and the one before it came back
  change_replaced,          ///< another change took the place of one in progress
  disk_replaced,            ///< a member that had fallen silent answered with another disk
  lost_disk_replaced,       ///< a new disk had caught up and takes the place of the lost one
  second_disk_refused,      ///< a second node with the id of a running one was refused
  another_cluster_refused,  ///< a message of a cluster that had begun anew was refused
  // Lost entries (Alagappan et al., FAST 2018).
  vote_denied_by_loss,          ///< a vote or pre-vote was refused because the own log was newer before a loss
  vote_denied_by_suspicion,     ///< a vote was refused because a torn write may have destroyed newer entries
  own_vote_not_counted,         ///< a candidate that may have lost entries lacked only its own vote
  elected_by_others,            ///< a candidate that may have lost entries had a quorum without its own vote
  loss_made_up,                 ///< a log that had lost entries is as new as before
  suspicion_bounded_by_voters,  ///< after a torn write, all other voters have shown their logs
  suspicion_bounded_by_leader,  ///< after a torn write, the leader has named what it counts on
  suspicion_timed_out,          ///< after a torn write, a node stopped waiting for the others
  // Founding.
  cluster_awaited,    ///< an empty voter did not campaign, because the cluster exists
  founding_given_up,  ///< an empty candidate learned that the cluster exists
  founding_denied,    ///< an empty node refused an empty candidate, because the cluster exists
  // Versions.
  versions_raised,   ///< a leader appended a configuration with higher versions
  follower_too_old,  ///< a follower answered that cannot read the log
  // Impairments.
  impaired_leader_hands_over,  ///< an impaired leader began a transfer by itself
  leader_without_progress,     ///< a leader stepped down, although its heartbeats were answered
  impaired_node_waits,         ///< a node did not campaign, because it cannot do the job
  proposal_without_space,      ///< a leader refused commands for lack of space
  entries_withheld_for_space,  ///< a follower without space got no entries
  log_trimmed_for_space,       ///< the log was compacted without a new snapshot
  absent_joiner_passed,        ///< new members became voters while another one did not answer
  // Restart.
  restart_with_vote,      ///< a node started with a vote given in its term
  restart_with_snapshot,  ///< a node started with a snapshot
  restart_with_log,       ///< a node started with entries beyond what it knows to be committed
};
inline constexpr std::size_t kMarkCount = static_cast<std::size_t>(Mark::restart_with_log) + 1;

using Marks = base::CoverageMarks<Mark, kMarkCount>;

}  // namespace libraft::core
