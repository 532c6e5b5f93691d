// raftctl wait: ends when any one node may stop. A single cluster counts as one group.
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "survey.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <set>
#include <utility>

namespace raftctl {
namespace {

using Clock = std::chrono::steady_clock;

/// Also the lag that a follower may have under load.
constexpr std::chrono::seconds kRoundInterval{1};
constexpr std::chrono::seconds kNoticeInterval{10};
constexpr std::size_t kObstaclesShownMax = 5;
constexpr std::size_t kVotersMin = 3;

/// The member of a group on one node.
struct Replica {
  std::string name;  ///< of the node, for a sentence
  bool leads = false;
  std::uint64_t term = 0;
  std::uint64_t last = 0;
  std::uint64_t applied = 0;
  std::uint64_t may_fail = 0;
  std::vector<Member> peers;
  std::string problem;      ///< why it is not ready; mostly empty
  std::string unavailable;  ///< on a leader: a voter that it does not count on, and why
  bool is_changing = false;
};

/// One look at all nodes.
struct Round {
  std::map<std::uint64_t, std::map<std::string, Replica>> groups;  ///< the replicas of each group, by URL
  std::set<std::string> answered;                                  ///< URLs
  std::vector<HostView> hosts;                                     ///< empty for a single cluster
  std::vector<std::string> obstacles;                              ///< sentences
  Works works;
  bool is_hopeless = false;    ///< waiting cannot remove an obstacle
  std::size_t objections = 0;  ///< also repeated ones

  void object(std::string sentence) {
    ++objections;
    if (noted_.insert(sentence).second) obstacles.push_back(std::move(sentence));
  }

