// Router: brings the requests of a host to a replica of their group that serves, on this host or another one.
//
// A request goes to the host that led the group last. If that host refuses or stays silent, the request goes to each
// other host in turn, and after a pause again. A command has the same session and sequence number each time, so the
// group executes it once (§6.3). The router needs no placement group: that only tells it which hosts to ask first.
//
// A request that merely waits is not sent again, because each copy would make the queue longer (decision 63).
#pragma once

#include "base/deadlines.hpp"
#include "base/runtime.hpp"
#include "node/client/own_sessions.hpp"
#include "routing/channel.hpp"
#include "routing/command_queue.hpp"
#include "routing/host_rpc.hpp"
#include "routing/link.hpp"
#include "routing/outbox.hpp"
#include "routing/postbox.hpp"
#include "routing/replicas.hpp"
#include "routing/sessions.hpp"
#include "routing/slot_map.hpp"

#include <libraft/export.hpp>
#include <libraft/options.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <variant>
#include <vector>

namespace libraft::routing {

/// What the placement says about a group.
struct Whereabouts {
  std::vector<NodeId> hosts = {};
  bool is_expected = false;  ///< it may exist soon, even if no host has it now
};

/// Any thread may call the public functions. The rest runs on the protocol lane of the runtime.
///
/// Invariant: each open request has one entry in `timers_` that is alive, no later than its deadline.
class LIBRAFT_EXPORT Router {
 public:
  struct Setup {
    NodeId self;
    std::uint32_t number = 0;        ///< among the routers of the host
    std::uint64_t origin = 0;        ///< a random number that no other router has used
    Duration patience{};             ///< how long the first host may take before the next one is asked too
    std::size_t bytes_max = 0;       ///< of the open requests
    std::size_t link_bytes_max = 0;  ///< of the calls that may be on their way to one host
    std::function<Whereabouts(GroupId)> whereabouts;
    /// Returns how long a command waits for others of its group, while that many groups have some.
    std::function<Duration(std::size_t)> linger;
    std::function<void(const Failure&)> on_failure;  ///< an exception has closed the router
  };

  Router(Setup setup, Runtime& runtime, Replicas& replicas, Channel& channel);
  /// Call close() first, and let the runtime run dry. Otherwise, the open requests never end.
  ~Router() {
    postbox_->close();
    served_->close();
  }
  Router(const Router&) = delete;
  Router& operator=(const Router&) = delete;

  /// `done` may run inside the call.
  void submit(GroupId group, Bytes command, SubmitOptions options, node::Completion<Applied> done);
  void query(GroupId group, std::string request, ReadOptions options, node::Completion<Applied> done);
  void read_commands(GroupId group, LogIndex from, FeedOptions options, node::Completion<CommandBatch> done);
  /// See node::Sequencer, which must get no call after the end of this router.
  [[nodiscard]] std::shared_ptr<node::Sequencer> sequencer(GroupId group, Duration timeout);

  // From the channel.
  void take(const Routing& route, host_rpc::Calls&& calls);
  void take(const Routing& route, host_rpc::Answers&& answers);
  void take(const Routing& route, host_rpc::Poll&& poll);
  void take(const Routing& route, host_rpc::PollResult&& result);
  void take(const Hosts& hosts);

  /// Refuses further requests, and completes when the commands and queries of this host have ended.
  void drain(node::Completion<> done);
  /// Ends all requests, and refuses further ones.
  void close();

  /// Only on the protocol lane.
  [[nodiscard]] bool has_route_to(GroupId group) const { return routes_.contains(group); }

 private:
  using Kind = host_rpc::Call::Kind;

  /// A read of the feed goes on for this many times the patience after its wait: four election timeouts of a group.
  static constexpr int kFeedPatiences = 16;
  /// The election timeout of a group. For so long, a silent host or a slow follower may just be busy, and another host
  /// would only pass a copy on to the same leader.
  static constexpr int kPatiencesInElection = 4;
  /// A session that expires within this many times the patience after the last answer of its group fails a command.
  static constexpr int kSinceAgeMax = 10;

  /// A request of a user, or a call that this host relays.
  struct Request {
    host_rpc::Call call;
    TimePoint deadline;
    node::Completion<Applied> done;
    std::size_t bytes = 0;
    NodeId relayed_for = {};    ///< zero for a request of a user
    bool is_pause = false;      ///< it only waits for its deadline
    bool is_of_client = false;  ///< an ordered client makes it, for a call that a drain waits for

    std::optional<Sessions::Name> name = {};  ///< if the router has named the command
    TimePoint due_at = kNever;                ///< of the next attempt
    TimePoint wait_until = {};                ///< a replica waits for new commands of the feed until then
    NodeId asked = {};                        ///< by the newest attempt; zero during a pause
    NodeId asked_first = {};                  ///< in this pass over the hosts
    TimePoint sent_at = kNever;               ///< of the newest attempt; kNever while it waits for room
    TimePoint polled_at = kNever;             ///< kNever unless a poll has yet to say that it waits
    std::size_t position = 0;                 ///< in this pass
    unsigned pass = 0;
    unsigned copies = 0;           ///< attempts that may have an effect
    unsigned losses = 0;           ///< that the asked hosts have reported
    bool is_absent_so_far = true;  ///< each host in this pass has said that it has no replica, or not that entry
    bool is_in_window = false;     ///< it counts in Route::ordered_bytes
    std::error_code refusal = errc::no_leader;  ///< the last one

