#include "simulation/simulated_log.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::testkit {
namespace {

constexpr std::string_view kLogFolder = "/data/log";

bool is_segment(std::string_view path) {
  return path.starts_with(kLogFolder) && path.ends_with(".wal");
}

}  // namespace

DiskStorage shared_log_storages(GroupId group) {
  DiskStorage storage;
  storage.make = [group](FileSystem& files, NodeId) {
    const auto log = shared_log(std::string(kLogFolder),
                                {.files = &files, .segment_bytes = SimulatedLog::kSegmentBytes, .has_thread = false});
    static_cast<void>(log->open());  // the storage reports the error
    return log->storage(group);
  };
  return storage;
}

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
  log_ = shared::driven_log(std::string(kLogFolder), {.files = &files_,
                                                      .segment_bytes = kSegmentBytes,
                                                      .on_snapshot_wanted = on_snapshot_wanted,
                                                      .log_bytes_goal = log_bytes_goal_,
                                                      .memo_keeps_suspicion = true});
  static_cast<void>(log_->open());
  if (log_->was_salvaged()) salvage_ = log_->error_detail();
}

void SimulatedLog::close() {
  runtime_.end_life();
  log_.reset();
  calls_.clear();
  doomed_calls_ = 0;
  is_turn_due_ = false;
}

void SimulatedLog::poll() {
  if (is_turn_due_ || !log_ || !log_->has_work()) return;
  is_turn_due_ = true;
  runtime_.submit(Lane::storage, turn_job_);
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

std::vector<std::uint64_t> SimulatedLog::segments() const {
  std::vector<std::uint64_t> numbers;
  for (const std::string& path : files_.paths()) {
    if (is_segment(path)) numbers.push_back(std::stoull(path.substr(kLogFolder.size() + 1)));
  }
  return numbers;
}

std::uint64_t SimulatedLog::segment_bytes_used() const {
  std::uint64_t bytes = 0;
  for (const std::string& path : files_.paths()) {
    if (is_segment(path)) bytes += files_.contents(path)->size();
  }
  return bytes;
}

bool SimulatedLog::has_snapshot_files(GroupId group) const {
  const std::string prefix = std::string(kLogFolder) + "/snapshots/" + std::to_string(group.value) + ".";
  const std::vector<std::string> paths = files_.paths();
  return std::any_of(paths.begin(), paths.end(), [&](const std::string& path) { return path.starts_with(prefix); });
}

}  // namespace libraft::testkit
