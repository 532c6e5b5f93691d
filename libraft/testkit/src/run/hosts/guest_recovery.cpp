// The recovery of a GuestGroup after the faults. All groups go through their stages at the same time.
#include "run/hosts/guest_group.hpp"

#include "checks/text.hpp"

#include <algorithm>
#include <chrono>

namespace libraft::testkit {

void GuestGroup::demand(const Demand& demand) {
  demand_ = demand;
  clients_.prefer({demand.nodes.begin(), demand.nodes.end()});
  for (auto& [host, replica] : replicas_) {
    replica.due = {};
    if (replica.data == Data::to_discard) replica.data = Data::kept;
    if (demand.goal == Goal::rest && releases_.upgrade(host) && cluster_.is_up(host)) stop(host, replica);
  }
  const bool has_all = demand.goal == Goal::repair || demand.goal == Goal::rest;
  if (is_removed_) return enter(has_all ? Stage::removal : Stage::done);
  if (demand.goal == Goal::failover) return enter(Stage::succession);
  if (has_all || can_recover()) return enter(Stage::repair);
  cluster_.waive(Waiver::group_excused);
  enter(Stage::done);
}

// A discarded replica does not count until a leader has filled it.
bool GuestGroup::can_recover() const {
  std::set<NodeId> able = limits_.able_of(cluster_.ids());
  std::erase_if(able, [&](NodeId host) { return !demand_.nodes.contains(host); });
  return limits_.can_decide(able);
}

void GuestGroup::recover() {
  while (stage_ != Stage::done && judge_stage()) enter(next_stage());
}

GuestGroup::Stage GuestGroup::next_stage() const {
  if (stage_ == Stage::succession) return Stage::sleep;
  const bool is_last = stage_ >= Stage::sleep || (stage_ == Stage::fitness && demand_.goal == Goal::repair) ||
                       (stage_ == Stage::progress && demand_.goal == Goal::progress);
  return is_last ? Stage::done : static_cast<Stage>(static_cast<int>(stage_) + 1);
}

void GuestGroup::enter(Stage stage) {
  stage_ = stage;
  stage_begun_ = agenda_.now();
  surveyed_at_ = {};
  checks_.liveness().begin({demand_.nodes.begin(), demand_.nodes.end()}, demand_.timeout_max);
  if (stage == Stage::progress) {
    start_clients();
    clients_.forget_progress();
  } else if (stage == Stage::members) {
    clients_.stop();
  } else if (stage == Stage::sleep) {
    checks_.sleep().begin(demand_.nodes, demand_.timeout_max);
  } else if (stage == Stage::done) {
    // More requests would only cost time, until the next demand.
    settings_.clients.interval = std::max<Duration>(settings_.clients.interval, std::chrono::seconds(5));
  }
}

bool GuestGroup::judge_stage() {
  LivenessCheck& liveness = checks_.liveness();
  const ClientSettings& clients = settings_.clients;
  const Duration patience = 2 * std::max(clients.patience, clients.timeout);
  const Duration limit = 20 * demand_.timeout_max + demand_.transfer;
  const auto all = [this](auto holds) { return std::all_of(demand_.nodes.begin(), demand_.nodes.end(), holds); };
  switch (stage_) {
    case Stage::repair:
      // A look at a damaged disk is expensive.
      if (agenda_.now() < surveyed_at_ + std::chrono::seconds(1)) return false;
      surveyed_at_ = agenda_.now();
      // A follower that sleeps hears of the damage within two intervals, and its clock may be slow.
      return judge(all([this](NodeId host) { return !limits_.is_impaired(host); }),
                   demand_.finding + settings_.guest_sleep * 5 / 2 + 2 * limit, "iL11",
                   "a node did not repair its data in time");
    case Stage::fitness: {
      const auto is_fit = [&](NodeId host) {
        const bool runs = cluster_.is_up(host) && replicas_.at(host).stopped != cluster_.lives(host);
        return runs && !liveness.has_failed(host) && !liveness.is_absent(host);
      };
      const Duration fitness_limit = limit + 4 * settings_.simulation.core.torn_write_patience;
      const bool is_late = agenda_.now() - stage_begun_ > fitness_limit;
      // The survey of a disk may have missed damage that its node has found since.
      if (is_late && demand_.goal == Goal::progress && !can_recover()) {
        cluster_.waive(Waiver::group_abandoned);
        enter(Stage::done);
        return false;
      }
      if (is_late) stop_awaited_outsiders();
      return judge(all(is_fit), fitness_limit, "iL11", "a node did not start and vote again in time");
    }
    case Stage::leader:
      return liveness.judge_leader();
    case Stage::progress: {
      const Duration progress_limit = limit + patience + 2 * clients.interval;
      const bool is_late = !clients_.have_all_progressed() && agenda_.now() - stage_begun_ > progress_limit;
      if (is_late && demand_.goal == Goal::progress) hosts_.first.stop_slow_leader(cluster_);
      if (is_late) stage_begun_ = std::max(stage_begun_, hosts_.first.obstacle_stopped_at());
      return judge(clients_.have_all_progressed(), progress_limit, "iL8", "a client makes no progress");
    }
    case Stage::members:
      return liveness.judge_members(demand_.transfer);
    case Stage::versions:
      return liveness.judge_versions(releases_.newest(), demand_.transfer);
    case Stage::evenness:
      return judge(clients_.requests_open() == 0, limit + patience, "iL2", "a request never completed") &&
             liveness.judge_even(demand_.transfer + patience);
    case Stage::sleep:
      return checks_.sleep().judge_rest() && liveness.judge_even(demand_.transfer);
    case Stage::removal:
      return judge(all([this](NodeId host) { return is_absent(host); }), limit, "iG1",
                   "the group was not removed in time");
    case Stage::succession:
      return judge(demand_.nodes.contains(leader()), 10 * demand_.timeout_max, "iL1",
                   "the group was asleep when it lost its leader, and did not elect another one in time");
    case Stage::done:
      break;
  }
  return true;
}

void GuestGroup::stop_awaited_outsiders() {
  for (const NodeId host : demand_.nodes) {
    for (const NodeId outsider : limits_.awaited_outsiders(host, demand_.nodes)) {
      hosts_.first.stop_obstacle(outsider, Waiver::outsider_stopped);
    }
  }
  stage_begun_ = std::max(stage_begun_, hosts_.first.obstacle_stopped_at());
}

bool GuestGroup::judge(bool holds, Duration limit, std::string_view invariant, std::string_view complaint) {
  if (!holds && agenda_.now() - stage_begun_ > limit) checks_.verdicts().report(invariant, {}, std::string(complaint));
  return holds;
}

void GuestGroup::finish() {
  if (is_removed_) return checks_.clients().finish();
  checks_.finish();
  compare_states();
}

void GuestGroup::compare_states() {
  const NodeId first = cluster_.ids().front();
  const auto expected = cluster_.state_of(first);
  for (const NodeId host : cluster_.ids()) {
    const auto state = cluster_.state_of(host);
    if (expected && state && *state == *expected) continue;
    checks_.verdicts().report("iS7", {},
                              fmt::format("the states of nodes {} and {} differ after the same commands{}", first.value,
                                          host.value, service_.describe_state ? "" : kDescribeStateAdvice));
  }
}

}  // namespace libraft::testkit
