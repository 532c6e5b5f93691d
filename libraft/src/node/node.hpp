// Node: a Raft node without threads and without Asio. The Runtime brings both, and the simulator brings its own.
//
// Calls come from any thread. They pass through the inbox to the protocol lane, where everything else happens.
//
//     created -> starting -> running -> stopping -> stopped
//                   |           |           ^
//                   +--> failed <-----+     |      a node can fail at any time; then only stop() helps
//                           +---------------+
//
// A running node has a Driver with a core. If its data turn out to be damaged, old, or those of a second cluster, it
// gives the driver up and recovers again, with the same transport and state machine:
//
//     Recovery -> Driver -> (drain) -> Recovery
//         '-----> Repair ---------------^
#pragma once

#include "base/memory/boxed.hpp"
#include "base/runtime.hpp"
#include "node/budget/shared_budget.hpp"
#include "node/client/busy_clients.hpp"
#include "node/client/parked_requests.hpp"
#include "node/driver.hpp"
#include "node/inbox.hpp"
#include "node/inspection.hpp"
#include "node/lanes/errands.hpp"
#include "node/lanes/storage_lane.hpp"
#include "node/own_versions.hpp"
#include "node/recovery/recovery.hpp"
#include "node/recovery/repair_driver.hpp"
#include "node/reporter.hpp"
#include "node/request.hpp"
#include "node/state/session_machine.hpp"
#include "node/status_board.hpp"

#include <libraft/components.hpp>
#include <libraft/core.hpp>
#include <libraft/export.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::node {

class OwnSessions;
class Sequencer;

/// Random numbers that the caller draws, so that the node itself is deterministic.
struct Randomness {
  std::uint64_t seed = 0;   ///< for the timeouts of the core
  Incarnation incarnation;  ///< used if the storage is empty and gets formatted
};

/// What a host knows about the history of a replica that it starts.
struct Provenance {
  Incarnation founder = {};  ///< if not zero, an empty replica follows no other history
  /// The replica may be from an old copy of the disk. If it is the only voter, it would fork its history and impose
  /// that on its learners. So such a replica exchanges no messages until Node::end_quarantine().
  bool is_unverified = false;
  protocol::Judging judging = protocol::Judging::all;
  protocol::AllowedHistory allowed_history = {};
  core::Tombstone tombstone = {};              ///< of the replica that the host had before
  std::optional<Duration> replace_after = {};  ///< of the host, which the placement group compares with the others
  std::uint32_t known_cluster_version = kOldestClusterVersion;  ///< see CoreStart
  std::uint32_t state_machine_floor = 0;                        ///< see CoreStart
  bool bootstraps_with_majority = false;                        ///< see CoreStart
  std::optional<std::size_t> first_voters = {};                 ///< instead of protocol::first_voters_of()
};

// Exported for the testkit, which runs nodes in virtual time.
class LIBRAFT_EXPORT Node final : public Driver::Host, public Recovery::Listener, public RepairDriver::Host {
 public:
  /// `options` are valid, and `runtime` outlives the node.
  Node(NodeOptions options, Components components, Runtime& runtime, Randomness randomness,
       const base::Limits& limits = {});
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
  /// Says that the hosts place this group. A leader, if given, replaces NodeOptions::preferred_leader; zero is none.
  void follow_placement(std::optional<NodeId> preferred_leader);
  /// See Provenance::is_unverified.
  void end_quarantine();
  /// Replaces Provenance::allowed_history.
  void allow_history(Incarnation founder);
  /// Replaces the address that NodeOptions::bootstrap has for a member, until the node restarts or repairs its storage.
  void give_address(Peer member);

