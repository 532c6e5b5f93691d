// Lifecycle: starts, fails and stops a node, and decides which requests it admits meanwhile.
//
//     Created -> Starting -> Running -> HandingOver -> Draining -> Closing -> Stopped
//                   '-----> Cancelling ------^
//
// A node can fail in any stage. Then only stop() helps.
#pragma once

#include "base/runtime.hpp"
#include "node/calls/callers.hpp"
#include "node/client/parked_requests.hpp"
#include "node/inbox.hpp"
#include "node/life/parts.hpp"
#include "node/life/supervisor.hpp"
#include "node/request.hpp"

#include <functional>
#include <optional>
#include <system_error>
#include <variant>
#include <vector>

namespace libraft::node {

/// Invariant: the stage only advances, and each request that it has taken ends once, at the latest when the node
/// closes. Protocol lane only.
class Lifecycle final : public Supervisor::Owner {
 public:
  /// `timer` calls on_time(). `supervisor` is not used yet.
  Lifecycle(NodeParts& parts, Supervisor& supervisor, NodeCallers& callers, Job& timer);

  [[nodiscard]] NodeState state() const override;
  [[nodiscard]] bool is_ending() const override { return failure_ || is_stopping(); }
  /// Returns the error for a request that the node does not admit.
  [[nodiscard]] std::error_code refusal() const;

  void start(Completion<> done);
  void fail(Failure failure) override;
  void stop(const StopOptions& options, Completion<> done);
  /// Gives a request to the driver, keeps it for the next one, or refuses it.
  void admit(IncomingRequest&& incoming);
  void on_time();
  /// Returns the number of the calls that drop_cancelled() visits.
  [[nodiscard]] std::size_t calls_waiting() const;
  /// Ends the calls for which nobody waits any more.
  void drop_cancelled();

 private:
  struct Created {
    static constexpr NodeState kState = NodeState::created;
  };
  /// A start that fails stays here.
  struct Starting {
    static constexpr NodeState kState = NodeState::starting;
    Completion<> done;  ///< empty once it has run
  };
  /// A stop waits for the end of the first recovery.
  struct Cancelling {
    static constexpr NodeState kState = NodeState::starting;
    Completion<> done;  ///< of the start
  };
  struct Running {
    static constexpr NodeState kState = NodeState::running;
  };
  /// A leader passes its office on, and a node between two cores waits for the end of its recovery.
  struct HandingOver {
    static constexpr NodeState kState = NodeState::stopping;
    TimePoint deadline;
    Duration drain_timeout;
    bool is_transferring;
  };
  /// The requests in flight complete.
  struct Draining {
    static constexpr NodeState kState = NodeState::stopping;
    TimePoint deadline;
  };
  struct Closing {
    static constexpr NodeState kState = NodeState::stopping;
  };
  struct Stopped {
    static constexpr NodeState kState = NodeState::stopped;
  };
  using Stage = std::variant<Created, Starting, Cancelling, Running, HandingOver, Draining, Closing, Stopped>;

  template <class... Stages>
  [[nodiscard]] bool is_in() const {
    return (std::holds_alternative<Stages>(stage_) || ...);
  }
  [[nodiscard]] bool is_stopping() const { return !is_in<Created, Starting, Running>(); }
  void enter(Stage stage);
  void publish();

  void on_recovered(const std::function<void()>& begin) override;
  void on_not_recovered(Failure failure) override;
  void on_serving() override;
  void on_no_space() override;
  /// Returns the completion of start(), unless it has run.
  [[nodiscard]] Completion<> take_start();
  void give_up_start();

  void begin_to_stop(const StopOptions& options);
  void hurry(const StopOptions& options);
  void advance_stop();
  void close();
  void on_shut_down() noexcept override;
  void end_overdue_stop();
  void complete_stops(std::error_code result);
  void end_parked(std::error_code error);

  void on_settled() override;
  [[nodiscard]] TimePoint stop_deadline() const;
  void arm();

  NodeParts& parts_;
  Supervisor& supervisor_;
  NodeCallers& callers_;
  Job& timer_;
  TimePoint armed_ = kNever;
  Stage stage_;
  std::optional<Failure> failure_;
  ParkedRequests parked_;
  std::vector<Completion<>> stops_;  // the calls of stop() that wait
  TimePoint overdue_at_ = kNever;    // when they end, even if a lane is still busy
};

}  // namespace libraft::node
