#include "checks/bounds_check.hpp"

#include "checks/text.hpp"
#include "core/snapshotting.hpp"
#include "node/inspection.hpp"
#include "node/sender.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::testkit {
namespace {

/// Transfers of leadership are accepted beyond the bound, because a node that stops needs one.
constexpr std::size_t kTransfersMax = 16;
/// The size of a member in an encoded configuration. A member can also be part of the goal.
constexpr std::size_t kMemberBytesMax = 80;

}  // namespace

void BoundsCheck::on_time(TimePoint now) {
  now_ = now;
  const std::int64_t second = std::chrono::duration_cast<std::chrono::seconds>(now.time_since_epoch()).count();
  if (second == second_) return;
  second_ = second;
  events_ = 0;
}

void BoundsCheck::count() {
  if (++events_ != events_per_second_max_ + 1) return;
  report("iL7", {},
         fmt::format("the cluster made more than {} steps and messages in one second", events_per_second_max_));
}

void BoundsCheck::on_started(NodeId node, std::uint64_t) {
  ++starts_;
  options_.erase(node);
  on_core_ended(node);
}

void BoundsCheck::on_core_ended(NodeId node) {
  terms_.erase(node);
  pre_votes_.erase(node);
  sending_.erase(node);
  held_from_.erase(node);
  relayed_.erase(node);
}

void BoundsCheck::on_stepped(NodeId node, const Core& core) {
  stepped_at_[node] = core::state_of(core).timers.now;
  count();
  const core::State& state = core::state_of(core);
  note_options(node, state);
  Terms& terms = terms_.try_emplace(node, Terms{state.term, state.term, 1}).first->second;
  terms.now = state.term;
  const Configuration& members = core.configuration().value;
  terms.nodes = std::max(terms.nodes, members.voters.size() + members.outgoing_voters.size() + members.learners.size());
  judge_apply(node, state);
  judge_leader(node, state);
  judge_relayed(node, state);
  note_transfers(node, state);
  const core::Log& log = state.log;
  if (log.durable() == log.last().index && log.cached_bytes() > state.options.entry_cache_bytes) {
    report("iB1", node,
           fmt::format("{} bytes of durable entries are cached; at most {} are allowed", log.cached_bytes(),
                       state.options.entry_cache_bytes));
  }
}

/// A decision under the options of any earlier moment may still be carried out, so the most lenient ones count.
void BoundsCheck::note_options(NodeId node, const core::State& state) {
  CoreOptions& known = options_.try_emplace(node, state.options).first->second;
  known.trailing_entries = std::max(known.trailing_entries, state.options.trailing_entries);
  known.election_timeout = std::min(known.election_timeout, state.options.election_timeout);
  known.snapshot_after_entries = state.options.snapshot_after_entries;
  if (known.held_bytes_max != 0 && !state.snapshots.publishing) held_from_[node] = state.snapshots.held_from;
}

/// The decision what to keep is made when the publication begins, so it counts until that ends.
void BoundsCheck::note_transfers(NodeId node, const core::State& state) {
  const auto* leader = std::get_if<core::Leader>(&state.role);
  const bool is_sending =
      leader != nullptr && std::any_of(leader->followers.begin(), leader->followers.end(),
                                       [](const auto& follower) { return follower.second.snapshot() != nullptr; });
  if (is_sending) {
    sending_.insert(node);
  } else if (!state.snapshots.publishing) {
    sending_.erase(node);
  }
}

void BoundsCheck::judge_apply(NodeId node, const core::State& state) {
  const core::Applying& applying = state.applying;
  const base::CoreSettings& options = state.options;
  const LogIndex restored = state.snapshots.newest ? state.snapshots.newest->last.index : LogIndex{};
  const std::uint64_t entries = applying.handed_out.value - applying.applied.value;
  if (applying.applied >= restored && entries > 2 * options.apply_entries_max)
    report("iB1", node, fmt::format("{} entries wait for the state machine", entries));
  // The core hands out another batch while less than two batches wait, and a batch has at least one entry.
  const std::size_t bytes_max = 3 * options.apply_bytes_max + entry_bytes_max(options);
  if (applying.unapplied.bytes() > bytes_max)
    report("iB1", node, fmt::format("{} bytes wait for the state machine", applying.unapplied.bytes()));
}

