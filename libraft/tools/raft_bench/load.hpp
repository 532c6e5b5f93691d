// Load: clients that write to nodes, and read from them.
#pragma once

#include "settings.hpp"

#include <libraft/group_host.hpp>
#include <libraft/raft_node.hpp>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <vector>

namespace libraft::bench {

struct Latencies {
  double operations = 0;  ///< how many were complete in the measured time
  double seconds = 0;     ///< how long it was
  double p50_us = 0;
  double p99_us = 0;
  double p999_us = 0;
};

/// Keeps a fixed number of operations in flight, or begins a fixed number each second. In the second case, an operation
/// counts from the time when it was due, so that a pause of the cluster counts for all that it delays.
class Load {
 public:
  Load(RaftNode& node, const Settings& settings) : Load(std::vector{&node}, settings) {}
  /// Divides the operations among `nodes`.
  Load(std::vector<RaftNode*> nodes, const Settings& settings);
  /// Lets `host` route each command to a random group.
  Load(GroupHost& host, const Settings& settings);

  /// Measures for the time in the settings, after a warm-up. Calls `mark` at the beginning and at the end of that time.
  /// Throws std::system_error if an operation fails.
  Latencies measure(const std::function<void()>& mark);
  /// Runs without measuring until `is_done` returns true. Throws std::system_error if an operation fails.
  void run_until(const std::function<bool()>& is_done);

 private:
  using Clock = std::chrono::steady_clock;

  void start();
  /// Returns null if the host routes the operations.
  [[nodiscard]] RaftNode* node_at(std::uint64_t number) const;
  void begin(RaftNode* node, Clock::time_point due);
  void propose(RaftNode* node, Clock::time_point due);
  void complete(RaftNode* node, Clock::time_point due, std::error_code error);
  /// Counts an operation that has ended at `now`. Returns true if another one takes its place.
  [[nodiscard]] bool count(Clock::time_point due, Clock::time_point now, std::error_code error);
  void submit_in_coroutines(RaftNode& node);
  void submit_with_futures(RaftNode& node);
  void submit_blocking(RaftNode& node);
  void pace(double rate);
  void follow_feed(RaftNode& node);
  void read_feed(RaftNode& node, LogIndex from);
  void stop();
  [[nodiscard]] Latencies result(double seconds);

  const std::vector<RaftNode*> nodes_;
  GroupHost* host_ = nullptr;
  const Settings& settings_;
  const Bytes command_;
  const bool submits_;
  std::optional<OrderedClient> ordered_;
  std::thread pacer_;  // with a rate
  std::thread feed_reader_;
  std::atomic<std::uint64_t> begun_ = 0;
  std::atomic<std::uint64_t> refusals_{0};
  std::atomic<std::uint64_t> readers_overtaken_{0};
  std::atomic<bool> is_stopping_ = false;

  std::mutex mutex_;
  std::condition_variable idle_;
  // Guarded by mutex_:
  Clock::time_point measured_since_ = Clock::time_point::max();
  Clock::time_point measured_until_ = Clock::time_point::max();
  std::uint64_t completed_ = 0;  // in the measured time
  std::uint64_t in_flight_ = 0;  // operations and readers
  std::error_code error_;
  std::vector<float> latencies_us_;    // of the operations that were due in the measured time
  std::vector<std::jthread> callers_;  // unless the form is that of callbacks; last, because they use the rest
};

}  // namespace libraft::bench
