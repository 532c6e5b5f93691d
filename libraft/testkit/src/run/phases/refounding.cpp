#include "run/phases/refounding.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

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
  choose_victims();
  for (const NodeId id : cluster.ids()) {
    if (ledger.is_member(id) && !std::ranges::contains(victims_, id)) survivors_.insert(id);
  }
}

void Refounding::choose_victims() {
  const std::vector<Peer>& voters = ledger_.history.committed_configuration().value.voters;
  std::vector<NodeId> left(cluster_.first_voters().begin(), cluster_.first_voters().end());
  const bool has_grown = std::ranges::any_of(voters, [&](const Peer& voter) { return voter.id.value > left.size(); });
  std::size_t count = has_grown && random_.chance(750000) ? left.size() : left.size() / 2 + 1;
  if (random_.chance(400000)) edit_ = random_.chance(300000) ? Edit::sets_cluster_exists : Edit::clears_cluster_exists;
  if (voters.size() >= 3 && random_.chance(400000)) {
    edit_ = Edit::lists_only_victims;
    left.clear();
    for (const Peer& voter : voters) left.push_back(voter.id);
    count = 1 + random_.below((voters.size() - 1) / 2);
  }
  while (victims_.size() < count) {
    const auto at = left.begin() + static_cast<std::ptrdiff_t>(random_.below(left.size()));
    victims_.push_back(*at);
    left.erase(at);
  }
}

std::optional<BrokenRule> Refounding::run() {
  Simulation& simulation = cluster_.simulation();
  const bool is_cut_off = random_.chance(600000);
  if (is_cut_off) simulation.partition(victims_);
  // The answer of a distant member comes too late for an election, but in time for a node that has asked at its start.
  if (!is_cut_off) delay_survivors(election_timeout_ / 5);
  wipe();
  // A second cluster may dissolve again soon, so this looks after each step.
  const auto founder = [this] {
    const auto found =
        std::find_if(victims_.begin(), victims_.end(), [this](NodeId id) { return is_in_second_cluster(id); });
    return found == victims_.end() ? NodeId{} : *found;
  };
  const TimePoint watched_until = simulation.now() + 6 * times_.timeout;
  if (simulation.run_until([&] { return founder() != NodeId{}; }, 6 * times_.timeout)) judge_founding(founder());
  simulation.run_for(watched_until - simulation.now());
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
  judge_survivors();
  judge_failures();
  return verdicts_.first();
}

void Refounding::judge_founding(NodeId founder) {
  if (edit_ == Edit::lists_only_victims) return;
  const std::size_t voters = ledger_.history.committed_configuration().value.voters.size();
  if (victims_.size() < cluster_.first_voters().size()) {
    report("iS16", founder, "the node bootstraps a cluster without the answer of a first voter");
  } else if (std::ranges::any_of(victims_, [this](NodeId id) { return cluster_.told().contains(id); })) {
    report("iS16", founder, "the node bootstraps a cluster, although a first voter is told that one exists");
  } else if (edit_ == Edit::none && 2 * victims_.size() < voters && have_first_voters_stayed()) {
    report("iS27", founder, fmt::format("{} lost disks of {} found a second cluster", victims_.size(), voters));
  }
}

bool Refounding::have_first_voters_stayed() const {
  const LogHistory& history = ledger_.history;
  for (LogIndex index{1}; index <= history.committed(); index = next(index)) {
    const std::vector<Peer>& voters = history.configuration_of({index, history.committed_at(index).term}).value.voters;
    const auto votes = [&](NodeId id) { return std::ranges::contains(voters, id, &Peer::id); };
    if (!std::ranges::all_of(cluster_.first_voters(), votes)) return false;
  }
  return true;
}

void Refounding::wipe() {
  Configuration only_victims;
  for (const NodeId id : victims_) only_victims.voters.push_back({id, "node-" + std::to_string(id.value)});
  Simulation& simulation = cluster_.simulation();
  for (const NodeId id : cluster_.ids()) {
    if (!survivors_.contains(id)) cluster_.crash(id);
  }
  for (const NodeId id : victims_) {
    simulation.replace_disk(id);
    if (edit_ != Edit::none) cluster_.tell(id, edit_ == Edit::sets_cluster_exists);
    if (edit_ == Edit::lists_only_victims) cluster_.give(id, only_victims);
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
