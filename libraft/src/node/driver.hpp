// Driver: the loop that gives inputs to the protocol, and what the protocol decides to the subsystems.
//
//     messages, time --> Protocol --> effects, actions --> subsystems --> lanes
//                           ^   '---> Sender                 |   ^
//                           '------------- inputs -----------+---' notices
#pragma once

#include "node/apply/subsystem.hpp"
#include "node/budget/subsystem.hpp"
#include "node/client/subsystem.hpp"
#include "node/feed/subsystem.hpp"
#include "node/health/subsystem.hpp"
#include "node/log/subsystem.hpp"
#include "node/snapshot/subsystem.hpp"
#include "node/subsystem.hpp"

#include <cstddef>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::node {

/// Protocol lane only.
///
/// A round takes all notices and inputs, one after the other, then sends messages and answers requests. If it only
/// takes note of an applied entry or a late acknowledgement, it is short: it flushes nothing and leaves the timer
/// alone. Invariants: rounds never nest; the subsystems get the results of a step before the next step.
class Driver final : private EventSink {
 public:
  struct Host {
    /// The protocol or a subsystem has failed. The driver is closed.
    virtual void on_driver_failed(Failure failure) = 0;
    /// A peer has shown that this core must not go on. The driver is closed.
    virtual void on_revelation(const protocol::Revelation& revelation) = 0;
    /// The protocol made its steps. Requests are not answered yet.
    virtual void on_round() = 0;
    /// Requests wait for end_round(). Take what is in the inbox by then.
    virtual void on_turn_needed() = 0;
    /// All rounds are finished, or a deadline changed.
    virtual void on_settled() = 0;

   protected:
    ~Host() = default;
  };

  Driver(const Environment& environment, Host& host, const CoreStart& start, protocol::Metadata metadata = {},
         CoreListener* listener = nullptr);

  /// Gives the transport its peers, now and after each change.
  void on_transport_started();
  /// Between begin_round and end_round, inputs and requests gather. end_round() handles them together.
  void begin_round() { is_gathering_ = true; }
  void end_round();
  void deliver(protocol::Input&& input) override;
  void take(Request&& request);
  void drop_cancelled() { notify(CallsCancelled{}); }
  /// See Requests::on_backlog().
  void on_backlog(Duration waited) { clients().on_backlog(waited); }
  /// Call it when the BudgetLink reports a change.
  void on_permits_changed();
  /// Call it when Environment::options have taken this change.
  void on_options_changed(const LiveOptions& change);
  /// See RaftNode::accept_loss.
  void accept_loss();
  void probe_snapshots() { notify(ProbeSnapshots{}); }
  void on_stop_begun() {
    is_stopping_ = true;
    notify(StopBegun{});
  }
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const;

  [[nodiscard]] const protocol::Protocol& rules() const { return protocol_; }
  [[nodiscard]] const Core& core() const { return protocol_.core(); }
  [[nodiscard]] const CoreStatus& status() const { return protocol_.status(); }
  [[nodiscard]] std::size_t requests_waiting() const { return subsystems_.get<ClientSubsystem>().size(); }
  [[nodiscard]] std::size_t readers_waiting() const { return subsystems_.get<FeedSubsystem>().size(); }
  /// Updates the parts of `status` that may have changed since its revisions.
  void describe(RoundStatus& status) const;
  /// See Node::prefetch().
  void prefetch() const;
  /// Fills in all gauges except those of the inbox.
  void inspect(Gauges& gauges) const;
  [[nodiscard]] PermitsHeld permits_held() const;

  /// Starts nothing more and sends nothing more. Jobs that run on lanes end without an input.
  void close();
  /// Asks a restore to end early. Call it after close(), if no other core will follow.
  void cancel_restore() { subsystems_.get<ApplySubsystem>().cancel_restore(); }
  /// Ends all requests: with errc::interrupted if they may have had an effect, otherwise with `harmless`.
  void end_requests(std::error_code harmless);
  /// See Subsystem::release().
  void release() noexcept;
  /// Captures the state machine for the next core. Returns nullopt if it has failed. Call it on the apply lane, after
  /// close().
  [[nodiscard]] std::optional<HeldState> hold_state() const { return subsystems_.get<ApplySubsystem>().hold_state(); }

 private:
  /// What a step returns. The drivers of a thread share the memory.
  struct Results {
    Effects effects;
    protocol::Output output;

    void clear() {
      effects.clear();
      output.clear();
    }
  };

  void post(Notice&& notice) override;
  void wake() override;
  void wake_for_notices() override;
  void settle() override;
  void fail(std::error_code error, std::string reason) override;
  [[nodiscard]] Activity activity() const override;

  [[nodiscard]] ClientSubsystem& clients() { return subsystems_.get<ClientSubsystem>(); }
  [[nodiscard]] bool is_busy() const { return is_running_ || is_gathering_; }
  [[nodiscard]] bool has_queued() const { return !is_closed_ && (!notices_.empty() || !inputs_.empty()); }
  /// Returns true if any progress may end a wait or move its deadline.
  [[nodiscard]] bool has_waiters() const;
  void run_round() noexcept;
  void take_inputs();
  void take_queued();
  void take_notices();
  void dispatch(Notice& notice);
  void step(protocol::Input& input);
  void carry_out(protocol::Action& action);
  void fail_now(Failure failure);

  Host& host_;
  CoreListener* const listener_;
  protocol::Protocol protocol_;
  Sender sender_;
  const Services services_;
  // Each sees the effects of a step before the later ones take them.
  Subsystems<HealthSubsystem, SnapshotSubsystem, LogSubsystem, ApplySubsystem, ClientSubsystem, FeedSubsystem,
             CampaignSubsystem>
      subsystems_;

  std::vector<Notice> notices_;
  bool is_loss_accepted_ = false;  // for the listener
  std::vector<protocol::Input> inputs_;
  TimePoint now_;  // inputs that wait together share one reading of the clock
  TimePoint ticked_at_ = TimePoint::min();
  TimePoint protocol_deadline_ = kNever;  // after the last round
  std::uint64_t progress_revision_ = 0;   // counts the steps that may have changed what the node knows of its peers
  Results* results_ = nullptr;            // during a round
  bool is_transport_started_ = false;
  bool is_running_ = false;
  bool is_gathering_ = false;
  bool is_round_full_ = true;
  bool is_stopping_ = false;
  bool is_closed_ = false;
  bool is_step_broken_ = false;             // the protocol may have stopped in the middle of a step
  std::optional<Failure> machine_failure_;  // waits until the held replies have left, or until `fail_at_`
  TimePoint fail_at_ = kNever;
};

}  // namespace libraft::node
