#include "admin/explain.hpp"

#include "admin/health.hpp"
#include "admin/pending_change.hpp"
#include "base/api/availability.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>
#include <vector>

namespace libraft::admin {
namespace {

/// A follower this close behind is not worth a sentence.
constexpr std::uint64_t kUsualLag = 1000;

std::string_view remedy_of(Impairment impairment) {
  switch (impairment) {
    case Impairment::none:
      break;
    case Impairment::stalled_disk:
      return "Check its disk.";
    case Impairment::stalled_state_machine:
      return "If the call hangs, restart the node. If it needs this long, raise apply_stall_max.";
    case Impairment::no_space:
      return "Enlarge the volume, or remove other files from it. The node then resumes by itself.";
    case Impairment::stalled_replication:
      return "Check the MTU of its network, and whether a proxy or a firewall holds back large packets.";
  }
  return {};
}

class Explanation {
 public:
  Explanation(const Status& status, const Labels& labels) : status_(status), labels_(labels) {}

  [[nodiscard]] std::string take() { return std::move(text_); }

  /// Returns false if the node takes no part in the cluster, so that it knows nothing more.
  bool describe_node() {
    switch (status_.state) {
      case NodeState::created:
      case NodeState::starting:
        if (status_.impairment == Impairment::no_space) {
          say("{} cannot start, because its volume is full. {}", self(), remedy_of(status_.impairment));
        } else {
          say("{} is still reading its data.", self());
        }
        return false;
      case NodeState::stopping:
        say("{} is shutting down.", self());
        return false;
      case NodeState::stopped:
        say("{} has stopped.", self());
        return false;
      case NodeState::failed:
        say("{} has failed: {}. Repair the cause and restart the node.", self(),
            status_.failure ? status_.failure->reason : "the reason is unknown");
        return false;
      case NodeState::running:
        break;
    }
    if (status_.is_removed && is_group()) say("The group has removed {}. Remove the group from its host.", self());
    if (status_.is_removed && !is_group()) say("The cluster has removed {}. Stop it.", self());
    if (!status_.repair.empty()) describe_repair();
    if (!status_.repair.empty()) describe_impairment();
    return !status_.is_removed && status_.repair.empty();
  }

  void describe_abstention() {
    if (status_.abstention.empty()) return;
    say("{} abstains: {}.", self(), labels_.with_names(status_.abstention, status_.configuration.voters));
    if (status_.leader) return say("This ends when the leader has brought {} up to date.", self());
    say("Start the members that are down, and keep the data of all nodes.");
    if (status_.log_last == LogId{}) say("If {} had data before, check that its volume is mounted.", self());
    say("If the members can never elect a leader, restore a backup, or recover the cluster from the newest log.");
  }

  void describe_impairment() {
    describe_impairment(self(), status_.impairment);
    if (status_.impairment != Impairment::no_space || !status_.space) return;
    say("{} bytes are free, and the node needs a reserve of {}.", status_.space->free_bytes,
        status_.space->reserve_bytes);
  }

  void describe_divergences() {
    for (const Divergence& divergence : status_.divergences) {
      say("{} has diverged: {}.", labels_.in_words(divergence.node), to_string(divergence));
    }
    if (status_.divergences.empty()) return;
    say("Find the cause in the state machine. Then start each wrong node without {}, one after the other.",
        is_group() ? "the data of this group" : "its data");
  }

  void describe_certificate() {
    if (!status_.certificate_expiry || *status_.certificate_expiry > std::chrono::system_clock::now()) return;
    say("The certificate of {} has expired, so no new connection succeeds. Renew its files; no restart is needed.",
        self());
  }

  void describe_clock() {
    const std::chrono::seconds error = status_.clock_error;
    if (error == std::chrono::seconds::zero()) return;
    say("The clock of {} is {} s {} the rest of the cluster. Check the clocks of all members.", self(),
        std::chrono::abs(error).count(), error.count() > 0 ? "ahead of" : "behind");
  }

