// SimulatedLog: the real shared log of one host, with its writer thread in virtual time.
#pragma once

#include "simulation/hosts.hpp"
#include "simulation/simulated_disk.hpp"
#include "simulation/simulated_runtime.hpp"
#include "storage/shared/driven_log.hpp"

#include <libraft/testkit/fault_file_system.hpp>

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace libraft::testkit {

/// Exists as long as the simulation. The log is open for one life of the process.
class SimulatedLog final : private SimulatedRuntime::Host {
 public:
  /// The smallest size, so that the cleaner copies and deletes all the time.
  static constexpr std::uint64_t kSegmentBytes = 4096;

  struct Callbacks {
    std::function<void(GroupId)> on_snapshot_wanted;
    std::function<void()> after_job;  ///< may close the log
  };
  struct Counts {
    std::uint64_t shared_writes = 0;  ///< turns with the requests of several groups
    std::uint64_t shared_writes_interrupted = 0;
    std::uint64_t cleanings_interrupted = 0;
    std::uint64_t snapshots_wanted = 0;
  };

  SimulatedLog(SimulatedRuntime& machine, SimulatedDisk& disk, const HostOptions& options, std::uint64_t seed,
               Callbacks callbacks);

  /// If the log cannot be opened, its storages report the error.
  void open();
  /// Drops the writes and calls that wait. Destroy the storages first.
  void close();
  /// The log must be open.
  [[nodiscard]] SharedLog& log() { return *log_; }
  /// Schedules a turn if the log has work. Call it after each job that may have used the log.
  void poll();
  /// Runs blocking calls on a thread of the host, which pauses and stalls with the others.
  void call(std::function<void(SharedLog&)> calls);
  /// Cuts the power `calls` file calls after the first write of the next turn that cleans the log or serves several
  /// groups. Other writes rarely span two sectors. Zero cancels that, and so does close().
  void power_off_in_large_turn(std::uint64_t calls) { doomed_calls_ = calls; }

  /// Returns the numbers of the log files, in ascending order.
  [[nodiscard]] std::vector<std::uint64_t> segments() const;
  [[nodiscard]] std::uint64_t segment_bytes_used() const;
  [[nodiscard]] bool has_snapshot_files(GroupId group) const;
  /// Returns the report of the last start that found damage, or an empty string.
  [[nodiscard]] const std::string& salvage() const { return salvage_; }
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  template <void (SimulatedLog::*kFunction)()>
  struct LogJob final : Job {
    explicit LogJob(SimulatedLog& owner) : log(owner) {}
    void run() noexcept override { (log.*kFunction)(); }
    SimulatedLog& log;
  };

  void take_turn();
  void run_call();
  void on_protocol_ran(NodeId) override {}
  void on_lane_ran(NodeId) override { callbacks_.after_job(); }

  SimulatedDisk& disk_;
  FaultFileSystem& files_;
  const std::uint64_t log_bytes_goal_;
  const Callbacks callbacks_;
  SimulatedRuntime runtime_;
  Counts counts_;
  std::string salvage_;
  LogJob<&SimulatedLog::take_turn> turn_job_{*this};
  LogJob<&SimulatedLog::run_call> call_job_{*this};

  // State of the current life.
  std::unique_ptr<shared::DrivenLog> log_;
  std::deque<std::function<void(SharedLog&)>> calls_;
  bool is_turn_due_ = false;
  std::uint64_t doomed_calls_ = 0;
};

}  // namespace libraft::testkit