void BoundsCheck::judge_leader(NodeId node, const core::State& state) {
  if (const auto* follower = std::get_if<core::Follower>(&state.role)) {
    const std::size_t reads = follower->reads.asked.size() + follower->reads.waiting.size();
    if (reads > state.options.reads_waiting_max) report("iB1", node, fmt::format("{} reads wait", reads));
  }
  const auto* leader = std::get_if<core::Leader>(&state.role);
  if (leader == nullptr) return;
  const base::CoreSettings& options = state.options;
  if (leader->proposals.bytes() > options.uncommitted_bytes_max && leader->proposals.count() > 1)
    report("iB1", node, fmt::format("{} bytes are proposed but not applied", leader->proposals.bytes()));
  if (leader->reads.size() > options.reads_waiting_max)
    report("iB1", node, fmt::format("{} reads wait", leader->reads.size()));
  if (leader->changes.size() > options.reads_waiting_max)
    report("iB1", node, fmt::format("{} changes of members wait", leader->changes.size()));
  const std::size_t bytes_max = options.in_flight_bytes_max + options.append_bytes_max + entry_bytes_max(options);
  for (const auto& [id, progress] : leader->followers) {
    const core::InflightWindow* window = progress.window();
    if (window == nullptr || (window->size() <= options.in_flight_messages_max && window->bytes() <= bytes_max))
      continue;
    report(
        "iB1", node,
        fmt::format("{} messages with {} bytes are in flight to node {}", window->size(), window->bytes(), id.value));
  }
}

/// More may be in flight from before the detour, but then nothing is added. The last message may have been read before.
void BoundsCheck::judge_relayed(NodeId node, const core::State& state) {
  const auto* leader = std::get_if<core::Leader>(&state.role);
  if (leader == nullptr || state.detours.empty()) return static_cast<void>(relayed_.erase(node));
  const base::CoreSettings& options = state.options;
  const std::size_t bytes_max = options.append_bytes_max * 5 / 4 + entry_bytes_max(options);
  const std::map<NodeId, LogIndex> before = std::exchange(relayed_[node], {});
  for (const Detour& detour : state.detours) {
    const core::Progress* const progress = leader->followers.find(detour.peer);
    if (progress == nullptr || progress->window() == nullptr) continue;
    relayed_[node][detour.peer] = progress->next();
    const bool has_sent = before.contains(detour.peer) && before.at(detour.peer) < progress->next();
    if (!has_sent || progress->window()->bytes() <= bytes_max) continue;
    report("iB9", node,
           fmt::format("{} bytes for node {} fill the connection to its relay", progress->window()->bytes(),
                       detour.peer.value));
  }
}

/// No option bounds a configuration, so it can be larger than any command.
std::size_t BoundsCheck::entry_bytes_max(const CoreOptions& options) const {
  return std::max(options.command_bytes_max, ledger_.history.configuration_bytes_max()) + kEntryOverheadBytes;
}

void BoundsCheck::judge(NodeId node, std::string_view what, std::size_t value, std::size_t max) {
  if (value > max) report("iB1", node, fmt::format("{} {}; at most {} are allowed", value, what, max));
}

void BoundsCheck::on_gauges(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) {
  judge_requests(node, options, gauges);
  judge_storage(node, options, gauges);
  judge_machine(node, options, gauges);
  judge_snapshots(node, options, gauges);
}

