// RepairDriver: carries out the actions of a protocol::Repair. It takes the place of the Driver while the storage is
// damaged.
#pragma once

#include "base/digest.hpp"
#include "node/lanes/errands.hpp"
#include "node/reporter.hpp"
#include "node/sender.hpp"
#include "node/snapshot/supplier.hpp"
#include "node/state/saved_state.hpp"
#include "protocol/addresses.hpp"
#include "protocol/recovery/repair.hpp"

#include <memory>
#include <string>
#include <vector>

namespace libraft::node {

/// Protocol lane only.
class RepairDriver {
 public:
  struct Host {
    /// The storage is rebuilt, and must be opened again. The repair is closed.
    virtual void on_repaired() = 0;
    /// The repair is closed. After errc::no_space, the storage can be opened again for another one.
    virtual void on_repair_failed(Failure failure) = 0;
    /// The situation or the deadline may have changed.
    virtual void on_repair_step() = 0;

   protected:
    ~Host() = default;
  };
  struct Parts {
    Salvage& salvage;
    Storage& storage;  ///< only for its error_detail()
    Transport& transport;
    Runtime& runtime;
    Reporter& reporter;
    Host& host;
    HeldState* held;               ///< null if the state machine is not started yet
    BudgetLink* budget = nullptr;  ///< null outside a host
  };

  RepairDriver(const base::NodeSettings& options, const Identity& identity, protocol::Repair::Self self,
               const Parts& parts);

  /// Call it when the transport runs.
  void start();
  void receive(const Message& message);
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const { return stop_.requested() ? kNever : repair_.next_deadline(); }
  /// Call it when the BudgetLink reports a change.
  void on_permits_changed() { supplier_.resume(); }
  void accept_loss() { repair_.accept_loss(); }
  [[nodiscard]] PermitsHeld permits_held() const { return {.transfers = supplier_.sending()}; }

  [[nodiscard]] const protocol::Repair& repair() const { return repair_; }
  /// True if the storage is rebuilt with RebuildStorage::refutes_suspicion.
  [[nodiscard]] bool is_suspicion_refuted() const { return is_suspicion_refuted_; }

  /// True while the repair goes on, but has found no space for the snapshot of a peer.
  [[nodiscard]] bool lacks_space() const { return lacks_space_ && !stop_.requested(); }

  /// Starts nothing more and sends nothing more.
  void close();
  /// Releases everything that belongs to the storage. Call it on the storage lane, after close().
  void release() noexcept;

 private:
  using Repair = protocol::Repair;

  /// Calls a function of the repair with a context and `arguments`, and carries out its actions.
  template <class Function, class... Arguments>
  void step(Function function, const Arguments&... arguments);
  void follow_sources();
  void carry_out(Repair::Action& action);
  void save_state();
  void store(const Repair::StorePart& action);
  void rebuild(Repair::RebuildStorage contents);
  void fail(std::error_code error, const std::string& what);

  const NodeOptions& options_;
  const Parts parts_;
  protocol::Addresses addresses_;
  Repair repair_;
  std::optional<Configuration> sources_;  // that the transport has
  Sender sender_;
  Errands errands_;
  Supplier supplier_;
  StopFlag stop_;
  bool is_suspicion_refuted_ = false;
  bool lacks_space_ = false;

  // Used by the storage lane.
  std::unique_ptr<SnapshotWriter> writer_;  // of the new snapshot
  base::Digest digest_;                     // of the parts that it has got from a peer
  std::string detail_;                      // of the last error
};

}  // namespace libraft::node
