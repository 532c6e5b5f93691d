// Relocation: a phase of the runs with "members.address". In a healed cluster under load, an administrator moves
// members and states wrong addresses, often while voters are down.
//
//   iL12  a wrong address is not stored if the majority depends on its member; the leader that refuses it stays in
//         office, and the clients make progress
//   iL13  the committed configuration gets the right addresses, on request or after all nodes have moved
//   iL14  a joiner that never answers does not hold up the replacement of a dead voter
//   iS21  a copy of the cluster sends no request to an address of the original
#include "core/members.hpp"
#include "run/phases/phase.hpp"
#include "simulation/simulated_network.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::testkit {
namespace {

constexpr std::size_t kWrongAddresses = 3;
constexpr int kAddressRequestTimeouts = 20;
/// A leader hands over once for its own address. More changes of the leader have other causes.
constexpr int kAddressAttempts = 4;
/// Twice the time for which a leader waits for silent voters before it stores new addresses.
constexpr int kCopyTimeoutsMax = 20;

/// Invariant: between two strikes, all members run and have the committed configuration, whose addresses are right.
/// Each function that returns a bool returns false after a violation.
class Relocation : private Phase {
 public:
  explicit Relocation(const Healed& healed) : Phase(healed, Purpose::relocation) {}

  ~Relocation() { network_.on_wrong_address = nullptr; }
  Relocation(const Relocation&) = delete;
  Relocation& operator=(const Relocation&) = delete;

  void run() {
    // Nobody would tell a removed node where the members have gone.
    for (const NodeId id : cluster_.ids()) {
      if (ledger_.is_member(id)) continue;
      if (cluster_.is_up(id)) cluster_.waive(Waiver::removed_node_stopped);
      kill(id);
    }
    std::vector<bool (Relocation::*)()> left{&Relocation::state_alias, &Relocation::move_one, &Relocation::move_all,
                                             &Relocation::move_all, &Relocation::replace_beside_absent_joiner};
    left.insert(left.end(), kWrongAddresses, &Relocation::state_wrong_address);
    while (!left.empty()) {
      if (!(this->*take_any(left, random_))()) return;
      start_members();
      if (!await_addresses() || !await_progress("iL13") || !await_followers()) return;
      network_.on_wrong_address = nullptr;
    }
  }

  [[nodiscard]] std::uint64_t strikes() const { return strikes_; }

 private:
  // The strikes. Each does nothing if the cluster is too small for it.
  bool state_wrong_address() {
    const NodeId id = draw_member();
    kill_voters(tolerance(), id);
    note({"members.wrong_address", id, {}, {}});
    const std::string wrong = "nowhere";
    const auto result = ask("iL12", goal_with(id, wrong));
    if (!result) return false;
    // The nodes may find the member again at the address in their options, so progress alone proves too little.
    const auto helps = [&](const Peer& voter) { return voter.id != id && cluster_.is_running(voter.id); };
    const bool is_needed = committed().voters.size() > 1 && !Ledger::is_quorum(committed(), helps);
    const auto stores_it = [&](const Configuration* members) { return core::find(*members, id)->address == wrong; };
    const std::vector<const Configuration*> possible = ledger_.history.possible_configurations();
    if (is_needed && (!*result || std::any_of(possible.begin(), possible.end(), stores_it))) {
      fail("iL12", fmt::format("a leader stored a wrong address for node {}, which the majority needs", id.value));
      return false;
    }
    const NodeId leader = simulation_.leader();
    const bool has_refused = is_needed && *result == errc::no_majority && leader != NodeId{} && leader != id;
    const Term term = has_refused ? simulation_.status(leader).term : Term{};
    if (!await_progress("iL12", is_needed ? NodeId{} : id)) return false;
    if (has_refused && simulation_.status(leader).term != term) {
      fail("iL12", fmt::format("node {} refused a wrong address for node {}, and lost its leadership over it",
                               leader.value, id.value));
      return false;
    }
    start_members();
    return is_needed || insist("iL13", goal_with(id, network_.place(id)));
  }

  // The member answers at its old and at its new address.
  bool state_alias() {
    const NodeId id = draw_member();
    kill_voters(tolerance(), id);
    const std::string alias = fmt::format("{}{}", network_.place(id), ++moves_);
    note({"members.alias", id, {}, alias});
    return insist("iL13", goal_with(id, alias));
  }

  // Nobody finds the node until a leader has stored its address, so the others must be a majority.
  bool move_one() {
    if (tolerance() == 0) return true;
    const NodeId id = draw_member();
    kill_voters(tolerance() - 1, id);
    kill(id);
    move(id);
    note({"members.move", id, {}, network_.place(id)});
    if (random_.chance(500000)) cluster_.give(id, bootstrap());
    cluster_.start(id);
    simulation_.run_for(random_.between(Duration::zero(), 4 * election_timeout_));
    return insist("iL13", goal_with(id, network_.place(id))) && await_addresses();
  }

