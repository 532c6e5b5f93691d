// Comparer: lets the members take checkpoints of their replicas at the same log index, and acts on the differences.
//
// The leader picks the last entry of its log. No member can have applied a later one, so each can still stop there.
// The leader polls the members for their checkpoints, judges them, and sends its findings with the next round. Nothing
// is written to the log, and a lost note only delays the result. docs/decisions/0027 gives the reasons.
#pragma once

#include "node/apply/applier.hpp"
#include "node/comparison.hpp"
#include "node/notes.hpp"
#include "node/reporter.hpp"
#include "node/request.hpp"
#include "node/sender.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>
#include <libraft/runtime.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::node {

/// Protocol lane only. Invariant: `poll_` exists only while this node leads in the term of `round_`.
class Comparer {
 public:
  struct Parts {
    const Core& core;
    const CoreStatus& status;  ///< after the last step
    Applier& applier;
    Sender& sender;
    Reporter& reporter;
    Runtime& runtime;
    std::function<void(std::string reason)> fail;
    std::size_t note_bytes_max = 0;  ///< of the transport
  };

  /// `origin` is a random number that no other core has used.
  Comparer(const NodeOptions& options, const Identity& self, std::uint64_t origin, Parts parts)
      : options_(options),
        self_(self.node),
        incarnation_(self.incarnation),
        origin_(origin),
        parts_(std::move(parts)) {}

  void take(VerifyRequest request);
  /// Answers the leader.
  void serve(const Routing& route, const CheckpointWanted& wanted);
  void on_answer(const Routing& route, CheckpointOffer offer);
  /// The peer may have rebuilt its state machine.
  void on_greeted(NodeId peer) { compared_at_.erase(peer); }

  void on_time(TimePoint now);
  /// Rounds begin and poll with the heartbeats, so only requests have a deadline.
  [[nodiscard]] TimePoint next_deadline() const;
  [[nodiscard]] std::vector<Divergence> divergences() const { return comparison_.divergences(); }
  [[nodiscard]] bool is_polling() const { return poll_.has_value(); }
  [[nodiscard]] std::size_t size() const { return waiting_.size() + (poll_ ? poll_->requests.size() : 0); }
  void end_all(std::error_code error);

 private:
  /// A round on the leader.
  struct Poll {
    LogIndex at;  // zero if the round only announces the findings
    std::vector<VerifyRequest> requests;
    std::map<NodeId, Checkpoint> checkpoints = {};
    std::set<NodeId> ended = {};  // they have offered a checkpoint, or never will
    TimePoint ask_at = {};
    TimePoint give_up_at = kNever;
  };

  [[nodiscard]] std::uint64_t replica() const { return origin_ + parts_.applier.restores(); }
  [[nodiscard]] std::vector<NodeId> reachable() const;
  [[nodiscard]] bool is_due(TimePoint now) const;
  void begin_poll(LogIndex at);
  void advance_poll();
  void conclude();
  void enter(const RoundId& round, LogIndex at);
  void on_checkpoint(std::optional<Checkpoint> checkpoint, Duration took);
  void act_on(const std::vector<Finding>& before);

  const NodeOptions& options_;
  const NodeId self_;
  const Incarnation incarnation_;
  const std::uint64_t origin_;
  const Parts parts_;

  Comparison comparison_;
  RoundId round_;          // the newest one that this node knows
  CheckpointOffer offer_;  // its own part in that round

  std::optional<Poll> poll_;
  std::vector<VerifyRequest> waiting_;      // for a round that begins after them
  std::map<NodeId, LogIndex> compared_at_;  // in this term
  Duration digest_time_{};
  TimePoint paused_since_ = parts_.runtime.now();
};

}  // namespace libraft::node
