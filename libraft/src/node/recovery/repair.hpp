// Repair: takes the place of the Driver while the storage is damaged. The node then has no core, so it neither votes
// nor acknowledges anything. It serves what is intact, fetches the rest from its peers, and rebuilds the storage.
// It also remains a witness: it vetoes a second founding, and exposes old copies.
#pragma once

#include "base/digest.hpp"
#include "node/address_book.hpp"
#include "node/errands.hpp"
#include "node/memo.hpp"
#include "node/notes.hpp"
#include "node/recovery/log_announcer.hpp"
#include "node/repair_plan.hpp"
#include "node/reporter.hpp"
#include "node/sender.hpp"
#include "node/snapshot/supplier.hpp"
#include "node/state/saved_state.hpp"

#include <libraft/options.hpp>
#include <libraft/salvage.hpp>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::node {

/// Protocol lane only. Invariant: at most one of saving, fetching a snapshot and rebuilding is in progress, and the
/// plan does not change during a rebuild.
class Repair {
 public:
  struct Host {
    /// The storage is rebuilt, and must be opened again. The repair is closed.
    virtual void on_repaired() = 0;
    /// The repair is closed.
    virtual void on_repair_failed(Failure failure) = 0;
    /// situation() or the deadline may have changed.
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
  struct Self {
    Identity identity;
    Memo memo;
    MemberVersions versions;
    std::uint64_t random = 0;
  };

  Repair(const NodeOptions& options, const Self& self, const Parts& parts);

  /// Call it when the transport runs.
  void start();
  void receive(const Message& message);
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const { return next_round_at_; }
  /// Call it when the BudgetLink reports a change.
  void on_places_changed() { supplier_.resume(); }
  [[nodiscard]] PlacesUsed places_used() const { return {.transfers = supplier_.sending()}; }

  [[nodiscard]] const RepairPlan& plan() const { return plan_; }
  [[nodiscard]] LogAnnouncer::Log log() const;
  /// True if the repair has shown that no torn write can have destroyed a committed entry.
  [[nodiscard]] bool is_suspicion_refuted() const { return is_suspicion_refuted_; }
  /// A sentence for Status::repair.
  [[nodiscard]] std::string situation() const;

  /// Starts nothing more and sends nothing more.
  void close();
  /// Releases everything that belongs to the storage. Call it on the storage lane, after close().
  void release() noexcept;

 private:
  struct Transfer {
    NodeId from;
    SnapshotWanted wanted;  ///< the next part
    base::Digest digest;
    bool is_storing = false;
    TimePoint advanced_at;
  };

  void examine_snapshot();
  void advance();
  void save_own_state();
  void ask();
  void end_round(TimePoint now);
  void discount_old_copies();
  [[nodiscard]] Greeting greeting_for(NodeId peer) const;
  void take(const Routing& route, const EntriesOffer& offer);
  void on_leader(const Routing& route, const AppendEntries& request);
  void begin_transfer(NodeId from, const SnapshotMeta& meta);
  void take(const Routing& route, const SnapshotPart& part);
  [[nodiscard]] std::error_code store(const SnapshotPart& part, bool is_last);
  void on_stored(std::error_code error, std::size_t bytes, bool is_last);
  void rebuild(LogLoss loss);
  void on_rebuilt(std::error_code error);
  void fail(std::error_code error, const std::string& what);
  void send(Outgoing outgoing);
  [[nodiscard]] Stock stock() const;
  [[nodiscard]] bool has_notes() const;
  [[nodiscard]] bool can_ask() const;
  [[nodiscard]] const Configuration& peers() const;
  [[nodiscard]] Incarnation founder_of_log() const;
  [[nodiscard]] std::string missing_text() const;

  const NodeOptions& options_;
  const Self self_;
  const Parts parts_;
  RepairPlan plan_;
  AddressBook addresses_;
  Sender sender_;
  Errands errands_;
  Supplier supplier_;
  StopFlag stop_;
  bool is_busy_ = false;  // saving, rebuilding or closed
  bool is_suspicion_refuted_ = false;
  bool offers_snapshot_ = false;  // that of the storage; see examine_snapshot()

  std::uint64_t round_;
  TimePoint next_round_at_ = kNever;
  Duration pause_;
  RepairPlan::Answers answers_;                             // of this round
  std::map<NodeId, std::vector<Start>> starts_;             // of the peers that have greeted in this round
  std::optional<std::pair<NodeId, SnapshotMeta>> offered_;  // the newest useful snapshot of this round
  unsigned minority_rounds_ = 0;                            // in a row
  std::optional<Transfer> transfer_;
  TimePoint transfer_retry_at_;
  TimePoint warn_at_ = kNever;

  // Used by the storage lane.
  std::unique_ptr<SnapshotWriter> writer_;  // finished if plan_.snapshot() is not that of the storage
  std::string detail_;                      // of the last error
};

}  // namespace libraft::node