  bool move_all() {
    const std::vector<NodeId> members = core::members(committed());
    note({"members.move_all", {}, {}, {}});
    if (random_.chance(500000)) kill_voters(tolerance(), {});
    std::vector<NodeId> returning = members;
    std::erase_if(returning, [this](NodeId id) { return !cluster_.is_up(id); });
    for (const NodeId id : members) kill(id);
    for (const NodeId id : members) move(id);
    // No node can tell a move from a copy, whose original goes on at the old addresses.
    network_.on_wrong_address = [this, has_found = false](NodeId from, const Peer& to) mutable {
      if (std::exchange(has_found, true)) return;
      fail("iS21",
           fmt::format("a copy of node {} calls the original of node {} at {}", from.value, to.id.value, to.address));
    };
    if (members.size() > 1 && random_.chance(500000)) run_copy(members);
    for (const NodeId id : members) cluster_.give(id, bootstrap());
    for (const NodeId id : returning) {
      simulation_.run_for(random_.between(Duration::zero(), election_timeout_));
      cluster_.start(id);
    }
    return await_addresses();
  }

  /// Runs some of the members at their new places, as a team does with snapshots of their volumes.
  // The options of a cluster that has grown do not list all members.
  void run_copy(const std::vector<NodeId>& members) {
    note({"members.copy", {}, {}, {}});
    for (const NodeId id : members) {
      Configuration given = bootstrap();
      const NodeId first = members[id == members[0] ? 1 : 0];
      std::erase_if(given.voters,
                    [&](const Peer& each) { return each.id != id && each.id != first && random_.chance(400000); });
      cluster_.give(id, std::move(given));
      if (random_.chance(250000)) continue;
      cluster_.start(id);
      simulation_.run_for(random_.between(Duration::zero(), 4 * election_timeout_));
    }
    simulation_.run_for(random_.between(Duration::zero(), kCopyTimeoutsMax * election_timeout_));
    for (const NodeId id : members) kill(id);
  }

  bool replace_beside_absent_joiner() {
    const std::vector<NodeId>& ids = cluster_.ids();
    const auto spare = std::find_if(ids.begin(), ids.end(), [this](NodeId id) { return !ledger_.is_member(id); });
    if (tolerance() == 0 || spare == ids.end()) return true;
    Membership goal{committed().voters, committed().learners};
    Peer& successor = goal.voters[random_.below(goal.voters.size())];
    const NodeId dead = successor.id;
    successor = {*spare, network_.place(*spare)};
    note({"members.absent_joiner", dead, {}, {}});
    kill(dead);
    cluster_.start(*spare);
    Membership with_absent = goal;
    with_absent.voters.push_back({{ids.size() + 1}, "nowhere"});
    const auto is_replaced = [&] {
      const NodeId leader = simulation_.leader();
      if (leader != NodeId{} && !simulation_.status(leader).configuration.goal)
        simulation_.change_membership(leader, with_absent, {}, [](std::error_code) {});
      return !ledger_.is_member(dead) && core::find(committed().voters, *spare) != nullptr;
    };
    return await("iL14", "a joiner that never answers holds up the replacement of a dead voter", is_replaced) &&
           insist("iL14", goal);
  }

  void note(const FaultNote& strike) {
    ++strikes_;
    agenda_.note(strike);
  }
  bool await(std::string_view invariant, std::string_view complaint, const Agenda::Condition& condition) {
    return agenda_.await_within(service_time(), invariant, complaint, condition);
  }
  /// Asks the leader for `goal`, and its successor if it gives way. Returns nullopt after a violation.
  std::optional<std::error_code> ask(std::string_view invariant, const Membership& goal) {
    ChangeOptions options;
    options.timeout = kAddressRequestTimeouts * election_timeout_;
    std::optional<std::error_code> error;
    for (int attempt = 0; attempt < kAddressAttempts && (!error || *error == errc::not_leader); ++attempt) {
      if (!await(invariant, "there is no leader", [this] { return simulation_.leader() != NodeId{}; })) return {};
      const auto result = std::make_shared<std::optional<std::error_code>>();
      simulation_.change_membership(simulation_.leader(), goal, options,
                                    [result](std::error_code end) { *result = end; });
      if (!await("iL2", "a change of an address never completed", [&] { return result->has_value(); })) return {};
      error = *result;
    }
    return error;
  }

