// Backups: asks the nodes for backups during the faults, and reads them slowly while the cluster goes on.
//
//   iK1  a backup ends with a committed entry, and holds every write that was acknowledged before it began
//   iK2  a backup can be read and verified unless its disk has had a fault; a healed cluster makes one
//
// It also records the writes of the cluster, with which Successor compares a restored or recovered one.
#pragma once

#include "checks/ledger.hpp"
#include "run/caretaker.hpp"
#include "run/cluster.hpp"
#include "run/plan.hpp"
#include "simulation/node_access.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace libraft::testkit {

class Backups final : public Watcher, private Part {
 public:
  /// A backup that was read to its end.
  struct Saved {
    LogId last;
    std::string bytes;
  };
  /// A request of a named client, and its first result.
  struct Acknowledged {
    Operation operation;
    Applied applied;
  };

  Backups(Cluster& cluster, Caretaker& caretaker, const Ledger& ledger)
      : Part(cluster), caretaker_(caretaker), ledger_(ledger) {}

  /// Schedules the events of Fault::backup.
  void begin(const Plan& plan);
  /// Does nothing unless the node runs. The reader pauses for `pause` after each block.
  void request(NodeId at, Duration timeout, Duration pause, std::uint64_t draw);

  [[nodiscard]] std::uint64_t requests() const { return requests_; }
  [[nodiscard]] const std::vector<Saved>& saved() const { return saved_; }
  [[nodiscard]] const Executions& executions() const { return executions_; }
  [[nodiscard]] const std::vector<Acknowledged>& acknowledged() const { return acknowledged_; }

  // Watcher.
  void on_batch(NodeId, const ApplyBatch& batch) override;
  void on_ended(const Operation& operation, const Outcome& outcome) override;
  void on_damaged(NodeId id) override { damaged_.insert(id); }
  void on_folder_deleted(NodeId id) override { damaged_.insert(id); }

 private:
  struct Reading {
    NodeId at;
    LogIndex floor;  ///< the newest write that was acknowledged before the request
    Duration pause{};
    Random random;
    OpenBackup backup = {};
    std::string bytes = {};
  };

  void read_block(const std::shared_ptr<Reading>& reading);
  void judge(Reading& reading);
  [[nodiscard]] bool may_fail_to_read(NodeId id);

  Caretaker& caretaker_;
  const Ledger& ledger_;
  std::uint64_t requests_ = 0;
  LogIndex floor_;
  std::set<NodeId> damaged_;
  std::vector<Saved> saved_;
  Executions executions_;
  std::vector<Acknowledged> acknowledged_;
};

}  // namespace libraft::testkit
