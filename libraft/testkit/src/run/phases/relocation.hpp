// Relocation: a phase of the runs with "members.address". In a healed cluster under load, an administrator moves
// members and states wrong addresses, often while voters are down.
//
//   iL12  a wrong address is not stored if the majority depends on its member; the leader that refuses it stays in
//         office, and the clients make progress
//   iL13  the committed configuration gets the right addresses, on request or after all nodes have moved
//   iL14  a joiner that never answers does not hold up the replacement of a dead voter
//   iS21  a copy of the cluster sends no request to an address of the original
#pragma once

#include "checks/ledger.hpp"
#include "run/clients.hpp"
#include "run/cluster.hpp"
#include "run/settings.hpp"
#include "simulation/simulated_network.hpp"
#include "simulation/watcher.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace libraft::testkit {

/// Invariant: between two strikes, all members run and have the committed configuration, whose addresses are right.
/// Each function that returns a bool returns false after a violation.
class Relocation {
 public:
  struct Host {
    std::function<Duration()> limit;
    /// Runs until the condition holds. After `limit`, it reports the complaint as a violation.
    std::function<bool(std::string_view invariant, std::string_view complaint, const std::function<bool()>& condition)>
        await;
    std::function<void(std::string invariant, std::string sentence)> find;
    std::function<void(const FaultNote&)> on_strike;
  };
  Relocation(Cluster& cluster, Clients& clients, const Ledger& ledger, const Settings& settings, Host host);

  ~Relocation() { network_.on_wrong_address = nullptr; }
  Relocation(const Relocation&) = delete;
  Relocation& operator=(const Relocation&) = delete;

  void run();

 private:
  // The strikes. Each does nothing if the cluster is too small for it.
  bool state_wrong_address();
  bool state_alias();
  bool move_one();
  bool move_all();
  /// Runs some of the members at their new places, as a team does with snapshots of their volumes.
  void run_copy(const std::vector<NodeId>& members);
  bool replace_beside_absent_joiner();

  /// Asks the leader for `goal`, and its successor if it gives way. Returns nullopt after a violation.
  std::optional<std::error_code> ask(std::string_view invariant, const Membership& goal);
  /// Repeats the request until it succeeds.
  bool insist(std::string_view invariant, const Membership& goal);
  bool await_progress(std::string_view invariant, NodeId unreachable = {});
  /// Waits until the running members have their right addresses in the committed configuration, and know it.
  bool await_addresses();
  /// Waits until all members have the entries that are committed now.
  bool await_followers();

  /// Kills up to `most` voters other than `spared`, and often lets the leader notice that.
  void kill_voters(std::size_t most, NodeId spared);
  void kill(NodeId id) { simulation_.crash(id, Unsynced::kept); }
  void start_members();
  void move(NodeId id);
  /// Returns the leader or another member.
  [[nodiscard]] NodeId draw_member();
  [[nodiscard]] const Configuration& committed() const { return ledger_.history.committed_configuration().value; }
  /// Returns the committed members, with another address for one of them.
  [[nodiscard]] Membership goal_with(NodeId id, const std::string& address) const;
  /// Returns options that list the members at their present places.
  [[nodiscard]] Configuration bootstrap() const;
  /// The number of voters that may be down.
  [[nodiscard]] std::size_t tolerance() const { return (committed().voters.size() - 1) / 2; }

  Cluster& cluster_;
  Simulation& simulation_;
  SimulatedNetwork& network_;
  Clients& clients_;
  const Ledger& ledger_;
  const Duration election_timeout_;  // the shortest one
  const Host host_;
  Random random_;
  std::uint64_t moves_ = 0;  // makes each new place unique
};

}  // namespace libraft::testkit
