// Router: brings the calls of a host to a replica of their group that serves, on this host or another one.
//
//     any thread --> Router --> Calls --> Attempts --> Outbox -- other hosts --> Router --> ReplicaServer --> Node
//                                             '-------------- this host ---------------------^
//
// A command has the same session and sequence number in each attempt, so the group executes it once (§6.3). The router
// needs no placement group: that only tells it which hosts to ask first.
#pragma once

#include "base/mailbox.hpp"
#include "base/runtime.hpp"
#include "node/calls/callers.hpp"
#include "node/cancellations.hpp"
#include "routing/attempts.hpp"
#include "routing/channel.hpp"
#include "routing/host_rpc.hpp"
#include "routing/outbox.hpp"
#include "routing/replica_server.hpp"
#include "routing/replicas.hpp"
#include "routing/router_setup.hpp"

#include <libraft/export.hpp>
#include <libraft/options.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

namespace libraft::routing {

/// Any thread may call the public functions. The rest runs in turns, on the protocol lane of the runtime.
class LIBRAFT_EXPORT Router {
 public:
  using Setup = RouterSetup;
  using Rpc = std::variant<host_rpc::Calls, host_rpc::Answers, host_rpc::Poll, host_rpc::PollResult>;

  Router(Setup setup, Runtime& runtime, Replicas& replicas, Channel& channel);
  /// Call close() first, and let the runtime run dry. Otherwise, the open calls never end.
  ~Router() {
    inbox_.close();
    server_.close();
  }
  Router(const Router&) = delete;
  Router& operator=(const Router&) = delete;

  /// `done` may run inside the call.
  void submit(GroupId group, Bytes command, SubmitOptions options, node::Completion<Applied> done);
  void query(GroupId group, std::string request, ReadOptions options, node::Completion<Applied> done);
  void read_commands(GroupId group, LogIndex from, FeedOptions options, node::Completion<CommandBatch> done);
  /// The client must get no call after the end of this router.
  [[nodiscard]] std::shared_ptr<node::ClientHandle> ordered_client(GroupId group, Duration timeout);

  // From the channel.
  void take(const Routing& route, Rpc&& rpc);
  void take(const Hosts& hosts);

  /// Refuses further calls, and completes when the commands and queries of this host have ended.
  void drain(node::Completion<> done);
  /// Ends all calls, and refuses further ones.
  void close();

  /// Only on the protocol lane.
  [[nodiscard]] bool has_route_to(GroupId group) const { return callers_.calls().has_group(group); }

 private:
  enum class Stage : std::uint8_t { running, draining, ended };

  struct Wanted {
    node::CallRequest request;
    NodeId relayed_for = {};  ///< zero for a call of a user
  };
  struct Received {
    Routing route;
    Rpc rpc;
  };
  struct Drain {
    node::Completion<> done;
  };
  struct Cancelled {};
  struct Closed {};
  using Input = std::variant<Wanted, Received, Hosts, Drain, Cancelled, Closed>;

  void admit(Wanted&& wanted);
  [[nodiscard]] std::error_code refusal_of(const node::Call& call) const;
  void on_posted();
  void on_served();
  void on_timer();
  void on_exception();
  void handle(Wanted& wanted);
  void handle(Received& received, TimePoint now);
  void take_answers();
  [[nodiscard]] TimePoint begin_turn();
  void end_turn(TimePoint now);

  const Setup setup_;
  Runtime& runtime_;
  Channel& channel_;
  MemberJob<Router, &Router::on_posted, &Router::on_exception> posted_job_{*this};
  MemberJob<Router, &Router::on_timer, &Router::on_exception> timer_job_{*this};
  MemberJob<Router, &Router::on_served, &Router::on_exception> served_job_{*this};
  base::Mailbox<Input> inbox_;  // stays open after close(), so that the calls of an ordered client end in their order
  std::atomic<bool> is_closed_ = false;
  node::Cancellations cancellations_{[this] { inbox_.put(Cancelled{}); }};

  node::Callers callers_;  // counts those that a drain waits for
  Outbox outbox_;
  ReplicaServer server_;
  Attempts attempts_;
  std::vector<Input> taken_;
  std::vector<Served> answers_;
  TimePoint armed_ = kNever;
  Stage stage_ = Stage::running;
  std::vector<node::Completion<>> drains_;
};

}  // namespace libraft::routing
