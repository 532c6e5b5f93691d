#include "placement/survivors.hpp"

#include "base/descent.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

namespace libraft::placement {
namespace {

using Condition = host_rpc::Surveyed::Condition;

struct Shown {
  NodeId host;
  const host_rpc::Surveyed* replica = nullptr;

  [[nodiscard]] bool is(Condition condition) const { return replica->condition == condition; }
  [[nodiscard]] bool is_set_aside() const { return is(Condition::set_aside) || is(Condition::forked); }
};

/// Chooses for one group.
class Chooser {
 public:
  Chooser(GroupId group, std::vector<Shown> shown, const GroupEntry* entry, NodeId only_survivor)
      : shown_(std::move(shown)), entry_(entry), only_survivor_(only_survivor), choice_{group} {
    if (entry_ != nullptr) choice_.replaces = entry_->founder;
    for (const Shown& each : shown_)
      choice_.election_timeout = std::max(choice_.election_timeout, each.replica->election_timeout);
  }

  /// A replica that the map contradicts is about to stop, so its quorum only delays the choice.
  [[nodiscard]] bool has_quorum() const {
    return find(
        [this](const Shown& each) { return each.replica->has_quorum && (!has_history() || age_of(each) <= 1); });
  }

  [[nodiscard]] Choice choose() {
    using Kind = Choice::Kind;
    if (const Shown* const led = find([](const Shown& each) { return each.replica->knows_leader; })) {
      return end(Kind::leader, fmt::format("Host {} knows a leader, which has neither shown a quorum nor stepped down. "
                                           "Repeat the call",
                                           led->host.value));
    }
    if (only_survivor_ != NodeId{})
      std::erase_if(shown_, [this](const Shown& each) { return each.host != only_survivor_; });
    if (const Shown* const slow = find([](const Shown& each) { return each.is(Condition::starting); })) {
      return end(Kind::starting, fmt::format("The log on host {} is unknown, because its replica is still starting or "
                                             "stopping. Repeat the call later",
                                             slow->host.value));
    }
    if (const Shown* const failed = find([](const Shown& each) { return each.is(Condition::unreadable); })) {
      return end(Kind::refused,
                 fmt::format("The log on host {} is unknown: {}. Repair that and restart the host, or stop it",
                             failed->host.value, failed->replica->problem));
    }
    std::erase_if(shown_, [](const Shown& each) { return each.replica->last == LogId{}; });
    const std::vector<Shown> copies = shown_;
    if (!keep_newest_history())
      return end(Kind::refused,
                 "The hosts have several histories of it, and none descends from the others. Stop the "
                 "hosts of those that you do not want");
    if (shown_.empty()) return end(Kind::no_data, "No host that answers has data of it");
    return choose_newest_log(copies);
  }

 private:
  static constexpr std::size_t kUnrelated = SIZE_MAX;

  template <class Test>
  [[nodiscard]] const Shown* find(const Test& test) const {
    const auto found = std::find_if(shown_.begin(), shown_.end(), test);
    return found == shown_.end() ? nullptr : &*found;
  }
  [[nodiscard]] bool has_history() const { return entry_ != nullptr && entry_->founder != Incarnation{}; }

  /// Returns 1 for the history of the map, more for its ancestors, and 0 for a recovery that the map has missed.
  [[nodiscard]] std::size_t age_of(const Shown& shown) const {
    const Incarnation founder = shown.replica->founder;
    const std::vector<Incarnation>& ancestors = entry_->ancestors;
    if (founder == entry_->founder) return 1;
    if (const auto at = std::find(ancestors.rbegin(), ancestors.rend(), founder); at != ancestors.rend())
      return 2 + static_cast<std::size_t>(at - ancestors.rbegin());
    if (base::supersedes(entry_->founder, founder)) return 2;
    return base::supersedes(founder, entry_->founder) && !shown.is_set_aside() ? 0 : kUnrelated;
  }

  /// Leaves the replicas of one history. Returns false if nothing tells which.
  [[nodiscard]] bool keep_newest_history() {
    if (has_history()) {
      std::size_t youngest = kUnrelated - 1;
      for (const Shown& each : shown_) youngest = std::min(youngest, age_of(each));
      std::erase_if(shown_, [&](const Shown& each) { return age_of(each) != youngest; });
      return true;
    }
    // The replicas that run tell the history, and otherwise those that have not forked.
    const auto rank_of = [](const Shown& each) { return each.is(Condition::forked) ? 2 : each.is_set_aside() ? 1 : 0; };
    int rank = 2;
    for (const Shown& each : shown_) rank = std::min(rank, rank_of(each));
    std::set<Incarnation> newest;
    for (const Shown& each : shown_) {
      const auto replaces_it = [&](const Shown& other) {
        return rank_of(other) == rank && base::supersedes(other.replica->founder, each.replica->founder);
      };
      if (rank_of(each) == rank && find(replaces_it) == nullptr) newest.insert(each.replica->founder);
    }
    std::erase_if(shown_, [&](const Shown& each) { return !newest.contains(each.replica->founder); });
    return newest.size() <= 1;
  }

