// Placer: runs the placement on one host, in rounds. A round reads the map linearizably, lets the Agent and, on the
// leader, the planner decide, carries their steps out, and advances the operations of users.
//
// The placement group begins with the first operation on any host. Its Hello makes the other hosts start their nodes,
// also one that is new or has lost its disk. Until then, a host has no such node, and sends nothing.
#pragma once

#include "base/mailbox.hpp"
#include "base/runtime.hpp"
#include "placement/agent.hpp"
#include "placement/host.hpp"
#include "placement/life.hpp"
#include "placement/map/map_machine.hpp"
#include "placement/operations/operations.hpp"
#include "placement/planner/host_watch.hpp"
#include "placement/reports.hpp"
#include "routing/channel.hpp"
#include "routing/router.hpp"
#include "task/task_group.hpp"

#include <libraft/export.hpp>

#include <atomic>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

namespace libraft::placement {

/// Any thread may call the public functions. The rest runs on the protocol lane of the runtime, except for work(),
/// which is a task.
///
/// Invariant: at most one round runs, and only it touches `agent_`, `watch_` and `round_`.
class LIBRAFT_EXPORT Placer {
 public:
  struct Setup {
    /// Of the node of the placement group. `bootstrap` lists the first hosts as voters.
    NodeOptions options;
    JoinHost self;
    Life::Start start;
    bool has_groups = false;                     ///< its log is not empty
    std::optional<Duration> replace_after = {};  ///< see HostSetup
  };
  using Done = std::function<void(Expected<>)>;

  struct Met {
    NodeId host;
    Incarnation placement;
    Reaction reaction = Reaction::refuse;
    bool is_listed = false;  ///< by the placement of this host
    TimePoint until;         ///< it counts as gone afterwards
  };

  Placer(Setup setup, Runtime& runtime, task::TaskGroup& tasks, Host& host, routing::Channel& channel);
  /// Call close() first, and let the runtime run dry.
  ~Placer() { mailbox_->close(); }
  Placer(const Placer&) = delete;
  Placer& operator=(const Placer&) = delete;

  /// Call it when the channel has started. The node of the placement group then runs, so that a host which needs long
  /// for its groups does not count as dead.
  void start();
  /// The host has made the nodes of its groups. No round touches them before.
  void on_groups_opened();
  /// `done` may run inside the call.
  void run(Operation operation, Duration timeout, Done done);
  /// Makes this host the only voter of the placement group, in a history with this founder.
  void recover(Incarnation founder, Duration timeout, Done done);
  /// See Placement::give_way.
  void give_way(Incarnation other, Duration timeout, Done done);
  /// See GroupHost::hold_log.
  void hold_log(GroupId group, LogIndex from);
  /// Ends all operations, and refuses further ones.
  void close();

  // From the channel.
  void take(const Routing& route, bool is_request, host_rpc::Hello&& hello);
  void take(const Routing& route, bool is_request, host_rpc::Standing&& standing);
  void take(const routing::Hosts& hosts);

  [[nodiscard]] const SharedMap& map() const { return *map_; }
  [[nodiscard]] std::optional<Status> status_of(GroupId group) const;
  [[nodiscard]] routing::Whereabouts whereabouts(GroupId group) const;
  /// Returns true if the map names no history of this new group yet. Its empty replica follows any leader that reaches
  /// it, even that of a stranger, and so must not serve.
  [[nodiscard]] bool is_founding(GroupId group) const;
  /// Returns the cluster version at which a group with these first members may begin without their answers.
  [[nodiscard]] std::uint32_t known_cluster_version(const Configuration& first) const;
  /// Returns true if the host has started empty, and has yet to create the replicas that the map lists for it.
  [[nodiscard]] bool lacks_groups() const { return is_in_use() && !has_synced_ && !setup_.has_groups; }
  [[nodiscard]] bool is_in_use() const { return stage_ != Life::Stage::unused; }
  [[nodiscard]] bool is_stopped() const { return stage_ == Life::Stage::stopped; }
  [[nodiscard]] bool is_removed() const { return stage_ == Life::Stage::removed; }
  /// Returns the strangers that are there, ascending, but one that has stopped this host first.
  [[nodiscard]] std::vector<Met> strangers() const;
  /// Returns the election timeout of the placement group.
  [[nodiscard]] Duration timeout() const { return timeout_; }

 private:
  struct Asked {
    std::optional<Operation> operation;  ///< nullopt for recover() and give_way()
    TimePoint deadline;
    Done done;
    LifeStep step = {};  ///< for those two
    std::string waits_for = {};
    bool is_in_round = false;                ///< it was there before the read of the present round
    std::optional<LogIndex> cancelled = {};  ///< of the map that it has seen last
  };
  struct Greeted {
    Routing route;
    bool is_request = false;
    host_rpc::Hello hello;
  };
  struct Confronted {
    Routing route;
    bool is_request = false;
    host_rpc::Standing standing;
  };
  struct MapChanged {};
  struct Worked {
    Expected<> outcome;
  };
  struct MapRead {
    std::error_code error;
  };
  struct StepEnded {
    GroupId confirmed;  ///< zero unless a confirmation has succeeded
  };
  struct Closed {};
  using Input =
      std::variant<Asked, Greeted, Confronted, routing::Hosts, MapChanged, MapRead, Worked, StepEnded, Closed>;

