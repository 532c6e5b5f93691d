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
// A leader changes stored addresses in two ways (address_changes.cpp):
// - A trial comes before a requested change. A stored address holds at once, so a wrong one would leave no majority
//   that could correct it. A leader cannot try its own address. If the majority depends on that, it hands over.
// - A poll finds out that the cluster runs at other addresses now. They may differ between nodes, as with NAT or
//   proxies. So an address is stored only if the member has it in its options, and each node that lists it agrees.
#pragma once

#include "protocol/context.hpp"
#include "protocol/input.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::protocol {

/// Invariant: each ChangeWanted gets one ChangeJudged.
class Addresses {
 public:
  Addresses(NodeId self, Configuration given) : self_(self), given_(std::move(given)) {}

  /// Takes the configuration that is in force from now on.
  void update(Configuration stored, AddressHistory history);
  /// Changes to the other address of a member that does not answer. Returns it, or nullopt if there is no other one.
  std::optional<std::string> try_other(NodeId id);

  /// The members with the addresses in use.
  [[nodiscard]] const Configuration& in_use() const { return in_use_; }
  /// The members whose given address is in use instead of the stored one.
  [[nodiscard]] const std::vector<Peer>& given_in_use() const { return given_in_use_; }
  /// Returns the members that the options list, each with the address in use. This node has its given address.
  [[nodiscard]] std::vector<Peer> listed() const;

  void take(const Context& context, const PeerLost& lost);
  void take(const Context& context, const AddressGiven& given);
  void take(const Context& context, ChangeWanted&& change);
  void on_rpc(const Context& context, const rpc::Rpc& rpc);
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
  void choose();

  /// Returns true if `goal` gives this node an address that it has neither in the cluster nor in its options.
  [[nodiscard]] bool moves_self(const Membership& goal) const;
  void on_probed(const Context& context, NodeId peer);
  /// Returns true if a quorum answers without the unproven voters.
  [[nodiscard]] bool has_proven_majority(const Context& context) const;
  void end_trial(const Context& context);

  /// Returns the members whose stored address is not the one that this node uses. Empty if no poll may run.
  [[nodiscard]] std::vector<Peer> candidates(const Context& context) const;
  void advance_poll(const Context& context);
  [[nodiscard]] bool is_agreed(const Context& context, const Peer& candidate) const;
  void conclude_poll(const Context& context);

  NodeId self_;
  Configuration given_;
  Configuration stored_;
  AddressHistory history_;
  std::map<NodeId, std::string> second_choice_;  // members at their second address, while they have this stored one
  Configuration in_use_;
  std::vector<Peer> given_in_use_;
  Trial trial_;
  std::optional<Poll> poll_;
  bool is_placed_ = false;
};

}  // namespace libraft::protocol
