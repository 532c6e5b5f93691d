#include "core/following.hpp"

#include "base/assert.hpp"
#include "core/commit.hpp"
#include "core/lost_entries.hpp"
#include "core/quiescence.hpp"

#include <libraft/codec.hpp>

#include <algorithm>

namespace libraft::core {

namespace {

/// The network can deliver anything. A leader sends contiguous entries whose terms never decrease, and valid
/// configurations.
bool is_well_formed(const AppendEntries& request) {
  LogId before = request.previous;
  for (const Entry& entry : request.entries) {
    if (entry.id.index != next(before.index) || entry.id.term < before.term || entry.id.term > request.term)
      return false;
    if (entry.kind == EntryKind::configuration && !decode_configuration(entry.data)) return false;
    before = entry.id;
  }
  return true;
}

/// Returns true if this log has the entry before the new ones. Compacted entries are committed, so the leader has the
/// same ones (§3.6.3).
bool has_previous(const Context& context, LogId previous) {
  const Log& log = context.state.log;
  return previous.index < log.start().index || log.matches(previous);
}

/// Appends the entries that this log does not have yet. Only a conflicting entry truncates the log. Entries after the
/// last one of the request stay, because the request may be an old one (§3.5).
void take_entries(Context& context, const Entries& entries) {
  Log& log = context.state.log;
  const auto first_new = std::find_if_not(entries.begin(), entries.end(), [&log](const Entry& entry) {
    return log.matches(entry.id) || entry.id.index < log.start().index;
  });
  if (first_new == entries.end()) return;
  const LogIndex index = first_new->id.index;
  if (index <= log.last().index) {
    // If two logs differ in a committed entry, two clusters share an id, or there is a bug. Going on would spread it.
    RAFT_ASSERT(index > context.state.applying.commit, "a committed entry is never replaced (§3.6.3)");
    RAFT_ASSERT(!context.effects.persist || !context.effects.persist->truncate_from, "one conflict in a request");
    context.mark(index <= log.durable() ? Mark::durable_suffix_cut : Mark::undurable_suffix_cut);
    log.truncate_from(index);
    if (context.state.configurations.newest().at.index >= index) context.mark(Mark::configuration_undone);
    context.state.configurations.truncate_from(index);
    batch(context).truncate_from = index;
  }
  const Entries added = entries.slice(static_cast<std::size_t>(first_new - entries.begin()), entries.size());
  append_entries(context, added);
  for (const Entry& entry : added) {
    if (entry.kind != EntryKind::configuration) continue;
    context.state.configurations.append({entry.id, decode_configuration(entry.data).value()});
  }
}

/// Marks rare cases of an append that will be accepted.
void mark_append(const Context& context, const AppendEntries& request, LogIndex proven) {
  const Log& log = context.state.log;
  if (request.commit > proven) context.mark(Mark::commit_beyond_append);
  if (request.previous.index < log.start().index) context.mark(Mark::append_before_own_start);
  if (context.state.snapshots.is_installing()) context.mark(Mark::append_during_install);
  if (request.entries.empty() || !log.matches(request.entries.back().id)) return;
  context.mark(Mark::append_was_known);
  if (proven < log.last().index) context.mark(Mark::append_shorter_than_log);
}

void refuse(Context& context, const Routing& route, const AppendEntries& request) {
  const Log& log = context.state.log;
  const LogIndex bound = std::min(previous(std::max(request.previous.index, LogIndex{1})), log.last().index);
  // The hint is the last entry that can still agree: entries of a later term than that of `previous` cannot.
  const bool is_gap = request.previous.index > log.last().index;
  context.mark(is_gap ? Mark::append_beyond_log : Mark::append_over_divergent_log);
  const LogId hint = log.terms().last_agreeing(bound, request.previous.term);
  if (hint.index < bound) context.mark(Mark::append_hint_skipped_term);
  reply(context, route,
        AppendEntriesReply{context.state.term, false, {}, request.previous.index, hint, request.read_sequence},
        Rests::on_term_write);
}

/// A heartbeat names as committed only what this node has acknowledged. If the log ends before, the disk lost entries.
/// That can only happen between two lives of the node, so one report for each life is enough.
void notice_own_loss(Context& context, const AppendEntries& heartbeat) {
  State& state = context.state;
  if (!heartbeat.entries.empty() || heartbeat.commit <= state.log.last().index || state.has_reported_loss) return;
  state.has_reported_loss = true;
  context.mark(Mark::own_entries_lost);
  context.effects.entries_lost = EntriesLost{state.self, heartbeat.commit, state.log.last().index};
}

}  // namespace

void on_append_entries(Context& context, const Routing& route, const AppendEntries& request) {
  State& state = context.state;
  if (state.suspicion && is_well_formed(request)) on_log_named(context, request);
  notice_own_loss(context, request);
  if (!is_well_formed(request) || !has_previous(context, request.previous)) return refuse(context, route, request);
  const LogIndex proven{request.previous.index.value + request.entries.size()};
  if (state.applying.commit < state.stored_commit.index) {
    const auto contradicts = [&context](const Entry& entry) { return contradicts_stored_commit(context, entry.id); };
    if (std::any_of(request.entries.begin(), request.entries.end(), contradicts)) return;
  }
  mark_append(context, request, proven);
  take_entries(context, request.entries);
  if (state.applying.first_commit == LogIndex{} && !request.entries.empty())
    state.applying.first_commit = request.commit;
  // Entries after the last one of the request may differ from those of the leader (§3.6.2).
  commit_up_to(context, std::min(request.commit, proven));

  if (is_reply_needless(context, request)) return;
  AppendEntriesReply answer{state.term, true, proven, {}, {}, request.read_sequence};
  Rests rests = state.snapshots.is_installing() ? Rests::on_newest_write : Rests::on_term_write;
  if (!request.entries.empty() && proven > state.log.durable()) {
    rests = Rests::on_newest_write;
  } else {
    if (proven > state.log.durable()) context.mark(Mark::reply_claims_durable_only);
    answer.match = std::min(proven, state.log.durable());  // the reply to a heartbeat does not wait for a write
  }
  reply(context, route, answer, rests);
}

}  // namespace libraft::core
