#include "run/caretaker.hpp"

#include "checks/ledger.hpp"
#include "run/settings.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

namespace libraft::testkit {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::uint64_t kAheadMax = 20;  // entries

Peer member(NodeId id) {
  return {id, address_of(id)};
}

/// Each node becomes a voter, a learner or nothing.
Membership draw_any(const std::vector<NodeId>& nodes, Random& random) {
  Membership goal;
  for (const NodeId id : nodes) {
    const std::uint64_t part = random.below(4);
    if (part < 2) goal.voters.push_back(member(id));
    if (part == 2) goal.learners.push_back(member(id));
  }
  return goal;
}

std::set<NodeId> nodes_in(const std::vector<Peer>& peers) {
  std::set<NodeId> ids;
  for (const Peer& peer : peers) ids.insert(peer.id);
  return ids;
}

}  // namespace

void Caretaker::begin() {
  agenda_.in(random_.log_between(milliseconds(100), seconds(20)), [this] { look(); });
}

void Caretaker::look() {
  if (is_stopped_) return;
  const NodeId at = any_node(random_);
  const Duration timeout = random_.log_between(milliseconds(10), seconds(10));
  random_.chance(500000) ? wait_leader(at, timeout) : wait_applied(at, timeout);
  begin();
}

void Caretaker::wait_leader(NodeId at, Duration timeout) {
  if (!cluster_.is_up(at)) return;
  const std::uint64_t number = begin_request("wait_leader", at, timeout);
  simulation_.wait_leader(at, timeout, [this, number, at](std::error_code error, NodeId leader) {
    end_request(number);
    const auto& ids = cluster_.ids();
    if (!error && std::find(ids.begin(), ids.end(), leader) == ids.end())
      fail("iX1", fmt::format("node {} reports node {} as the leader, which is not a member", at.value, leader.value));
  });
}

void Caretaker::wait_applied(NodeId at, Duration timeout) {
  if (!cluster_.is_up(at)) return;
  const LogIndex wanted{simulation_.status(at).applied.value + random_.below(kAheadMax)};
  const std::uint64_t number = begin_request(fmt::format("wait_applied({})", wanted.value), at, timeout);
  simulation_.wait_applied(at, wanted, timeout, [this, number, at, wanted](std::error_code error, LogIndex applied) {
    end_request(number);
    const LogIndex now = simulation_.status(at).applied;
    if (!error && (applied < wanted || now < wanted)) {
      fail("iX1", fmt::format("node {} completed wait_applied with index {} instead of at least {}; it has applied {}",
                              at.value, applied.value, wanted.value, now.value));
    }
  });
}

void Caretaker::transfer_leadership(NodeId at, Duration timeout) {
  if (!cluster_.is_up(at)) return;
  const std::uint64_t number = begin_request("transfer_leadership", at, timeout);
  simulation_.transfer_leadership(at, std::nullopt, timeout, [this, number](std::error_code) { end_request(number); });
}

void Caretaker::take_snapshot(NodeId at, Duration timeout) {
  if (!cluster_.is_up(at)) return;
  const std::uint64_t number = begin_request("take_snapshot", at, timeout);
  simulation_.take_snapshot(at, timeout, [this, number](std::error_code, LogId) { end_request(number); });
}

void Caretaker::back_up(NodeId at, const BackupOptions& options, std::function<void(OpenBackup)> done) {
  const std::uint64_t number = begin_request("backup", at, options.timeout);
  request_backup(simulation_, at, options, [this, number, done = std::move(done)](OpenBackup backup) {
    end_request(number);
    done(std::move(backup));
  });
}

// Members.

void Caretaker::change_membership(NodeId at, Duration timeout, std::uint64_t draw) {
  if (!cluster_.is_up(at)) return;
  Random random(draw, 0);
  const Status seen = simulation_.status(at);
  const Membership goal = draw_goal(seen.configuration, cluster_.ids(), random);
  if (can_change_to && !can_change_to(goal)) return;
  ChangeOptions options;
  options.timeout = timeout;
  if (random.chance(500000)) options.only_after = seen.configuration_at;
  // A cluster that insists on a majority without disks can never go on.
  options.allow_silent_majority = !loses_disks_ && random.chance(200000) && cluster_.may_grow_to(goal.voters.size());
  ask_for(goal, at, options);
  if (!random.chance(250000)) return;
  agenda_.in(random.log_between(std::chrono::microseconds(100), seconds(2)),
             [this, at, timeout] { cancel_change(at, timeout); });
}

void Caretaker::cancel_change(NodeId at, Duration timeout) {
  if (is_stopped_ || !cluster_.is_up(at)) return;
  const Status seen = simulation_.status(at);
  Membership kept{seen.configuration.voters, seen.configuration.learners};
  for (const NodeId joiner : seen.configuration.joiners)
    std::erase_if(kept.learners, [joiner](const Peer& learner) { return learner.id == joiner; });
  if (can_change_to && !can_change_to(kept)) return;
  ChangeOptions options;
  options.timeout = timeout;
  options.only_after = seen.configuration_at;
  const std::uint64_t number = begin_request("cancel_membership_change", at, timeout);
  goals_[number] = {kept, at, cluster_.lives(at), false, true};
  simulation_.cancel_membership_change(at, options,
                                       [this, number](std::error_code error) { end_change(number, error); });
}