  void submit(Bytes command, SubmitOptions options, Completion<Applied> done);
  /// For the sessions that the library names. `call` gets its deadline here.
  void submit_call(protocol::Submission call, Duration timeout, Completion<Applied> done);
  /// See Sequencer, which must get no call after the end of this node.
  [[nodiscard]] std::shared_ptr<Sequencer> sequencer(Duration timeout);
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
  /// `reason` may be null.
  void set_options(const LiveOptions& change, std::string* reason, Completion<> done);
  /// Says why set_options() would refuse the change now. Empty if it would not.
  [[nodiscard]] std::string objection_to(const LiveOptions& change) const;
  /// Completes when the newest snapshot is durable and covers everything that is applied now.
  void snapshot(Duration timeout, Completion<LogId> done);
  /// Lets the state machine begin a snapshot, and drops it. lacks_snapshots() shows the result later.
  void probe_snapshots();
  void backup(BackupOptions options, Completion<Backup> done);
  void verify(Duration timeout, Completion<Verification> done);

  [[nodiscard]] Status status() const;
  [[nodiscard]] NodeState state() const { return board_.state(); }
  [[nodiscard]] Metrics metrics() const;
  [[nodiscard]] std::optional<NodeId> leader() const;
  /// Returns the founder that the node knows to be committed, or zero.
  [[nodiscard]] Incarnation founder() const { return board_.founder(); }
  [[nodiscard]] bool awaits_cluster() const { return board_.awaits_cluster(); }
  [[nodiscard]] bool lacks_snapshots() const { return board_.lacks_snapshots(); }
  [[nodiscard]] bool is_quarantined() const { return is_quarantined_; }

  /// Call it before start(). On the protocol lane, `watcher` gets the term when the node leads and has applied all
  /// entries of earlier terms, and zero when that ends.
  void watch_leadership(std::function<void(Term)> watcher) { leadership_watcher_ = std::move(watcher); }
  /// Call it before start(). `pause` lets the background lane rest for at most the given time.
  void pace_snapshots(std::function<void(Duration)> pause) { pause_ = std::move(pause); }
  /// Call it before start(), which then ends with errc::no_space as soon as it has to wait for space. The node remains
  /// in state `starting`, and goes on by itself.
  void detach_start_without_space() { detaches_start_ = true; }
  /// Call it before start().
  void set_provenance(const Provenance& provenance) {
    provenance_ = provenance;
    is_quarantined_ = provenance.is_unverified;
  }
  /// Call it before the node first runs. Its requests, elections, transfers and restores then count against `budget`,
  /// and its storage against `space`, unless that is null.
  void share_budget(std::shared_ptr<SharedBudget> budget, std::shared_ptr<SharedSpace> space = nullptr);

  /// On the protocol lane, which has `waited` behind many others. The proposals of a node in a host gather longer.
  void on_backlog(Duration waited);
  /// On the protocol lane. Begins to load what a round reads into the cache, from which other nodes have displaced it.
  void prefetch() const;

  // After stop() has timed out, and the protocol lane has ended for good.

  /// Stops and destroys the transport, which may depend on other objects of the user.
  void abandon() noexcept;
  /// Closes the storage. Call it when all lanes are idle. The node can then be destroyed.
  void close_abandoned() noexcept {
    runtime_.wait_for_write();
    close_on(Lane::storage);
  }

  // For the testkit: on the protocol lane, or while nothing runs.

  /// Call it before start(). `listener` outlives the node.
  void listen(CoreListener& listener) { core_listener_ = &listener; }
  /// Call it before start(). The node then announces `version` as its newest one, and refuses newer data.
  void act_as_release(std::uint32_t version) {
    versions_.announced.newest.cluster = version;
    if (versions_.announced.allowed > version) versions_.announced.allowed = version;
  }
  /// Null until the storage is read, and while it is repaired.
  [[nodiscard]] const Core* core() const { return driver_ ? &driver_->core() : nullptr; }
  [[nodiscard]] Gauges gauges() const;
  [[nodiscard]] PermitsHeld permits_held() const;
  /// The options, reduced to the limits of the transport.
  [[nodiscard]] const base::NodeSettings& options() const { return options_; }
  [[nodiscard]] const base::Limits& limits() const { return options_; }

