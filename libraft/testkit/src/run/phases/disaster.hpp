// Disaster: copies all disks at one moment of the faults, as a power failure would leave them. At the end of the run,
// it prepares the first node of a new cluster from a backup or from one of these disks, and lets a Successor run.
//
//   iK3  restore_backup and recover_cluster succeed on intact data; a survivor keeps the committed entries that it had
#pragma once

#include "checks/ledger.hpp"
#include "run/cluster.hpp"
#include "run/faults/fault_limits.hpp"
#include "run/workloads/backups.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

namespace libraft::testkit {

/// The disks of a node.
struct NodeImage {
  DiskImage storage;
  std::optional<DiskImage> state = {};  ///< of a durable state machine
};

/// The first node of a new cluster, and what it has inherited.
struct Founding {
  Fault fault = Fault::restore;
  NodeId node;
  NodeImage image;
  LogIndex committed = {};  ///< it has the committed entries of the old cluster up to here
  /// The commands behind them, which the old cluster has never committed.
  std::map<LogIndex, LogHistory::Made> uncommitted = {};
  std::set<std::uint64_t> requests = {};  ///< the Made::request of the executions up to `committed`
  ClusterId cluster = {};
  LogId highest = {};  ///< the highest index and the highest term of all earlier clusters
};

struct SuccessorTimes {
  Duration timeout;   ///< the longest election timeout
  Duration transfer;  ///< the time that a node may need to catch up
};

/// How a new cluster has ended.
struct Succession {
  std::optional<BrokenRule> broken;
  LogId highest;  ///< like Founding::highest, for the next cluster
  TimePoint end;
  std::uint64_t trace_hash = 0;
};

class Disaster : private Part {
 public:
  /// `cluster` is the old one.
  Disaster(Cluster& cluster, const Ledger& ledger, const Backups& backups);

  /// Returns when to call strike(), or nullopt if the run has no disaster.
  [[nodiscard]] std::optional<TimePoint> due() const { return due_; }
  /// Changes nothing in the cluster.
  void strike(const FaultLimits& limits);
  /// Runs the new cluster from now on. `watcher` may be null.
  void run(SuccessorTimes times, Watcher* watcher);

  /// How often Fault::restore and Fault::recover have struck.
  [[nodiscard]] const std::map<Fault, std::uint64_t>& strikes() const { return strikes_; }
  /// Of the new clusters; zero if there was none.
  [[nodiscard]] std::uint64_t trace_hash() const { return trace_hash_; }

 private:
  /// What the checks knew about a disk at the time of the copy.
  struct Known {
    bool is_sound = false;
    LogIndex committed;  ///< it had the committed entries up to here
  };
  /// What the administrator states, and the wall clock.
  struct Order {
    ClusterId cluster;
    std::chrono::system_clock::time_point now;
  };

  [[nodiscard]] std::optional<Founding> restore(const Backups::Saved& backup, const Order& order);
  /// Returns nullopt if the node is of no use, or after a violation.
  [[nodiscard]] std::optional<Founding> recover(NodeId id, const Order& order);
  /// Splits the log of the survivor into the committed entries and the others. `files` has the recovered storage.
  void describe_log(LogId last, FileSystem& files, Founding& founding);
  /// Runs the new cluster from the time `now` on; see successor.cpp.
  [[nodiscard]] Succession succeed(const Founding& founding, SuccessorTimes times, TimePoint now, Watcher* watcher);
  /// Returns what a power failure leaves of the disk.
  [[nodiscard]] DiskImage crashed(const DiskImage& image);

  const Ledger& ledger_;
  const Backups& backups_;
  Random random_ = stream(settings_.seed, Purpose::disaster);
  std::optional<TimePoint> due_;
  std::map<NodeId, NodeImage> images_;
  std::map<NodeId, Known> known_;
  std::map<Fault, std::uint64_t> strikes_;
  std::uint64_t trace_hash_ = 0;
};

}  // namespace libraft::testkit
