// Attempts: takes the calls of a router from host to host, until one answers.
#pragma once

#include "node/calls/calls.hpp"
#include "routing/channel.hpp"
#include "routing/link.hpp"
#include "routing/outbox.hpp"
#include "routing/replica_server.hpp"
#include "routing/router_setup.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

namespace libraft::routing {

/// A call goes to the host that led its group last. If that host refuses or stays silent, the call goes to each other
/// host in turn, and after a pause again. A call that merely waits is not sent again, because each copy would make the
/// queue longer (decision 63). Protocol lane of the router only.
class Attempts {
 public:
  Attempts(const RouterSetup& setup, node::Calls& calls, Outbox& outbox, ReplicaServer& server)
      : setup_(setup), calls_(calls), outbox_(outbox), server_(server) {}

  void begin_turn(TimePoint now) { now_ = now; }
  /// The new call gets one pass over the other hosts.
  void relay_for(NodeId host, node::Calls::Open& open) { attempt_of(open).relayed_for = host; }
  void on_answer(NodeId host, host_rpc::Answer& answer);
  void on_poll_result(NodeId host, const host_rpc::PollResult& result);
  void on_hosts(Hosts hosts);
  void on_time();
  /// Tells the host at which a reader of the feed waits that it has gone. Other reads end soon anyway.
  void withdraw(const node::Calls::Open& open);
  /// Sends the calls that are ready, or have found room.
  void send_waiting();
  /// Those of this turn follow its calls.
  [[nodiscard]] TimePoint time_of_polls() const { return now_ + Duration(1); }

 private:
  using Open = node::Calls::Open;
  using Kind = host_rpc::Call::Kind;

  struct Attempt {
    std::uint64_t call = 0;
    TimePoint wait_until = {};     ///< a replica waits for new commands of the feed until then
    NodeId relayed_for = {};       ///< zero for a call of this host
    NodeId asked = {};             ///< by the newest attempt; zero unless the call is away
    NodeId asked_first = {};       ///< in this pass over the hosts
    TimePoint sent_at = kNever;    ///< of the newest attempt; kNever while it waits for room
    TimePoint polled_at = kNever;  ///< kNever unless a poll has yet to say that it waits
    std::size_t position = 0;      ///< in this pass
    unsigned losses = 0;           ///< that the asked hosts have reported
    bool is_absent_so_far = true;  ///< each host in this pass has said that it has no replica, or not that entry
  };

  [[nodiscard]] Attempt& attempt_of(const Open& open);
  void begin_pass(Open& open);
  void advance(Open& open);
  /// Returns the next host of this pass, or zero at its end.
  [[nodiscard]] NodeId next_host(const Open& open, bool& may_relay);
  void end_pass(Open& open);
  void ask(Open& open, NodeId host, bool may_relay);
  void send(Open& open);
  void on_batch(Open& open, host_rpc::Answer& answer);
  void on_refusal(Open& open, const host_rpc::Answer& answer);
  void end_late(Open& open);
  void on_due(Open& open);
  void keep_waiting(Open& open);
  void wait(Open& open, Duration time) { calls_.set_due(open, node::deadline_after(now_, time)); }
  [[nodiscard]] Duration patience_of(const Open& open) const;
  [[nodiscard]] bool has_room(Link& link) const;
  [[nodiscard]] bool is_reachable(NodeId host) const;

  const RouterSetup& setup_;
  node::Calls& calls_;
  Outbox& outbox_;
  ReplicaServer& server_;
  TimePoint now_;
  std::vector<Attempt> attempts_;  // by Open::slot; some are of calls that have ended
  Hosts hosts_;
  std::map<NodeId, Link> links_;
};

}  // namespace libraft::routing
