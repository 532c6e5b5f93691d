// SimulatedLog: the real shared log of one host, with its writer thread in virtual time.
#pragma once

#include "simulation/corruption.hpp"
#include "simulation/hosts.hpp"
#include "simulation/simulated_disk.hpp"
#include "simulation/simulated_runtime.hpp"
#include "storage/shared/shared_log.hpp"

#include <libraft/testkit/fault_file_system.hpp>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace libraft::testkit {

/// Exists as long as the simulation. The log is open for one life of the process.
class SimulatedLog final : private SimulatedRuntime::Host {
 public:
  struct Callbacks {
    std::function<void(GroupId)> on_snapshot_wanted;
    std::function<void()> after_job;  ///< may close the log
    std::function<void()> on_marked;  ///< the mark covers all writes so far
  };
  struct Counts {
    std::uint64_t shared_writes = 0;  ///< turns with the requests of several groups
    std::uint64_t shared_writes_interrupted = 0;
    std::uint64_t cleanings_interrupted = 0;
    std::uint64_t snapshots_wanted = 0;
    std::uint64_t salvages = 0;  ///< at a start
    std::uint64_t salvages_interrupted = 0;
    std::uint64_t openings_interrupted = 0;
    std::uint64_t marks_damaged = 0;
    std::uint64_t rosters_damaged = 0;
    std::uint64_t marks_restored = 0;  ///< by keep_one_mark()
  };

  SimulatedLog(SimulatedRuntime& machine, SimulatedDisk& disk, const HostOptions& options, std::uint64_t seed,
               Callbacks callbacks);

  /// If the log cannot be opened, its storages report the error.
  void open();
  /// Drops the writes and calls that wait. Destroy the storages first.
  void close();
  /// The log must be open.
  [[nodiscard]] SharedLog& log() { return *log_; }
  [[nodiscard]] bool is_usable() const { return log_ && log_->is_usable(); }
  /// Takes turns until no write waits, so that a storage may be destroyed while the log stays open.
  void finish_writes();
  /// Schedules a turn if the log has work. Call it after each job that may have used the log.
  void poll();
  /// Runs blocking calls on a thread of the host, which pauses and stalls with the others.
  void call(std::function<void(SharedLog&)> calls);
  /// Cuts the power `calls` file calls after the first write of the next turn that cleans the log or serves several
  /// groups. Other writes rarely span two sectors. Zero cancels that, and so does close().
  void power_off_in_large_turn(std::uint64_t calls) { doomed_calls_ = calls; }

  /// Damages a file of the log. Returns false if it does not exist.
  bool corrupt(const Corruption& corruption);
  /// Call it when the closed log has lost all its files, or got other ones.
  void forget_damage();
  /// Returns whether a file of all groups has damage that no start has read yet.
  [[nodiscard]] bool has_unread_damage() const { return has_unread_damage_; }
  /// Returns whether the next start may have to salvage the log.
  [[nodiscard]] bool has_damaged_segment() const { return has_damaged_segment_; }
  /// Returns whether these would leave both copies of the superblock damaged, and a file that may become a segment.
  [[nodiscard]] bool dooms_a_later_salvage(std::span<const Corruption> corruptions) const;
  /// Returns whether both copies of the mark were written whole, with a roster, and cover all writes so far.
  [[nodiscard]] bool is_marked() const { return is_marked_; }

  /// Returns the numbers of the log files, in ascending order.
  [[nodiscard]] std::vector<std::uint64_t> segments() const;
  [[nodiscard]] bool is_newest_segment(const std::string& path) const;
  [[nodiscard]] std::uint64_t segment_bytes_used() const;
  [[nodiscard]] bool has_snapshot_files(GroupId group) const;
  /// Returns the report of a start that found damage although no segment had any, or an empty string.
  [[nodiscard]] const std::string& false_salvage() const { return false_salvage_; }
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  template <void (SimulatedLog::*kFunction)()>
  struct LogJob final : Job {
    explicit LogJob(SimulatedLog& owner) : log(owner) {}
    void run() noexcept override { (log.*kFunction)(); }
    SimulatedLog& log;
  };

  /// A copy of the mark before and after its damage, and the other copy at that time.
  struct DamagedSuperblock {
    std::string before;
    std::optional<std::string> after;
    std::optional<std::string> other;
  };

  void keep_one_mark();
  [[nodiscard]] Result<InspectedLog> inspect() const;
  void take_turn();
  void run_call();
  void on_protocol_ran(NodeId) override {}
  void on_lane_ran(NodeId) override { callbacks_.after_job(); }

  SimulatedDisk& disk_;
  FaultFileSystem& files_;
  const std::shared_ptr<FileSystem> tracked_files_ = with_quota_tracker(files_);
  const std::uint64_t log_bytes_goal_;
  const Callbacks callbacks_;
  SimulatedRuntime runtime_;
  Counts counts_;
  std::string false_salvage_;
  bool has_unread_damage_ = false;
  bool was_ever_damaged_ = false;
  bool has_damaged_segment_ = false;  // until a start finds the log intact
  bool is_marked_ = false;
  std::uint64_t polled_at_ = 0;                             // the number of file calls at that time
  std::map<std::string, DamagedSuperblock> damaged_marks_;  // by path
  std::set<std::string> damaged_paths_;                     // so far; many are gone
  LogJob<&SimulatedLog::take_turn> turn_job_{*this};
  LogJob<&SimulatedLog::run_call> call_job_{*this};

  // State of the current life.
  std::unique_ptr<storage::shared::DrivenLog> log_;
  std::deque<std::function<void(SharedLog&)>> calls_;
  bool is_turn_due_ = false;
  std::uint64_t doomed_calls_ = 0;
};

}  // namespace libraft::testkit
