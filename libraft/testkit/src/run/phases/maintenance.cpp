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
#include "core/members.hpp"
#include "core/queries.hpp"
#include "core/state.hpp"
#include "run/phases/phase.hpp"
#include "simulation/node_access.hpp"

#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit {
namespace {

// In the longest election timeouts.
constexpr int kPauseTimeoutsMax = 2;
constexpr int kWatchTimeouts = 6;
/// Above those of PriorityWorkload.
constexpr std::uint32_t kTopPriority = 9;

auto ignoring_result() {
  return detail::make_completion<std::error_code>([](std::error_code) {});
}

class Maintenance final : public Watcher, private Phase {
 public:
  explicit Maintenance(const Healed& healed) : Phase(healed, Purpose::planned_work) { watch(simulation_, *this); }
  ~Maintenance() override { unwatch(simulation_, *this); }
  Maintenance(const Maintenance&) = delete;
  Maintenance& operator=(const Maintenance&) = delete;

  /// Returns false unless the cluster can spare a voter.
  [[nodiscard]] bool is_possible() const { return committed().voters.size() >= 3; }
  /// Leaves nodes down and links cut, so heal the cluster afterwards.
  void run() {
    const auto allows_stop = [this] {
      leader_ = simulation_.leader();
      return leader_ != NodeId{} && may_fail(simulation_.status(leader_)) == (committed().voters.size() - 1) / 2;
    };
    if (!await("iA1", "the leader of a healthy cluster does not count on all voters", allows_stop)) return;
    std::vector<Peer> others = committed().voters;
    std::erase_if(others, [this](const Peer& voter) { return voter.id == leader_; });
    follower_ = others[random_.below(others.size())].id;

    const CoreOptions& core = settings_.simulation.core;
    const bool is_undisturbed = core.pre_vote && core.check_quorum;  // by a follower that does not hear the leader
    std::vector tasks{&Maintenance::stop_voter, &Maintenance::stop_voter, &Maintenance::hand_over,
                      &Maintenance::hand_over};
    if (settings_.has(Fault::membership))
      tasks.insert(tasks.end(), {&Maintenance::remove_voter, &Maintenance::remove_voter,
                                 &Maintenance::raise_priority_during_change});
    // The other two faults decide about the timers themselves.
    if (is_undisturbed && !settings_.has(Fault::sleep) && !settings_.has(Fault::live_options))
      tasks.push_back(&Maintenance::restart_with_old_timers);
    if (is_undisturbed && settings_.has(Fault::lost_disk) && cluster_.has_disks())
      tasks.push_back(&Maintenance::replace_disk_behind_relay);
    (this->*tasks[random_.below(tasks.size())])();
    clients_.stop();
    clients_.prefer(cluster_.ids());
  }

 private:
  // The tasks.
  void stop_voter() {
    if (!meet_obstacle()) return;
    const NodeId leader = simulation_.leader();
    if (leader == NodeId{} || may_fail(simulation_.status(leader)) == 0) return;
    const NodeId victim = draw_victim();
    agenda_.note({"operator.stop", victim, {}, {}});
    random_.chance(500000) ? cluster_.crash(victim) : simulation_.begin_stop(victim);
    const std::string complaint =
        fmt::format("node {} was allowed to stop, and the cluster does not serve", victim.value);
    if (!wait(1) || !await_service(complaint, {victim, follower_})) return;
    cluster_.crash(victim);
  }

  void remove_voter() {
    if (!meet_obstacle() || simulation_.leader() == NodeId{}) return;
    const NodeId victim = draw_victim();
    Membership goal{committed().voters, committed().learners};
    std::erase_if(goal.voters, [victim](const Peer& voter) { return voter.id == victim; });
    agenda_.note({"operator.remove", victim, {}, {}});
    ChangeOptions options;
    options.timeout = kWatchTimeouts * timeout_;
    const auto result = std::make_shared<std::optional<std::error_code>>();
    simulation_.change_membership(simulation_.leader(), goal, options,
                                  [result](std::error_code end) { *result = end; });
    if (!await("iL2", "a removal never completed", [&result] { return result->has_value(); })) return;
    if (!**result) cluster_.crash(victim);
    static_cast<void>(
        await_service(fmt::format("the cluster does not serve after the request to remove node {}", victim.value),
                      {victim, follower_}));
  }

