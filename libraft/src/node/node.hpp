// Node: a Raft node without threads and without Asio. The Runtime brings both, and the simulator brings its own.
//
//     any thread --> Node --> Inbox --> Node --> Lifecycle --> Driver      requests
//                                         '----> Supervisor -> Driver      messages
#pragma once

#include "base/runtime.hpp"
#include "node/calls/callers.hpp"
#include "node/inbox.hpp"
#include "node/inspection.hpp"
#include "node/life/lifecycle.hpp"
#include "node/life/parts.hpp"
#include "node/life/supervisor.hpp"
#include "node/request.hpp"
#include "node/setup.hpp"

#include <libraft/components.hpp>
#include <libraft/core.hpp>
#include <libraft/export.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::node {

/// Turns the calls of any thread into requests, and hands out what the inbox holds. Exported for the testkit, which
/// runs nodes in virtual time.
///
/// Invariant: only the protocol lane changes the node, and all that waits in the inbox shares one round of the driver.
class LIBRAFT_EXPORT Node final {
 public:
  /// `options` are valid, and `runtime` outlives the node.
  Node(NodeOptions options, Components components, Runtime& runtime, Setup setup);
  /// The node must never have been started, or be stopped.
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Any thread. Each completion runs exactly once, on the protocol lane.

  /// Recovers from the storage (and formats an empty one), then takes part in the cluster. After an error the node is
  /// in state `failed`. If the disk is full, it waits for space.
  void start(Completion<> done);
  /// Refuses new requests, hands leadership over, lets requests in flight complete, and stops the transport, the lanes
  /// and the storage. Succeeds also after a failure and when repeated. Returns errc::timeout if a lane stays busy.
  void stop(StopOptions options, Completion<> done);

  /// Fails a running node.
  void abort(Failure failure);
  /// Replaces NodeOptions::preferred_leader, where zero is none. This and the next three imply Setup::is_placed.
  void follow_placement(NodeId preferred_leader);
  /// See Provenance::is_unverified.
  void end_quarantine();
  /// Replaces Provenance::allowed_history.
  void allow_history(Incarnation founder);
  /// Replaces the address that NodeOptions::bootstrap has for a member, until the node restarts or repairs its storage.
  void give_address(Peer member);

  void submit(Bytes command, SubmitOptions options, Completion<Applied> done);
  /// Submits a command of any kind, such as one that a router has named.
  void submit_call(Call&& call, Completion<Applied> done);
  /// The client must get no call after the end of this node.
  [[nodiscard]] std::shared_ptr<ClientHandle> ordered_client(Duration timeout);
  void forget_expired_clients(Duration timeout, Completion<Applied> done);
  void propose(Bytes command, ProposeOptions options, Completion<Applied> done);
  void read_index(ReadOptions options, Completion<LogIndex> done);
  void query(std::string request, ReadOptions options, Completion<Applied> done);
  void read_commands(LogIndex from, FeedOptions options, Completion<CommandBatch> done);
  /// Unlike read_commands(), also ends behind entries without a command. So a router can go on at another replica.
  void read_entries(LogIndex from, FeedOptions options, Completion<CommandBatch> done);
  void hold_log(LogIndex from);
  [[nodiscard]] bool can_hold_log() const;
  void accept_loss();
  void wait_applied(LogIndex index, Duration timeout, Completion<LogIndex> done);
  void wait_leader(Duration timeout, Completion<NodeId> done);
  /// Completes when another node is known to lead.
  void transfer_leadership(std::optional<NodeId> target, Duration timeout, Completion<> done);
  /// Completes when the cluster has the members of `goal`.
  void change_membership(Membership goal, ChangeOptions options, Completion<> done);
  void cancel_membership_change(ChangeOptions options, Completion<> done);
  void update_member(MemberUpdate update, Duration timeout, Completion<> done);
  /// With errc::invalid_options, the result is objection_to() the change.
  void set_options(const LiveOptions& change, Completion<std::string> done);
  /// Says why set_options() would refuse the change now. Empty if it would not.
  [[nodiscard]] std::string objection_to(const LiveOptions& change) const;
  /// Completes when the newest snapshot is durable and covers everything that is applied now.
  void snapshot(Duration timeout, Completion<LogId> done);
  /// Lets the state machine begin a snapshot, and drops it. lacks_snapshots() shows the result later.
  void probe_snapshots();
  void backup(BackupOptions options, Completion<Backup> done);
  void verify(Duration timeout, Completion<Verification> done);

