#include "checks/disk_check.hpp"

#include "checks/text.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <iterator>

namespace libraft::testkit {

void DiskCheck::on_written(NodeId node, const WriteBatch& batch, std::error_code error) {
  if (error == make_error_code(errc::no_space)) {
    full_.insert(node);
    ledger_.marks.hit(CheckMark::disk_full);
  } else if (error) {
    ledger_.marks.hit(CheckMark::write_failed);
    note_attempt(node, batch);
  } else {
    if (!full_.empty() && full_.erase(node) != 0) ledger_.marks.hit(CheckMark::disk_full_ended);
    take(node, ledger_.disks[node], batch);
  }
}

void DiskCheck::on_published(NodeId node, const SnapshotMeta& meta, const WriteBatch& batch, std::error_code error) {
  DiskShadow& disk = ledger_.disks[node];
  if (error == make_error_code(errc::no_space)) {
    disk.maybe_snapshot = meta.last;
    full_.insert(node);
    ledger_.marks.hit(CheckMark::disk_full);
  } else if (error) {
    if (error != make_error_code(errc::snapshot_stale)) ledger_.marks.hit(CheckMark::write_failed);
  } else {
    if (!ledger_.history.add_snapshot(meta)) report("iS7", node, different_snapshot(meta.last.index));
    disk.snapshot = meta.last;
    take(node, disk, batch);
  }
}

void DiskCheck::take(NodeId node, DiskShadow& disk, const WriteBatch& batch) {
  if (batch.hard_state) take_hard_state(node, disk, *batch.hard_state);
  if (batch.truncate_from) take_cut(node, disk, *batch.truncate_from);
  if (batch.new_start) take_start(node, disk, *batch.new_start);
  take_entries(node, disk, batch.entries);
  const auto memory = ledger_.memories.find(node);
  if (memory == ledger_.memories.end()) return;
  // The core can have replaced these entries while they were written. The write that removes them is in flight.
  const LogIndex agreed = TermLog::agree_until(memory->second.log, disk.log);
  if (memory->second.log.last() == disk.log.last()) {
    disk.kept_upto = {~std::uint64_t{0}};
  } else if (agreed < disk.log.last().index) {
    disk.kept_upto = std::min(disk.kept_upto, agreed);
  }
}

/// A failed write may still have stored its entries.
void DiskCheck::note_attempt(NodeId node, const WriteBatch& batch) {
  DiskShadow attempt = ledger_.disks[node];
  if (batch.truncate_from) attempt.log.truncate_from(*batch.truncate_from);
  if (batch.new_start) take_start(node, attempt, *batch.new_start);
  take_entries(node, attempt, batch.entries);
}

void DiskCheck::take_hard_state(NodeId node, DiskShadow& disk, const HardState& state) {
  if (state.term < disk.hard_state.term) {
    report("iS9", node, fmt::format("{} is written over {}", text(state), text(disk.hard_state)));
  } else if (state.term == disk.hard_state.term && disk.hard_state.vote && state.vote != disk.hard_state.vote) {
    report("iS9", node, fmt::format("{} is written over {}", text(state), text(disk.hard_state)));
  }
  disk.hard_state = state;
}

void DiskCheck::take_cut(NodeId, DiskShadow& disk, LogIndex from) {
  if (from <= disk.log.last().index && from > disk.log.start().index) {
    ledger_.marks.hit(CheckMark::disk_truncated);
    const LogId cut{from, *disk.log.term_at(from)};
    const Configuration& members = ledger_.history.configuration_of(disk.log.last()).value;
    const bool is_majority = Ledger::is_quorum(members, [&](const Peer& voter) {
      const auto other = ledger_.disks.find(voter.id);
      return other != ledger_.disks.end() && other->second.log.matches(cut);
    });
    if (is_majority) ledger_.marks.hit(CheckMark::majority_entry_replaced);
  }
  disk.log.truncate_from(from);
}

void DiskCheck::take_start(NodeId node, DiskShadow& disk, LogId start) {
  const LogId covered = std::max(disk.snapshot, disk.maybe_snapshot.value_or(LogId{}));
  if (start.index > covered.index) {
    report("iD6", node,
           fmt::format("the log is dropped up to entry {}, but the newest durable snapshot ends at entry {}",
                       start.index.value, covered.index.value));
  }
  if (start.index < disk.log.start().index) {
    report(
        "iS8", node,
        fmt::format("the start of the log moves back from {} to {}", disk.log.start().index.value, start.index.value));
  } else if (start.index > disk.log.last().index) {
    disk.log = TermLog(start, {});
  } else {
    disk.log.start_after(start);
  }
}

void DiskCheck::take_entries(NodeId node, DiskShadow& disk, const EntryRange& entries) {
  for (const Entry& entry : entries) {
    const LogId before = disk.log.last();
    if (!disk.log.append(entry.id))
      return report("iS8", node, fmt::format("entry {} is written after entry {}", text(entry.id), text(before)));
    bool is_new = false;
    if (!ledger_.history.add(before, entry, is_new)) {
      return report(
          "iS3", node,
          fmt::format("entry {} is written, but another log with this entry differs before it", text(entry.id)));
    }
  }
}

/// The next life of the node is compared with an empty disk.
void DiskCheck::on_disk_lost(NodeId node) {
  const auto disk = ledger_.disks.find(node);
  if (disk == ledger_.disks.end()) return;
  ledger_.lost_disks.insert(*disk);
  disk->second = DiskShadow{};
}

void DiskCheck::on_disk_swapped(NodeId node) {
  DiskShadow& disk = ledger_.disks[node];
  ledger_.lost_disks.emplace(node, disk);
  std::swap(disk, ledger_.spare_disks[node]);
}

/// The next life of the node may find any earlier state of the disk.
void DiskCheck::on_disk_restored(NodeId node) {
  DiskShadow lost = ledger_.disks[node];
  // A deleted folder was lost when its node ended, before the copy took its place.
  const auto [first, end] = ledger_.lost_disks.equal_range(node);
  if (lost.incarnation == Incarnation{} && first != end) lost = std::prev(end)->second;
  on_disk_lost(node);
  DiskShadow& disk = ledger_.disks[node];
  disk.incarnation = lost.incarnation;
  disk.formatted_as = lost.formatted_as;
  disk.is_old_copy = true;
}

void DiskCheck::on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) {
  DiskShadow& disk = ledger_.disks[node];
  const bool is_unread = ledger_.has_unread_damage && ledger_.has_unread_damage(node);
  if (disk.harm == DiskShadow::Harm::opened && !is_unread) disk.harm = DiskShadow::Harm::none;
  if (disk.incarnation == start.recovered.identity.incarnation) return;
  ledger_.lost_disks.emplace(node, disk);
  disk.incarnation = start.recovered.identity.incarnation;
  disk.is_old_copy = false;
}