    /// True if a stop waits for it.
    [[nodiscard]] bool is_of_user() const {
      return !is_pause && relayed_for == NodeId{} && call.kind != Kind::feed && call.kind != Kind::release;
    }
  };
  /// What the router knows about a group.
  struct Route {
    NodeId host;
    bool is_relayed = false;  ///< `host` passes the calls on
    LogIndex since;           ///< a committed index; see SubmitOptions::since
    TimePoint since_at = TimePoint::min();
    TimePoint answered_at = TimePoint::min();
    Sessions sessions;
    std::shared_ptr<node::OwnSessions> own;  ///< null until a replica has answered a locate
    // No replica refuses an ordered command for its load, so the router bounds them.
    std::size_t ordered_bytes = 0;
    base::Queue<std::uint64_t> ordered_waiting;
  };
  /// A call of any router that this host has yet to answer.
  struct Held {
    GroupId group;
    bool accepts_stale_state = false;
    TimePoint taken_at;
    unsigned copies = 0;
  };
  struct Called {
    Caller caller;
    std::vector<host_rpc::Call> calls;
  };
  struct Answered {
    NodeId host;
    std::vector<host_rpc::Answer> answers;
  };
  struct Polled {
    Caller caller;
    host_rpc::Poll poll;
  };
  struct PollAnswered {
    NodeId host;
    host_rpc::PollResult result;
  };
  struct Drain {
    node::Completion<> done;  ///< empty if an ordered client has just become idle
  };
  struct Closed {};
  using Input = std::variant<Request, Called, Answered, Polled, PollAnswered, Hosts, Drain, Closed>;

  // router.cpp: the way in, and the turns.
  void submit_in_order(GroupId group, Bytes command, SubmitOptions options, std::uint32_t window,
                       node::Completion<Applied> done);
  [[nodiscard]] Request query_of(GroupId group, std::string request, ReadOptions options,
                                 node::Completion<Applied> done) const;
  [[nodiscard]] std::shared_ptr<node::OwnSessions> own_sessions(GroupId group);
  void admit(Request&& request);
  void on_posted();
  void on_timer();
  void on_exception();
  void end_all();
  [[nodiscard]] bool is_due_at(std::uint64_t id, TimePoint at);
  void end_turn();
  void forget_unused_routes();
  void handle(Input& input);
  void on_hosts(Hosts hosts);

  // router_attempts.cpp: the side of the caller.
  void begin(Request&& request);
  void advance(Request& request);
  /// Returns the next host of this pass, or zero at its end.
  [[nodiscard]] NodeId next_host(Request& request, bool& may_relay);
  void end_pass(Request& request);
  void ask(Request& request, NodeId host, bool may_relay);
  void send(Request& request);
  void name(Request& request);
  [[nodiscard]] Duration patience_of(const Request& request) const;
  void wait(Request& request, Duration time);
  void on_answer(NodeId host, host_rpc::Answer& answer);
  void on_batch(Request& request, host_rpc::Answer& answer);
  void on_refusal(Request& request, const host_rpc::Answer& answer);
  void end(Request& request, std::error_code error, Applied result = {});
  [[nodiscard]] bool is_reachable(NodeId host) const;

  // router_waits.cpp: requests that wait for room, or for a busy host.
  [[nodiscard]] bool enter_window(Request& request);
  void begin_waiting_commands();
  [[nodiscard]] bool has_room(Link& link);
  void send_waiting_calls();
  void on_due(Request& request);
  void on_poll_result(NodeId host, const host_rpc::PollResult& result);
  void keep_waiting(Request& request);
  [[nodiscard]] TimePoint time_of_polls() const { return now_ + Duration(1); }  // behind the calls of this turn

  // router_replicas.cpp: the side of the replica.
  void on_call(IncomingCall&& incoming);
  void pass_commands_on();
  /// All calls are for one group.
  void serve_all(std::span<IncomingCall> calls);
  void relay(const Caller& caller, const host_rpc::Call& call);
  void on_served();
  [[nodiscard]] host_rpc::PollResult result_of(const host_rpc::Poll& poll);

  const Setup setup_;
  Runtime& runtime_;
  Replicas& replicas_;
  Channel& channel_;
  MemberJob<Router, &Router::on_posted, &Router::on_exception> posted_job_{*this};
  MemberJob<Router, &Router::on_timer, &Router::on_exception> timer_job_{*this};
  MemberJob<Router, &Router::on_served, &Router::on_exception> served_job_{*this};
  const std::shared_ptr<Postbox<Input>> postbox_;
  const std::shared_ptr<Postbox<Served>> served_;
  std::atomic<std::size_t> bytes_ = 0;
  node::BusyClients busy_clients_{[this] { postbox_->put(Drain{}); }};
  std::mutex own_mutex_;
  // By own_mutex_:
  std::unordered_map<GroupId, std::shared_ptr<node::OwnSessions>> own_;
  std::size_t own_after_sweep_ = 0;
  std::uint64_t used_clients_ = 0;  // the highest number of a client in a forgotten group

  std::vector<Input> taken_;
  std::vector<Served> answers_;
  TimePoint now_;
  TimePoint armed_ = kNever;
  SlotMap<Request> requests_;
  base::Deadlines<std::uint64_t> timers_;
  std::unordered_map<GroupId, Route> routes_;
  std::size_t routes_after_sweep_ = 0;
  std::uint64_t used_sequence_ = 0;  // the highest one in a forgotten route
  std::vector<GroupId> relieved_;    // groups whose ordered commands may have room again
  Hosts hosts_;
  std::map<NodeId, Link> links_;
  std::unordered_map<std::uint64_t, Held> held_;  // by Call::id
  Outbox outbox_;
  CommandQueue commands_;
  LingerTrial trial_;
  TimePoint commands_due_ = kNever;  // the next look at those that linger
  std::size_t of_users_ = 0;         // see Request::is_of_user()
  std::vector<node::Completion<>> drains_;
  bool is_closed_ = false;
};

}  // namespace libraft::routing