  [[nodiscard]] Status status() const;
  [[nodiscard]] NodeState state() const { return parts_.board.state(); }
  [[nodiscard]] Metrics metrics() const;
  [[nodiscard]] std::optional<NodeId> leader() const;
  /// Returns the founder that the node knows to be committed, or zero.
  [[nodiscard]] Incarnation founder() const { return parts_.board.founder(); }
  [[nodiscard]] bool awaits_cluster() const { return parts_.board.awaits_cluster(); }
  [[nodiscard]] bool lacks_snapshots() const { return parts_.board.lacks_snapshots(); }
  [[nodiscard]] bool is_quarantined() const { return supervisor_.is_quarantined(); }

  /// On the protocol lane, which has `waited` behind many others. The proposals of a node in a host gather longer.
  void on_backlog(Duration waited);
  /// On the protocol lane. Begins to load what a round reads into the cache, from which other nodes have displaced it.
  void prefetch() const;

  // After stop() has timed out, and the protocol lane has ended for good.

  /// Stops and destroys the transport, which may depend on other objects of the user.
  void abandon() noexcept;
  /// Closes the storage. Call it when all lanes are idle. The node can then be destroyed.
  void close_abandoned() noexcept;

  // For the testkit: on the protocol lane, or while nothing runs.

  /// Null until the storage is read, and while it is repaired.
  [[nodiscard]] const Core* core() const;
  [[nodiscard]] Gauges gauges() const;
  [[nodiscard]] PermitsHeld permits_held() const;
  /// The options, reduced to the limits of the transport.
  [[nodiscard]] const base::NodeSettings& options() const { return parts_.options; }
  [[nodiscard]] const base::Limits& limits() const { return parts_.options; }

 private:
  /// Runs `work` on the protocol lane, in its place among the requests.
  template <class Work>
  void control(Work work);
  /// Gives `input` to the present core, if there is one.
  void deliver(protocol::Input&& input);
  /// Returns the deadline of a call that begins now.
  [[nodiscard]] TimePoint after(Duration timeout) const { return deadline_after(parts_.runtime.now(), timeout); }
  [[nodiscard]] FeedRequest feed_request(LogIndex from, FeedOptions options, Completion<CommandBatch> done) const;
  /// Any thread. A leader has all replicas drop the replies of the callers that are silent since this index.
  void release_replies(LogIndex upto);

  void on_inbox();
  void on_timer();
  void on_permits_changed() noexcept;
  void on_exception();
  void take_inbox();
  void take_deliveries();
  void take_requests();
  void take(Message&& message);
  void take(const PeerNotice& notice);
  void take(IncomingRequest&& incoming);
  [[nodiscard]] bool is_for_this_node(const Routing& route) const;

  NodeParts parts_;
  const std::unique_ptr<BudgetLink> budget_link_;  // null outside a host
  MemberJob<Node, &Node::on_inbox, &Node::on_exception> inbox_job_{*this};
  MemberJob<Node, &Node::on_timer, &Node::on_exception> timer_job_{*this};
  Inbox inbox_;  // outlives all requests
  NodeCallers callers_;
  Lifecycle lifecycle_;
  Supervisor supervisor_;
  std::vector<Delivery> deliveries_;
  std::vector<IncomingRequest> requests_;
  Fill deliveries_taken_;  // by the last drain
  Fill requests_taken_;    // likewise
};

}  // namespace libraft::node
