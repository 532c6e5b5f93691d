// Fleet: the simulated hosts of a run, their network, and the passing of their time.
#pragma once

#include "placed/host/simulated_host.hpp"
#include "simulation/simulated_network.hpp"

#include <libraft/export.hpp>

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {

/// How long a call or a state of the cluster may take when there are no faults.
inline constexpr Duration kPatience = std::chrono::seconds(60);

class LIBRAFT_EXPORT Fleet {
 public:
  /// No host runs yet. The first `founders` ones list each other, and each later one lists them and itself.
  /// `neighbour_ids` has at most kNeighbours ids.
  Fleet(Stage& of_run, std::uint64_t founders, const std::vector<NodeId>& neighbour_ids = {});
  ~Fleet() { end(); }
  Fleet(const Fleet&) = delete;
  Fleet& operator=(const Fleet&) = delete;

  /// Ends all hosts, unnoticed by the checks and the trace.
  void end();

  /// Returns true when `condition` holds, and false after `limit` or a violation.
  bool run_until(const std::function<bool()>& condition, Duration limit);
  void run_for(Duration time) {
    run_until([] { return false; }, time);
  }

  /// Looks at an expensive condition only after each `pause`.
  bool poll(const std::function<bool()>& condition, Duration limit, Duration pause = std::chrono::milliseconds(100));
  /// Passes a callback to `begin`, and runs until that gets the outcome. Calls `after_event` meanwhile.
  template <class Outcome = Expected<>>
  Outcome await(
      const auto& begin, Duration limit = kPatience, const std::function<void()>& after_event = [] {}) {
    const auto result = std::make_shared<std::optional<Outcome>>();
    begin([result](const Outcome& outcome) { *result = outcome; });
    run_until([&] { return after_event(), result->has_value(); }, limit);
    return result->value_or(failed(errc::timeout, "the call does not return"));
  }

  [[nodiscard]] SimulatedHost& host(NodeId id) { return hosts[id.value - 1]; }
  /// Returns one of `started`.
  [[nodiscard]] SimulatedHost& any_host(RandomStream& random);
  /// Returns null if no member leads the placement group.
  [[nodiscard]] SimulatedHost* placement_leader();
  /// Returns what HostSetup::members should be.
  [[nodiscard]] std::vector<Peer> members_for(NodeId id) const;
  /// Returns true if the placement group has no quorum without this host. A cluster without groups may shrink to two.
  [[nodiscard]] bool placement_needs(NodeId id) const;

  /// Traces the state of each replica, and the map of each host that leads the placement group.
  void trace_situation() const;

  /// Leaves out what an operator is discarding. Zero stands for all machines, and the disks in `shelf`.
  [[nodiscard]] std::vector<StoredReplica> replicas(NodeId only = {});
  /// Checks that no write is lost, lets `destroy` take data away, and excuses the writes that had no other copy.
  void destroy_data(const std::function<void()>& destroy);
  /// The group may get another history.
  void expect_histories(GroupId group);
  void expect_histories_everywhere();

  Stage& stage;
  Site site{stage};
  Watchers faults_of_network;
  SimulatedNetwork network;
  std::deque<SimulatedHost> hosts;
  std::deque<SimulatedHost> neighbours;                ///< of a second cluster
  std::set<NodeId> scrapped;                           ///< hosts whose folders are deleted, and that never start again
  std::set<NodeId> started;                            ///< the hosts that have ever been started for this cluster
  std::vector<HostImage> shelf;                        ///< disks that were taken out, and not destroyed
  std::set<std::pair<NodeId, std::string>> discarded;  ///< replicas that were set aside
  /// Those of them that a full volume has kept in their place.
  std::set<std::tuple<NodeId, GroupId, Incarnation>> discarded_in_place;
  /// Replicas with writes of their own that the operator has asked a host to discard. The host may still refuse.
  std::set<std::pair<NodeId, std::string>> given_up;

 private:
  const std::uint64_t founders_;
  TimePoint told_ = TimePoint::min();  // to the checks
};

}  // namespace libraft::testkit::placed
