// ReplicaServer: makes the calls of all routers on the replicas of this host.
#pragma once

#include "base/mailbox.hpp"
#include "routing/command_queue.hpp"
#include "routing/host_rpc.hpp"
#include "routing/outbox.hpp"
#include "routing/replicas.hpp"
#include "routing/router_setup.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

namespace libraft::routing {

struct Served {
  Caller caller;
  host_rpc::Answer answer;
};

/// The readers of the feed that wait at a replica, by Call::id.
using FeedReaders = std::unordered_map<std::uint64_t, std::weak_ptr<detail::Cancellable<CommandBatch>>>;

/// Each call that it takes gets one answer, unless it is closed first. Protocol lane of the router only, except
/// close().
class ReplicaServer {
 public:
  /// Has the router of this host make a call for another host.
  using Relay = std::function<void(NodeId, host_rpc::Call, node::Completion<Applied>)>;

  /// `on_answers` calls take_answers().
  ReplicaServer(const RouterSetup& setup, Replicas& replicas, Runtime& runtime, Job& on_answers, Relay relay)
      : setup_(setup),
        replicas_(replicas),
        relay_(std::move(relay)),
        answers_(std::make_shared<base::Mailbox<Served>>(runtime, on_answers)) {}

  /// A read of the feed with the timeout zero only ends the earlier one with its id.
  void take(IncomingCall&& incoming, TimePoint now);
  /// Gives the replicas the commands that have lingered long enough.
  void pass_commands_on(TimePoint now);
  /// `into` must be empty.
  void take_answers(std::vector<Served>& into);
  /// Later answers are dropped.
  void close() { answers_->close(); }

  [[nodiscard]] host_rpc::PollResult result_of(const host_rpc::Poll& poll, TimePoint now);
  /// Returns true if the replica will answer a call of this router as soon as any other one could.
  [[nodiscard]] bool keeps(const host_rpc::Call& call, Duration waited);
  [[nodiscard]] bool has_replica(GroupId group) {
    return replicas_.visit(group, [](node::Node&) {});
  }
  [[nodiscard]] TimePoint next_deadline() const { return commands_due_; }

 private:
  /// A call of another host that has no answer yet.
  struct Held {
    GroupId group;
    bool accepts_stale_state = false;
    TimePoint taken_at;
    unsigned copies = 0;
  };
  /// A follower may lag far behind, unless it is asked for its own state.
  struct Prospect {
    bool has_data = false;
    bool has_leader = false;
    bool leads = false;
  };

  /// All calls are for one group.
  void serve(std::span<IncomingCall> calls);
  void relay(IncomingCall&& incoming);
  [[nodiscard]] Prospect prospect_of(GroupId group);
  [[nodiscard]] bool is_promising(Prospect prospect, bool accepts_stale_state, Duration waited) const;

  const RouterSetup& setup_;
  Replicas& replicas_;
  const Relay relay_;
  const std::shared_ptr<base::Mailbox<Served>> answers_;  // a node may end a call after the router is gone
  std::unordered_map<std::uint64_t, Held> held_;          // by Call::id
  FeedReaders readers_;
  CommandQueue commands_;
  LingerTrial trial_;
  TimePoint commands_due_ = kNever;  // the next look at those that linger
};

}  // namespace libraft::routing