  /// What work() does and leaves.
  struct Round {
    TimePoint begun_at;
    std::optional<LifeStep> step = {};  ///< takes the place of the usual work
    NodeOptions options = {};           ///< for that step
    std::shared_ptr<const ClusterMap> map = {};
    std::set<NodeId> unreachable = {};
    Steps steps = {};
    Expected<> outcome = {};
    bool is_sweep_due = false;
    bool has_swept = false;
    std::size_t steps_open = 0;
  };

  // placer.cpp: inputs, rounds and operations.
  void ask(Asked asked);
  void on_posted();
  void on_timer();
  void on_exception();
  void handle(Input& input);
  void on_asked(Asked asked);
  void hurry(Duration pause = {});
  void arm();
  void begin_round();
  void on_read(std::error_code error);
  void begin_work();
  [[nodiscard]] task::Task<Expected<>> work();
  [[nodiscard]] task::Task<Expected<>> reconcile();
  [[nodiscard]] Steps decide(const ClusterMap& map);
  void lead(const ClusterMap& map, const Status& own, Steps& steps);
  void replace_old_addresses(const ClusterMap& map, const Status& own, Steps& steps) const;
  [[nodiscard]] std::optional<Agent::Seen> look_at(GroupId group) const;
  void on_worked(Expected<> outcome);
  void carry_out(Steps& steps);
  void advance_operations(std::vector<Command>& commands);
  [[nodiscard]] Failure failure_at_deadline(const Asked& asked) const;
  void end_round();
  /// Ends each call for which `result_of` has a value.
  void end_calls(const std::function<std::optional<Expected<>>(const Asked&)>& result_of);
  /// Ends the calls of a host that no longer serves.
  void refuse_calls();

  // placer_node.cpp: the life of the node of the placement group.
  [[nodiscard]] std::optional<LifeStep> step_for(const std::optional<Status>& own);
  void on_step_ended(const LifeStep& step, const Expected<>& outcome);
  [[nodiscard]] NodeOptions own_options() const;
  [[nodiscard]] host_rpc::Hello hello_for(NodeId host, const std::optional<Status>& own) const;
  void greet(const std::optional<Status>& own);
  void hand_over_if_moved(const Status& own);
  void on_greeted(const Greeted& greeted);
  void publish_founder();
  [[nodiscard]] std::optional<host_rpc::Standing> standing_for(NodeId host) const;
  void on_confronted(const Confronted& confronted);
  void note_stranger(Met met);

  const Setup setup_;
  const Duration timeout_;  // the election timeout of the placement group; all times follow from it
  Runtime& runtime_;
  task::TaskGroup& tasks_;
  Host& host_;
  routing::Channel& channel_;
  MemberJob<Placer, &Placer::on_posted, &Placer::on_exception> posted_job_{*this};
  MemberJob<Placer, &Placer::on_timer, &Placer::on_exception> timer_job_{*this};
  const std::shared_ptr<base::Mailbox<Input>> mailbox_;
  const std::shared_ptr<SharedMap> map_;
  Life life_{setup_.start};
  std::atomic<Life::Stage> stage_{life_.stage()};  // for other threads
  std::atomic<bool> are_groups_open_ = false;
  std::atomic<bool> has_synced_ = false;       // a round has created all replicas that the map lists
  std::atomic<bool> may_be_founding_ = false;  // the last round has seen such a group; spares requests a look
  std::atomic<std::size_t> operations_open_ = 0;
  mutable std::mutex strangers_mutex_;
  std::map<NodeId, Met> strangers_;  // by strangers_mutex_

  Agent agent_;
  Reports reports_{setup_.self.host, timeout_ / 2, setup_.replace_after};
  std::uint64_t capacity_bytes_ = 0;  // as of the last sweep
  HostWatch watch_;
  std::set<NodeId> dead_;  // so that each is logged once
  std::vector<Input> taken_;
  std::list<Asked> asked_;
  routing::Hosts hosts_;
  std::optional<Round> round_;
  TimePoint round_at_ = kNever;              // the next one
  TimePoint rest_until_ = TimePoint::min();  // no round begins earlier
  TimePoint sweep_at_ = TimePoint::min();    // the next one; see Agent
  TimePoint greet_at_ = TimePoint::min();
  NodeId greeted_;                        // the last host that had its turn
  TimePoint open_at_ = TimePoint::min();  // a node that has failed starts again no earlier
  TimePoint read_at_ = TimePoint::min();  // the last success
  std::string last_problem_;              // so that it is logged once
  bool is_placement_new_ = false;         // see Agent::Local
  bool has_decided_ = false;
  bool is_closed_ = false;
};

}  // namespace libraft::placement