  void describe_stranger() {
    if (!status_.stranger) return;
    say("{} belongs to another cluster with the id of that of {}. The two refuse each other, and both may acknowledge "
        "writes.",
        labels_.in_words(*status_.stranger), self());
    say("Choose the side that gives way. Stop its nodes, and set their data aside with DataFolder::give_way or "
        "'kvserver --give-way'.");
  }

  void describe_founding_risk() {
    if (status_.founding_risk.empty()) return;
    say("Warning for {}: {}.", self(), status_.founding_risk);
    say("Tell {} at its next start that the cluster exists. A kvserver needs KV_CLUSTER_STATE=existing.", self());
  }

  void describe_move() {
    if (!status_.address_mismatch.empty()) say("Warning for {}: {}.", self(), status_.address_mismatch);
  }

  void describe_leader() {
    if (is_leader()) return say("{} leads in term {}.", self(), status_.term.value);
    if (status_.leader) return say("{} leads in term {}.", labels_.in_words(*status_.leader), status_.term.value);
    say("{} knows no leader.", self());
    for (const NodeId peer : status_.silent) say("{} does not answer {}.", labels_.in_words(peer), self());
    const Configuration& members = status_.configuration;
    if (members.voters.empty()) return say("{} is not a member yet. Add it on the leader.", self());
    say("A new leader needs {}.", votes_of(members.voters));
    if (members.outgoing_voters.empty()) return;
    say("It also needs {} that {} being replaced.", votes_of(members.outgoing_voters),
        members.outgoing_voters.size() == 1 ? "is" : "are");
  }

  static std::string votes_of(const std::vector<Peer>& voters) {
    if (voters.size() == 1) return "the vote of the only voter";
    return fmt::format("the votes of {} of the {} voters", base::majority_of(voters), voters.size());
  }

  void describe_followers() {
    if (!is_leader()) return;
    for (const PeerProgress& follower : status_.progress) {
      const std::string name = labels_.in_words(follower.id);
      describe_availability(name, follower);
      if (follower.relayed_by != NodeId{}) {
        say("{0} answers only through {1}, so it fails with {1}. Check the network between {0} and {2}.", name,
            labels_.in_words(follower.relayed_by), self());
      }
      describe_options(name, follower);
      describe_priority(name, follower);
    }
  }

  void describe_majority() {
    if (!is_leader()) return;
    const Configuration& members = status_.configuration;
    if (!members.outgoing_voters.empty()) {
      say("The members are changing. Until this is done, the cluster needs a majority of the old voters and "
          "a majority of the new voters.");
      describe_majority_of(members.outgoing_voters, "old voter");
    } else if (members.goal) {
      say("The members are changing. The cluster waits until the new members have all data.");
      describe_change();
    }
    describe_majority_of(members.voters, members.outgoing_voters.empty() ? "voter" : "new voter");
  }

  /// Says why the versions of the cluster are lower than those that this node supports.
  void describe_versions() {
    const Versions& now = status_.versions;
    const Versions& newest = status_.own_versions.newest;
    if (status_.leader && !is_leader() && status_.commit != LogIndex{} && now.cluster < kOldestClusterVersion) {
      say("{} takes no commands until the cluster has version {}. If that does not happen, upgrade the leader.", self(),
          kOldestClusterVersion);
    }
    if (now.cluster >= newest.cluster && now.state_machine >= newest.state_machine) return;
    const std::string stays = now.cluster < newest.cluster
                                  ? fmt::format("The cluster stays at version {}", now.cluster)
                                  : fmt::format("The cluster stays at state machine version {}", now.state_machine);
    if (!status_.version_hold.empty()) say("{}: {} holds it back, because {}.", stays, self(), status_.version_hold);
    for (const PeerProgress& follower : status_.progress) {
      const std::string reason =
          follower.versions && follower.is_active ? why_held_back(*follower.versions, newest) : "does not answer";
      if (!reason.empty()) say("{}: {} {}.", stays, labels_.in_words(follower.id), reason);
    }
  }

