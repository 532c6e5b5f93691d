// Sleep: stops the timers of an idle group (quiescence). docs/decisions/0033 has the reasons.
//
// Each node decides for itself, and no message says so:
// - A follower that has everything sleeps after each heartbeat.
// - A leader sleeps when its followers have answered a heartbeat that carried the last commit.
// - A follower that is awake and misses a heartbeat sends a probe, which wakes its leader.
#pragma once

#include "node/core_clock.hpp"
#include "node/election_turn.hpp"
#include "node/sender.hpp"

#include <libraft/core.hpp>
#include <libraft/event.hpp>
#include <libraft/options.hpp>
#include <libraft/runtime.hpp>

#include <map>
#include <optional>

namespace libraft::node {

/// Protocol lane only. Invariant: the clock is stopped only if there was a heartbeat since the node last woke.
class Sleep {
 public:
  struct Parts {
    const Core& core;
    const CoreStatus& status;  ///< after the last step
    CoreClock& clock;
    Sender& sender;
    const Runtime& runtime;
  };

  Sleep(const NodeOptions& options, const Parts& parts) : options_(options), parts_(parts) {}

  [[nodiscard]] bool is_enabled() const { return options_.sleep_interval != Duration::zero(); }

  /// Call it for each message, before anything else sees it.
  void on_message(const Message& message);
  /// Returns true for a pre-vote that this node should ignore, because its own one comes first.
  [[nodiscard]] bool is_rival(const Message& message, const ElectionTurn& turn) const;
  void before_step(const Event& event);
  void after_step(const CoreStatus& before);
  /// Returns true if the core has nothing to do. The parts beside it may.
  [[nodiscard]] bool may_sleep() const;
  /// Stops or starts the clock.
  void end_round(bool sleeps);

  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const;
  /// Wakes the followers of a leader that ends, because its transport may go on.
  void close();

 private:
  /// A heartbeat that this node has sent or received.
  struct Heartbeat {
    TimePoint at;  ///< on the clock of the core
    LogIndex commit;
  };

  void wake();
  void wake_followers();
  [[nodiscard]] bool take(const PeerChanged& change);
  [[nodiscard]] bool have_followers_answered(const Heartbeat& heartbeat) const;
  [[nodiscard]] TimePoint probe_at() const;

  const NodeOptions& options_;
  const Parts parts_;
  std::optional<Heartbeat> heartbeat_;       // the last one, unless something has happened since
  TimePoint heartbeat_due_ = kNever;         // before the current step
  std::map<NodeId, TimePoint> unreachable_;  // since when; a late heartbeat of one of these does not count
  TimePoint probed_at_ = TimePoint::min();
  TimePoint wake_at_ = kNever;  // on the clock of the runtime
};

}  // namespace libraft::node
