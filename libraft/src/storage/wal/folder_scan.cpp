#include "storage/wal/folder_scan.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::wal {
namespace {

/// What the records of the log say about a mark.
struct MarkEvidence {
  void add(const Mark& mark, const Place& place, const Record& record) {
    if (Place{place.segment, place.offset + record.bytes} == mark.end) is_met = record.checksum == mark.checksum;
    if (place >= mark.end && record.is_entry()) appended = std::max(appended.value_or(LogId{}), record.id);
  }

  bool is_met = false;            ///< the log has the record with which it ended at the mark
  std::optional<LogId> appended;  ///< the newest entry behind the mark
};

/// The place decides, not the last entry: a truncation after the mark may have shortened the log. Returns a sentence if
/// the log has lost records that the mark knows.
std::string mark_problem(const std::string& folder, const Mark& mark, const LogScan& log, bool is_met) {
  if (is_met || mark.end.segment < log.segments.front().number) return {};
  const Segment& last = log.segments.back();
  const std::string known =
      fmt::format("The log had reached entry {} of term {}", mark.head.last.index.value, mark.head.last.term.value);
  const std::string path = folder + "/" + segment_name(mark.end.segment);
  if (last.number < mark.end.segment) return fmt::format("{}: the file is missing. {}", path, known);
  if (Place{last.number, last.end} < mark.end) {
    return fmt::format("{}: byte {}: the records up to byte {} are damaged or missing. {}", path, last.end,
                       mark.end.offset, known);
  }
  return fmt::format("{}: byte {}: the file had other records before this byte. {}", path, mark.end.offset, known);
}

Result<std::optional<FolderScan>> without_segments(const Folder& folder, const FoundMark& found, std::string& why) {
  const std::string snapshot = folder.path + "/" + std::string(kSnapshotName);
  const auto has_snapshot = folder.files.exists(snapshot);
  if (!has_snapshot) {
    why = snapshot + ": " + has_snapshot.error().message();
    return has_snapshot.error();
  }
  if (!*has_snapshot && !found.mark && !found.is_lost) return std::optional<FolderScan>{};
  why = folder.path + ": the log files are missing, but there is a " + (*has_snapshot ? "snapshot" : "mark");
  return errc::corrupt_data;
}

std::string remarks_on(const LogScan& log, const FoundMark& found) {
  if (found.problem.empty()) return log.torn_write;
  const std::string_view effect = found.is_lost ? "So nothing confirms where the log ended, and it may lack entries."
                                                : "A start restores it from the other copy.";
  return fmt::format("{}{}{}. {}", log.torn_write, log.torn_write.empty() ? "" : " ", found.problem, effect);
}

}  // namespace

Result<std::optional<FolderScan>> scan_folder(const Folder& folder, Opening opening, const RecordVisitor& visit,
                                              std::string& why) {
  auto found = folder.marks.read(why);
  if (!found) return found.error();
  const std::optional<Mark>& mark = found->mark;
  MarkEvidence evidence;
  std::optional<Configuration> oldest;
  const auto watch = [&](const Place& place, const Record& record) {
    if (!oldest) oldest = decode_head(record.data, why)->configuration.value;  // scan_log() has verified it
    if (mark) evidence.add(*mark, place, record);
    if (visit) visit(place, record);
  };
  Result<std::optional<LogScan>> scanned = std::optional<LogScan>{};
  if (opening == Opening::lazy && mark) {
    const auto watch_behind = [&](const Place& place, const Record& record) { evidence.add(*mark, place, record); };
    *scanned = scan_behind_mark(folder.files, folder.path, *mark, watch_behind);
    evidence = *scanned ? MarkEvidence{true, evidence.appended} : MarkEvidence{};
  }
  if (!*scanned) scanned = scan_log(folder.files, folder.path, watch, why);
  if (!scanned) return scanned.error();
  if (!*scanned) return without_segments(folder, *found, why);
  LogScan& log = **scanned;
  const SegmentHead& head = log.state.head;

  if (const auto error = match_identity(folder, head.identity, *found, why)) return error;
  why = mark ? mark_problem(folder.path, *mark, log, evidence.is_met) : "";
  if (!why.empty()) return errc::corrupt_data;
  if (const auto error = folder.snapshots.open(head.identity, why, opening)) return error;
  why = snapshot_problem(folder, head.start);
  if (!why.empty()) return errc::corrupt_data;

  // The mark describes only durable records.
  if (mark && mark->end.segment == log.segments.back().number) {
    log.last_write = std::max(log.last_write, mark->end.offset);
  }
  SideState side = mark ? mark->side : SideState{oldest.value_or(Configuration{}), {}, {}};
  if (std::max(head.last, evidence.appended.value_or(LogId{})) >= side.loss.last) side.loss.last = {};
  if (evidence.appended) side.loss.is_suspected = false;
  if (found->is_lost || log.tail.kind == Tail::Kind::torn) side.loss.is_suspected = true;
  std::string remarks = remarks_on(log, *found);
  return std::optional(FolderScan{std::move(log), std::move(side), found->is_lost, std::move(remarks)});
}

std::string snapshot_problem(const Folder& folder, const LogId& start) {
  const auto snapshot = folder.snapshots.newest();
  const LogId covered = snapshot ? snapshot->meta().last : LogId{};
  if (covered.index > start.index || covered == start) return {};
  const std::string path = folder.path + "/" + std::string(kSnapshotName);
  if (!snapshot) {
    return fmt::format("{}: the file is missing, but the log starts after entry {}", path, start.index.value);
  }
  return fmt::format("{}: the snapshot covers entries up to {} (term {}), but the log starts after entry {} (term {})",
                     path, covered.index.value, covered.term.value, start.index.value, start.term.value);
}

std::error_code match_identity(const Folder& folder, const Identity& of_log, FoundMark& found, std::string& why) {
  if (!found.mark || found.mark->head.identity == of_log) return {};
  if (is_same_node(found.mark->head.identity, of_log)) {
    found = {};
    return {};
  }
  why =
      fmt::format("{}/{}*: the mark belongs to another node, group or cluster than the log", folder.path, kMarkPrefix);
  return errc::identity_mismatch;
}

}  // namespace libraft::wal
