// ClientSubsystem: turns the requests of the node's users into inputs of the protocol, and ends each exactly once.
#pragma once

#include "node/calls/callers.hpp"
#include "node/client/pending_requests.hpp"
#include "node/client/requests.hpp"
#include "node/client/submissions.hpp"
#include "node/subsystem.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace libraft::node {

/// Commands are answered at the end of the round in which the core learns that they are applied. So the status of the
/// node already shows the entry when its caller gets the answer.
class ClientSubsystem : public Subsystem {
 public:
  explicit ClientSubsystem(const Services& node);

  // The driver takes its last inputs from here.

  /// Takes a request. It may end in this call.
  void take(Request&& request);
  /// All requests that waited in the inbox were taken.
  void begin_turn() { is_turn_new_ = true; }
  /// See Requests::on_backlog().
  void on_backlog(Duration waited) { requests_.on_backlog(waited, node_.runtime.now()); }
  [[nodiscard]] bool has_input() const { return calls_.has_work() || submissions_.has_news() || requests_.has_event(); }
  /// Returns what has gathered, as one input at a time.
  [[nodiscard]] std::optional<protocol::Input> next_input();
  /// See Requests::needs_turn().
  [[nodiscard]] bool needs_turn() const { return requests_.needs_turn(); }
  /// Returns the number of requests that have not ended.
  [[nodiscard]] std::size_t size() const {
    return requests_.size() + calls_.size() + changes_.size() + verifications_.size();
  }
  /// Ends all requests: with errc::interrupted if they may have had an effect, otherwise with `harmless`.
  void end_all(std::error_code harmless);

  void begin() { pending_.on_members(node_.core.configuration(), node_.core.committed_configuration()); }
  void on_step(Step& step);
  void on_action(protocol::Action& action);
  void on_notice(Notice& notice);
  void on_time(TimePoint now) {
    requests_.on_time(now);
    submissions_.on_time(now);
  }
  void end_round();
  [[nodiscard]] TimePoint next_deadline() const {
    return std::min(requests_.next_deadline(), submissions_.next_deadline());
  }
  /// The heartbeats of a leader that is awake fetch the clocks.
  [[nodiscard]] bool is_idle() const { return !requests_.awaits_time() && !submissions_.has_commands(); }
  void inspect(Gauges& gauges) const {
    gauges.requests_waiting = requests_.size();
    gauges.queries = pending_.queries();
  }

 private:
  void take_change(ChangeRequest request);
  void append(protocol::AppendBatch batch);
  void query(Calls::Open& open);
  void confirm_state(const ConfirmState& question);
  void hand_over(std::optional<NodeId> successor, TimePoint deadline, Completion<> done);
  void on_judged(const protocol::ChangeJudged& verdict);
  void on_handed_over(const protocol::ChangeHandedOver& verdict);
  void on_verified(protocol::Verified verified);
  void answer_applied();
  void answer_proposals(StateAdvanced& applied, TimePoint now);

  Calls& calls_;
  PendingRequests pending_;
  Requests requests_;
  Submissions submissions_;
  bool is_turn_new_ = false;

  // These wait for a verdict of the protocol, by number.
  std::map<std::uint64_t, ChangeRequest> changes_;
  std::map<std::uint64_t, Completion<Verification>> verifications_;
  std::uint64_t last_number_ = 0;

  std::vector<StateAdvanced> applied_;  // wait for the end of the round
};

}  // namespace libraft::node
