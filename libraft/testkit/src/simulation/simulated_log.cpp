#include "simulation/simulated_log.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace libraft::testkit {
namespace {

std::string other_mark(std::string path) {
  path.back() = path.back() == '1' ? '2' : '1';
  return path;
}

}  // namespace

SimulatedLog::SimulatedLog(SimulatedRuntime& machine, SimulatedDisk& disk, const HostOptions& options,
                           std::uint64_t seed, Callbacks callbacks)
    : disk_(disk),
      files_(disk.files()),
      log_bytes_goal_(options.log_bytes_goal),
      callbacks_(std::move(callbacks)),
      runtime_(machine, *this, ~seed, options.turn_delay_max) {}

void SimulatedLog::open() {
  runtime_.begin_life();
  const auto on_snapshot_wanted = [this](GroupId group) {
    ++counts_.snapshots_wanted;
    callbacks_.on_snapshot_wanted(group);
  };
  log_ = storage::shared::driven_log(std::string(kLogFolder), {.files = tracked_files_.get(),
                                                               .segment_bytes = kLogSegmentBytes,
                                                               .on_snapshot_wanted = on_snapshot_wanted,
                                                               .log_bytes_goal = log_bytes_goal_,
                                                               .memo_keeps_suspicion = true});
  keep_one_mark();
  const std::error_code error = log_->open();
  is_marked_ = false;
  if (files_.power_is_off()) {
    ++counts_.openings_interrupted;
    if (const auto left = inspect(); left && left->is_damaged) ++counts_.salvages_interrupted;
  }
  if (error) return;
  if (log_->was_salvaged()) ++counts_.salvages;
  if (log_->was_salvaged() && !has_damaged_segment_) false_salvage_ = log_->error_detail();
  // A lazy start has read only the summaries of the older segments.
  const auto left = has_damaged_segment_ && !log_->was_salvaged() ? inspect() : InspectedLog{};
  has_unread_damage_ = left && left->is_damaged;
  has_damaged_segment_ = log_->was_salvaged() || has_unread_damage_;
}

void SimulatedLog::close() {
  runtime_.end_life();
  const bool must_mark = is_usable() && !disk_.may_refuse_writes();
  const std::uint64_t writes = files_.calls(FileCall::write_at);
  is_marked_ = log_ && log_->is_marked();
  log_.reset();
  // A clean stop writes a mark that is behind, but does not restore a copy that an earlier write has left out.
  if (must_mark && !files_.power_is_off()) {
    is_marked_ = is_marked_ || files_.calls(FileCall::write_at) != writes;
    callbacks_.on_marked();
  }
  calls_.clear();
  doomed_calls_ = 0;
  is_turn_due_ = false;
}

void SimulatedLog::poll() {
  if (log_ && std::exchange(polled_at_, files_.calls()) != files_.calls()) {
    is_marked_ = log_->is_marked();
    if (is_marked_) callbacks_.on_marked();
  }
  if (is_turn_due_ || !log_ || !log_->has_work()) return;
  is_turn_due_ = true;
  runtime_.submit(Lane::storage, turn_job_);
}

void SimulatedLog::finish_writes() {
  while (log_->waiting() != 0) log_->take_turn();
}

void SimulatedLog::take_turn() {
  is_turn_due_ = false;
  if (!log_->has_work()) return;  // a blocking call has taken the turn
  const std::size_t writes = log_->waiting();
  if (writes != 1 && doomed_calls_ != 0) disk_.power_off_after(FileCall::write_at, std::exchange(doomed_calls_, 0));
  log_->take_turn();
  if (writes > 1) ++(files_.power_is_off() ? counts_.shared_writes_interrupted : counts_.shared_writes);
  if (writes == 0 && files_.power_is_off()) ++counts_.cleanings_interrupted;
}

void SimulatedLog::call(std::function<void(SharedLog&)> calls) {
  calls_.push_back(std::move(calls));
  runtime_.submit(Lane::background, call_job_);
}

