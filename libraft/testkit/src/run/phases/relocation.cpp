#include "run/phases/relocation.hpp"

#include "core/members.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

namespace libraft::testkit {
namespace {

constexpr std::size_t kWrongAddresses = 3;
constexpr int kAddressRequestTimeouts = 20;
/// A leader hands over once for its own address. More changes of the leader have other causes.
constexpr int kAddressAttempts = 4;
/// Twice the time for which a leader waits for silent voters before it stores new addresses.
constexpr int kCopyTimeoutsMax = 20;

}  // namespace

Relocation::Relocation(Cluster& cluster, Clients& clients, const Ledger& ledger, const Settings& settings, Host host)
    : cluster_(cluster),
      simulation_(cluster.simulation()),
      network_(network_of(simulation_)),
      clients_(clients),
      ledger_(ledger),
      election_timeout_(settings.simulation.core.election_timeout),
      host_(std::move(host)),
      random_(stream(settings.seed, Purpose::relocation)) {}

void Relocation::run() {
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
    const auto at = left.begin() + static_cast<std::ptrdiff_t>(random_.below(left.size()));
    if (!(this->**at)()) return;
    left.erase(at);
    start_members();
    if (!await_addresses() || !await_progress("iL13") || !await_followers()) return;
    network_.on_wrong_address = nullptr;
  }
}

// Strikes.

bool Relocation::state_wrong_address() {
  const NodeId id = draw_member();
  kill_voters(tolerance(), id);
  host_.on_strike({"members.wrong_address", id, {}, {}});
  const std::string wrong = "nowhere";
  const auto result = ask("iL12", goal_with(id, wrong));
  if (!result) return false;
  // The nodes may find the member again at the address in their options, so progress alone proves too little.
  const auto helps = [&](const Peer& voter) { return voter.id != id && cluster_.is_running(voter.id); };
  const bool is_needed = committed().voters.size() > 1 && !Ledger::is_quorum(committed(), helps);
  const auto stores_it = [&](const Configuration* members) { return core::find(*members, id)->address == wrong; };
  const std::vector<const Configuration*> possible = ledger_.history.possible_configurations();
  if (is_needed && (!*result || std::any_of(possible.begin(), possible.end(), stores_it))) {
    host_.find("iL12", fmt::format("a leader stored a wrong address for node {}, which the majority needs", id.value));
    return false;
  }
  const NodeId leader = simulation_.leader();
  const bool has_refused = is_needed && *result == errc::no_majority && leader != NodeId{} && leader != id;
  const Term term = has_refused ? simulation_.status(leader).term : Term{};
  if (!await_progress("iL12", is_needed ? NodeId{} : id)) return false;
  if (has_refused && simulation_.status(leader).term != term) {
    host_.find("iL12", fmt::format("node {} refused a wrong address for node {}, and lost its leadership over it",
                                   leader.value, id.value));
    return false;
  }
  start_members();
  return is_needed || insist("iL13", goal_with(id, network_.place(id)));
}

// The member answers at its old and at its new address.
bool Relocation::state_alias() {
  const NodeId id = draw_member();
  kill_voters(tolerance(), id);
  const std::string alias = fmt::format("{}{}", network_.place(id), ++moves_);
  host_.on_strike({"members.alias", id, {}, alias});
  return insist("iL13", goal_with(id, alias));
}

// Nobody finds the node until a leader has stored its address, so the others must be a majority.
bool Relocation::move_one() {
  if (tolerance() == 0) return true;
  const NodeId id = draw_member();
  kill_voters(tolerance() - 1, id);
  kill(id);
  move(id);
  host_.on_strike({"members.move", id, {}, network_.place(id)});
  if (random_.chance(500000)) cluster_.give(id, bootstrap());
  cluster_.start(id);
  simulation_.run_for(random_.between(Duration::zero(), 4 * election_timeout_));
  return insist("iL13", goal_with(id, network_.place(id))) && await_addresses();
}

bool Relocation::move_all() {
  const std::vector<NodeId> members = core::members(committed());
  host_.on_strike({"members.move_all", {}, {}, {}});
  if (random_.chance(500000)) kill_voters(tolerance(), {});
  std::vector<NodeId> returning = members;
  std::erase_if(returning, [this](NodeId id) { return !cluster_.is_up(id); });
  for (const NodeId id : members) kill(id);
  for (const NodeId id : members) move(id);
  // No node can tell a move from a copy, whose original goes on at the old addresses.
  network_.on_wrong_address = [this, has_found = false](NodeId from, const Peer& to) mutable {
    if (std::exchange(has_found, true)) return;
    host_.find("iS21", fmt::format("a copy of node {} calls the original of node {} at {}", from.value, to.id.value,
                                   to.address));
  };
  if (members.size() > 1 && random_.chance(500000)) run_copy(members);
  for (const NodeId id : members) cluster_.give(id, bootstrap());
  for (const NodeId id : returning) {
    simulation_.run_for(random_.between(Duration::zero(), election_timeout_));
    cluster_.start(id);
  }
  return await_addresses();
}