  void describe_entry(LogIndex entry) {
    if (entry > status_.log_last.index) {
      say("Entry {} does not exist on {}. Its log ends with entry {}.", entry.value, self(),
          status_.log_last.index.value);
    } else if (entry <= status_.applied) {
      say("Entry {} is committed and applied.", entry.value);
    } else if (entry <= status_.commit) {
      say("Entry {} is committed. The state machine has reached entry {}.", entry.value, status_.applied.value);
    } else if (is_leader()) {
      describe_uncommitted(entry);
    } else {
      say("{} does not know whether entry {} is committed.{}", self(), entry.value,
          status_.leader ? " Ask " + labels_.in_words(*status_.leader) + "." : "");
    }
  }

 private:
  template <class... Args>
  void say(fmt::format_string<Args...> sentence, Args&&... args) {
    text_ += http::printable(fmt::format(sentence, std::forward<Args>(args)...));
    text_ += '\n';
  }

  [[nodiscard]] std::string self() const { return labels_.in_words(status_.identity.node); }
  [[nodiscard]] bool is_leader() const { return status_.role == Role::leader; }
  /// The other groups of a host share its process and its data folder.
  [[nodiscard]] bool is_group() const { return status_.identity.group != GroupId{}; }
  [[nodiscard]] bool is_new_voter(NodeId id) const {
    const std::vector<NodeId> ids = new_voters(status_.configuration);
    return std::find(ids.begin(), ids.end(), id) != ids.end();
  }

  void describe_impairment(const std::string& name, Impairment impairment) {
    if (impairment != Impairment::none)
      say("{} is impaired: {}. {}", name, meaning_of(impairment), remedy_of(impairment));
  }

  void describe_availability(const std::string& name, const PeerProgress& follower) {
    switch (follower.availability) {
      case Availability::silent:
        return say("{} has not answered for {:.1f} s.", name,
                   std::chrono::duration<double>(follower.silent_for).count());
      case Availability::too_old:
        return describe_refusal(name, follower);
      case Availability::impaired:
        return describe_impairment(name, follower.impairment);
      case Availability::stopping:
      case Availability::applying:
        return say("{} {}.", name, base::in_words(follower.availability));
      case Availability::catching_up:
      case Availability::relayed:
      case Availability::available:
        return describe_log(name, follower);
    }
  }

  void describe_refusal(const std::string& name, const PeerProgress& follower) {
    const MemberVersions versions = follower.versions.value_or(MemberVersions{});
    const std::string reason = why_too_old(versions, status_.configuration.versions);
    // Below the floor, the reason names the step itself.
    if (versions.newest.cluster < kOldestClusterVersion) return say("{} is refused: it {}.", name, reason);
    say("{} is refused: it {}. Upgrade it or {}.", name, reason,
        is_new_voter(follower.id) ? "cancel the change of the members" : "remove it");
  }

  void describe_log(const std::string& name, const PeerProgress& follower) {
    const std::uint64_t lag = status_.commit.value - std::min(status_.commit, follower.match).value;
    if (follower.state == ProgressState::probe) {
      say("{} has not told the leader yet how much of the log it has.", name);
    } else if (follower.state == ProgressState::snapshot) {
      say("{0} receives a snapshot, because the leader's log no longer has all entries that {0} needs.", name);
    } else if (lag > kUsualLag || (follower.is_behind && lag > 0)) {
      say("{} lacks the last {}, and is catching up.", name,
          lag == 1 ? "committed entry" : fmt::format("{} committed entries", lag));
      if (follower.round_trip >= std::chrono::milliseconds(1)) {
        say("{} takes {:.0f} ms to acknowledge entries.", name,
            std::chrono::duration<double, std::milli>(follower.round_trip).count());
      }
    }
  }

