#include "run/phases/diverging.hpp"

#include "core/members.hpp"
#include "core/quorum.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::testkit {

Diverging::Diverging(const Service& service, Cluster& cluster, Configuration members, const Settings& settings,
                     Times times)
    : service_(service),
      cluster_(cluster),
      members_(std::move(members)),
      ids_(core::members(members_)),
      settings_(settings),
      times_(times),
      random_(stream(settings.seed, Purpose::diverging)) {
  std::vector<NodeId> left = ids_;
  if (members_.voters.size() == 1) std::erase(left, members_.voters.front().id);
  while (!left.empty() && (victims_.empty() || random_.chance(300000))) {
    const auto at = left.begin() + static_cast<std::ptrdiff_t>(random_.below(left.size()));
    victims_.push_back(*at);
    left.erase(at);
  }
}

std::optional<BrokenRule> Diverging::run() {
  constexpr int kFaultySteps = 20;
  Simulation& simulation = cluster_.simulation();
  // One kind for all, so that each victim differs from all other nodes.
  const bool is_of_state = cluster_.offers_digest(victims_.front()) && random_.chance(500000);
  for (const NodeId id : victims_) cluster_.quirk(id).kind = is_of_state ? Quirk::Kind::digest : Quirk::Kind::replies;
  simulation.set_network(settings_.links);
  for (int i = 0; i < kFaultySteps; ++i) {
    if (random_.chance(300000)) disturb();
    step(random_.log_between(times_.timeout / 50, times_.timeout));
  }
  LinkFaults healthy;
  healthy.delay_max = settings_.simulation.message_delay_max;
  simulation.set_network(healthy);
  simulation.heal();
  const TimePoint end = simulation.now() + 60 * times_.timeout + times_.transfer;
  do step(times_.timeout);
  while (unnoticed() != NodeId{} && simulation.now() < end && !verdicts_.has_violation());
  if (const NodeId id = unnoticed(); id != NodeId{}) report("iY3", id, "the node has diverged, and goes on unnoticed");
  const auto goes_on = [this](NodeId id) { return has_quirk(id) && cluster_.is_running(id); };
  if (!has_running_quorum() && std::any_of(victims_.begin(), victims_.end(), goes_on)) {
    cluster_.waive(Waiver::divergence_unchecked);
  }
  return verdicts_.first();
}

void Diverging::disturb() {
  Simulation& simulation = cluster_.simulation();
  const NodeId id = ids_[random_.below(ids_.size())];
  switch (random_.below(4)) {
    case 0:
      if (has_quirk(id)) crashed_with_quirk_.insert(id);
      cluster_.crash(id);
      return cluster_.start(id);
    case 1:
      if (!cluster_.is_running(id)) return;
      return simulation.transfer_leadership(id, std::nullopt, times_.timeout, [](std::error_code) {});
    case 2:
      return simulation.partition({id});
    default:
      return simulation.heal();
  }
}

void Diverging::step(Duration duration) {
  Simulation& simulation = cluster_.simulation();
  if (const NodeId leader = simulation.leader(); leader != NodeId{}) {
    ++number_;
    Bytes command =
        service_.client ? service_.client(1)->command(random_, number_) : service_.command(random_, number_);
    simulation.propose(leader, std::move(command), {}, [](std::error_code, const Applied&) {});
  }
  simulation.run_for(duration);
  for (const NodeId id : ids_) {
    const Status status = simulation.status(id);
    if (status.failure) judge_failure(id, status);
    if (status.state == NodeState::running && stopped_.contains(id))
      report("iY3", id, "the node has stopped as diverged, and serves again");
  }
}

void Diverging::judge_failure(NodeId id, const Status& status) {
  const Failure failure = status.failure.value_or(Failure{});
  const Quirk& quirk = cluster_.quirk(id);
  const bool is_refused_start = crashed_with_quirk_.contains(id) && status.divergences.empty();
  if (failure.error == errc::diverged && !failure.reason.contains("could not record")) stopped_.insert(id);
  if (failure.error == errc::diverged && is_refused_start) return;
  if (failure.error != errc::diverged || !quirk.since) {
    return report("iY1", id, "a node with a sound replica failed: " + failure.reason);
  }
  const auto names_it = [&](const Divergence& divergence) {
    return divergence.node == id && divergence.is_of_state == (quirk.kind == Quirk::Kind::digest) &&
           divergence.last >= *quirk.since;
  };
  if (victims_.size() == 1 && std::none_of(status.divergences.begin(), status.divergences.end(), names_it)) {
    report("iY2", id, fmt::format("the quirk began with entry {}, but {}", quirk.since->value, failure.reason));
  }
}

NodeId Diverging::unnoticed() const {
  const auto is_sound = [this](const Peer& voter) {
    return !has_quirk(voter.id) && cluster_.is_running(voter.id) ? 1 : 0;
  };
  const bool must_stop = core::quorum_value(members_, 0, is_sound) == 1;
  // Outvoted nodes that have stopped may leave the others without a leader.
  if (!has_running_quorum()) return {};
  for (const NodeId victim : victims_) {
    if (!has_quirk(victim) || !cluster_.is_running(victim)) continue;
    const auto reports_it = [&](NodeId id) {
      const std::vector<Divergence> known = cluster_.simulation().status(id).divergences;
      return !cluster_.is_running(id) ||
             std::any_of(known.begin(), known.end(), [victim](const Divergence& each) { return each.node == victim; });
    };
    if (must_stop || !std::all_of(ids_.begin(), ids_.end(), reports_it)) return victim;
  }
  return {};
}

bool Diverging::has_running_quorum() const {
  const auto runs = [this](const Peer& voter) { return cluster_.is_running(voter.id) ? 1 : 0; };
  return core::quorum_value(members_, 0, runs) != 0;
}

void Diverging::report(std::string_view invariant, NodeId id, std::string sentence) {
  verdicts_.set_time(cluster_.simulation().now());
  verdicts_.report(invariant, id, std::move(sentence));
}

}  // namespace libraft::testkit
