#include "admin/explain.hpp"

#include "admin/pending_change.hpp"
#include "base/api/availability.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace libraft::admin {
namespace {

class Explanation {
 public:
  Explanation(const Status& status, const Labels& labels) : status_(status), labels_(labels) {}

  [[nodiscard]] std::string take() { return std::move(text_); }

  void describe_leader() {
    if (is_leader()) return say("{} leads in term {}.", self(), status_.term.value);
    if (status_.leader) return say("{} leads in term {}.", labels_.in_words(*status_.leader), status_.term.value);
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

  void describe_priorities() {
    const Configuration& members = status_.configuration;
    for (const Peer& voter : members.voters) {
      if (!is_leader() ||
          attributes_of(members, voter.id).priority <= attributes_of(members, status_.identity.node).priority)
        continue;
      say("{} has a higher priority than {}, and gets leadership when it has been available for a while.",
          labels_.in_words(voter.id), self());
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

  void describe_floor() {
    if (!status_.leader || is_leader() || status_.commit == LogIndex{}) return;
    if (status_.versions.cluster >= kOldestClusterVersion) return;
    say("{} takes no commands until the cluster has version {}. If that does not happen, upgrade the leader.", self(),
        kOldestClusterVersion);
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
  [[nodiscard]] bool is_new_voter(NodeId id) const {
    const std::vector<NodeId> ids = new_voters(status_.configuration);
    return std::find(ids.begin(), ids.end(), id) != ids.end();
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
  // Such a node takes no part in the cluster, so its view is out of date.
  if (status.state != NodeState::running || status.is_stuck || status.is_removed || !status.repair.empty()) return {};
  Explanation explanation(status, labels);
  explanation.describe_leader();
  explanation.describe_priorities();
  explanation.describe_majority();
  explanation.describe_floor();
  if (entry) explanation.describe_entry(*entry);
  return explanation.take();
}

}  // namespace libraft::admin
