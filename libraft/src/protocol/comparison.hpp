// Comparison: lets the members take checkpoints of their replicas at the same log index, and acts on the differences.
//
// The leader picks the last entry of its log. No member can have applied a later one, so each can still stop there.
// The leader polls the members for their checkpoints, judges them, and sends its findings with the next round. Nothing
// is written to the log, and a lost message only delays the result. docs/decisions/0027 gives the reasons.
#pragma once

#include "protocol/context.hpp"
#include "protocol/findings.hpp"
#include "protocol/input.hpp"

#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace libraft::protocol {

/// Returns the failure of a replica of `group` that the majority has contradicted, with the steps for its operator.
[[nodiscard]] LIBRAFT_EXPORT Failure failure_of_outvoted(const Divergence& divergence, GroupId group);

/// Invariant: `poll_` exists only while this node leads in the term of `round_`. Each open number gets one Verified.
class Comparison {
 public:
  /// `origin` is a random number that no other core has used. `rpc_bytes_max` is the limit of the transport.
  Comparison(std::uint64_t origin, std::size_t rpc_bytes_max, TimePoint now)
      : origin_(origin), rpc_bytes_max_(rpc_bytes_max), paused_since_(now) {}

  void take(const Context& context, const VerifyWanted& request);
  void take(const Context& context, CheckpointTaken&& taken);
  /// The core has the state machine restored.
  void on_restore() { ++restores_; }
  void on_rpc(const Context& context, const rpc::Rpc& rpc);
  void on_time(const Context& context);
  /// Rounds begin and poll with the heartbeats, so only requests have a deadline.
  [[nodiscard]] TimePoint next_deadline() const;
  [[nodiscard]] bool is_idle() const { return !poll_; }
  /// Returns true if this leader has yet to compare the digest of a follower, which may have begun with another state.
  [[nodiscard]] bool is_due_early(const Context& context) const;

  [[nodiscard]] std::vector<Divergence> divergences() const { return findings_.divergences(); }
  /// The finding for which this node has asked to fail, if any.
  [[nodiscard]] const std::optional<Divergence>& verdict() const { return verdict_; }

 private:
  /// A round on the leader.
  struct Poll {
    LogIndex at;  // zero if the round only announces the findings
    std::vector<VerifyWanted> requests;
    std::map<NodeId, Checkpoint> checkpoints = {};
    std::set<NodeId> ended = {};  // they have offered a checkpoint, or never will
    TimePoint ask_at = {};        // kNever until an early round knows that there is a digest
    TimePoint give_up_at = kNever;
  };
  /// The last checkpoint of a follower.
  struct Compared {
    LogIndex at;
    Incarnation disk;
  };

  [[nodiscard]] bool is_due(const Context& context) const;
  [[nodiscard]] bool lacks_digest() const { return offer_.checkpoint && !offer_.checkpoint->digest; }
  void begin_poll(const Context& context, LogIndex at);
  void advance_poll(const Context& context);
  void on_offer(const Context& context, const Routing& route, rpc::CheckpointOffer offer);
  void conclude(const Context& context);
  void abandon_poll(const Context& context);
  void serve(const Context& context, const Routing& route, const rpc::CheckpointWanted& wanted);
  void enter(const Context& context, const rpc::RoundId& round, LogIndex at);
  void act_on(const Context& context, const std::vector<Finding>& before);

  std::uint64_t origin_;
  std::size_t rpc_bytes_max_;
  std::uint64_t restores_ = 0;

  Findings findings_;
  std::optional<Divergence> verdict_;
  rpc::RoundId round_;          // the newest one that this node knows
  rpc::CheckpointOffer offer_;  // its own part in that round

  std::optional<Poll> poll_;
  std::vector<VerifyWanted> waiting_;       // for a round that begins after them
  std::map<NodeId, Compared> compared_at_;  // in this term
  Duration digest_time_{};
  TimePoint paused_since_;
};

}  // namespace libraft::protocol