  void hand_over() {
    const std::uint64_t kind = random_.below(4);
    if (kind == 0) set_priority(leader_, kTopPriority);
    hang_again_at_ = simulation_.now();
    clients_.prefer({leader_});
    clients_.begin();
    const auto has_backlog = [this] {
      const Status status = simulation_.status(follower_);
      return status.applied < status.commit;
    };
    if (!await("iL8", "a follower learns of no commit", has_backlog)) return;
    // A stop may wait for its successor much longer than an election timeout, so the leader must know the backlog.
    if ((kind == 0 || random_.chance(500000)) && !wait(1)) return;
    if (simulation_.leader() != leader_) return;

    agenda_.note({"operator.handover", leader_, {}, {}});
    const Term term = simulation_.status(leader_).term;
    const Duration timeout = settings_.simulation.core.election_timeout;
    if (kind == 0) stop_leader();
    if (kind == 1) set_priority(follower_, kTopPriority);
    if (kind >= 2) {
      const auto target = kind == 2 ? std::optional(follower_) : std::nullopt;
      simulation_.transfer_leadership(leader_, target, timeout, [](std::error_code) {});
    }
    served_at_ = simulation_.now();
    has_ordinary_election_ = false;
    const bool is_brief = wait(kWatchTimeouts, [&] {
      judge_pause();
      if (kind == 0 && led_in_ > term)
        fail("iA3", fmt::format("node {} is stopping, and got its leadership back", leader_.value));
    });
    if (is_brief && kind == 0) cluster_.crash(leader_);
  }

  void restart_with_old_timers() {
    agenda_.note({"operator.old_timers", follower_, {}, {}});
    const CoreOptions& old = settings_.simulation.core;
    const std::vector<NodeId> members = core::members(committed());
    // First the election timeouts, so that no follower misses a heartbeat meanwhile.
    for (const Duration heartbeat_interval : {old.heartbeat_interval, 3 * old.election_timeout}) {
      for (const NodeId id : members) set_timers(id, 10 * old.election_timeout, heartbeat_interval);
      if (!wait(1)) return;
    }
    cluster_.crash(follower_);
    cluster_.start(follower_);
    has_leader_ = false;
    if (!await("iA4", "a follower with short timers finds no leader", [this] { return has_leader_; }) || !wait(2))
      return;
    leaders_lost_ = 0;
    if (!wait(kWatchTimeouts)) return;
    // A late timer can cost the leader once. Without more heartbeats, the follower would lose it five times.
    if (leaders_lost_ >= 3) {
      return fail("iA4", fmt::format("node {} has shorter timers than its leader, and lost it {} times",
                                     follower_.value, leaders_lost_));
    }
    for (const Duration election_timeout : {10 * old.election_timeout, old.election_timeout}) {
      for (const NodeId id : members) set_timers(id, election_timeout, old.heartbeat_interval);
      if (!wait(1)) return;
    }
  }

  void raise_priority_during_change() {
    agenda_.note({"operator.priority_during_change", follower_, {}, {}});
    const Membership before{committed().voters, committed().learners};
    Membership goal = before;
    goal.voters.push_back({{cluster_.ids().size() + 1}, "nowhere"});
    const auto insist_on = [this](const Membership& members, const std::function<bool()>& is_done) {
      auto is_open = std::make_shared<bool>(false);
      return await("iL4", "a change of members neither begins nor ends", [&] {
        if (is_done()) return true;
        if (simulation_.leader() == NodeId{} || std::exchange(*is_open, true)) return false;
        ChangeOptions options;
        options.timeout = timeout_;
        simulation_.change_membership(simulation_.leader(), members, options,
                                      [is_open](std::error_code) { *is_open = false; });
        return false;
      });
    };
    if (!insist_on(goal, [this] { return committed().goal.has_value(); })) return;
    const auto leads = [this] {
      if (attributes_of(committed(), follower_).priority != kTopPriority) set_priority(follower_, kTopPriority);
      return simulation_.leader() == follower_;
    };
    if (!await("iL17", "the highest priority does not lead while a change of members waits", leads)) return;
    static_cast<void>(insist_on(before, [&] { return has_reached(committed(), before); }));
  }

  void replace_disk_behind_relay() {
    // A member whose address is in doubt gets no detour.
    const auto has_moved = [](const Peer& voter) { return voter.address != address_of(voter.id); };
    const bool is_told = random_.chance(500000);
    if (std::any_of(committed().voters.begin(), committed().voters.end(), has_moved)) return;
    if (!healed_.limits.can_lose_disk(follower_)) return;
    cluster_.crash(follower_);
    if (!simulation_.replace_disk(follower_)) return;
    agenda_.note({"operator.new_disk_behind_relay", follower_, {}, {}});
    if (is_told) cluster_.tell(follower_, true);
    cut_link();
    cluster_.start(follower_);
    const LogIndex wanted = ledger_.history.committed();
    static_cast<void>(await("iA5", "an empty node without a link to the leader does not catch up",
                            [&] { return simulation_.status(follower_).applied >= wanted; }));
  }

  /// Gives `follower_` a fault, or none, and waits until the leader can know it.
  [[nodiscard]] bool meet_obstacle() {
    const CoreOptions& core = settings_.simulation.core;
    const std::uint64_t kind = random_.below(6);
    if (kind == 0) cluster_.crash(follower_);
    if (kind == 1) hang_again_at_ = simulation_.now();
    if (kind == 2) {
      for (const NodeId id : cluster_.ids()) simulation_.lose_large(id, follower_, true);
    }
    if ((kind == 3 || kind == 4) && core.pre_vote && core.check_quorum) cut_link();
    clients_.begin();
    // Some faults show only when there are entries.
    return await_service("the cluster does not serve with one faulty follower", {follower_}) && wait(3);
  }

