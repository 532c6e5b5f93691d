// Handshake: detects a rolled-back disk or split brain, and keeps the metadata of the node.
//
// Raft assumes that no node forgets what it has stored (§3.8). These exchanges find the nodes that have:
// - A node that could bootstrap a cluster probes its peers, to learn whether it exists, and who is missing.
// - Nodes exchange handshakes when they start and with each vote. A leader also sends one to silent members.
// - A node whose founding is not committed falls silent toward a leader of another cluster, to get that handshake.
// - A recovered cluster answers the handshake of a replica of its parent, which stops that one.
// - The handshake of any other cluster is judged by the rule in core/strangers.hpp.
// - After a restart, a node follows a member, or exchanges a vote with it, only once that one has seen this start.
#pragma once

#include "protocol/context.hpp"
#include "protocol/input.hpp"
#include "protocol/metadata.hpp"
#include "protocol/recovery/restore_check.hpp"

#include <optional>
#include <set>

namespace libraft::protocol {

/// How much a node decides about other clusters itself.
enum class Judging : std::uint8_t {
  all,
  proofs,  ///< the placement heeds the signs, for all groups of the host
  none,    ///< for the placement group
};

/// Invariant: each change of the metadata leaves as a StoreMetadata in the same call.
class Handshake {
 public:
  Handshake(const CoreOptions& options, const CoreStart& start, Metadata stored, Judging judging = Judging::all);

  /// Takes every RPC, before the message that it came with. Returns false after a Revelation: nothing may see that
  /// message, or any later one.
  [[nodiscard]] bool on_rpc(const Context& context, const rpc::Rpc& rpc);
  /// Returns false if the message must count as lost.
  [[nodiscard]] bool on_message(const Context& context, const Message& message);
  /// Takes a message after on_rpc() has taken its attached handshake. Returns false if it must count as lost.
  [[nodiscard]] bool on_vote(const Context& context, const Message& message) const;
  /// Takes a message that the core has found to be from another cluster.
  void on_refused(const Context& context, const Message& message);
  void on_step(const Context& context, const Event& event, const CoreStatus& before);
  void on_time(const Context& context);
  [[nodiscard]] TimePoint next_deadline() const { return next_round_at_; }
  /// A quiescent node asks nobody. So it stays awake until it has asked new members once.
  [[nodiscard]] bool is_idle() const { return !has_new_members_; }
  /// Adds a handshake to a vote, a request for one or a ProbeReply, so that the receiver has it before it acts.
  void attach(const Context& context, Message& message) const;

  /// Returns true if all other voters have answered since the start.
  [[nodiscard]] bool have_all_answered(const Context& context) const;
  /// Returns the voters for which a bootstrap waits, as far as this node has seen. The core decides by votes alone.
  [[nodiscard]] std::vector<NodeId> missing_first_voters(const CoreStatus& status, const Configuration& members,
                                                         NodeId self) const;
  /// Asks the sender of a request at once if it has not answered, because it has probably started after this node.
  void ask_latecomer(const Context& context, NodeId peer);
  void allow(AllowedHistory history) { allowed_ = history; }
  /// See base::Limits::commit_store_delay.
  void store_commit_after(Duration delay) { commit_store_delay_ = delay; }
  /// See Metadata::plain_snapshot. Ignores zero.
  void set_plain_snapshot(const Context& context, std::uint64_t digest);
  /// See Metadata::address.
  void set_address(const Context& context, std::uint64_t digest) {
    if (std::exchange(metadata_.address, digest) != digest) store(context);
  }
  [[nodiscard]] const Metadata& metadata() const { return metadata_; }
  /// The members that have seen this start, and know of none that the disk lacks.
  [[nodiscard]] const std::set<NodeId>& witnesses() const { return witnesses_; }

  friend bool operator==(const Handshake&, const Handshake&) = default;

 private:
  /// Takes the handshake of another cluster. Returns true if this node must leave its own.
  [[nodiscard]] bool meet(const Context& context, const rpc::Rpc& rpc, const rpc::Handshake& handshake) const;
  /// See AllowedHistory. `message` is from a leader.
  [[nodiscard]] bool is_allowed(const Context& context, const Message& message) const;
  /// Returns true if only a refusal of the core has shown that the sender belongs to another cluster.
  [[nodiscard]] bool was_refused(const Context& context, const Routing& route) const;
  [[nodiscard]] bool has_answered(NodeId peer) const { return probed_.contains(peer) || replied_.contains(peer); }
  [[nodiscard]] rpc::Handshake handshake_for(const Context& context, NodeId peer) const;
  /// Asks the members that have not answered yet. Returns false if there are none.
  bool ask_round(const Context& context) const;
  void end_suspicion(const Context& context);
  void follow_members(const Context& context);
  void follow_commit(const Context& context, const CoreStatus& before);
  void store(const Context& context) const;

  Metadata metadata_;
  Judging judging_;
  bool bootstraps_with_majority_;
  AllowedHistory allowed_;
  std::optional<LogIndex> caught_up_at_;  // the end of the log when the core stopped suspecting a loss
  bool has_new_members_ = false;
  LogId members_at_;
  Incarnation refused_founder_;  // of a leader whose handshake this node waits for, or zero
  Term refused_term_;            // of that leader
  Incarnation led_stranger_;     // the founder of the last other cluster whose leader has sent entries or a heartbeat
  std::set<NodeId> probed_;      // have answered a probe
  std::set<NodeId> empty_;       // of these, those that have neither refused a bootstrap nor gone since
  std::set<NodeId> replied_;     // have answered another RPC
  std::set<NodeId> witnesses_;
  std::set<NodeId> latecomers_;  // each is asked once, so that two nodes do not ask each other for ever
  TimePoint next_round_at_;
  Duration pause_;
  TimePoint ask_silent_at_;
  Duration commit_store_delay_ = Duration::max();
  TimePoint store_commit_at_ = kNever;  // wakes nobody: the next step after it stores
};

}  // namespace libraft::protocol
