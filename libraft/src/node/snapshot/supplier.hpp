// Supplier: reads entries and snapshots for peers that repair their storage.
#pragma once

#include "base/limits.hpp"
#include "node/lanes/errands.hpp"
#include "node/snapshot/transfer_permits.hpp"
#include "node/state/outgoing_snapshot.hpp"
#include "protocol/recovery/actions.hpp"

#include <libraft/options.hpp>
#include <libraft/storage.hpp>

#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace libraft::node {

/// Protocol lane only.
class Supplier {
 public:
  /// The first two functions run on the lane of the errands.
  struct Parts {
    std::function<Result<std::vector<Entry>>(LogIndex first, LogIndex last, std::size_t bytes_max)> read;
    std::function<Result<std::shared_ptr<SnapshotReader>>()> open_snapshot;
    std::function<void(const Routing& request, const rpc::Body& reply)> answer;
    /// Stored data turned out to be damaged; `what` names them.
    std::function<void(const char* what)> on_damage;
    BudgetLink* budget = nullptr;  ///< null outside a host
  };

  Supplier(const base::NodeSettings& options, Errands& errands, Parts parts)
      : options_(options), errands_(errands), parts_(std::move(parts)), permits_(parts_.budget, options.core) {}

  void serve(const protocol::SupplyEntries& supply);
  void serve(const Routing& route, const rpc::SnapshotWanted& wanted);
  /// Closes a snapshot that no peer has asked for lately.
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const { return permits_.next_deadline(); }
  /// Serves the peers that have got a permit. Call it when the BudgetLink reports a change.
  void resume();
  /// Gives all permits up. Call it when no further request will come.
  void release_permits() { permits_.clear(); }
  /// Returns the number of permits that are in use.
  [[nodiscard]] std::size_t sending() const { return permits_.sending(); }
  /// Closes the snapshot. Call it when the errands are closed and their lane is idle.
  void release() noexcept { snapshot_.reset(); }

 private:
  [[nodiscard]] bool is_busy() const;
  [[nodiscard]] Result<rpc::SnapshotPart> read_part(rpc::SnapshotWanted wanted);

  const base::NodeSettings& options_;
  Errands& errands_;
  const Parts parts_;
  RepairPermits permits_;
  bool was_asked_ = false;       // for a snapshot, since the last on_time()
  TimePoint close_at_ = kNever;  // the snapshot

  std::optional<OutgoingSnapshot> snapshot_;  // used by the lane; stays valid if a newer one is published
};

}  // namespace libraft::node
