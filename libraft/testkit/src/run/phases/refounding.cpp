// Refounding: the last phase of some runs. Some nodes lose their disks and start empty: a majority of the first voters,
// all of them, or a minority of the voters whose settings wrongly list only themselves.
//
//   iS16  they found no second cluster unless they are all first voters, and none is told that the cluster exists
//   iS27  a minority of lost disks founds none, unless the operator has changed the settings for the worse
//   iS17  a second cluster leaves the older one unharmed. Its nodes stop serving once the older one reaches them. They
//         join it if they have served nothing, and fail otherwise. Without a quorum, the older one commits nothing.
//
// The other checks know only one cluster, so they must not watch this phase. It judges by the status of the nodes.
#include "run/phases/phase.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <set>
#include <vector>

namespace libraft::testkit {
namespace {

class Refounding : private Phase {
 public:
  explicit Refounding(const Healed& healed) : Phase(healed, Purpose::refounding) {
    choose_victims();
    for (const NodeId id : cluster_.ids()) {
      if (ledger_.is_member(id) && !std::ranges::contains(victims_, id)) survivors_.insert(id);
    }
  }

  /// Returns false if no member would keep its data.
  [[nodiscard]] bool is_possible() const { return !survivors_.empty(); }
  void run() {
    const bool is_cut_off = random_.chance(600000);
    if (is_cut_off) simulation_.partition(victims_);
    // The answer of a distant member comes too late for an election, but in time for a node that has asked at its
    // start.
    if (!is_cut_off) delay_survivors(election_timeout_ / 5);
    LogIndex last;  // that the victims may have acknowledged
    for (const NodeId id : cluster_.ids()) last = std::max(last, simulation_.status(id).log_last.index);
    wipe();
    // A second cluster may dissolve again soon, so this looks after each step.
    const auto founder = [this] {
      const auto found =
          std::find_if(victims_.begin(), victims_.end(), [this](NodeId id) { return is_in_second_cluster(id); });
      return found == victims_.end() ? NodeId{} : *found;
    };
    const TimePoint watched_until = simulation_.now() + 6 * timeout_;
    if (simulation_.run_until([&] { return founder() != NodeId{}; }, 6 * timeout_)) judge_founding(founder());
    simulation_.run_for(watched_until - simulation_.now());
    if (is_cut_off && random_.chance(500000)) write_to_second_cluster();

    simulation_.heal();
    if (!is_cut_off) delay_survivors(election_timeout_ / 1000);
    const TimePoint end = simulation_.now() + 30 * timeout_ + transfer_;
    // Without a quorum, the older cluster has no leader that would reach out to its members.
    const bool has_quorum = ledger_.can_decide(survivors_);
    simulation_.run_for(6 * timeout_);
    while (has_quorum && straggler() != NodeId{} && simulation_.now() < end) simulation_.run_for(timeout_);
    if (const NodeId id = has_quorum ? straggler() : NodeId{}; id != NodeId{}) {
      fail("iS17", id,
           is_in_second_cluster(id) ? "the node still serves a second cluster, although the older one lists it"
                                    : "the node did not join the older cluster in time");
    }
    for (const NodeId id : survivors_) {
      if (!has_quorum && simulation_.status(id).commit > last)
        fail("iS17", id, "the older cluster commits without a quorum");
    }
    judge_survivors();
    judge_failures();
  }

 private:
  /// What the operator does to the settings of the victims.
  enum class Edit : std::uint8_t { none, sets_cluster_exists, clears_cluster_exists, lists_only_victims };

  void choose_victims() {
    const std::vector<Peer>& voters = committed().voters;
    std::vector<NodeId> left(cluster_.first_voters().begin(), cluster_.first_voters().end());
    const bool has_grown = std::ranges::any_of(voters, [&](const Peer& voter) { return voter.id.value > left.size(); });
    std::size_t count = has_grown && random_.chance(750000) ? left.size() : left.size() / 2 + 1;
    if (random_.chance(400000))
      edit_ = random_.chance(300000) ? Edit::sets_cluster_exists : Edit::clears_cluster_exists;
    if (voters.size() >= 3 && random_.chance(400000)) {
      edit_ = Edit::lists_only_victims;
      left.clear();
      for (const Peer& voter : voters) left.push_back(voter.id);
      count = 1 + random_.below((voters.size() - 1) / 2);
    }
    while (victims_.size() < count) victims_.push_back(take_any(left, random_));
  }

  void wipe() {
    Configuration only_victims;
    for (const NodeId id : victims_) only_victims.voters.push_back({id, address_of(id)});
    for (const NodeId id : cluster_.ids()) {
      if (!survivors_.contains(id)) cluster_.crash(id);
    }
    for (const NodeId id : victims_) {
      simulation_.replace_disk(id);
      if (edit_ != Edit::none) cluster_.tell(id, edit_ == Edit::sets_cluster_exists);
      if (edit_ == Edit::lists_only_victims) cluster_.give(id, only_victims);
      simulation_.run_for(random_.log_between(std::chrono::microseconds(1), 2 * timeout_));
      cluster_.start(id);
    }
  }

