// Repair: takes the place of the core while the storage is damaged, so the node neither votes nor acknowledges
// anything. It serves what is intact, fetches the rest from its peers, and has the storage rebuilt. It also remains a
// witness: it vetoes a second bootstrap, and exposes rolled-back disks.
#pragma once

#include "protocol/metadata.hpp"
#include "protocol/recovery/log_announcer.hpp"
#include "protocol/recovery/repair_plan.hpp"
#include "protocol/recovery/repair_source.hpp"

#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace libraft::protocol {

/// Invariant: at most one SaveState, StorePart or RebuildStorage is open, and the last one is never answered.
class Repair {
 public:
  /// Saves the state machine as the new snapshot. on_state_saved() follows.
  struct SaveState {};
  /// Adds a part to the new snapshot. The first one begins it, and the last one verifies and finishes it.
  /// on_part_stored() follows.
  struct StorePart {
    rpc::SnapshotPart part;
    bool is_last = false;
  };
  /// The entries from `first` on leave the log, because they cannot be committed.
  struct Dropped {
    LogIndex first;
    std::string what;
  };
  /// This voter has not answered for long. It may have moved while this node had no core to learn it.
  struct Silent {
    NodeId voter;
  };
  /// Ends the repair; see Salvage::rebuild. The entries that are not in `fetched` come from the storage.
  struct RebuildStorage {
    LogId start;
    LogIndex last;
    std::map<LogIndex, Entry> fetched;
    bool has_new_snapshot = false;
    LogLoss loss;
    bool refutes_suspicion = false;  ///< no torn write can have destroyed a committed entry; see adopt_metadata()
  };
  using Action = std::variant<Message, Report, Mark, SupplyEntries, SupplySnapshot, CopyGivenUp, SaveState, StorePart,
                              Dropped, Silent, RebuildStorage>;

  struct Context {
    const NodeOptions& options;
    TimePoint now;
    std::vector<Action>& actions;  ///< in the order in which they are due
  };
  struct Self {
    Metadata metadata;
    MemberVersions versions;
    std::uint64_t random = 0;
    friend bool operator==(const Self&, const Self&) = default;
  };

  /// `applied` is the last entry that the state machine has applied.
  Repair(const NodeOptions& options, Self self, const Damage& damage, LogIndex applied);

  /// `can_save_state` says that SaveState would cover the applied entries.
  void start(const Context& context, bool can_save_state);
  void on_message(const Context& context, Message message);
  void on_time(const Context& context);
  [[nodiscard]] TimePoint next_deadline() const { return next_round_at_; }
  void on_state_saved(const Context& context, const SnapshotMeta& meta);
  /// After an error, the repair fetches a snapshot again later.
  void on_part_stored(const Context& context, std::error_code error);
  /// Sends the result of a SupplyEntries or SupplySnapshot.
  void on_supplied(const Context& context, const Routing& route, rpc::Body reply) const;
  /// Call it if the stored snapshot is no placeholder. A peer that chose one of those would never get a state.
  void offer_snapshot() { offers_snapshot_ = true; }
  /// See RaftNode::accept_loss.
  void accept_loss() { source_.accept_loss(); }

  [[nodiscard]] const RepairPlan& plan() const { return plan_; }
  /// The members that the repair asks.
  [[nodiscard]] const Configuration& peers(const NodeOptions& options) const;
  /// Returns those peers, and as further learners the former voters whose answers the plan may need.
  [[nodiscard]] Configuration sources(const NodeOptions& options) const;
  [[nodiscard]] LogAnnouncer announcer(const NodeOptions& options) const;
  /// A sentence for Status::repair.
  [[nodiscard]] std::string situation() const;

  friend bool operator==(const Repair&, const Repair&) = default;

 private:
  struct Transfer {
    NodeId from;
    rpc::SnapshotWanted wanted;          ///< the next part
    std::optional<std::size_t> storing;  ///< its size, while a StorePart is open
    TimePoint advanced_at;
    friend bool operator==(const Transfer&, const Transfer&) = default;
  };

  void advance(const Context& context);
  void ask(const Context& context);
  void end_round(const Context& context);
  void discount_rolled_back();
  void on_rpc(const Context& context, const rpc::Rpc& rpc);
  void serve(const Context& context, const Routing& route, const rpc::EntriesWanted& wanted);
  void take(const Context& context, const Routing& route, const rpc::EntriesOffer& offer);
  void take(const Context& context, const Routing& route, const rpc::SnapshotPart& part);
  void on_leader(const Context& context, const Routing& route, const AppendEntries& request);
  void ask_for_part(const Context& context);
  void rebuild(const Context& context, LogLoss loss);
  void request(const Context& context, NodeId peer, rpc::Body body) const;
  void reply(const Context& context, const Routing& route, rpc::Body body) const;
  [[nodiscard]] rpc::Handshake handshake_for(NodeId peer) const;
  [[nodiscard]] bool can_ask() const;
  [[nodiscard]] std::string missing_text() const;

  Self self_;
  RepairPlan plan_;
  RepairSource source_;
  std::string description_;  // of the damage
  bool is_busy_ = false;     // saving or rebuilding
  bool refutes_suspicion_ = false;
  bool offers_snapshot_ = false;

  std::uint64_t round_;
  TimePoint next_round_at_ = kNever;
  Duration pause_;
  RepairPlan::Answers answers_;                             // of this round
  std::map<NodeId, std::vector<rpc::Start>> starts_;        // from the handshakes of this round
  std::optional<std::pair<NodeId, SnapshotMeta>> offered_;  // the newest useful snapshot of this round
  unsigned minority_rounds_ = 0;                            // in a row
  std::optional<Transfer> transfer_;
  TimePoint transfer_retry_at_;
  TimePoint warn_at_ = kNever;
};

}  // namespace libraft::protocol