void Caretaker::insist_on(const Membership& goal, Duration timeout) {
  const NodeId leader = simulation_.leader();
  const auto is_asked = [&](const auto& entry) {
    return entry.second.members == goal && entry.second.at == leader && !entry.second.has_timed_out;
  };
  if (leader == NodeId{} || std::any_of(goals_.begin(), goals_.end(), is_asked)) return;
  ChangeOptions options;
  options.timeout = timeout;
  ask_for(goal, leader, options);
}

void Caretaker::ask_for(const Membership& goal, NodeId at, const ChangeOptions& options) {
  const std::uint64_t number = begin_request("change_membership", at, options.timeout);
  goals_[number] = {goal, at, cluster_.lives(at), false};
  simulation_.change_membership(at, goal, options,
                                [this, number](std::error_code error) { end_change(number, error); });
}

void Caretaker::end_change(std::uint64_t number, std::error_code error) {
  end_request(number);
  const auto found = goals_.find(number);
  if (found == goals_.end()) return;
  if (error == make_error_code(errc::timeout)) {
    found->second.has_timed_out = true;
    return;
  }
  const Goal goal = found->second;
  goals_.erase(found);
  if (error == make_error_code(errc::invalid_argument)) fail("iX1", "a valid change of members was refused as invalid");
  if (error == errc::unsafe_growth && has_cluster && has_cluster()) cluster_.tell_first_voters();
  if (error) return;
  // The node publishes its members after this call.
  agenda_.in({}, [this, goal] {
    if (!cluster_.is_running(goal.at) || cluster_.lives(goal.at) != goal.life) return;
    Configuration now = simulation_.status(goal.at).configuration;
    now.outgoing_voters.clear();                             // a lost disk is being replaced, which changes no member
    if (now.goal || has_reached(now, goal.members)) return;  // the next change may have begun
    if (goal.is_cancellation)
      return fail("iX6", fmt::format("node {} cancelled a change, and has other members", goal.at.value));
    fail("iX1", fmt::format("node {} completed a change of members, but does not have them", goal.at.value));
  });
}

std::vector<Membership> Caretaker::open_goals() const {
  std::vector<Membership> open;
  for (const auto& [number, goal] : goals_) {
    const bool is_alive = cluster_.is_running(goal.at) && cluster_.lives(goal.at) == goal.life;
    const bool leads = is_alive && simulation_.status(goal.at).role == Role::leader;
    if (is_alive && (!goal.has_timed_out || leads)) open.push_back(goal.members);
  }
  return open;
}

// Requests.

std::uint64_t Caretaker::begin_request(std::string what, NodeId at, Duration timeout) {
  requests_[++last_number_] = {std::move(what), at, agenda_.now()};
  due_ = std::max(due_, agenda_.now() + timeout * 5 / 4);  // the clock of the node may be 20 % too slow
  return last_number_;
}

void Caretaker::end_request(std::uint64_t number) {
  if (requests_.erase(number) == 0)
    fail("iX1", fmt::format("administrative request {} completed twice, or after its node had crashed", number));
}

void Caretaker::on_crash(NodeId node) {
  std::erase_if(requests_, [&](const auto& request) { return request.second.at == node; });
  std::erase_if(goals_, [&](const auto& goal) { return goal.second.at == node; });
}

std::string Caretaker::oldest_request() const {
  if (requests_.empty()) return "none";
  const Request& request = requests_.begin()->second;
  return fmt::format("{} at node {}, begun at {:.6f} s", request.what, request.at.value,
                     static_cast<double>((request.begun - TimePoint{}).count()) / 1e9);
}

Membership draw_goal(const Configuration& now, const std::vector<NodeId>& nodes, Random& random) {
  Membership goal{now.voters, now.learners};
  if (now.goal && random.chance(500000)) goal = *now.goal;
  std::vector<Peer> others;
  for (const NodeId id : nodes) {
    if (!nodes_in(goal.voters).contains(id) && !nodes_in(goal.learners).contains(id)) others.push_back(member(id));
  }
  const std::uint64_t kind = random.below(8);
  const bool shrinks = kind == 0 || kind == 1;  // kind 1 replaces a voter
  if (shrinks && !goal.voters.empty()) static_cast<void>(take_any(goal.voters, random));
  if ((kind == 1 || kind == 2) && !others.empty()) goal.voters.push_back(take_any(others, random));
  if (kind == 3 && !others.empty()) goal.learners.push_back(take_any(others, random));
  if (kind == 4 && !goal.learners.empty()) goal.voters.push_back(take_any(goal.learners, random));
  if (kind == 5 && !goal.voters.empty()) goal.learners.push_back(take_any(goal.voters, random));
  if (kind == 6 && !goal.voters.empty()) goal.voters.front().address += "b";
  if (kind == 7) goal = draw_any(nodes, random);
  if (goal.voters.empty()) {
    const NodeId id = nodes[random.below(nodes.size())];
    std::erase_if(goal.learners, [id](const Peer& peer) { return peer.id == id; });
    goal.voters.push_back(member(id));
  }
  return goal;
}

}  // namespace libraft::testkit