  [[nodiscard]] Choice choose_newest_log(const std::vector<Shown>& copies) {
    const auto rank_of = [](const Shown& each) {
      return std::tuple(!each.is(Condition::forked), each.replica->last, !each.is(Condition::damaged),
                        each.replica->problem.empty());
    };
    // Among equal logs, the groups take the hosts in turn.
    std::rotate(shown_.begin(), shown_.begin() + static_cast<std::ptrdiff_t>(choice_.group.value % shown_.size()),
                shown_.end());
    const Shown best = *std::max_element(shown_.begin(), shown_.end(),
                                         [&](const Shown& a, const Shown& b) { return rank_of(a) < rank_of(b); });
    choice_.parent = best.replica->founder;
    if (entry_ != nullptr && entry_->state == GroupEntry::State::recovering) {
      const NodeId host = entry_->members.voters.front();
      // A new history has no peer that could repair it, and it can be made only from its parent.
      const auto can_end_it = [&](const Shown& each) {
        const Incarnation founder = each.replica->founder;
        return each.host == host &&
               (founder == entry_->founder ? !each.is(Condition::damaged) : base::supersedes(entry_->founder, founder));
      };
      if (find(can_end_it) != nullptr)
        return end(Choice::Kind::under_way, "An earlier recovery is under way there", host);
    }
    const auto is_whole = [](const Shown& each) { return !each.is(Condition::damaged) && !each.is(Condition::forked); };
    if (const Shown* const whole = find(is_whole); whole != nullptr && best.is(Condition::damaged)) {
      return end(Choice::Kind::refused,
                 fmt::format("Host {} has the newest log, but it is damaged, and may have less than host {}. Stop the "
                             "host that you do not want",
                             best.host.value, whole->host.value));
    }
    if (!best.replica->problem.empty()) {
      return end(Choice::Kind::refused, fmt::format("Host {} has the newest log, but cannot recover from it: {}",
                                                    best.host.value, best.replica->problem));
    }
    const char* const reason = best.is(Condition::damaged)
                                   ? "It has the newest log, which is damaged. The intact beginning counts"
                               : best.is_set_aside() ? "It has the newest log, in a replica that is set aside"
                                                     : "It has the newest log";
    return end(Choice::Kind::survivor, reason + warning_of_others(best, copies), best.host);
  }

  /// Only the logs of one history can be compared, so another copy may be the one that the operator wants.
  [[nodiscard]] static std::string warning_of_others(const Shown& best, const std::vector<Shown>& copies) {
    const auto other = std::find_if(copies.begin(), copies.end(), [&best](const Shown& each) {
      return each.replica != best.replica &&
             (each.replica->founder != best.replica->founder || each.is(Condition::forked));
    });
    if (other == copies.end()) return {};
    return fmt::format(". Host {} has a diverged copy, which may have writes that the survivor lacks",
                       other->host.value);
  }

  [[nodiscard]] Choice end(Choice::Kind kind, const std::string& reason, NodeId survivor = {}) {
    choice_.kind = kind;
    choice_.reason = reason + '.';
    choice_.survivor = survivor;
    return choice_;
  }

  std::vector<Shown> shown_;
  const GroupEntry* const entry_;
  const NodeId only_survivor_;
  Choice choice_;
};

/// Only a host that has run the same history of the placement proves that the map of the survivor is out of date.
std::map<GroupId, Incarnation> deletions_in(const Findings& findings, Incarnation placement) {
  std::map<GroupId, Incarnation> deleted;
  for (const auto& [host, replicas] : findings.replicas) {
    if (replicas.empty() || replicas.front().group != GroupId{} || replicas.front().founder != placement) continue;
    for (const host_rpc::Surveyed& replica : replicas) {
      if (replica.condition == Condition::deleted) deleted[replica.group] = replica.founder;
    }
  }
  return deleted;
}

}  // namespace

std::vector<Choice> choose_survivors(const Findings& findings, std::set<GroupId>& healthy) {
  const bool takes_all = findings.groups.empty();
  std::map<GroupId, std::vector<Shown>> groups;
  for (const GroupId group : findings.groups) {
    if (group != GroupId{}) groups.try_emplace(group);
  }
  if (takes_all && findings.map != nullptr) {
    for (const auto& [group, entry] : findings.map->groups) {
      if (!entry.is_gone() && entry.state != GroupEntry::State::wanted) groups.try_emplace(group);
    }
  }
  std::map<std::pair<GroupId, Incarnation>, NodeId> deleted;  // with a host that knows of it
  for (const auto& [host, replicas] : findings.replicas) {
    for (const host_rpc::Surveyed& replica : replicas) {
      if (replica.condition == Condition::deleted) {
        deleted.try_emplace({replica.group, replica.founder}, host);
        continue;
      }
      const bool counts = replica.group == GroupId{} || (takes_all && findings.map == nullptr);
      if (counts || groups.contains(replica.group)) groups[replica.group].push_back({host, &replica});
    }
  }
  std::vector<Choice> choices;
  for (auto& [group, shown] : groups) {
    const GroupEntry* const entry = findings.map != nullptr ? findings.map->find(group) : nullptr;
    if (entry != nullptr && entry->is_gone()) {
      choices.push_back({group, Choice::Kind::no_data, {}, "It was deleted.", {}, entry->founder});
      continue;
    }
    Chooser chooser(group, std::move(shown), entry, findings.only_survivor);
    if (chooser.has_quorum()) healthy.insert(group);
    if (healthy.contains(group)) continue;
    Choice& choice = choices.emplace_back(chooser.choose());
    if (group == GroupId{}) choice.deleted = deletions_in(findings, choice.parent);
    if (const auto knower = deleted.find({group, choice.parent}); knower != deleted.end()) {
      choice.kind = Choice::Kind::no_data;
      choice.survivor = {};
      choice.reason = fmt::format("Host {} knows that it was deleted. If the cluster still lists it, delete it again.",
                                  knower->second.value);
    }
  }
  return choices;
}

}  // namespace libraft::placement