 private:
  enum class Stopping { no, handing_over, draining, closing, closed };

  /// The failure of a replica that the majority has contradicted. It shows once the storage has recorded it, because
  /// the owner of a failed node may end the process at once.
  struct Outvoted {
    Outvoted(Node& node, Failure cause);
    Failure failure;
    TimePoint deadline;  ///< for the write
    Errands write;
  };

  /// A Job that calls a member function.
  template <void (Node::*kFunction)() noexcept>
  struct MemberJob final : Job {
    explicit MemberJob(Node& object) : node(object) {}
    void run() noexcept override { (node.*kFunction)(); }
    Node& node;
  };

  /// Passes through all lanes. Then no job of the node is left on any of them.
  class DrainJob final : public Job {
   public:
    /// `on_lane` runs on each lane, the storage lane last. Then `on_drained` runs on the protocol lane.
    DrainJob(Node& node, void (Node::*on_lane)(Lane) noexcept, void (Node::*on_drained)() noexcept)
        : node_(node), on_lane_(on_lane), on_drained_(on_drained) {}
    void start() { submit(Lane::background); }
    void run() noexcept override { (node_.*on_lane_)(lane_); }
    void done() noexcept override;

   private:
    void submit(Lane lane) { node_.runtime_.submit(lane_ = lane, *this); }

    Node& node_;
    void (Node::*const on_lane_)(Lane) noexcept;
    void (Node::*const on_drained_)() noexcept;
    Lane lane_ = Lane::background;
  };

  // node.cpp: the way from the inbox to the driver.
  void on_inbox() noexcept;
  void on_timer() noexcept;
  void on_permits_changed() noexcept;
  void take_inbox() noexcept;
  void shrink_if_asleep();
  void take_deliveries();
  void take_requests();
  void take(Message&& message);
  void take(const PeerNotice& notice);
  void take(IncomingRequest&& incoming);
  [[nodiscard]] FeedRequest feed_request(LogIndex from, FeedOptions options, Completion<CommandBatch> done) const;
  [[nodiscard]] std::shared_ptr<OwnSessions> own_sessions();
  /// Any thread. A leader has all replicas drop the replies of the callers that are silent since this index.
  void release_replies(LogIndex upto);
  [[nodiscard]] bool admits(Source source) const;
  void on_pause(PauseRequest request);
  void end_pauses(TimePoint now);
  void on_placement(const PlacementRequest& request);
  void on_set_options(OptionsRequest request);
  [[nodiscard]] bool is_for_this_node(const Routing& route) const;
  [[nodiscard]] std::error_code refusal() const;
  void on_round() override;
  void on_turn_needed() override { inbox_.wake(); }
  void on_settled() override;
  void arm();
  void publish_life();
  void publish_leadership();

  // lifecycle.cpp: starting, failing and stopping.
  void enter(NodeState state);
  void on_start(StartRequest request);
  void recover();
  [[nodiscard]] std::unique_ptr<Recovery> make_recovery();
  void on_recovered(Recovered recovered) override;
  void on_salvaged(Salvage& salvage, const Recovered& recovered) override;
  void on_not_recovered(Failure failure) override;
  void on_space_wait_changed() override;
  /// Calls `begin` unless the node is stopping, and completes the start.
  void end_recovery(const Identity& identity, const std::function<void()>& begin);
  void begin_to_run(const Recovered& recovered);
  [[nodiscard]] bool start_transport();
  void on_driver_failed(Failure failure) override;
  void record_verdict(Failure failure);
  void fail_by_verdict(std::error_code write_error);
  [[nodiscard]] TimePoint verdict_deadline() const { return verdict_ && !failure_ ? verdict_->deadline : kNever; }
  void fail(Failure failure);
  void on_stop(StopRequest request);
  void begin_to_stop();
  void advance_stop();
  void end_overdue_stop();
  void complete_stops(std::error_code result);
  void close();
  void close_on(Lane lane) noexcept;
  void on_closed() noexcept;