 private:
  std::set<std::string> noted_;
};

/// Reads /raft/status, or an element of /raft/replicas.
Replica replica_in(const json::Value& status, std::string name) {
  Replica replica;
  replica.name = std::move(name);
  replica.leads = text_in(status, "state") == "leader";
  replica.term = number_in(status, "term");
  replica.last = number_in(status, "lastLogIndex");
  replica.applied = number_in(status, "lastApplied");
  replica.may_fail = number_in(status, "mayFail");
  for (const json::Value& peer : list_in(status, "peers")) {
    replica.peers.push_back(
        {text_in(peer, "id"), is_set_in(peer, "learner") ? "learner" : "voter", text_in(peer, "raftUrl"), {}, {}});
    const std::string problem = text_in(peer, "problem");
    if (!problem.empty() && !is_set_in(peer, "learner")) replica.unavailable = text_in(peer, "id") + " " + problem;
  }
  replica.problem = text_in(status, "problem");
  replica.is_changing = is_set_in(status, "changing");
  return replica;
}

/// Returns the first check of /readyz that has failed.
std::string problem_in(const Answer& readiness) {
  if (readiness.status == 200) return {};
  constexpr std::string_view kFailed = "[-]";
  const std::size_t at = readiness.body.find(kFailed);
  if (at == std::string::npos) return "/readyz does not say why";
  const std::string rest = readiness.body.substr(at + kFailed.size());
  return rest.substr(0, rest.find('\n'));
}

void look_at_nodes(const Cluster& cluster, Round& round) {
  auto& replicas = round.groups[0];
  for (const Sighting& seen : checked_survey(cluster).members) {
    if (!seen.node) continue;
    Replica replica = replica_in(seen.node->status, seen.member.id);
    replica.problem = problem_in(cluster.renewed().send(*seen.node, "GET", "/readyz"));
    replica.is_changing = seen.node->members.is_changing;
    replicas[seen.member.raft_url] = std::move(replica);
    round.answered.insert(seen.member.raft_url);
    add_works(round.works, seen.node->status);
  }
}

/// Follows the members of the groups from the endpoints on, so that it finds the hosts that have replicas today.
void look_at_replicas(const Cluster& cluster, std::vector<HostView> found, Round& round) {
  std::set<std::string> asked(cluster.urls().begin(), cluster.urls().end());
  while (!found.empty()) {
    std::vector<std::string> further;
    for (HostView& host : found) {
      if (!host.answers()) continue;
      const auto take = [&](const json::Value& replica) {
        round.groups[number_in(replica, "group")][host.url] = replica_in(replica, "host " + host.id);
      };
      if (number_in(host.summary, "stalledLogs") != 0) round.object(fmt::format("The log of host {} hangs.", host.id));
      if (is_set_in(host.summary, "lacksGroups")) round.object(fmt::format("Host {} lacks its groups.", host.id));
      if (host.is_contradicted())
        round.object(fmt::format("The replicas of host {} may not be those of the cluster.", host.id));
      list_replicas(cluster, host, take);
      round.answered.insert(host.url);
      round.hosts.push_back(std::move(host));
    }
    require_one_cluster(round.hosts);
    for (const auto& [group, replicas] : round.groups) {
      for (const auto& [url, replica] : replicas) {
        for (const Member& peer : replica.peers) {
          if (asked.insert(peer.raft_url).second) further.push_back(peer.raft_url);
        }
      }
    }
    found = look_at_hosts(cluster.renewed(), further, 0);
  }
  if (round.groups.empty()) round.object("No host lists a group.");
}

/// The sentence names no group, so that a host that is down takes one line.
void object_if_silent(Round& round, std::uint64_t group, const Member& peer) {
  if (round.answered.contains(peer.raft_url)) return;
  round.object(fmt::format("{}{} does not answer at {}.", group == 0 ? "" : "Host ", peer.id, peer.raft_url));
}

/// Judges the groups of one round after the other.
class Judge {
 public:
  void judge(Round& round) {
    std::map<std::uint64_t, std::uint64_t> ends;
    std::uint64_t ready = 0;
    for (const auto& [group, replicas] : round.groups) {
      const Replica* leader = nullptr;  // a deposed one may not know it yet
      for (const auto& [url, replica] : replicas) {
        if (replica.leads && (leader == nullptr || replica.term > leader->term)) leader = &replica;
      }
      const std::string where = group == 0 ? "" : fmt::format("Group {}: ", group);
      if (leader == nullptr) {
        for (const auto& [url, replica] : replicas) {
          for (const Member& peer : replica.peers) object_if_silent(round, group, peer);
        }
        round.object(where + (group == 0 ? "No" : "no") + " leader answers.");
        continue;
      }
      ends[group] = leader->last;
      const std::size_t objections = round.objections;
      judge_group(round, group, *leader, where);
      if (round.objections == objections) ++ready;
    }
    if (round.groups.size() > 1) round.works.push_back({"catch_up", "Ready", "groups", ready, round.groups.size()});
    ends_ = std::move(ends);
  }

 private:
  void judge_group(Round& round, std::uint64_t group, const Replica& leader, const std::string& where) const {
    const auto object = [&](const std::string& sentence) { round.object(where + sentence); };
    if (!leader.problem.empty()) return object(fmt::format("{} is not ready: {}.", leader.name, leader.problem));
    if (leader.is_changing) return object(leader.name + " is changing the members.");
    const auto is_voter = [](const Member& peer) { return peer.role == "voter"; };
    if (static_cast<std::size_t>(std::count_if(leader.peers.begin(), leader.peers.end(), is_voter)) + 1 < kVotersMin) {
      round.is_hopeless = true;
      return object(fmt::format("{} leads fewer than {} voters, so none of them may stop.", leader.name, kVotersMin));
    }
    // Under load, a follower never has the newest entry. It must have what the leader had one round ago.
    const auto earlier = ends_.find(group);
    const std::uint64_t wanted = earlier == ends_.end() ? leader.last : std::min(earlier->second, leader.last);
    const auto& replicas = round.groups.at(group);
    bool are_ready = true;
    for (const Member& peer : leader.peers) {
      for (const HostView& host : round.hosts) {
        if (host.url == peer.raft_url) require_id(host, peer.id);
      }
      const auto replica = replicas.find(peer.raft_url);
      const std::string name = group == 0 ? peer.id : "host " + peer.id;
      if (!round.answered.contains(peer.raft_url)) {
        object_if_silent(round, group, peer);
      } else if (replica == replicas.end()) {
        object(name + " has no replica.");
      } else if (replica->second.applied < wanted) {
        round.works.push_back({"catch_up", where + name, "entries", replica->second.applied, leader.last});
        object(fmt::format("{} lags by {}.", name, counted(leader.last - replica->second.applied, "entry", "entries")));
      } else if (!replica->second.problem.empty()) {
        object(fmt::format("{} is not ready: {}.", name, replica->second.problem));
      } else {
        continue;
      }
      are_ready = false;
    }
    if (!are_ready || leader.may_fail != 0) return;
    object(fmt::format("{} does not count on enough voters yet{}{}.", leader.name,
                       leader.unavailable.empty() ? "" : ": ", leader.unavailable));
  }