  /// Returns false if a first voter has ever left the voters. Its disk is then none of theirs.
  [[nodiscard]] bool have_first_voters_stayed() const {
    const LogHistory& history = ledger_.history;
    for (LogIndex index{1}; index <= history.committed(); index = next(index)) {
      const std::vector<Peer>& voters =
          history.configuration_of({index, history.committed_at(index).term}).value.voters;
      const auto votes = [&](NodeId id) { return std::ranges::contains(voters, id, &Peer::id); };
      if (!std::ranges::all_of(cluster_.first_voters(), votes)) return false;
    }
    return true;
  }

  void judge_founding(NodeId founder) {
    if (edit_ == Edit::lists_only_victims) return;
    const std::size_t voters = committed().voters.size();
    if (victims_.size() < cluster_.first_voters().size()) {
      fail("iS16", founder, "the node bootstraps a cluster without the answer of a first voter");
    } else if (std::ranges::any_of(victims_, [this](NodeId id) { return cluster_.told().contains(id); })) {
      fail("iS16", founder, "the node bootstraps a cluster, although a first voter is told that one exists");
    } else if (edit_ == Edit::none && 2 * victims_.size() < voters && have_first_voters_stayed()) {
      fail("iS27", founder, fmt::format("{} lost disks of {} found a second cluster", victims_.size(), voters));
    }
  }

  void delay_survivors(Duration delay) {
    LinkFaults link;
    link.delay_min = link.delay_max = delay;
    for (const NodeId survivor : survivors_) {
      for (const NodeId victim : victims_) {
        simulation_.set_link(survivor, victim, link);
        simulation_.set_link(victim, survivor, link);
      }
    }
  }

  void write_to_second_cluster() {
    const auto leads = [&](NodeId id) { return simulation_.status(id).role == Role::leader; };
    const auto leader = std::find_if(victims_.begin(), victims_.end(), leads);
    if (leader == victims_.end()) return;
    was_proposed_ = true;
    const auto has_succeeded = std::make_shared<bool>(false);
    constexpr std::uint64_t kUnusedNumber = 1000000000;
    simulation_.propose(*leader, draw_command(random_, kUnusedNumber), {},
                        [has_succeeded](std::error_code error, const Applied&) { *has_succeeded = !error; });
    simulation_.run_for(timeout_);
    if (*has_succeeded) has_acknowledged_ = *leader;
  }

  /// Returns whether the node has the log of another cluster than the original one.
  [[nodiscard]] bool is_in_second_cluster(NodeId id) const {
    const Incarnation founder = simulation_.status(id).configuration.founder;
    return founder != Incarnation{} && founder != committed().founder;
  }

  /// Returns a voter of the original cluster that has neither joined it nor failed, or zero.
  [[nodiscard]] NodeId straggler() const {
    for (const Peer& voter : committed().voters) {
      if (!cluster_.is_running(voter.id)) continue;
      const bool has_all = simulation_.status(voter.id).applied >= ledger_.history.committed();
      if (!has_all || is_in_second_cluster(voter.id)) return voter.id;
    }
    return {};
  }

  void judge_survivors() {
    for (const NodeId id : survivors_) {
      const Status status = simulation_.status(id);
      if (status.failure) {
        fail("iS17", id, "a member of the older cluster failed: " + status.failure->reason);
      } else if (is_in_second_cluster(id) || status.log_last.index < ledger_.history.committed()) {
        fail("iS17", id, "a member of the older cluster has given up its log");
      }
    }
  }

  void judge_failures() {
    for (const NodeId id : victims_) {
      const Status status = simulation_.status(id);
      // A snapshot does not show whether it covers a command.
      const bool may_have_served =
          was_proposed_ || simulation_.metrics(id).snapshots_taken + simulation_.metrics(id).snapshots_installed != 0;
      if (status.failure && (status.failure->error != errc::identity_mismatch || !may_have_served)) {
        fail("iS17", id, "the node failed instead of joining the older cluster: " + status.failure->reason);
      } else if (!status.failure && id == has_acknowledged_ && !is_in_second_cluster(id)) {
        fail("iS17", id, "the node has acknowledged a write for a second cluster, and has dropped it silently");
      }
    }
  }

  const Duration transfer_ = healed_.transfer() + whole_log_time();
  Edit edit_ = Edit::none;
  std::vector<NodeId> victims_;
  std::set<NodeId> survivors_;  // the members that keep their disks
  bool was_proposed_ = false;
  NodeId has_acknowledged_;  // the leader of the second cluster, if its write succeeded
};

}  // namespace

std::uint64_t refound(const Healed& healed) {
  Refounding refounding(healed);
  if (!healed.cluster.can_salvage() || !refounding.is_possible()) return 0;
  healed.unwatch();
  refounding.run();
  return 1;
}

}  // namespace libraft::testkit
