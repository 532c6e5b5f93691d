// Maintenance: a phase of some runs. An operator does one task of planned work on the healed cluster, and believes what
// the nodes say, as a script does.
//
//   iA1  the cluster keeps serving if a voter stops while may_fail() allows it, or if the leader accepts its removal;
//        and a healthy cluster allows it
//   iA2  a voluntary handover interrupts `propose` only briefly, whatever the successor has yet to apply
//   iA3  a node that is stopping gets no leadership
//   iA4  a follower with shorter timers than its leader keeps that leader
//   iA5  an empty node catches up through a relay
//   iL17 the highest priority leads, also while a change of members waits
#pragma once

#include "checks/ledger.hpp"
#include "run/clients.hpp"
#include "run/cluster.hpp"
#include "run/faults/machine_limits.hpp"
#include "run/settings.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

namespace libraft::testkit {

class Maintenance final : public Watcher {
 public:
  struct Host {
    Duration timeout;  ///< the longest election timeout
    /// Lets time pass until the condition holds. If that takes too long, it reports the complaint. Returns false after
    /// a finding.
    std::function<bool(std::string_view invariant, std::string_view complaint, const std::function<bool()>&)> await;
    std::function<void(std::string invariant, std::string sentence)> find;
    std::function<void(const FaultNote&)> on_task;
  };
  /// The cluster is healed and idle.
  Maintenance(Cluster& cluster, Clients& clients, const Ledger& ledger, const MachineLimits& limits,
              const Settings& settings, Host host);
  ~Maintenance() override;
  Maintenance(const Maintenance&) = delete;
  Maintenance& operator=(const Maintenance&) = delete;

  /// Returns false unless the cluster can spare a voter.
  [[nodiscard]] bool is_possible() const;
  /// Leaves nodes down and links cut, so heal the cluster afterwards.
  void run();

 private:
  // The tasks.
  void stop_voter();
  void remove_voter();
  void hand_over();
  void restart_with_old_timers();
  void raise_priority_during_change();
  void replace_disk_behind_relay();

  /// Gives `follower_` a fault, or none, and waits until the leader can know it.
  [[nodiscard]] bool meet_obstacle();
  void cut_link();
  void stop_leader();
  void judge_pause();
  /// A voter that the advice of the present leader covers.
  [[nodiscard]] NodeId draw_victim();
  void set_priority(NodeId id, std::uint32_t priority);
  void set_timers(NodeId id, Duration election_timeout, Duration heartbeat_interval);
  /// Lets the clients avoid these nodes, and waits until each has made progress.
  [[nodiscard]] bool await_service(std::string_view complaint, const std::set<NodeId>& avoided);
  [[nodiscard]] bool await(std::string_view invariant, std::string_view complaint,
                           const std::function<bool()>& condition);
  [[nodiscard]] bool wait(int timeouts, const std::function<void()>& meanwhile = {});
  [[nodiscard]] const Configuration& committed() const { return ledger_.history.committed_configuration().value; }

  void on_stepped(NodeId id, const Core& core) override;
  void on_sent(const Message& message) override;
  void on_stopped(NodeId id) override { serving_.erase(id); }

  Cluster& cluster_;
  Simulation& simulation_;
  Clients& clients_;
  const Ledger& ledger_;
  const MachineLimits& limits_;
  const Settings& settings_;
  const Host host_;
  Random random_;
  NodeId leader_;    // at the beginning
  NodeId follower_;  // another voter
  bool is_link_cut_ = false;
  TimePoint hang_again_at_ = kNever;  // for the state machine of `follower_`

  // What the watcher has seen.
  std::set<NodeId> serving_;  // leaders that complete proposals
  TimePoint served_at_;
  bool has_ordinary_election_ = false;
  Term led_in_;              // the last term of `leader_` as a leader
  bool has_leader_ = false;  // `follower_` knows one
  int leaders_lost_ = 0;     // by `follower_`
};

}  // namespace libraft::testkit