/// A single message or request may have any size.
void BoundsCheck::judge_requests(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) {
  const std::size_t items_max = options.inbox_messages_max;
  judge(node, "messages were in the inbox", gauges.messages.count, items_max);
  judge(node, "requests were in the inbox", gauges.requests.count, items_max);
  if (gauges.messages.count > 1)
    judge(node, "bytes of messages were in the inbox", gauges.messages.bytes, options.inbox_bytes_max);
  if (gauges.requests.count > 1)
    judge(node, "bytes of requests were in the inbox", gauges.requests.bytes, options.inbox_bytes_max);
  judge(node, "requests wait", gauges.requests_waiting, items_max + kTransfersMax);
}

void BoundsCheck::judge_storage(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) {
  if (gauges.write.count > 1) judge(node, "bytes are in one write", gauges.write.bytes, options.write_bytes_max);
  judge(node, "messages wait for a write", gauges.held_messages, node::Sender::kHeldMax);
  Terms& terms = terms_[node];
  if (gauges.unwritten.count == 0 && gauges.log_reads == 0) terms.calm = terms.now;
  if (gauges.log_reads == 0) terms.calm_starts = starts_;
  const std::size_t leaders = 1 + terms.now.value - terms.calm.value;
  // A leader may write all entries that may be unapplied, and a configuration. A follower may receive a full window
  // from each leader.
  std::size_t bytes_max = 0;
  for (const auto& [id, core] : options_) {
    const std::size_t sent = core.in_flight_bytes_max + core.append_bytes_max;
    bytes_max = std::max(bytes_max, std::max(sent, core.uncommitted_bytes_max) + entry_bytes_max(core));
  }
  bytes_max += kMemberBytesMax * terms.nodes;
  judge(node, "bytes of entries wait for the disk", gauges.unwritten.bytes, leaders * bytes_max);
  // A follower that starts with another disk gets a read of its own.
  judge(node, "reads of the log wait", gauges.log_reads, leaders * terms.nodes + starts_ - terms.calm_starts);
}

void BoundsCheck::judge_machine(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) {
  const base::CoreSettings core{options.core, options};
  judge(node, "entries are at the state machine", gauges.apply.count, core.apply_entries_max);
  if (gauges.apply.count > 1) judge(node, "bytes are at the state machine", gauges.apply.bytes, core.apply_bytes_max);
  judge(node, "entries are queued for the state machine", gauges.unapplied.count, 2 * core.apply_entries_max);
  judge(node, "bytes are queued for the state machine", gauges.unapplied.bytes,
        3 * core.apply_bytes_max + entry_bytes_max(core));
  // Queries that wait for a read round are counted separately by the node.
  judge(node, "queries are at the state machine", gauges.queries, 2 * options.inbox_messages_max);
}

void BoundsCheck::judge_snapshots(NodeId node, const base::NodeSettings& options, const node::Gauges& gauges) {
  std::size_t bytes_max = 0;
  for (const auto& [id, core] : options_) bytes_max = std::max(bytes_max, core.snapshot_chunk_bytes);
  const base::CoreSettings own{options.core, options};
  const std::size_t chunks_max = std::min(own.snapshot_chunks_in_flight_max,
                                          std::max<std::size_t>(4, own.in_flight_bytes_max / own.snapshot_chunk_bytes));
  judge(node, "chunks wait to be stored", gauges.chunks_to_store.count, chunks_max);
  judge(node, "bytes of chunks wait to be stored", gauges.chunks_to_store.bytes, chunks_max * bytes_max);
  judge(node, "chunks wait to be sent", gauges.chunks_to_send, chunks_max * terms_[node].nodes);
  judge(node, "own snapshots wait to be saved", gauges.saves, 1);
}