  std::map<std::uint64_t, std::uint64_t> ends_;  // of the log of each leader, one round ago
};

/// Such a host may have groups that no other endpoint leads to.
void object_to_silent_endpoints(const Cluster& cluster, Round& round) {
  for (const std::string& url : cluster.urls()) {
    if (round.answered.contains(url)) continue;
    round.object(fmt::format("The endpoint {} does not list its groups. If it is gone for good, leave it out.", url));
  }
}

/// Each request has the whole timeout, so that the last round finds the true obstacles.
Round next_round(const Cluster& cluster, Judge& judge) {
  Round round;
  try {
    if (std::vector<HostView> endpoints = endpoints_of_all_groups(cluster.renewed()); !endpoints.empty()) {
      look_at_replicas(cluster, std::move(endpoints), round);
    } else {
      look_at_nodes(cluster.renewed(), round);
    }
    judge.judge(round);
    if (!round.hosts.empty() && round.obstacles.empty()) object_to_silent_endpoints(cluster, round);
    if (!round.hosts.empty() && !round.obstacles.empty()) {
      for (Work& work : works_of_hosts(cluster, round.hosts)) round.works.push_back(std::move(work));
    }
    std::erase_if(round.works, std::mem_fn(&Work::is_routine));
    std::ranges::stable_partition(round.works, [](const Work& work) { return work.unit != "entries"; });
  } catch (const Failure& failure) {
    if (failure.exit_code == kUsage) throw;
    round.object(failure.what());
    judge = {};
  }
  return round;
}

std::string obstacles_in(const Round& round) {
  const std::size_t shown = std::min(round.obstacles.size(), kObstaclesShownMax);
  const auto first = round.obstacles.begin();
  std::string text = fmt::format("{}", fmt::join(first, first + static_cast<std::ptrdiff_t>(shown), "\n"));
  if (shown < round.obstacles.size())
    text +=
        fmt::format("\n{} not shown.", counted(round.obstacles.size() - shown, "more reason is", "more reasons are"));
  return text;
}

/// Returns false if the time is up.
bool pause_for_round(Watch& watch) {
  const auto end = Clock::now() + kRoundInterval;
  if (!watch.is_advancing()) return false;
  while (Clock::now() < end && watch.pause()) continue;
  return true;
}

}  // namespace

Report wait_until_safe(const Cluster& cluster, const Arguments&) {
  Judge judge;
  Watch watch(cluster);
  for (auto notice_at = Clock::now() + kRoundInterval;;) {
    const Round round = next_round(cluster, judge);
    if (round.obstacles.empty())
      return {"All members have caught up. It is safe to stop one of them.\n", R"({"ok":true})"};
    watch.note(round.works);
    if (round.is_hopeless || !pause_for_round(watch)) {
      throw Failure(kNotDone, "It is not safe to stop a node.\n" + obstacles_in(round));
    }
    if (Clock::now() < notice_at + kRoundInterval) continue;
    write_text(stderr, "Waiting. " + obstacles_in(round) + "\n");
    notice_at = Clock::now() + kNoticeInterval;
  }
}

}  // namespace raftctl