void DiskCheck::on_recovered(NodeId node, const std::optional<RecoveredState>& state) {
  const DiskShadow disk = ledger_.disks[node];
  if (disk.is_deleted) return;  // RepairCheck reports if the node goes on
  const RecoveredState found = state.value_or(RecoveredState{});
  const bool has_genesis = !found.configurations.empty() && found.configurations.front().at == LogId{} &&
                           !found.configurations.front().value.voters.empty();
  if (has_genesis) ledger_.history.set_genesis(found.configurations.front().value);
  judge_hard_state(node, disk, found.hard_state);
  const TermLog log(found.start, found.term_runs);
  if (log.last() != found.last) {
    report("iS8", node,
           fmt::format("the storage reports {} as the last entry, but its log ends at {}", text(found.last),
                       text(log.last())));
  }
  const bool is_damaged = disk.harm != DiskShadow::Harm::none;
  // RepairCheck judges what damage has taken. A leader may still count it.
  if (is_damaged) ledger_.lost_disks.emplace(node, disk);
  judge_log(node, is_damaged ? DiskShadow{} : disk, log, found.snapshot ? found.snapshot->last.index : LogIndex{});
  judge_snapshot(node, is_damaged ? DiskShadow{} : disk, found);
  mark_recovery(node, disk, found);
  DiskShadow& now = ledger_.disks[node];
  if (now.formatted_as != found.identity.incarnation) now.incarnation = found.identity.incarnation;
  now.formatted_as = found.identity.incarnation;
  if (is_damaged) now.harm = DiskShadow::Harm::opened;
  now.maybe_snapshot.reset();
  now.has_failed = false;
  now.kept_upto = DiskShadow{}.kept_upto;
  now.hard_state = found.hard_state;
  now.log = log;
  now.snapshot = found.snapshot ? found.snapshot->last : LogId{};
}

