#include "run/workloads/backups.hpp"

#include "checks/text.hpp"

#include <libraft/backup.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::testkit {

void Backups::begin(const Plan& plan) {
  for (const FaultEvent& event : plan) {
    if (event.fault != Fault::backup) continue;
    agenda_.at(TimePoint(event.at), [this, event] {
      const NodeId drawn = target_of(event, cluster_.ids().size()).node;
      const NodeId at = drawn != NodeId{} ? drawn : simulation_.leader();
      if (at != NodeId{}) request(at, 4 * event.lasts, event.lasts / 2, event.draw);
    });
  }
}

void Backups::request(NodeId at, Duration timeout, Duration pause, std::uint64_t draw) {
  if (!cluster_.is_running(at)) return;
  ++requests_;
  agenda_.note({name_of(Fault::backup), at, {}, {}});
  BackupOptions options;
  options.timeout = timeout;
  const auto reading = std::make_shared<Reading>(Reading{at, floor_, pause, Random(draw, 0)});
  caretaker_.back_up(at, options, [this, reading](OpenBackup backup) {
    reading->backup = std::move(backup);
    agenda_.in(reading->pause, [this, reading] { read_block(reading); });
  });
}

void Backups::read_block(const std::shared_ptr<Reading>& reading) {
  const std::shared_ptr<libraft::Backup> backup = reading->backup.lock();
  if (!backup) return;
  std::string block(reading->random.between(1, backup->info().size), '\0');
  const Result<std::size_t> count = backup->read(block);
  if (count && *count != 0) {
    reading->bytes.append(block, 0, *count);
    return agenda_.in(reading->pause, [this, reading] { read_block(reading); });
  }
  *backup = libraft::Backup();  // closes its files
  if (count) return judge(*reading);
  if (may_fail_to_read(reading->at)) {
    cluster_.waive(Waiver::backup_unread);
    return agenda_.note({"request.backup_unreadable", reading->at, {}, {}});
  }
  fail("iK2", fmt::format("a backup of node {} could not be read: {}", reading->at.value, count.error().message()));
}

bool Backups::may_fail_to_read(NodeId id) {
  return damaged_.contains(id) || cluster_.has_had_state_fault(id) || cluster_.has_lost_power(id);
}

void Backups::judge(Reading& reading) {
  FaultFileSystem files;
  files.put("/backup", reading.bytes);
  std::string reason;
  const Result<BackupInfo> info = verify_backup(*files.open("/backup", OpenMode::read).value(), &reason);
  if (!info) return fail("iK2", fmt::format("a backup of node {} is not valid: {}", reading.at.value, reason));

  const LogId last = info->snapshot.last;
  const LogHistory& history = ledger_.history;
  const std::string what = fmt::format("a backup of node {} ends with entry {}", reading.at.value, text(last));
  if (last.index < reading.floor)
    return fail("iK1", fmt::format("{}, but entry {} was acknowledged before it began", what, reading.floor.value));
  if (last.index == LogIndex{} || last.index > history.committed() ||
      history.committed_at(last.index).term != last.term) {
    return fail("iK1", what + ", which is not committed");
  }
  agenda_.note({"request.backup_saved", reading.at, {}, text(last)});
  saved_.push_back({last, std::move(reading.bytes)});
}

void Backups::on_batch(NodeId, const ApplyBatch& batch) {
  for (Execution& each : executions_of(batch)) executions_.try_emplace(each.id.index, std::move(each));
}

void Backups::on_ended(const Operation& operation, const Outcome& outcome) {
  if (outcome.error || operation.kind != Operation::Kind::write) return;
  floor_ = std::max(floor_, outcome.applied.index);
  if (!operation.session.empty() && !operation.is_repeat) acknowledged_.push_back({operation, outcome.applied});
}

}  // namespace libraft::testkit
