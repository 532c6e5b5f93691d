// Caretaker: sends the requests of an administrator: changes of members, snapshots, transfers of leadership, and
// waiting for a leader or an applied index. Checks that each request completes exactly once, unless its node crashes.
#pragma once

#include "run/cluster.hpp"
#include "simulation/node_access.hpp"

#include <libraft/configuration.hpp>
#include <libraft/options.hpp>
#include <libraft/testkit/simulate.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::testkit {

class Caretaker : private Part {
 public:
  explicit Caretaker(Cluster& cluster) : Part(cluster) {}

  /// Starts to send a few requests a minute.
  void begin();
  /// Sends no more requests.
  void stop() { is_stopped_ = true; }

  void transfer_leadership(NodeId at, Duration timeout);
  void take_snapshot(NodeId at, Duration timeout);
  /// See request_backup().
  void back_up(NodeId at, const BackupOptions& options, std::function<void(OpenBackup)> done);
  /// Asks for other members, which `draw` decides. Sometimes cancels the change a moment later.
  void change_membership(NodeId at, Duration timeout, std::uint64_t draw);
  /// Asks the leader for these members, unless such a request is open.
  void insist_on(const Membership& goal, Duration timeout);
  /// The goals that a leader may still begin to work towards.
  [[nodiscard]] std::vector<Membership> open_goals() const;

  /// Forgets the requests to `node`, because a crashed node never completes them.
  void on_crash(NodeId node);

  /// The time when all requests must have completed, even if a clock is slow.
  [[nodiscard]] TimePoint due() const { return due_; }
  /// A clock stands still for this long.
  void postpone(Duration duration) { due_ += duration; }
  [[nodiscard]] std::size_t requests_open() const { return requests_.size(); }
  /// Describes the oldest open request.
  [[nodiscard]] std::string oldest_request() const;
  /// Returns whether the cluster survives a change to these members, although some disks are damaged.
  std::function<bool(const Membership&)> can_change_to;
  /// Returns whether an entry is committed. Before that, NodeOptions::cluster_exists would be a lie.
  std::function<bool()> has_cluster;

 private:
  struct Request {
    std::string what;
    NodeId at;
    TimePoint begun;
  };
  struct Goal {
    Membership members;
    NodeId at;
    std::uint64_t life = 0;      ///< of that node
    bool has_timed_out = false;  ///< the node may still begin the change, as long as it leads
    bool is_cancellation = false;
  };

  void look();
  void wait_leader(NodeId at, Duration timeout);
  void wait_applied(NodeId at, Duration timeout);
  void ask_for(const Membership& goal, NodeId at, const ChangeOptions& options);
  void cancel_change(NodeId at, Duration timeout);
  void end_change(std::uint64_t number, std::error_code error);
  /// Returns the number of the request.
  std::uint64_t begin_request(std::string what, NodeId at, Duration timeout);
  void end_request(std::uint64_t number);

  const bool loses_disks_ = settings_.has(Fault::lost_disk) || settings_.has(Fault::old_copy) ||
                            settings_.has(Fault::deleted_folder) || settings_.has(Fault::swapped_disk);
  Random random_ = stream(settings_.seed, Purpose::caretaker);
  std::map<std::uint64_t, Request> requests_;
  std::map<std::uint64_t, Goal> goals_;  // by request
  std::uint64_t last_number_ = 0;
  TimePoint due_{};
  bool is_stopped_ = false;
};

/// Draws members that differ a little from those of `now`, or sometimes completely. `nodes` are all nodes of the
/// cluster, members or not. The result has at least one voter.
[[nodiscard]] Membership draw_goal(const Configuration& now, const std::vector<NodeId>& nodes, Random& random);

}  // namespace libraft::testkit
