#include "core/snapshotting.hpp"
#include "core/lost_entries.hpp"

#include "base/assert.hpp"
#include "core/commit.hpp"
#include "core/followers.hpp"
#include "core/founder.hpp"
#include "core/timers.hpp"

#include <libraft/error.hpp>

#include <algorithm>

namespace libraft::core {

namespace {

/// The node retries a failed snapshot after this many election timeouts: early enough to bound the log, and rarely
/// enough to spare the disk.
constexpr int kRetryAfterTimeouts = 10;
/// A follower that restarts while it receives a snapshot comes back within this many election timeouts. Until then, the
/// log after the snapshot stays.
constexpr int kTransferPatienceTimeouts = 60;

LogIndex newest_index(const Snapshots& snapshots) {
  return snapshots.newest ? snapshots.newest->last.index : LogIndex{};
}

/// Returns for how many more bytes of log this node delays its next snapshot. Each voter has another period, so a
/// majority is rarely writing snapshots at the same time.
std::uint64_t stagger_bytes(const State& state, std::uint64_t last_size) {
  const std::vector<Peer>& voters = state.configuration().voters;
  if (last_size <= kSmallSnapshotBytes || voters.empty()) return 0;
  const auto rank =
      std::count_if(voters.begin(), voters.end(), [&](const Peer& voter) { return voter.id < state.self; });
  return last_size / voters.size() * static_cast<std::uint64_t>(rank);
}

bool is_due(const State& state) {
  const base::CoreSettings& options = state.options;
  const Snapshots& snapshots = state.snapshots;
  const std::uint64_t entries = state.applying.handed_out.value - newest_index(snapshots).value;
  if (entries == 0) return false;
  if (snapshots.is_wanted) return true;
  if (snapshots.is_declined) return false;
  const bool has_entries = options.snapshot_after_entries != 0 && entries >= options.snapshot_after_entries;
  const bool may_have_bytes =
      options.snapshot_after_bytes != 0 && state.log.sizes().total() >= options.snapshot_after_bytes;
  if (!has_entries && !may_have_bytes) return false;  // the usual case
  // §5.1.2: the log must outgrow the state, so that the cost of snapshots stays in proportion to that of the log.
  const std::uint64_t bytes = state.log.sizes().between(newest_index(snapshots), state.applying.handed_out);
  const std::uint64_t last_size = std::max(snapshots.newest ? snapshots.newest->size : 0, snapshots.cost);
  const std::uint64_t counted = bytes - std::min(bytes, stagger_bytes(state, last_size));
  const bool has_outgrown_state = counted / options.snapshot_growth_factor >= last_size;
  const bool has_bytes = options.snapshot_after_bytes != 0 && bytes >= options.snapshot_after_bytes;
  return has_outgrown_state ? has_entries || has_bytes : has_entries && last_size <= kSmallSnapshotBytes;
}

std::uint64_t trailing_bytes_max(const State& state) {
  return std::min(state.options.trailing_bytes_max, state.health.trailing_bytes_max.value_or(~std::uint64_t{0}));
}

/// Returns up to which entry the reader of the feed lets the log be compacted, if a snapshot covers `covered`.
LogIndex released_upto(const State& state, LogIndex covered) {
  if (state.options.held_bytes_max == 0) return covered;
  const LogSizes& sizes = state.log.sizes();
  // Only entries that certainly exceed the bound break the hold. For the space on the volume, padding counts too.
  const LogIndex by_bound = sizes.lowest_possibly_within(covered, state.options.held_bytes_max);
  const LogIndex by_space = sizes.lowest_within(covered, state.health.trailing_bytes_max.value_or(~std::uint64_t{0}));
  const LogIndex released = previous(std::max(state.snapshots.held_from, LogIndex{1}));
  return std::max({released, by_bound, by_space});
}

/// Frees space without a new snapshot, for which there may be no room.
void trim_log(Context& context) {
  State& state = context.state;
  const LogIndex covered = newest_index(state.snapshots);
  const LogIndex point =
      std::min(state.log.sizes().lowest_within(covered, trailing_bytes_max(state)), released_upto(state, covered));
  if (!state.snapshots.newest || point <= state.log.start().index || context.effects.persist) return;
  context.mark(Mark::log_trimmed_for_space);
  PersistBatch& write = batch(context);
  write.new_start = state.log.id_at(point);
  state.snapshots.publishing = PendingPublish{write.id, *state.snapshots.newest, write.new_start, false};
}

/// Returns up to which entry the log can be compacted once `snapshot` is published. Entries that followers still
/// need stay, within bounds.
LogIndex compaction_point(Context& context, const SnapshotMeta& snapshot) {
  const base::CoreSettings& options = context.state.options;
  const LogIndex covered = snapshot.last.index;
  const auto behind = [&](std::uint64_t entries) {
    return LogIndex{covered.value > entries ? covered.value - entries : 0};
  };
  const LogIndex lowest = context.state.log.sizes().lowest_within(covered, trailing_bytes_max(context.state));
  LogIndex trailing = behind(options.trailing_entries);
  if (context.state.shares_log) {
    constexpr std::uint64_t kTrailingEntryBytes = 1024;
    const std::uint64_t bytes_max = std::min<std::uint64_t>(options.trailing_entries, UINT32_MAX) * kTrailingEntryBytes;
    trailing = std::max(trailing, context.state.log.sizes().lowest_within(covered, bytes_max));
  }
  if (options.snapshot_bytes_per_trailing_entry != 0 && snapshot.size > kSmallSnapshotBytes) {
    // With large commands, that many entries would cost more than the snapshot that they spare.
    const LogIndex affordable = context.state.log.sizes().lowest_within(covered, snapshot.size / 2);
    const LogIndex in_proportion = behind(snapshot.size / options.snapshot_bytes_per_trailing_entry);
    trailing = std::min(trailing, std::max(affordable, in_proportion));
  }
  LogIndex point = std::max(lowest, trailing);
  const Leader* leader = context.leader();
  if (leader == nullptr) return point;
  LogIndex lowest_for_followers = std::min(trailing, behind(options.trailing_entries_for_followers_max));
  for (const auto& [id, progress] : leader->followers) {
    const Duration silence = context.now - progress.heard_at();
    const auto* sending = progress.snapshot();
    if (sending != nullptr && silence < kTransferPatienceTimeouts * options.election_timeout) {
      // However many entries come after the snapshot, the follower needs them next. Without them, it would need another
      // snapshot, and never catch up.
      point = std::min(point, sending->meta.last.index);
      lowest_for_followers = std::min(lowest_for_followers, sending->meta.last.index);
    } else if (progress.has_answered() && silence < options.election_timeout) {
      point = std::min(point, progress.match());
    }
  }
  if (point < trailing) context.mark(Mark::compaction_held_back);
  return std::max({point, lowest, lowest_for_followers});
}

void answer(Context& context, const Routing& route, LogId last, bool installed, std::uint64_t next_offset,
            Rests rests) {
  reply(context, route, InstallSnapshotReply{context.state.term, last, installed, next_offset}, rests);
}

/// A log that has the last entry of the snapshot has all entries that the snapshot covers. They are committed now, and
/// there is nothing to install. Later entries stay, because they may be acknowledged (figure 5.3).
bool commit_by_snapshot(Context& context, LogId last) {
  if (last.index > context.state.applying.commit) {
    if (!context.state.log.matches(last)) return false;
    commit_up_to(context, last.index);
  }
  return true;
}

/// The state machine is being restored from a snapshot. The next one has to wait.
bool is_restoring(const State& state) {
  return state.snapshots.publishing || state.applying.applied < newest_index(state.snapshots);
}

/// No leader sends this. Input from the network is refused, never asserted on.
bool is_absurd(const InstallSnapshot& request) {
  return request.meta.last.term > request.term || request.meta.last.index.value > kNumberMax ||
         request.meta.configuration.value.voters.empty();
}

/// A part of another snapshot has to wait until the parts that arrived before it are stored.
bool has_room_for(const State& state, const InstallSnapshot& request) {
  const auto& incoming = state.snapshots.incoming;
  if (!incoming || incoming->storing.empty()) return true;
  return incoming->meta == request.meta && !incoming->has_failed &&
         incoming->storing.size() < snapshot_parts_max(state.options);
}

/// Returns true if the part begins at `offset` and lies within the snapshot. Only an empty snapshot has an empty part.
bool continues(const InstallSnapshot& request, std::uint64_t offset) {
  const std::uint64_t size = request.meta.size;
  return request.offset == offset && request.data.size() <= size - offset && (request.data.size() > 0 || size == 0);
}

/// Marks rare cases of a log that a snapshot replaces.
void mark_install(const Context& context, LogId last) {
  const Log& log = context.state.log;
  context.mark(log.last().index < last.index ? Mark::snapshot_over_shorter_log : Mark::snapshot_over_divergent_log);
  if (log.durable() < log.last().index) context.mark(Mark::snapshot_over_undurable_suffix);
}

/// Replaces the whole log by a received snapshot, because the log does not have the last entry of the snapshot
/// (figure 5.3).
void install(Context& context, const SnapshotMeta& meta) {
  State& state = context.state;
  RAFT_ASSERT(!state.log.matches(meta.last), "a log that covers the snapshot is kept");
  mark_install(context, meta.last);
  PersistBatch& write = batch(context);
  write.publish = meta;
  write.new_start = meta.last;
  if (state.log.last().index > state.log.start().index) write.truncate_from = next(state.log.start().index);
  state.log.reset_to(meta.last);
  state.configurations.reset(meta.configuration);
  state.applying.log_read = {};
  commit_up_to(context, meta.last.index);
  state.snapshots.publishing = PendingPublish{write.id, meta, std::nullopt, true};
  if (state.timers.election == kNever) arm_election(context);  // the node may have had no right to campaign so far
}

}  // namespace

void maybe_take_snapshot(Context& context) {
  State& state = context.state;
  Snapshots& snapshots = state.snapshots;
  const bool is_overtaken = snapshots.incoming && snapshots.incoming->storing.empty() &&
                            snapshots.incoming->meta.last.index <= state.applying.handed_out;
  if (is_overtaken) {
    context.mark(Mark::snapshot_incoming_forgotten);
    snapshots.incoming.reset();
  }
  // A part that is being stored may be the last. The install then cuts the log at the start that this core knows.
  const bool may_install = snapshots.incoming && !snapshots.incoming->storing.empty();
  if (state.health.trailing_bytes_max && !snapshots.is_taking && !is_restoring(state) && !may_install)
    trim_log(context);
  if (snapshots.is_taking || snapshots.publishing || snapshots.incoming) return;
  if (context.real_now < state.timers.snapshot_retry || !is_due(state)) return;
  // A snapshot covers only durable entries. Otherwise, a crash could leave a snapshot of entries that the log has lost.
  if (state.applying.handed_out > state.log.durable()) context.mark(Mark::snapshot_waits_for_disk);
  if (state.applying.handed_out > state.log.durable() || state.applying.handed_out <= state.log.start().index) return;
  snapshots.is_taking = true;
  snapshots.is_wanted = false;
  const LogIndex last = state.applying.handed_out;
  context.effects.take_snapshot = TakeSnapshot{state.log.id_at(last), state.configurations.at(last)};
}

void on_snapshot_requested(Context& context) {
  context.state.snapshots.is_wanted = true;
}

void on_snapshot_saved(Context& context, const SnapshotSaved& saved) {
  State& state = context.state;
  state.snapshots.is_taking = false;
  state.snapshots.is_declined = saved.error == errc::no_snapshot;
  if (state.snapshots.is_declined) return;  // without a pause, so that the next request gets its answer at once
  if (saved.error) {
    context.mark(Mark::snapshot_not_saved);
    state.timers.snapshot_retry = context.real_now + kRetryAfterTimeouts * state.options.election_timeout;
    return;
  }
  // A snapshot from the leader may have replaced this one. Only one snapshot is stored at a time.
  if (state.snapshots.incoming || state.snapshots.publishing || saved.meta.last.index <= newest_index(state.snapshots))
    return context.mark(Mark::snapshot_given_up);
  PersistBatch& write = batch(context);
  write.publish = saved.meta;
  PendingPublish publishing{write.id, saved.meta, std::nullopt, false};
  const LogIndex point = std::min(compaction_point(context, saved.meta), released_upto(state, saved.meta.last.index));
  if (point > state.log.start().index) {
    publishing.compact_to = state.log.id_at(point);
    write.new_start = publishing.compact_to;
  }
  state.snapshots.publishing = publishing;
}

void on_snapshot_persisted(Context& context, PersistId upto) {
  State& state = context.state;
  auto& publishing = state.snapshots.publishing;
  if (!publishing || publishing->write > upto) return;
  const PendingPublish done = *publishing;
  publishing.reset();
  if (state.snapshots.newest != done.meta) state.snapshots.is_wanted = false;  // a request for a newer one comes again
  state.snapshots.newest = done.meta;
  state.configurations.forget_before(done.meta.last.index);
  if (done.compact_to && done.compact_to->index > state.log.start().index) state.log.compact_to(*done.compact_to);
  if (!done.is_install) return;
  state.applying.handed_out = done.meta.last.index;
  context.effects.restore = RestoreSnapshot{done.meta};
}

void begin_snapshot_transfer(Context& context, Progress& progress) {
  const auto& newest = context.state.snapshots.newest;
  RAFT_ASSERT(newest && newest->last.index >= context.state.log.start().index, "a snapshot covers what is compacted");
  context.mark(Mark::snapshot_transfer_begun);
  progress.become_snapshot(*newest, context.state.options, context.now);
}

void send_snapshot_chunks(Context& context, NodeId to, Progress& progress) {
  const base::CoreSettings& options = context.state.options;
  while (progress.next_part_at(options) <= context.now) {
    const SendingSnapshot& sending = *progress.snapshot();
    context.effects.snapshot_sends.push_back({to, context.state.term, sending.meta, sending.sent,
                                              sending.window.part_bytes(options),
                                              resting_on(context, Rests::on_term_write)});
    progress.part_sent(options, context.now);
  }
}

namespace {

/// A part was repeated so often that it is not just late.
constexpr unsigned kDoublingsBeforeDoubt = 4;

/// The follower stores nothing, or not the end. Then the snapshot may be damaged, and a newer one is the better choice.
/// Returns false if there is none.
bool offer_newer_snapshot(const Context& context, Progress& progress) {
  const auto* sending = progress.snapshot();
  const auto& newest = context.state.snapshots.newest;
  const std::uint64_t end = sending->stored + context.state.options.snapshot_chunk_bytes;
  const bool is_doubtful = sending->stored == 0 || end >= sending->meta.size;
  if (!is_doubtful || !newest || newest->last == sending->meta.last) return false;
  progress.become_probe();
  return true;
}

}  // namespace

void repeat_snapshot_chunks(Context& context, Progress& progress) {
  if (!progress.is_part_late(context.state.options, context.now)) return;
  // A silent follower may be down for days. It answers heartbeats once it is back.
  if (progress.heard_at() <= progress.snapshot()->advanced_at) return;
  context.mark(Mark::snapshot_chunk_repeated);
  const bool is_hopeless = progress.snapshot()->doublings >= kDoublingsBeforeDoubt;
  if (is_hopeless && offer_newer_snapshot(context, progress)) return;
  progress.wait_longer();
  progress.repeat_parts(context.state.options, context.now);
}

void on_install_snapshot_reply(Context& context, const Routing& route, const InstallSnapshotReply& reply) {
  Progress* progress = follower_of(context, route);
  if (progress == nullptr) return;
  progress->heard(context.now, 0);
  arm_quorum_check(context);
  if (reply.installed) {
    const LogIndex last = context.state.log.last().index;
    const bool is_news = reply.last.index <= last && progress->accepted(reply.last.index, last);
    if (is_news && context.state.reports_readiness) progress->expect_loading();
    // It may be an earlier snapshot than the one that is being sent. Then entries are enough from now on.
    const bool has_next = reply.last.index <= last && reply.last.index >= context.state.log.start().index;
    if (has_next && progress->snapshot() != nullptr) progress->become_probe();
    return;
  }
  const auto* sending = progress->snapshot();
  // Late replies and replies about another snapshot need no answer.
  if (sending == nullptr || sending->meta.last != reply.last || reply.next_offset >= sending->meta.size)
    return context.mark(Mark::snapshot_answer_was_late);
  if (reply.next_offset < sending->stored && !sending->is_probing) {
    // A follower that lost parts says so in its reply to a probe. Any other reply like this one is late or a duplicate.
    // Answering each of them would cause more and more messages.
    context.mark(Mark::snapshot_answer_was_late);
  } else if (reply.next_offset != sending->stored) {
    if (reply.next_offset < sending->stored) {
      context.mark(Mark::snapshot_transfer_rewound);
      if (offer_newer_snapshot(context, *progress)) return;
    }
    if (reply.next_offset > sending->sent) context.mark(Mark::snapshot_transfer_resumed);
    progress->snapshot_stored(reply.next_offset, context.state.options, context.now);
  }
  if (!progress->part_answered()) return;  // repeat_snapshot_chunks() repeats lost parts
  context.mark(Mark::snapshot_chunks_reordered);
  progress->repeat_parts(context.state.options, context.now);
}

void on_snapshot_offered(Context& context, const SnapshotOffered& offer) {
  RAFT_ASSERT(offer.snapshot.last.index <= context.state.applying.commit,
              "a snapshot holds committed entries only (§5.1)");
  Progress* const progress = context.follower(offer.follower);
  if (progress == nullptr || progress->snapshot() == nullptr) return;
  progress->become_snapshot(offer.snapshot, context.state.options, context.now);
  context.effects.needs_time = true;
}

/// The pauses between the attempts have grown during the wait. A follower keeps what it has stored.
void on_snapshot_permitted(Context& context, NodeId follower) {
  const Progress* const progress = context.follower(follower);
  if (progress == nullptr || progress->snapshot() == nullptr) return;
  const SendingSnapshot& sending = *progress->snapshot();
  const std::optional<SnapshotMeta>& newest = context.state.snapshots.newest;
  on_snapshot_offered(context, {follower, sending.stored == 0 && newest ? *newest : sending.meta});
}

void on_snapshot_send_failed(Context& context, const SnapshotSendFailed& failed) {
  Leader* leader = context.leader();
  Progress* progress = leader == nullptr ? nullptr : leader->followers.find(failed.to);
  if (progress == nullptr || progress->snapshot() == nullptr || progress->snapshot()->meta.last != failed.last) return;
  context.mark(Mark::snapshot_not_readable);
  const auto& newest = context.state.snapshots.newest;
  if (newest && newest->last != failed.last) return progress->become_probe();  // send the newer one
  // The snapshot cannot be read. An immediate retry could loop, so the node takes a new one.
  progress->part_failed(context.now);
  context.state.snapshots.is_wanted = true;
}

void on_install_snapshot(Context& context, const Routing& route, const InstallSnapshot& request) {
  State& state = context.state;
  const LogId last = request.meta.last;
  if (is_absurd(request)) return answer(context, route, last, false, 0, Rests::on_term_write);
  if (commit_by_snapshot(context, last)) {
    // The entries may not be durable yet, so the reply waits for the newest write.
    context.mark(Mark::snapshot_not_needed);
    return answer(context, route, last, true, request.meta.size, Rests::on_newest_write);
  }
  if (contradicts_stored_commit(context, last)) return;
  auto& incoming = state.snapshots.incoming;
  const auto refuse = [&](Mark reason) {
    context.mark(reason);
    const bool is_known = incoming && incoming->meta == request.meta && !incoming->has_failed;
    answer(context, route, last, false, is_known ? incoming->stored : 0, Rests::on_term_write);
  };
  if (is_restoring(state) || !has_room_for(state, request) || context.real_now < state.timers.install_retry) {
    return refuse(Mark::snapshot_chunk_waits);
  }
  const bool is_new = !incoming || incoming->meta != request.meta;
  if (!continues(request, is_new ? 0 : incoming->received)) return refuse(Mark::snapshot_chunk_refused);
  if (incoming && is_new) context.mark(Mark::snapshot_incoming_replaced);
  if (is_new) incoming = IncomingSnapshot{request.meta, 0, 0, {}, false};
  if (!incoming->storing.empty()) context.mark(Mark::snapshot_chunk_queued);
  incoming->received += request.data.size();
  incoming->storing.push_back(route);
  context.effects.snapshot_store = StoreSnapshotChunk{request};
}

void on_snapshot_chunk_stored(Context& context, const SnapshotChunkStored& stored) {
  auto& incoming = context.state.snapshots.incoming;
  if (!incoming || incoming->storing.empty() || incoming->meta.last != stored.last) return;
  const Routing route = incoming->storing.front();
  const SnapshotMeta meta = incoming->meta;
  incoming->storing.pop_front();
  const bool is_last = incoming->storing.empty();
  // The node may have joined another cluster while the part was written.
  const bool is_foreign = is_of_another_cluster(context.state, meta);
  if (is_foreign) incoming->has_failed = true;
  if (!is_foreign && commit_by_snapshot(context, meta.last)) {
    // Appends have brought these entries in the meantime, or a part before this one was the last that was missing.
    context.mark(Mark::snapshot_overtaken_by_appends);
    if (is_last) incoming.reset();
    return answer(context, route, meta.last, true, meta.size, Rests::on_newest_write);
  }
  // A leader only appends. It gets here only if a majority lost committed entries.
  if (stored.error || incoming->has_failed || context.leader() != nullptr) {
    context.mark(Mark::snapshot_chunk_not_stored);
    incoming->has_failed = true;
    if (stored.error == errc::no_space) {
      context.state.timers.install_retry =
          context.real_now + kRetryAfterTimeouts * context.state.options.election_timeout;
    }
    if (is_last) incoming.reset();
    return answer(context, route, meta.last, false, 0, Rests::on_term_write);
  }
  incoming->stored = stored.next_offset;
  incoming->received = is_last ? stored.next_offset : std::max(incoming->received, stored.next_offset);
  const bool is_whole = stored.next_offset == meta.size;
  if (is_whole) install(context, meta);
  if (is_whole && is_last) incoming.reset();
  answer(context, route, meta.last, is_whole, stored.next_offset,
         is_whole ? Rests::on_newest_write : Rests::on_term_write);
}

}  // namespace libraft::core