  void describe_options(const std::string& name, const PeerProgress& follower) {
    bool differs = false;
    for (const OptionDifference& difference : status_.option_differences) {
      if (difference.follower != follower.id) continue;
      say("{} {}.", name, to_string(difference));
      differs = true;
    }
    if (differs) say("Give all members the same values, also for their next start.");
  }

  void describe_priority(const std::string& name, const PeerProgress& follower) {
    const Configuration& members = status_.configuration;
    const auto is_it = [&follower](const Peer& voter) { return voter.id == follower.id; };
    if (std::none_of(members.voters.begin(), members.voters.end(), is_it)) return;
    if (attributes_of(members, follower.id).priority <= attributes_of(members, status_.identity.node).priority) return;
    say("{} has a higher priority than {}, and gets leadership when it has been available for a while.", name, self());
  }

  void describe_change() {
    const std::vector<NodeId> leaving = leaving_voters(status_.configuration);
    if (!leaving.empty()) say("The change removes {} from the voters.", in_words(leaving, labels_));
    for (const PeerProgress& follower : status_.progress) {
      if (follower.is_active || !is_new_voter(follower.id)) continue;
      say("The change waits for {}. Start it, correct its address, or cancel the change with 'raftctl cancel'.",
          labels_.in_words(follower.id));
    }
  }

  void describe_repair() {
    say("{} repairs its data: {}.", self(), status_.repair);
    say("Until this is done, {} neither votes nor serves requests.", self());
    const Configuration& members = status_.configuration;
    if (members.voters.size() + members.outgoing_voters.size() + members.learners.size() != 1) {
      say("Start the members that are down, and keep the data of all nodes: any of them may have the only intact "
          "copy.");
    }
    say("If no member has an intact copy, restore a backup, or recover the cluster from the intact part of a log.");
  }

  void describe_majority_of(const std::vector<Peer>& voters, std::string_view who) {
    const std::size_t answering = base::count_available(status_, voters);
    const std::size_t needed = base::majority_of(voters);
    if (voters.size() == 1) {
      say("There is only one {}. If it fails, the cluster stops serving requests.", who);
    } else if (answering < needed) {
      say("{} of {} {}s {} available. The cluster needs {} of them to serve requests.", answering, voters.size(), who,
          answering == 1 ? "is" : "are", needed);
    } else if (answering == needed) {
      say("{} of {} {}s are available. If one of them fails, the cluster stops serving requests.", answering,
          voters.size(), who);
    } else {
      say("{} of {} {}s are available. {} of them may fail.", answering, voters.size(), who, answering - needed);
    }
  }

  void describe_uncommitted(LogIndex entry) {
    std::string holders;
    for (const PeerProgress& follower : status_.progress) {
      if (follower.match >= entry) holders += (holders.empty() ? "" : ", ") + labels_.in_words(follower.id);
    }
    say("Entry {} is not committed yet, because a majority must write it to disk first. Followers that have done so: "
        "{}.",
        entry.value, holders.empty() ? "none" : holders);
  }

  const Status& status_;
  const Labels& labels_;
  std::string text_;
};

}  // namespace

std::string explain(const Status& status, const Labels& labels, std::optional<LogIndex> entry) {
  Explanation explanation(status, labels);
  if (!explanation.describe_node()) return explanation.take();
  explanation.describe_leader();
  explanation.describe_move();
  explanation.describe_abstention();
  explanation.describe_impairment();
  explanation.describe_divergences();
  explanation.describe_certificate();
  explanation.describe_clock();
  explanation.describe_followers();
  explanation.describe_majority();
  explanation.describe_versions();
  explanation.describe_stranger();
  explanation.describe_founding_risk();
  if (entry) explanation.describe_entry(*entry);
  return explanation.take();
}

}  // namespace libraft::admin
