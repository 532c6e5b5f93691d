#include "run/phases/refounding.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <algorithm>
#include <memory>

namespace libraft::testkit {

Refounding::Refounding(const Service& service, Cluster& cluster, const Ledger& ledger, const Settings& settings,
                       Times times)
    : service_(service),
      cluster_(cluster),
      ledger_(ledger),
      times_(times),
      election_timeout_(settings.simulation.core.election_timeout),
      random_(stream(settings.seed, Purpose::refounding)) {
  const SimulationOptions& options = settings.simulation;
  const std::size_t first = first_voters_ = options.first_voters == 0 ? options.nodes : options.first_voters;
  std::vector<NodeId> left(cluster.ids().begin(), cluster.ids().begin() + static_cast<std::ptrdiff_t>(first));
  while (victims_.size() <= first / 2 || (!left.empty() && random_.chance(100000))) {
    const auto at = left.begin() + static_cast<std::ptrdiff_t>(random_.below(left.size()));
    victims_.push_back(*at);
    left.erase(at);
  }
  for (const NodeId id : cluster.ids()) {
    if (!ledger.is_member(id) || std::find(victims_.begin(), victims_.end(), id) != victims_.end()) continue;
    survivors_.insert(id);
    has_witness_ = has_witness_ || id.value <= first;
  }
}

std::optional<BrokenRule> Refounding::run() {
  Simulation& simulation = cluster_.simulation();
  const bool is_told = random_.chance(200000);
  const bool is_cut_off = random_.chance(600000);
  if (is_cut_off) simulation.partition(victims_);
  // The answer of a distant member comes too late for an election, but in time for a node that has asked at its start.
  if (!is_cut_off) delay_survivors(election_timeout_ / 5);
  wipe(is_told);
  // A second cluster may dissolve again soon, so this looks after each step.
  const auto founder = [this] {
    const auto found =
        std::find_if(victims_.begin(), victims_.end(), [this](NodeId id) { return is_in_second_cluster(id); });
    return found == victims_.end() ? NodeId{} : *found;
  };
  const bool is_vetoed = is_told || (has_witness_ && !is_cut_off);
  if (simulation.run_until([&] { return is_vetoed && founder() != NodeId{}; }, 6 * times_.timeout)) {
    report("iS16", founder(),
           is_told ? "the node is told that its cluster exists, and bootstraps another one"
                   : "the node bootstraps a cluster beside a reachable member of an older one");
  }
  if (is_cut_off && random_.chance(500000)) write_to_second_cluster();

  simulation.heal();
  if (!is_cut_off) delay_survivors(election_timeout_ / 1000);
  const TimePoint end = simulation.now() + 30 * times_.timeout + times_.transfer;
  // Without a quorum, the older cluster has no leader that would reach out to its members.
  const bool has_quorum = ledger_.can_decide(survivors_);
  if (!has_quorum) cluster_.waive(Waiver::rejoining_unchecked);
  simulation.run_for(6 * times_.timeout);
  while (has_quorum && straggler() != NodeId{} && simulation.now() < end) simulation.run_for(times_.timeout);
  if (const NodeId id = has_quorum ? straggler() : NodeId{}; id != NodeId{}) {
    report("iS17", id,
           is_in_second_cluster(id) ? "the node still serves a second cluster, although the older one lists it"
                                    : "the node did not join the older cluster in time");
  }
  // The second cluster lists the first members, so it reaches one that has data even if that has no leader.
  const auto still_serves = [this](NodeId id) { return cluster_.is_running(id) && is_in_second_cluster(id); };
  const auto has_stopped = [&] {
    const auto serving = static_cast<std::size_t>(std::count_if(victims_.begin(), victims_.end(), still_serves));
    return serving <= first_voters_ / 2;
  };
  if (has_witness_ && !simulation.run_until(has_stopped, 6 * times_.timeout)) {
    report("iS17", *std::find_if(victims_.begin(), victims_.end(), still_serves),
           "a second cluster keeps its quorum, although one of its first members has other data");
  }
  judge_survivors();
  judge_failures();
  return verdicts_.first();
}

void Refounding::wipe(bool is_told) {
  Simulation& simulation = cluster_.simulation();
  for (const NodeId id : cluster_.ids()) {
    if (!survivors_.contains(id)) cluster_.crash(id);
  }
  for (const NodeId id : victims_) {
    simulation.replace_disk(id);
    cluster_.tell(id, is_told);
    simulation.run_for(random_.log_between(std::chrono::microseconds(1), 2 * times_.timeout));
    cluster_.start(id);
  }
}

void Refounding::delay_survivors(Duration delay) {
  LinkFaults link;
  link.delay_min = link.delay_max = delay;
  for (const NodeId survivor : survivors_) {
    for (const NodeId victim : victims_) {
      cluster_.simulation().set_link(survivor, victim, link);
      cluster_.simulation().set_link(victim, survivor, link);
    }
  }
}

void Refounding::write_to_second_cluster() {
  Simulation& simulation = cluster_.simulation();
  const auto leads = [&](NodeId id) { return simulation.status(id).role == Role::leader; };
  const auto leader = std::find_if(victims_.begin(), victims_.end(), leads);
  if (leader == victims_.end()) return;
  was_proposed_ = true;
  const auto has_succeeded = std::make_shared<bool>(false);
  constexpr std::uint64_t kUnusedNumber = 1000000000;
  Bytes command =
      service_.client ? service_.client(1)->command(random_, kUnusedNumber) : service_.command(random_, kUnusedNumber);
  simulation.propose(*leader, std::move(command), {},
                     [has_succeeded](std::error_code error, const Applied&) { *has_succeeded = !error; });
  simulation.run_for(times_.timeout);
  if (*has_succeeded) has_acknowledged_ = *leader;
}

bool Refounding::is_in_second_cluster(NodeId id) const {
  const Incarnation founder = cluster_.simulation().status(id).configuration.founder;
  return founder != Incarnation{} && founder != ledger_.history.committed_configuration().value.founder;
}

NodeId Refounding::straggler() const {
  for (const Peer& voter : ledger_.history.committed_configuration().value.voters) {
    if (!cluster_.is_running(voter.id)) continue;
    const bool has_all = cluster_.simulation().status(voter.id).applied >= ledger_.history.committed();
    if (!has_all || is_in_second_cluster(voter.id)) return voter.id;
  }
  return {};
}

void Refounding::judge_survivors() {
  for (const NodeId id : survivors_) {
    const Status status = cluster_.simulation().status(id);
    if (status.failure) {
      report("iS17", id, "a member of the older cluster failed: " + status.failure->reason);
    } else if (is_in_second_cluster(id) || status.log_last.index < ledger_.history.committed()) {
      report("iS17", id, "a member of the older cluster has given up its log");
    }
  }
}

void Refounding::judge_failures() {
  for (const NodeId id : victims_) {
    const Status status = cluster_.simulation().status(id);
    // A snapshot does not show whether it covers a command.
    const bool may_have_served =
        was_proposed_ ||
        cluster_.simulation().metrics(id).snapshots_taken + cluster_.simulation().metrics(id).snapshots_installed != 0;
    if (status.failure && (status.failure->error != errc::identity_mismatch || !may_have_served)) {
      report("iS17", id, "the node failed instead of joining the older cluster: " + status.failure->reason);
    } else if (!status.failure && id == has_acknowledged_ && !is_in_second_cluster(id)) {
      report("iS17", id, "the node has acknowledged a write for a second cluster, and has dropped it silently");
    }
  }
}

}  // namespace libraft::testkit