// The options of a cluster that has grown do not list all members.
void Relocation::run_copy(const std::vector<NodeId>& members) {
  host_.on_strike({"members.copy", {}, {}, {}});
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

bool Relocation::replace_beside_absent_joiner() {
  const std::vector<NodeId>& ids = cluster_.ids();
  const auto spare = std::find_if(ids.begin(), ids.end(), [this](NodeId id) { return !ledger_.is_member(id); });
  if (tolerance() == 0 || spare == ids.end()) return true;
  Membership goal{committed().voters, committed().learners};
  Peer& successor = goal.voters[random_.below(goal.voters.size())];
  const NodeId dead = successor.id;
  successor = {*spare, network_.place(*spare)};
  host_.on_strike({"members.absent_joiner", dead, {}, {}});
  kill(dead);
  cluster_.start(*spare);
  Membership with_absent = goal;
  with_absent.voters.push_back({{ids.size() + 1}, "nowhere"});
  const auto is_replaced = [&] {
    const NodeId leader = simulation_.leader();
    if (leader != NodeId{} && !simulation_.status(leader).configuration.goal) {
      simulation_.change_membership(leader, with_absent, {}, [](std::error_code) {});
    }
    return !ledger_.is_member(dead) && core::find(committed().voters, *spare) != nullptr;
  };
  return host_.await("iL14", "a joiner that never answers holds up the replacement of a dead voter", is_replaced) &&
         insist("iL14", goal);
}

// Requests and their results.

std::optional<std::error_code> Relocation::ask(std::string_view invariant, const Membership& goal) {
  ChangeOptions options;
  options.timeout = kAddressRequestTimeouts * election_timeout_;
  std::optional<std::error_code> error;
  for (int attempt = 0; attempt < kAddressAttempts && (!error || *error == errc::not_leader); ++attempt) {
    if (!host_.await(invariant, "there is no leader", [this] { return simulation_.leader() != NodeId{}; })) return {};
    const auto result = std::make_shared<std::optional<std::error_code>>();
    simulation_.change_membership(simulation_.leader(), goal, options,
                                  [result](std::error_code end) { *result = end; });
    if (!host_.await("iL2", "a change of an address never completed", [&] { return result->has_value(); })) return {};
    error = *result;
  }
  return error;
}

bool Relocation::insist(std::string_view invariant, const Membership& goal) {
  const auto is_done = [&] {
    const auto error = ask(invariant, goal);
    return !error || !*error;
  };
  return host_.await(invariant, "the cluster does not accept a change with right addresses", is_done);
}

bool Relocation::await_progress(std::string_view invariant, NodeId unreachable) {
  std::vector<NodeId> serving = core::members(committed());
  std::erase_if(serving, [&](NodeId id) { return !cluster_.is_up(id); });
  if (committed().voters.size() > 1) std::erase(serving, unreachable);
  clients_.prefer(serving);
  clients_.forget_progress();
  constexpr std::string_view kComplaint = "a client makes no progress after a change of an address";
  const auto have_progressed = [this] { return clients_.have_all_progressed(); };
  // A leader cannot try its own address. If that is wrong, no member may be able to forward a request to it.
  const auto is_leader_unreachable = [&, late = simulation_.now() + host_.limit() * 9 / 10] {
    return simulation_.now() >= late && unreachable != NodeId{} && simulation_.leader() == unreachable;
  };
  if (!host_.await(invariant, kComplaint, [&] { return have_progressed() || is_leader_unreachable(); })) return false;
  if (have_progressed()) return true;
  cluster_.waive(Waiver::leader_unreachable);
  clients_.prefer({unreachable});
  return host_.await(invariant, kComplaint, have_progressed);
}

bool Relocation::await_addresses() {
  const auto is_settled = [this](NodeId id) {
    if (!cluster_.is_up(id)) return true;
    return network_.is_at(id, core::find(committed(), id)->address) &&
           simulation_.status(id).configuration_at == ledger_.history.committed_configuration().at;
  };
  return host_.await("iL13", "the members do not have a committed configuration with their addresses", [&] {
    const std::vector<NodeId> members = core::members(committed());
    return !committed().goal && std::all_of(members.begin(), members.end(), is_settled);
  });
}

// After a restart of a member, the leader may look for it at an outdated address for a while.
bool Relocation::await_followers() {
  const std::vector<NodeId> members = core::members(committed());
  const auto has_all = [this, last = ledger_.history.committed()](NodeId id) {
    return simulation_.status(id).commit >= last;
  };
  return host_.await("iL13", "the leader does not find a member",
                     [&] { return std::all_of(members.begin(), members.end(), has_all); });
}

// Nodes.

void Relocation::kill_voters(std::size_t most, NodeId spared) {
  std::vector<Peer> left = committed().voters;
  std::erase_if(left, [spared](const Peer& voter) { return voter.id == spared; });
  for (std::size_t count = random_.chance(700000) ? most : random_.below(most + 1); count > 0; --count) {
    const auto at = left.begin() + static_cast<std::ptrdiff_t>(random_.below(left.size()));
    kill(at->id);
    left.erase(at);
  }
  if (random_.chance(600000)) simulation_.run_for(random_.between(Duration::zero(), 4 * election_timeout_));
}

void Relocation::start_members() {
  for (const NodeId id : core::members(committed())) cluster_.start(id);
}

void Relocation::move(NodeId id) {
  network_.set_place(id, fmt::format("at{}.", ++moves_));
}

NodeId Relocation::draw_member() {
  const std::vector<NodeId> members = core::members(committed());
  const NodeId any = members[random_.below(members.size())];
  const NodeId leader = simulation_.leader();
  return random_.chance(300000) && ledger_.is_member(leader) ? leader : any;
}

Membership Relocation::goal_with(NodeId id, const std::string& address) const {
  Membership goal{committed().voters, committed().learners};
  for (auto* group : {&goal.voters, &goal.learners}) {
    for (Peer& member : *group) {
      if (member.id == id) member.address = address;
    }
  }
  return goal;
}

Configuration Relocation::bootstrap() const {
  Configuration given;
  for (const NodeId id : core::members(committed())) given.voters.push_back({id, network_.place(id)});
  return given;
}

}  // namespace libraft::testkit
