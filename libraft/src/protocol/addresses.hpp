// Addresses: decides at which address this node looks for each member, and which addresses the cluster stores.
//
// A member has a stored address, which is that of the configuration, and may have a given one, from the options of this
// node. If the two differ, the AddressHistory decides (addresses.cpp):
//
//     unmoved      the given address, always: a proxy that is down must not be bypassed
//     moved        the stored address, and the given one in turns if the member does not answer
//     not listed   the given address, and the stored one in turns if the member does not answer
//
// Under a placement, no member counts as unmoved, because its host may have moved before the group had it. The
// address of a host that has moved also becomes the given one, because a group without a leader cannot store it.
//
// A node whose own address has changed may be a copy, and the stored addresses those of the original. So it calls
// nobody at a stored address, until the cluster has stored its new one or an unmoved member has called it. The stored
// addresses of a copy change all at once, so none of the old ones is left then (decision 70).
//
// A leader changes stored addresses in two ways (address_changes.cpp):
// - A trial comes before a requested change. A stored address holds at once, so a wrong one would leave no majority
//   that could correct it. A leader cannot try its own address. If the majority depends on that, it hands over.
// - A poll finds out that the cluster runs at other addresses now. They may differ between nodes, as with NAT or
//   proxies. So an address is stored only if the member has it in its options, and each node that lists it agrees.
#pragma once

#include "protocol/context.hpp"
#include "protocol/input.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::protocol {

/// Returns the Metadata::address for these options; zero if they have no address for this node.
[[nodiscard]] std::uint64_t own_address_digest(const NodeOptions& options);

/// Invariant: each ChangeWanted gets one ChangeJudged.
class Addresses {
 public:
  /// `accepted` is the stored Metadata::address.
  Addresses(const NodeOptions& options, std::uint64_t accepted);

  /// Takes the configuration that is in force from now on.
  void update(Configuration stored, AddressHistory history);
  /// Changes to the other address of a member that does not answer. Returns it, or nullopt if there is no other one.
  std::optional<std::string> try_other(NodeId id);

  /// Takes a request of this cluster. Returns true if it has ended has_moved().
  bool on_called(NodeId caller);
  /// Takes the committed configuration, and returns the Metadata::address to store.
  [[nodiscard]] std::uint64_t on_committed(const Configuration& committed);

  /// Returns true while this node may be a copy.
  [[nodiscard]] bool has_moved() const { return has_moved_; }
  /// Returns Status::address_mismatch.
  [[nodiscard]] std::string mismatch() const;
  /// Returns in_use() without the members that this node has no address for.
  [[nodiscard]] Configuration peers() const;
  /// The members with the addresses in use.
  [[nodiscard]] const Configuration& in_use() const { return in_use_; }
  /// Returns Status::moved.
  [[nodiscard]] const std::vector<Peer>& given_in_use() const { return given_in_use_; }
  /// Returns the members that the options list, each with the address in use. This node has its given address.
  [[nodiscard]] std::vector<Peer> listed() const;

  void take(const Context& context, const PeerLost& lost);
  void take(const Context& context, const AddressGiven& given);
  void take(const Context& context, ChangeWanted&& change);
  void on_rpc(const Context& context, const rpc::Rpc& rpc);
  /// Takes a ProbeReply that has come directly.
  void on_probed(const Context& context, NodeId peer);
  void on_time(const Context& context);
  /// A poll goes with the heartbeats, so only a trial has a deadline.
  [[nodiscard]] TimePoint next_deadline() const { return std::min(trial_.probe_at, trial_.ends_at); }
  [[nodiscard]] bool is_idle() const { return trial_.ends_at == kNever; }
  /// Returns false while the member has two addresses that may be right.
  [[nodiscard]] bool is_certain(NodeId id) const;

 private:
  struct Trial {
    std::vector<Peer> addresses;  ///< in use until `ends_at`, whatever the others are
    std::optional<ChangeWanted> change;
    std::vector<Peer> unproven;  ///< the voters that have not answered a probe
    TimePoint probe_at = kNever;
    TimePoint ends_at = kNever;
  };
  struct Poll {
    std::map<NodeId, std::vector<Peer>> answers;  ///< of this round
    TimePoint next_round_at;
    Duration pause{};
  };

  /// Returns the member from the options if its address differs from the stored one, and otherwise null.
  [[nodiscard]] const Peer* find_other(const Peer& stored) const;
  /// Returns false if this node tries two addresses of the member in turns.
  [[nodiscard]] bool has_one_address(const Peer& stored) const;
  /// Returns true while a new member passes through older configurations, which may be from before a move.
  [[nodiscard]] bool precedes_this_node() const {
    return own_ != 0 && is_newcomer_ && stored_.founder != Incarnation{};
  }
  [[nodiscard]] bool has_own_address(const Configuration& members) const;
  /// Returns true if the options list other members, and each at another address than the stored one.
  [[nodiscard]] bool lists_only_new_addresses() const;
  void choose();

  /// Returns true if `goal` would leave a stored address to a node that does not know that it may be the original's.
  [[nodiscard]] bool spreads_old_address(const Membership& goal) const;
  void refuse_after_move(const Context& context, const ChangeWanted& change) const;
  /// Returns true if `goal` gives this node an address that it has neither in the cluster nor in its options.
  [[nodiscard]] bool moves_self(const Membership& goal) const;
  /// Returns true if a quorum answers without the unproven voters.
  [[nodiscard]] bool has_proven_majority(const Context& context) const;
  void end_trial(const Context& context);

  /// Returns the members whose stored address is not the one that this node uses. Empty if no poll may run.
  [[nodiscard]] std::vector<Peer> candidates(const Context& context) const;
  void advance_poll(const Context& context);
  [[nodiscard]] bool is_agreed(const Context& context, const Peer& candidate) const;
  /// Adds the members that `agreed` lacks, because a copy must keep no stored address. Returns false if one remains.
  [[nodiscard]] bool complete_move(std::vector<Peer>& agreed) const;
  void conclude_poll(const Context& context);

  NodeId self_;
  Configuration given_;
  std::uint64_t own_;       // the digest of the address of this node in `given_`, or zero
  std::uint64_t accepted_;  // see Metadata::address
  Configuration stored_;
  AddressHistory history_;
  std::map<NodeId, std::string> second_choice_;  // members at their second address, while they have this stored one
  Configuration in_use_;
  std::vector<Peer> given_in_use_;
  Trial trial_;
  std::optional<Poll> poll_;
  bool is_placed_ = false;
  bool has_moved_ = false;
  bool is_newcomer_ = false;  // it has started without a log, and no configuration has listed it since
  bool has_warned_ = false;
};

}  // namespace libraft::protocol
