// SimulatedRuntime: the lanes, the timer and the clock of one machine, in virtual time.
//
// A job on a lane takes time, and so does the report of its end, so a crash can happen before or between them. Jobs on
// the protocol lane take no time, unless the machine is slow. While a machine is paused, it runs nothing, but time
// passes and messages arrive.
#pragma once

#include "base/runtime.hpp"
#include "simulation/simulated_clock.hpp"
#include "simulation/simulated_events.hpp"

#include <libraft/types.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

namespace libraft::testkit {

/// Exists as long as the simulation. A life is the time from a start of the node to its end, which discards all its
/// jobs.
class SimulatedRuntime final : public Runtime, private EventTarget {
 public:
  /// Called after each job. It may end the life of the node.
  struct Host {
    virtual void on_protocol_ran(NodeId node) = 0;
    virtual void on_lane_ran(NodeId node) = 0;

   protected:
    ~Host() = default;
  };

  SimulatedRuntime(EventHeap& heap, Host& host, NodeId node, std::uint64_t seed, Duration work_delay_max);
  /// Creates further lanes and a further timer on the machine of `machine`, which must outlive them. The clock and all
  /// faults are those of `machine`, except for hang_until().
  SimulatedRuntime(SimulatedRuntime& machine, Host& host, std::uint64_t seed, Duration work_delay_max);
  SimulatedRuntime(const SimulatedRuntime&) = delete;
  SimulatedRuntime& operator=(const SimulatedRuntime&) = delete;
  ~SimulatedRuntime() override { std::erase(machine_->guests_, this); }

  void begin_life() { end_life(); }
  void end_life();
  /// Runs all jobs that wait for the protocol lane, like a runtime that ends cleanly.
  void finish_posts() {
    while (!posted_.empty()) run_on_protocol_lane(Kind::post, 0);
  }
  /// Returns whether code of the node is running. The node must not be destroyed then.
  [[nodiscard]] bool is_inside() const { return inside_.has_value(); }
  /// The job that runs now takes until `time`, as if it had called something that blocks. It holds up its lane.
  void block_until(TimePoint time) { blocked_until_.at(inside_.value()) = time; }

  /// The end of a life also ends the pause.
  void pause_until(TimePoint time) { paused_until_ = time > paused_until_ ? time : paused_until_; }
  /// Turns the pause into a suspension of the machine, during which now() stands still.
  void suspend();
  [[nodiscard]] bool is_paused() const { return machine_->paused_until_ > heap_.now(); }

  // Faults that stay when a life ends.

  /// Stops the lanes that use the disk.
  void stall_until(TimePoint time) { stalled_until_ = time > stalled_until_ ? time : stalled_until_; }
  /// Stops the apply lane.
  void hang_until(TimePoint time) { hung_until_ = time > hung_until_ ? time : hung_until_; }
  /// Multiplies the time of all jobs. With a factor above 1, jobs on the protocol lane take time too.
  void slow_down(std::uint32_t factor) { slowness_ = factor > 0 ? factor : 1; }
  void slow_disk(std::uint32_t factor) { disk_slowness_ = factor > 0 ? factor : 1; }
  void set_timer_delay(Duration max) { timer_delay_max_ = max; }
  void set_drift(std::int32_t ppm);
  void jump(Duration by);
  /// The wall clock also has the drift and the jumps of the other clocks.
  void set_wall_offset(Duration offset) { machine_->wall_offset_ = offset; }

  // Runtime
  [[nodiscard]] TimePoint now() const noexcept override { return machine_->clock_.local(heap_.now()); }
  [[nodiscard]] TimePoint boot_time() const noexcept override { return machine_->boot_clock_.local(heap_.now()); }
  [[nodiscard]] WallTime wall_time() const noexcept override {
    constexpr WallTime kStart{std::chrono::seconds(1'800'000'000)};
    return kStart + std::chrono::floor<WallTime::duration>(boot_time().time_since_epoch() + machine_->wall_offset_);
  }
  void post(Job& job) override;
  void submit(Lane lane, Job& job) override;
  void arm(TimePoint deadline, Job& job) override;

 private:
  enum class Kind : std::uint64_t { post, timer, run, done };
  /// The jobs of a lane, which keep their order.
  struct LaneQueue {
    std::deque<Job*> waiting;
    std::deque<Job*> done;  // to be reported on the protocol lane
    TimePoint free{};       // when the last job ends
    TimePoint done_free{};  // when the last report arrives
  };

  void on_event(std::uint64_t what) override;
  [[nodiscard]] TimePoint ready_at(Kind kind, std::size_t lane) const;
  void schedule(TimePoint time, Kind kind, std::size_t lane, std::uint64_t number);
  void schedule_timer();
  void schedule_all_timers();
  void run_on_protocol_lane(Kind kind, std::size_t lane);
  void run_on(std::size_t lane);
  [[nodiscard]] TimePoint protocol_time();

  EventHeap& heap_;
  Host& host_;
  const NodeId node_;
  const Duration work_delay_max_;
  SimulatedRuntime* machine_ = this;       // has the clock and the faults
  std::vector<SimulatedRuntime*> guests_;  // whose machine_ this is

  // State of the current life.
  std::uint64_t life_ = 0;
  std::array<LaneQueue, kLaneCount> lanes_;
  std::deque<Job*> posted_;
  TimePoint protocol_free_{};
  std::uint64_t armed_ = 0;  // the number of the newest timer; never reset, so that older timers are ignored
  TimePoint deadline_ = kNever;
  Job* timer_job_ = nullptr;
  TimePoint paused_until_{};
  std::optional<std::size_t> inside_;  // the lane that runs a job; kLaneCount stands for the protocol lane
  std::array<TimePoint, kLaneCount + 1> blocked_until_{};

  SimulatedClock clock_;
  SimulatedClock boot_clock_;  // never stands still
  Duration wall_offset_{};
  TimePoint suspended_until_{};
  TimePoint stalled_until_{};
  TimePoint hung_until_{};
  std::uint32_t slowness_ = 1;
  std::uint32_t disk_slowness_ = 1;
  Duration timer_delay_max_{};

  RandomStream work_;
  RandomStream news_;
  RandomStream slow_;
  RandomStream late_;
};

}  // namespace libraft::testkit
