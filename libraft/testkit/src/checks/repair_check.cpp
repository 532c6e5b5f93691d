#include "checks/repair_check.hpp"

#include "protocol/metadata.hpp"

#include "checks/text.hpp"

#include <algorithm>

namespace libraft::testkit {

// Damage and repair.

void RepairCheck::on_damaged(NodeId node) {
  DiskShadow& disk = ledger_.disks[node];
  disk.harm = DiskShadow::Harm::struck;
  if (!disk.is_sealed) disk.exposed = disk.log.last().index;
  ever_damaged_.insert(node);
}

bool RepairCheck::take_garbling(NodeId node) {
  const DiskShadow& disk = ledger_.disks[node];
  return garbled_.erase(node) != 0 && disk.harm == DiskShadow::Harm::none && !disk.is_deleted && !disk.is_old_copy;
}

void RepairCheck::on_salvaged(NodeId node, const Damage& damage) {
  DiskShadow& disk = ledger_.disks[node];
  if (disk.is_deleted) return;
  if (take_garbling(node)) report("iD13", node, "a power failure has damaged the storage: " + damage.description);
  if (!ever_damaged_.contains(node)) report("iD7", node, "an undamaged storage is salvaged: " + damage.description);
  disk.harm = DiskShadow::Harm::struck;
  // A salvage makes an interrupted write durable, as `open` does.
  if (!disk.has_failed && damage.state.hard_state.term > disk.hard_state.term)
    disk.hard_state = damage.state.hard_state;
}

void RepairCheck::on_rebuilt(NodeId node, const Rebuilt& contents, std::error_code) {
  LogHistory& history = ledger_.history;
  if (contents.snapshot) {
    const LogId last = contents.snapshot->last;
    const bool is_committed =
        last == LogId{} || (last.index <= history.committed() && history.committed_at(last.index).term == last.term);
    if (!is_committed || !history.add_snapshot(*contents.snapshot))
      report("iD10", node, fmt::format("the storage is rebuilt with a false snapshot of entry {}", text(last)));
  }
  LogId before = contents.start;
  for (const Entry& entry : contents.entries) {
    bool is_new = false;
    if (history.find(entry.id) == nullptr || !history.add(before, entry, is_new)) {
      return report("iD10", node,
                    fmt::format("the log is rebuilt with entry {} after entry {}, which no log had in this form",
                                text(entry.id), text(before)));
    }
    before = entry.id;
  }
}

LogId RepairCheck::newest_committed(const TermLog& log) const {
  const LogHistory& history = ledger_.history;
  for (LogIndex index = std::min(log.last().index, history.committed()); index > log.start().index;
       index = previous(index)) {
    const LogId id{index, history.committed_at(index).term};
    if (log.matches(id)) return id;
  }
  return log.start();
}

void RepairCheck::on_recovered(NodeId node, const std::optional<RecoveredState>& state) {
  DiskShadow& disk = ledger_.disks[node];
  disk.is_sealed = false;
  const RecoveredState found = state.value_or(RecoveredState{});
  if (state && state->memo.empty() && disk.harm != DiskShadow::Harm::none) without_memo_.insert(node);
  const LogId kept = std::max(found.last, found.snapshot ? found.snapshot->last : LogId{});
  if (kept >= disk.forgotten.last()) disk.forgotten = {};
  const bool is_garbled = take_garbling(node);
  if ((disk.harm == DiskShadow::Harm::none && !is_garbled) || disk.is_deleted) return;
  const bool is_exposed = disk.log.last().index <= std::exchange(disk.exposed, {});
  // A write in flight may have removed the entries that the core had replaced.
  TermLog had = disk.log;
  if (disk.kept_upto < had.last().index) had.truncate_from(next(disk.kept_upto));
  if (kept >= had.last()) return;
  if (is_garbled) {
    return report("iD13", node,
                  fmt::format("the log was durable up to entry {}, and a power failure has left it up to entry {}",
                              text(had.last()), text(kept)));
  }

  ledger_.marks.hit(CheckMark::acknowledged_entries_lost);
  const LogId due = newest_committed(had);
  const LogId admitted = std::max(kept, found.loss.last);
  if (admitted < due && !is_exposed) {
    report("iD9", node,
           fmt::format("the log had committed entry {}, and now it ends with {} and admits a loss only up to {}",
                       text(due), text(kept), text(found.loss.last)));
  }
  if (disk.forgotten.last() > had.last()) return;
  disk.knows_loss = !is_exposed || admitted >= had.last() || (is_patient_ && found.loss.is_suspected);
  disk.forgotten = std::move(had);
}

void RepairCheck::on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) {
  const DiskShadow& disk = ledger_.disks[node];
  if (disk.is_deleted && start.recovered.last < disk.log.last())
    report("iD11", node, "the node goes on without the entries of its deleted folder");
  const auto metadata = protocol::decode_metadata(start.recovered.memo);
  knows_handshakes_[node] = metadata && metadata->members.at != LogId{};
  const LogHistory& history = ledger_.history;
  if (const LogId kept = metadata ? metadata->commit : LogId{}; kept.index > history.unknown()) {
    if (kept.index > history.committed() || history.committed_at(kept.index).term != kept.term)
      report("iS23", node, fmt::format("the node has stored entry {} as committed, which it is not", text(kept)));
  }
  if (disk.incarnation == start.recovered.identity.incarnation) return;
  // Without its memo, a node first returns to the incarnation of its storage, and then takes a new one.
  if (start.recovered.memo.empty() && without_memo_.contains(node)) return;
  if (disk.is_old_copy || without_memo_.erase(node) != 0) return;
  report("iS15", node, "the node changes its incarnation, but it did not start from a rolled-back disk");
}