void DiskCheck::on_opened_lazily(NodeId node) {
  DiskShadow& disk = ledger_.disks[node];
  if (disk.harm == DiskShadow::Harm::opened) disk.harm = DiskShadow::Harm::unverified;
}

void DiskCheck::on_verified(NodeId node) {
  DiskShadow& disk = ledger_.disks[node];
  if (disk.harm == DiskShadow::Harm::unverified) disk.harm = DiskShadow::Harm::none;
}

void DiskCheck::judge_hard_state(NodeId node, const DiskShadow& disk, const HardState& found) {
  const HardState& promised = disk.hard_state;
  const bool is_lost =
      found.term < promised.term || (found.term == promised.term && promised.vote && found.vote != promised.vote);
  if (is_lost)
    report("iS9", node, fmt::format("{} was durable, but the storage recovered {}", text(promised), text(found)));
}

void DiskCheck::judge_log(NodeId node, const DiskShadow& disk, const TermLog& found, LogIndex covered) {
  for (const LogId& run : found.runs()) {
    if (run.index > ledger_.history.unknown() && ledger_.history.find(run) == nullptr)
      report("iS3", node, fmt::format("the storage recovered entry {}, which nobody wrote", text(run)));
  }
  // A write in flight may have removed entries that the core had already replaced. All others must exist.
  const LogIndex due = std::min(disk.log.last().index, disk.kept_upto);
  if (due <= covered) return;  // a snapshot has them: it is durable although publish() failed
  const LogIndex agreed = TermLog::agree_until(disk.log, found);
  const bool is_replaced = found.start().index > disk.log.last().index || !disk.log.covers(found.start());
  if (agreed < due && !is_replaced) {
    report("iS9", node,
           fmt::format("the log was durable up to entry {}, but the storage recovered it only up to entry {}",
                       due.value, agreed.value));
  }
  const auto term = due.value == 0 ? std::nullopt : disk.log.term_at(due);
  if (is_replaced && term && found.start().index < due)
    report("iS9", node, fmt::format("entry {} was durable, but is lost", text({due, *term})));
}

void DiskCheck::judge_snapshot(NodeId node, const DiskShadow& disk, const RecoveredState& found) {
  const LogId snapshot = found.snapshot ? found.snapshot->last : LogId{};
  if (snapshot.index < disk.snapshot.index) {
    report("iS9", node,
           fmt::format("the snapshot of entry {} was durable, but the storage recovered the one of entry {}",
                       disk.snapshot.index.value, snapshot.index.value));
  }
  if (found.start.index > snapshot.index) {
    report("iD6", node,
           fmt::format("the log starts after entry {}, but the recovered snapshot ends at entry {}",
                       found.start.index.value, snapshot.index.value));
  }
  if (found.snapshot && !ledger_.history.add_snapshot(*found.snapshot))
    report("iS7", node, different_snapshot(snapshot.index));
}

void DiskCheck::mark_recovery(NodeId node, const DiskShadow& disk, const RecoveredState& found) {
  const TermLog log(found.start, found.term_runs);
  if (found.hard_state != disk.hard_state) ledger_.marks.hit(CheckMark::crash_kept_hard_state);
  if (found.snapshot && !log.covers(found.snapshot->last)) ledger_.marks.hit(CheckMark::crash_between_publish_and_cut);
  const auto memory = ledger_.memories.find(node);
  if (memory == ledger_.memories.end() || memory->second.log == disk.log) return;
  if (log == memory->second.log) {
    ledger_.marks.hit(CheckMark::crash_kept_write);
  } else {
    ledger_.marks.hit(log == disk.log ? CheckMark::crash_lost_write : CheckMark::crash_tore_write);
  }
}

}  // namespace libraft::testkit
