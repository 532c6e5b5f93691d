// RepairSource: tells a peer under repair what this node holds (Alagappan et al., FAST 2018, §3.4).
#pragma once

#include "core/log_terms.hpp"
#include "protocol/context.hpp"

#include <map>
#include <optional>
#include <vector>

namespace libraft::protocol {

/// Returns the reply after the entries were read.
[[nodiscard]] rpc::EntriesOffer offer_after(const SupplyEntries& supply, Result<std::vector<Entry>> entries);

class RepairSource {
 public:
  /// What a node knows about its own data when a request arrives.
  struct Stock {
    core::LogTerms terms;
    LogIndex durable;  ///< later entries cannot be read yet
    LogLoss loss;
    Term term;
    bool leads = false;
    std::optional<SnapshotMeta> snapshot;
    bool offers_snapshot = true;  ///< if not, `snapshot` only shows which entries are committed
  };

  /// Takes the requests EntriesWanted and SnapshotWanted of this cluster. Returns false for other kinds.
  static bool on_rpc(const Context& context, const rpc::Rpc& rpc);
  void on_found(const Context& context, const FindSnapshot& found);
  /// Sends the result of a SupplyEntries or SupplySnapshot.
  static void on_supplied(const Context& context, const Routing& route, rpc::Body reply);
  /// Ends the patience with the next request for an entry that a torn write may have destroyed.
  void accept_loss() { is_loss_accepted_ = true; }

  // A node under repair has no core, and calls these two itself, in this order.

  /// Counts how long `peer` has asked for an entry that a torn write may have destroyed here. Returns true once, when
  /// that reaches CoreOptions::torn_write_patience.
  [[nodiscard]] bool loses_patience(const CoreOptions& options, TimePoint now, NodeId peer,
                                    const rpc::EntriesWanted& wanted, const Stock& stock);
  [[nodiscard]] SupplyEntries supply(const CoreOptions& options, const Routing& route, const rpc::EntriesWanted& wanted,
                                     Stock stock) const;

  friend bool operator==(const RepairSource&, const RepairSource&) = default;

 private:
  struct Search {
    LogId entry;
    TimePoint asked_at;
    Duration length{};
    friend bool operator==(const Search&, const Search&) = default;
  };

  std::map<NodeId, Search> searches_;
  bool is_patient_ = true;
  bool is_loss_accepted_ = false;
};

}  // namespace libraft::protocol