void RepairCheck::on_written(NodeId node, const WriteBatch& batch, std::error_code error) {
  DiskShadow& disk = ledger_.disks[node];
  disk.is_sealed = false;
  if (error) return;
  const LogId last = batch.entries.empty() ? batch.new_start.value_or(LogId{}) : batch.entries.back().id;
  if (last >= disk.forgotten.last()) disk.forgotten = {};
  if (disk.is_deleted && (batch.hard_state || !batch.entries.empty()))
    report("iD11", node, "a write into a deleted folder succeeds");
}

void RepairCheck::on_published(NodeId node, const SnapshotMeta&, const WriteBatch& batch, std::error_code error) {
  on_written(node, batch, error);
}

// Messages.

void RepairCheck::on_sent(const Message& message) {
  const Routing& route = message.route;
  if (const auto* asked = std::get_if<RequestVote>(&message.body)) {
    LogId& last = candidates_[{asked->term, route.from}];
    last = std::max(last, asked->last);  // two incarnations may ask
  } else if (const auto* vote = std::get_if<RequestVoteReply>(&message.body)) {
    if (vote->granted) judge_vote(route.from, route.to, vote->term);
  } else if (const auto* chunk = std::get_if<InstallSnapshot>(&message.body)) {
    judge_chunk(route, *chunk);
  } else if (is_append_of_leader(message.body) && ledger_.disks[route.from].is_old_copy) {
    report("iS15", route.from, "a node with a rolled-back disk leads");
  } else if (const auto* reply = std::get_if<AppendEntriesReply>(&message.body); reply != nullptr && reply->accepted) {
    if (ledger_.disks[route.from].is_old_copy && knows_handshakes_[route.from] && ledger_.is_member(route.to))
      report("iS15", route.from, fmt::format("a node with a rolled-back disk follows node {}", route.to.value));
  }
}

void RepairCheck::judge_vote(NodeId voter, NodeId candidate, Term term) {
  const DiskShadow& disk = ledger_.disks[voter];
  // A node that the cluster has removed need not have seen the later start.
  if (disk.is_old_copy && ledger_.is_member(candidate)) {
    report("iS15", voter,
           fmt::format("a node with a rolled-back disk votes for node {} in term {}", candidate.value, term.value));
  }
  if (!disk.has_forgotten() || !disk.knows_loss) return;
  const LogId due = newest_committed(disk.forgotten);
  const LogId offered = candidates_[{term, candidate}];
  if (offered >= due) return;
  report("iS14", voter,
         fmt::format("the node had acknowledged committed entry {}, and votes for node {}, whose log ends with {}",
                     text(due), candidate.value, text(offered)));
}

void RepairCheck::judge_chunk(const Routing& route, const InstallSnapshot& chunk) {
  const std::pair link(route.from, route.to);
  if (chunk.offset == 0) transfers_[link] = {chunk.meta.last, 0, {}};
  const auto found = transfers_.find(link);
  if (found == transfers_.end()) return;
  Transfer& transfer = found->second;
  if (transfer.last != chunk.meta.last || transfer.bytes != chunk.offset) return;
  transfer.digest.update(chunk.data.view());
  transfer.bytes += chunk.data.size();
  if (transfer.bytes < chunk.meta.size) return;
  if (transfer.digest.value() != chunk.meta.digest) {
    report("iD12", route.from,
           fmt::format("the damaged snapshot of entry {} is sent whole to node {}", text(chunk.meta.last),
                       route.to.value));
  }
  transfers_.erase(found);
}

}  // namespace libraft::testkit
