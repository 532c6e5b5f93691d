// WriteQueue: collects the requests of all threads, and lets one thread at a time carry them out.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "platform/condition.hpp"
#include "storage/shared/group_commit.hpp"
#include "storage/shared/shared_log.hpp"

namespace libraft::storage::shared {

/// Invariant: at most one thread is in a turn, and it holds no lock meanwhile. So begin() never waits for the disk.
///
/// Thread-safe.
class WriteQueue {
 public:
  /// With LogSettings::has_thread, a thread must call serve(). Without it, the callers of run() take the turns.
  WriteQueue(GroupCommit& commit, const SharedLogOptions& options, const LogSettings& settings)
      : commit_(commit), has_thread_(settings.has_thread), collect_for_(options.collect_for) {}

  /// Carries out a request that has no listener, and returns its result.
  [[nodiscard]] Expected<> run(Request request);
  /// Queues a request that has a listener. Returns false if there is no thread for it.
  [[nodiscard]] bool begin(Request& request);
  /// Has the next turn tend the log. It waits for that only if there is no thread.
  [[nodiscard]] Expected<> tend();

  /// Takes turns until stop() was called and no request is left.
  void serve();
  void stop();
  /// Returns how long the present turn has taken, or zero.
  [[nodiscard]] Duration busy_for();

  // Instead of a thread, see DrivenLog.
  /// Lets begin() queue requests for take_turn(). Call it before the first request.
  void expect_turns() { is_driven_ = true; }
  [[nodiscard]] std::size_t waiting() const { return arrivals_.size() + waiting_.size(); }
  [[nodiscard]] bool has_work() const { return waiting() != 0 || commit_.has_chores(); }
  void take_turn();

 private:
  void turn(std::unique_lock<std::mutex>& lock);
  void add(Request& request);
  /// Waits for further requests, unless a thread waits for one of those that are there, or the last turn was full.
  void collect(std::unique_lock<std::mutex>& lock, std::chrono::steady_clock::time_point last_turn);

  GroupCommit& commit_;
  const bool has_thread_;
  const std::function<Duration()> collect_for_;
  bool is_driven_ = false;

  // Used by the thread that is in a turn.
  std::vector<Request*> waiting_;
  std::vector<Request*> done_;

  std::mutex mutex_;  // guards the members below, and Request::is_done
  platform::Condition arrived_;
  std::condition_variable turned_;
  std::vector<Request*> arrivals_;
  Request tend_{.is_done = true};
  std::size_t returning_ = 0;  // the threads of the last turn that probably have another group to start or remove
  bool is_awaited_ = false;    // a thread waits for one of `arrivals_`
  std::optional<std::chrono::steady_clock::time_point> in_turn_since_;
  bool is_asleep_ = false;  // the thread waits for arrived_
  bool is_stopping_ = false;
};

}  // namespace libraft::storage::shared
