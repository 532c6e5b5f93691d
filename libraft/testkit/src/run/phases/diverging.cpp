// Diverging: the last phase of some runs. Some state machines get a quirk, while messages get lost, leaders change and
// nodes crash.
//
//   iY1  a node stops as diverged only if its present replica has a quirk
//   iY2  if it is the only one with a quirk, it names the right kind, and no range that ends before the quirk began
//   iY3  after the faults, a node with a quirk stops if the sound voters are a majority; otherwise, all nodes report
//        it. A node that has stopped does not run after a restart
//
// The other checks compare the replies with the model, so they must not watch this phase.
#include "core/members.hpp"
#include "core/quorum.hpp"
#include "run/phases/phase.hpp"

#include <libraft/configuration.hpp>
#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

namespace libraft::testkit {
namespace {

class Diverging : private Phase {
 public:
  explicit Diverging(const Healed& healed) : Phase(healed, Purpose::diverging) {
    std::vector<NodeId> left = ids_;
    if (members_.voters.size() == 1) std::erase(left, members_.voters.front().id);
    while (!left.empty() && (victims_.empty() || random_.chance(300000))) victims_.push_back(take_any(left, random_));
  }

  /// Returns false if no two members could be compared, or if a quirk of the only voter would count as right.
  [[nodiscard]] bool is_possible() const { return !victims_.empty(); }
  void run() {
    constexpr int kFaultySteps = 20;
    // One kind for all, so that each victim differs from all other nodes.
    const bool is_of_state = cluster_.offers_digest(victims_.front()) && random_.chance(500000);
    for (const NodeId id : victims_) cluster_.quirk(id).kind = is_of_state ? Quirk::Kind::digest : Quirk::Kind::replies;
    simulation_.set_network(settings_.links);
    for (int i = 0; i < kFaultySteps; ++i) {
      if (random_.chance(300000)) disturb();
      step(random_.log_between(timeout_ / 50, timeout_));
    }
    cluster_.heal_network();
    const TimePoint end = simulation_.now() + 60 * timeout_ + transfer_;
    do step(timeout_);
    while (unnoticed() != NodeId{} && simulation_.now() < end && !agenda_.has_failed());
    if (const NodeId id = unnoticed(); id != NodeId{}) fail("iY3", id, "the node has diverged, and goes on unnoticed");
    const auto goes_on = [this](NodeId id) { return has_quirk(id) && cluster_.is_running(id); };
    if (!has_running_quorum() && std::any_of(victims_.begin(), victims_.end(), goes_on))
      cluster_.waive(Waiver::divergence_unchecked);
  }

 private:
  void disturb() {
    const NodeId id = ids_[random_.below(ids_.size())];
    switch (random_.below(4)) {
      case 0:
        if (has_quirk(id)) crashed_with_quirk_.insert(id);
        cluster_.crash(id);
        return cluster_.start(id);
      case 1:
        if (!cluster_.is_running(id)) return;
        return simulation_.transfer_leadership(id, std::nullopt, timeout_, [](std::error_code) {});
      case 2:
        return simulation_.partition({id});
      default:
        return simulation_.heal();
    }
  }

  /// Proposes a command, lets time pass, and judges the nodes that have failed.
  void step(Duration duration) {
    if (const NodeId leader = simulation_.leader(); leader != NodeId{})
      simulation_.propose(leader, draw_command(random_, ++number_), {}, [](std::error_code, const Applied&) {});
    simulation_.run_for(duration);
    for (const NodeId id : ids_) {
      const Status status = simulation_.status(id);
      if (status.failure) judge_failure(id, status);
      if (status.state == NodeState::running && stopped_.contains(id))
        fail("iY3", id, "the node has stopped as diverged, and serves again");
    }
  }

  void judge_failure(NodeId id, const Status& status) {
    const Failure failure = status.failure.value_or(Failure{});
    const Quirk& quirk = cluster_.quirk(id);
    const bool is_refused_start = crashed_with_quirk_.contains(id) && status.divergences.empty();
    if (failure.error == errc::diverged && !failure.reason.contains("could not record")) stopped_.insert(id);
    if (failure.error == errc::diverged && is_refused_start) return;
    if (failure.error != errc::diverged || !quirk.since)
      return fail("iY1", id, "a node with a sound replica failed: " + failure.reason);
    const auto names_it = [&](const Divergence& divergence) {
      return divergence.node == id && divergence.is_of_state == (quirk.kind == Quirk::Kind::digest) &&
             divergence.last >= *quirk.since;
    };
    if (victims_.size() == 1 && std::none_of(status.divergences.begin(), status.divergences.end(), names_it))
      fail("iY2", id, fmt::format("the quirk began with entry {}, but {}", quirk.since->value, failure.reason));
  }

  [[nodiscard]] bool has_quirk(NodeId id) const { return cluster_.quirk(id).since.has_value(); }
  /// Returns a running node with a quirk that is not dealt with yet, or zero.
  [[nodiscard]] NodeId unnoticed() const {
    const auto is_sound = [this](const Peer& voter) {
      return !has_quirk(voter.id) && cluster_.is_running(voter.id) ? 1 : 0;
    };
    const bool must_stop = core::quorum_value(members_, 0, is_sound) == 1;
    // Outvoted nodes that have stopped may leave the others without a leader.
    if (!has_running_quorum()) return {};
    for (const NodeId victim : victims_) {
      if (!has_quirk(victim) || !cluster_.is_running(victim)) continue;
      const auto reports_it = [&](NodeId id) {
        const std::vector<Divergence> known = simulation_.status(id).divergences;
        return !cluster_.is_running(id) || std::any_of(known.begin(), known.end(), [victim](const Divergence& each) {
          return each.node == victim;
        });
      };
      if (must_stop || !std::all_of(ids_.begin(), ids_.end(), reports_it)) return victim;
    }
    return {};
  }

  [[nodiscard]] bool has_running_quorum() const {
    const auto runs = [this](const Peer& voter) { return cluster_.is_running(voter.id) ? 1 : 0; };
    return core::quorum_value(members_, 0, runs) != 0;
  }

  const Configuration members_ = committed();
  const std::vector<NodeId> ids_ = core::members(members_);
  const Duration transfer_ = healed_.transfer();
  std::vector<NodeId> victims_;
  std::set<NodeId> crashed_with_quirk_;  // they may have recorded a verdict
  std::set<NodeId> stopped_;             // they have
  std::uint64_t number_ = 2000000000;    // of the last command; the clients use lower ones
};

}  // namespace

std::uint64_t diverge(const Healed& healed) {
  Diverging diverging(healed);
  if (!diverging.is_possible()) return 0;
  healed.unwatch();
  diverging.run();
  return 1;
}

}  // namespace libraft::testkit