void SimulatedLog::run_call() {
  const auto calls = std::move(calls_.front());
  calls_.pop_front();
  calls(*log_);
}

// Damage.

bool SimulatedLog::corrupt(const Corruption& corruption) {
  const std::string& path = corruption.path;
  const std::optional<std::string> before = files_.contents(path);
  if (!corruption.apply_to(files_)) return false;
  const LogFile kind = kind_of_log_file(path);
  has_unread_damage_ = has_unread_damage_ || (kind != LogFile::snapshot && kind != LogFile::other);
  has_damaged_segment_ = has_damaged_segment_ || kind == LogFile::segment || kind == LogFile::spare;
  was_ever_damaged_ = was_ever_damaged_ || has_damaged_segment_;
  damaged_paths_.insert(path);
  if (kind == LogFile::roster) ++counts_.rosters_damaged;
  if (kind != LogFile::mark) return true;
  ++counts_.marks_damaged;
  // Damage behind the used bytes of one copy must not hide that of the other copy.
  DamagedSuperblock& mark = damaged_marks_[path];
  if (mark.after != before) mark = {*before, {}, files_.contents(other_mark(path))};
  mark.after = files_.contents(path);
  return true;
}

bool SimulatedLog::dooms_a_later_salvage(std::span<const Corruption> corruptions) const {
  std::set<std::string> damaged = damaged_paths_;
  for (const Corruption& corruption : corruptions) damaged.insert(corruption.path);
  std::map<LogFile, int> counts;
  for (const std::string& path : files_.paths()) counts[kind_of_log_file(path)] += damaged.contains(path) ? 1 : 0;
  return counts[LogFile::roster] >= 2 && counts[LogFile::spare] != 0;
}

void SimulatedLog::forget_damage() {
  // A copy may have a damaged segment that the log had salvaged, but not yet deleted.
  const auto left = was_ever_damaged_ ? inspect() : InspectedLog{};
  has_damaged_segment_ = left && left->is_damaged;
  has_unread_damage_ = is_marked_ = false;
  damaged_marks_.clear();
}

/// libraft assumes that one mark stays intact. If a write has torn one copy before the log could restore the damaged
/// other one, that damage is taken back.
void SimulatedLog::keep_one_mark() {
  for (const auto& [path, mark] : damaged_marks_) {
    const bool is_only_copy = files_.contents(path) == mark.after && files_.contents(other_mark(path)) != mark.other;
    if (!is_only_copy || inspect()) continue;
    files_.put(path, mark.before);
    ++counts_.marks_restored;
  }
}

Result<InspectedLog> SimulatedLog::inspect() const {
  FaultFileSystem copy;
  copy.restore(files_.image());
  std::string reason;
  return inspect_shared_log(copy, std::string(kLogFolder), reason);
}

// Files.

std::vector<std::uint64_t> SimulatedLog::segments() const {
  std::vector<std::uint64_t> numbers;
  for (const std::string& path : files_.paths()) {
    if (kind_of_log_file(path) == LogFile::segment) numbers.push_back(number_of_segment(path));
  }
  return numbers;
}

bool SimulatedLog::is_newest_segment(const std::string& path) const {
  const std::vector<std::uint64_t> numbers = segments();
  return kind_of_log_file(path) == LogFile::segment && !numbers.empty() && number_of_segment(path) == numbers.back();
}

std::uint64_t SimulatedLog::segment_bytes_used() const {
  std::uint64_t bytes = 0;
  for (const std::string& path : files_.paths()) {
    if (kind_of_log_file(path) == LogFile::segment) bytes += files_.contents(path)->size();
  }
  return bytes;
}

bool SimulatedLog::has_snapshot_files(GroupId group) const {
  const std::vector<std::string> paths = files_.paths();
  return std::any_of(paths.begin(), paths.end(), [group](const std::string& path) {
    return kind_of_log_file(path) == LogFile::snapshot && is_used_by(path, group);
  });
}

}  // namespace libraft::testkit