  void cut_link() {
    is_link_cut_ = true;
    simulation_.cut(leader_, follower_, true);
    simulation_.cut(follower_, leader_, true);
  }

  /// A request that never completes lets the node stop as slowly as it may.
  void stop_leader() {
    simulation_.wait_applied(leader_, LogIndex{core::kNumberMax}, std::chrono::minutes(1),
                             [](std::error_code, LogIndex) {});
    simulation_.begin_stop(leader_);
  }

  /// Anybody may win an election that nobody has asked for.
  void judge_pause() {
    if (!serving_.empty() || has_ordinary_election_) served_at_ = simulation_.now();
    if (simulation_.now() - served_at_ <= kPauseTimeoutsMax * timeout_) return;
    fail("iA2", fmt::format("no node completes proposals since node {} has begun to hand over, while node {} has "
                            "entries to apply",
                            leader_.value, follower_.value));
  }

  /// A voter that the advice of the present leader covers.
  /// A leader knows only its own links, so its advice does not cover its own end while two followers lack theirs.
  [[nodiscard]] NodeId draw_victim() {
    std::vector<Peer> voters = committed().voters;
    const NodeId leader = simulation_.leader();
    if (is_link_cut_ && leader != leader_ && leader != follower_)
      std::erase_if(voters, [leader](const Peer& voter) { return voter.id == leader; });
    return voters[random_.below(voters.size())].id;
  }

  void set_priority(NodeId id, std::uint32_t priority) {
    const NodeId leader = simulation_.leader();
    if (leader == NodeId{}) return;
    if (attributes_of(simulation_.status(leader).configuration, id).priority == priority) return;
    node_of(simulation_, leader).update_member({id, priority}, timeout_, ignoring_result());
  }

  void set_timers(NodeId id, Duration election_timeout, Duration heartbeat_interval) {
    if (!cluster_.is_up(id)) return;
    LiveOptions change;
    change.election_timeout = election_timeout;
    change.heartbeat_interval = heartbeat_interval;
    node_of(simulation_, id)
        .set_options(change,
                     detail::make_completion<std::error_code, std::string>([](std::error_code, const std::string&) {}));
  }

  /// Lets the clients avoid these nodes, and waits until each has made progress.
  [[nodiscard]] bool await_service(std::string_view complaint, const std::set<NodeId>& avoided) {
    std::vector<NodeId> others = core::members(committed());
    std::erase_if(others, [&avoided](NodeId id) { return avoided.contains(id); });
    clients_.prefer(std::move(others));
    clients_.forget_progress();
    return await("iA1", complaint, [this] { return clients_.have_all_progressed(); });
  }

  [[nodiscard]] bool await(std::string_view invariant, std::string_view complaint,
                           const std::function<bool()>& condition) {
    return agenda_.await_within(limit_, invariant, complaint, [&] {
      if (simulation_.now() >= hang_again_at_ && cluster_.is_up(follower_)) {
        simulation_.hang_state_machine(follower_, std::chrono::seconds(1));
        hang_again_at_ = simulation_.now() + std::chrono::milliseconds(900);
      }
      return condition();
    });
  }

  [[nodiscard]] bool wait(int timeouts, const std::function<void()>& meanwhile = {}) {
    const TimePoint end = simulation_.now() + timeouts * timeout_;
    return await("iA1", "the time does not pass", [&] {
      if (meanwhile) meanwhile();
      return simulation_.now() >= end;
    });
  }

  void on_stepped(NodeId id, const Core& core) override {
    const core::State& state = core::state_of(core);
    const auto* const leader = std::get_if<core::Leader>(&state.role);
    if (leader != nullptr && !leader->transfer && core::is_settled_leader(core)) {
      serving_.insert(id);
    } else {
      serving_.erase(id);
    }
    if (id == leader_ && leader != nullptr) led_in_ = state.term;
    if (id != follower_) return;
    const bool has_leader = core.status().leader.has_value();
    if (std::exchange(has_leader_, has_leader) && !has_leader) ++leaders_lost_;
  }

  void on_sent(const Message& message) override {
    const auto* const request = std::get_if<RequestVote>(&message.body);
    if (request != nullptr && !request->leadership_transfer) has_ordinary_election_ = true;
  }

  void on_stopped(NodeId id) override { serving_.erase(id); }

  const Duration limit_ = service_time() + whole_log_time();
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

}  // namespace

std::uint64_t maintain(const Healed& healed) {
  std::optional<Maintenance> maintenance(healed);
  if (!maintenance->is_possible()) return 0;
  maintenance->run();
  maintenance.reset();
  healed.heal();
  return 0;  // the fault counts once for its run
}

}  // namespace libraft::testkit