  /// Repeats the request until it succeeds.
  bool insist(std::string_view invariant, const Membership& goal) {
    const auto is_done = [&] {
      const auto error = ask(invariant, goal);
      return !error || !*error;
    };
    return await(invariant, "the cluster does not accept a change with right addresses", is_done);
  }

  bool await_progress(std::string_view invariant, NodeId unreachable = {}) {
    std::vector<NodeId> serving = core::members(committed());
    std::erase_if(serving, [&](NodeId id) { return !cluster_.is_up(id); });
    if (committed().voters.size() > 1) std::erase(serving, unreachable);
    clients_.prefer(serving);
    clients_.forget_progress();
    constexpr std::string_view kComplaint = "a client makes no progress after a change of an address";
    const auto have_progressed = [this] { return clients_.have_all_progressed(); };
    // A leader cannot try its own address. If that is wrong, no member may be able to forward a request to it.
    const auto is_leader_unreachable = [&, late = simulation_.now() + service_time() * 9 / 10] {
      return simulation_.now() >= late && unreachable != NodeId{} && simulation_.leader() == unreachable;
    };
    if (!await(invariant, kComplaint, [&] { return have_progressed() || is_leader_unreachable(); })) return false;
    if (have_progressed()) return true;
    cluster_.waive(Waiver::leader_unreachable);
    clients_.prefer({unreachable});
    return await(invariant, kComplaint, have_progressed);
  }

  /// Waits until the running members have their right addresses in the committed configuration, and know it.
  bool await_addresses() {
    const auto is_settled = [this](NodeId id) {
      if (!cluster_.is_up(id)) return true;
      return network_.is_at(id, core::find(committed(), id)->address) &&
             simulation_.status(id).configuration_at == ledger_.history.committed_configuration().at;
    };
    return await("iL13", "the members do not have a committed configuration with their addresses", [&] {
      const std::vector<NodeId> members = core::members(committed());
      return !committed().goal && std::all_of(members.begin(), members.end(), is_settled);
    });
  }

  /// Waits until all members have the entries that are committed now.
  // After a restart of a member, the leader may look for it at an outdated address for a while.
  bool await_followers() {
    const std::vector<NodeId> members = core::members(committed());
    const auto has_all = [this, last = ledger_.history.committed()](NodeId id) {
      return simulation_.status(id).commit >= last;
    };
    return await("iL13", "the leader does not find a member",
                 [&] { return std::all_of(members.begin(), members.end(), has_all); });
  }

  /// Kills up to `most` voters other than `spared`, and often lets the leader notice that.
  void kill_voters(std::size_t most, NodeId spared) {
    std::vector<Peer> left = committed().voters;
    std::erase_if(left, [spared](const Peer& voter) { return voter.id == spared; });
    for (std::size_t count = random_.chance(700000) ? most : random_.below(most + 1); count > 0; --count)
      kill(take_any(left, random_).id);
    if (random_.chance(600000)) simulation_.run_for(random_.between(Duration::zero(), 4 * election_timeout_));
  }

  void kill(NodeId id) { simulation_.crash(id, Unsynced::kept); }
  void start_members() {
    for (const NodeId id : core::members(committed())) cluster_.start(id);
  }
  void move(NodeId id) { network_.set_place(id, fmt::format("at{}.", ++moves_)); }
  /// Returns the leader or another member.
  [[nodiscard]] NodeId draw_member() {
    const std::vector<NodeId> members = core::members(committed());
    const NodeId any = members[random_.below(members.size())];
    const NodeId leader = simulation_.leader();
    return random_.chance(300000) && ledger_.is_member(leader) ? leader : any;
  }

  /// Returns the committed members, with another address for one of them.
  [[nodiscard]] Membership goal_with(NodeId id, const std::string& address) const {
    Membership goal{committed().voters, committed().learners};
    for (auto* group : {&goal.voters, &goal.learners}) {
      for (Peer& member : *group) {
        if (member.id == id) member.address = address;
      }
    }
    return goal;
  }

  /// Returns options that list the members at their present places.
  [[nodiscard]] Configuration bootstrap() const {
    Configuration given;
    for (const NodeId id : core::members(committed())) given.voters.push_back({id, network_.place(id)});
    return given;
  }

  /// The number of voters that may be down.
  [[nodiscard]] std::size_t tolerance() const { return (committed().voters.size() - 1) / 2; }

  SimulatedNetwork& network_ = network_of(simulation_);
  std::uint64_t moves_ = 0;  // makes each new place unique
  std::uint64_t strikes_ = 0;
};

}  // namespace

std::uint64_t relocate(const Healed& healed) {
  Relocation relocation(healed);
  healed.clients.begin();
  relocation.run();
  return relocation.strikes();
}

}  // namespace libraft::testkit