/// Runs after DiskCheck has processed the write. Entries that followers still need may stay, up to a bound of their
/// own. While a follower receives a snapshot, only their bytes are bounded.
void BoundsCheck::on_published(NodeId node, const SnapshotMeta& meta, const WriteBatch&, std::error_code error) {
  const auto options = options_.find(node);
  if (error || options == options_.end() || sending_.contains(node)) return;
  if (!terms_.contains(node)) return;  // between two cores, a node saves its state without compacting
  const LogIndex start = ledger_.disks[node].log.start().index;
  if (options->second.held_bytes_max != 0 && next(start) >= held_from_[node]) return;
  const std::uint64_t bytes_per_entry = options->second.snapshot_bytes_per_trailing_entry;
  const bool keeps_more = bytes_per_entry != 0 && meta.size > core::kSmallSnapshotBytes;
  const std::uint64_t max =
      std::max({options->second.trailing_entries, options->second.trailing_entries_for_followers_max,
                keeps_more ? meta.size / bytes_per_entry : 0});
  if (start >= meta.last.index || meta.last.index.value - start.value <= max) return;
  report("iB3", node,
         fmt::format("{} entries behind a new snapshot are kept; at most {} are allowed",
                     meta.last.index.value - start.value, max));
}

bool BoundsCheck::judge_snapshots_taken(bool is_late) {
  bool have_all = true;
  for (const auto& [node, memory] : ledger_.memories) {
    const auto options = options_.find(node);
    if (options == options_.end() || options->second.snapshot_after_entries == 0) continue;
    if (!ledger_.is_member(node)) continue;  // no leader wakes it, so it does not repeat a snapshot that failed
    const DiskShadow& disk = ledger_.disks[node];
    const LogIndex covered = std::max(disk.snapshot, disk.maybe_snapshot.value_or(LogId{})).index;
    if (memory.applied <= covered) continue;
    const std::uint64_t uncovered = memory.applied.value - covered.value;
    if (uncovered < options->second.snapshot_after_entries) continue;
    // A larger state also waits until the log has outgrown it.
    if (ledger_.history.snapshot_size(covered) > core::kSmallSnapshotBytes) continue;
    have_all = false;
    if (!is_late) continue;
    report("iB3", node,
           fmt::format("{} entries are not covered by a snapshot, which is due after {}", uncovered,
                       options->second.snapshot_after_entries));
  }
  return have_all;
}

/// After the loss of a connection, a node asks a few times soon. A connection that closes again and again must not
/// cause more than that.
void BoundsCheck::judge_pre_vote(NodeId node, Term term, const CoreOptions& options) {
  constexpr std::size_t kRoundsMax = 14;
  const TimePoint now = stepped_at_[node];
  Asked& asked = pre_votes_[node];
  if (asked.term != term) asked = {term, {}};
  if (!asked.at.empty() && asked.at.back() == now) return;  // the same round goes to each voter
  while (!asked.at.empty() && now - asked.at.front() >= options.election_timeout) asked.at.pop_front();
  asked.at.push_back(now);
  if (asked.at.size() != kRoundsMax + 1) return;
  report("iB6", node,
         fmt::format("it asks for pre-votes more than {} times in an election timeout, for the same term", kRoundsMax));
}

void BoundsCheck::on_sent(const Message& message) {
  count();
  const NodeId from = message.route.from;
  const auto found = options_.find(from);
  if (found == options_.end()) return;
  const base::CoreSettings& options = found->second;
  const auto* asked = std::get_if<PreVote>(&message.body);
  // Below cluster version 10, a probe travels as a PreVote of term zero.
  if (asked != nullptr && asked->term != Term{}) judge_pre_vote(from, asked->term, options);
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    std::size_t bytes = 0;
    for (const Entry& entry : append->entries) bytes += charged_bytes(entry);
    const bool is_too_much = append->entries.size() > options.append_entries_max ||
                             (append->entries.size() > 1 && bytes > options.append_bytes_max);
    if (is_too_much)
      report("iB5", from, fmt::format("an AppendEntries has {} entries with {} bytes", append->entries.size(), bytes));
  } else if (const auto* chunk = std::get_if<InstallSnapshot>(&message.body)) {
    if (chunk->data.size() > options.snapshot_chunk_bytes)
      report("iB5", from, fmt::format("a snapshot chunk has {} bytes", chunk->data.size()));
  }
}

}  // namespace libraft::testkit