  // restart.cpp: from one core to the next.
  void on_revelation(const protocol::Revelation& revelation) override;
  void on_damage(const Failure& damage);
  void restart(const std::string& why);
  void retire_on(Lane lane) noexcept;
  void on_retired() noexcept;
  void begin_to_repair(Salvage& salvage, const protocol::Metadata& metadata);
  void on_repaired() override;
  void on_repair_failed(Failure failure) override;
  void on_repair_step() override;
  void announce(protocol::LogAnnouncer announcer);
  void send_announcements();
  /// Returns a number other than zero that no other start of this node has drawn.
  [[nodiscard]] std::uint64_t draw();

  mutable std::mutex options_mutex_;  // for changes of options_, and for other threads that read them
  base::NodeSettings options_;
  std::shared_ptr<SharedBudget> budget_;       // null outside a host
  std::shared_ptr<SharedSpace> space_;         // likewise
  std::optional<RequestShare> request_share_;  // outlives all requests
  Components components_;
  SessionMachine machine_;
  StorageLane runtime_;
  std::unique_ptr<BudgetLink> budget_link_;  // null outside a host
  const Randomness randomness_;
  Identity identity_;
  OwnVersions versions_;
  Reporter reporter_;
  CoreListener* core_listener_ = nullptr;
  StatusBoard board_;
  std::function<void(Term)> leadership_watcher_;
  std::function<void(Duration)> pause_;
  Term leadership_;  // as published
  Provenance provenance_;
  std::atomic<bool> is_quarantined_ = false;

  NodeState state_ = NodeState::created;
  std::optional<Failure> failure_;
  std::unique_ptr<Outvoted> verdict_;  // if set, the driver is closed
  std::unique_ptr<Recovery> recovery_;
  std::unique_ptr<Driver> driver_;
  std::unique_ptr<RepairDriver> repair_;
  std::optional<protocol::LogAnnouncer> announcer_;  // from the finding of damage until the next core
  SpaceRetry space_retry_{options_, reporter_};      // while there is no core
  Completion<> started_;
  bool detaches_start_ = false;
  bool is_recovering_ = false;  // a Recovery or the drain before it runs, and its end continues a stop
  bool has_transport_ = false;  // Transport::start was called

  // Between two cores.
  std::unique_ptr<Driver> retired_;  // closed; its jobs may still run
  base::Boxed<HeldState> held_;
  std::optional<Failure> damage_;
  std::optional<protocol::Revelation> revelation_;
  unsigned repairs_in_a_row_ = 0;
  std::uint64_t draws_ = 0;
  const std::uint64_t start_ = draw();  // see protocol::Owner
  std::uint64_t cores_ = 0;
  ParkedRequests parked_;
  DrainJob retire_job_{*this, &Node::retire_on, &Node::on_retired};

  std::shared_ptr<OwnSessions> own_sessions_;  // by options_mutex_; null until the first ordered client
  std::multimap<TimePoint, Completion<Applied>> pauses_;

  Stopping stopping_ = Stopping::no;
  StopOptions stop_options_;
  bool is_handing_over_ = false;
  TimePoint stop_deadline_ = kNever;  // of the current phase of stop()
  std::vector<Completion<>> stopped_;
  TimePoint overdue_at_ = kNever;  // when the calls of stop() end, even if a lane is still busy
  std::mutex transport_mutex_;     // abandon() can run beside close_on()
  DrainJob close_job_{*this, &Node::close_on, &Node::on_closed};

  MemberJob<&Node::on_inbox> inbox_job_{*this};
  MemberJob<&Node::on_timer> timer_job_{*this};
  TimePoint armed_ = kNever;
  Inbox inbox_;
  BusyClients busy_clients_{[this] { inbox_.wake(); }};
  std::vector<Delivery> deliveries_;
  std::vector<IncomingRequest> requests_;
  Fill deliveries_taken_;  // by the last drain
  Fill requests_taken_;    // likewise
};

}  // namespace libraft::node
