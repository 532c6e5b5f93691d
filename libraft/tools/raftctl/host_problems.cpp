#include "host_problems.hpp"

#include "explain.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <thread>
#include <utility>

namespace raftctl {
namespace {

/// remarks_on_strangers() has some of them, and the lines about the groups have most others.
bool is_of_whole_host(const json::Value& problem, const HostView& host) {
  const std::string kind = text_in(problem, "kind");
  if (text_in(problem, "member") != host.id || kind == "stranger" || kind == "contradicted") return false;
  return kind == "lacks_groups" || (problem.find("groups") == nullptr && text_in(problem, "severity") == "critical");
}

class Problems {
 public:
  Problems(const Cluster& cluster, const std::vector<HostView>& hosts, std::uint64_t limit)
      : cluster_(cluster), hosts_(hosts), limit_(limit) {
    std::set<std::string> dead;
    for (const HostView& host : hosts) {
      if (!host.answers()) dead.insert(host.id);
    }
    for (const HostView& host : hosts) {
      for (const json::Value& member : list_in(host.summary, "members")) {
        const std::string id = text_in(member, "id");
        const std::uint64_t number = number_in(member, "number");
        if (dead.contains(id)) dead_["node " + (number == 0 ? id : std::to_string(number)) + " does not answer"] = id;
      }
    }
  }

  [[nodiscard]] std::string text() {
    std::string of_groups;
    for (const HostView& host : hosts_) {
      if (host.answers()) of_groups += lines_of(host);
    }
    const Replicas first = look_at_replicas();
    for (const auto& [id, groups] : first.memberships) missing_[id].insert(groups.begin(), groups.end());
    std::string of_hosts = lags_since(first);
    for (const HostView& host : hosts_) {
      for (const json::Value& problem : list_in(host.summary, "problems")) {
        if (is_of_whole_host(problem, host)) of_hosts += line_of_problem(problem, true);
      }
      if (host.answers()) continue;
      const std::size_t groups = missing_[host.id].size();
      of_hosts += fmt::format("Host {} does not answer at {}.", host.id, host.url);
      if (groups != 0) of_hosts += fmt::format(" {} {} it", groups, groups == 1 ? "group misses" : "groups miss");
      // This shows that not only its pages are down.
      if (examples_.contains(host.id)) of_hosts += ", such as " + examples_.at(host.id);
      of_hosts += groups == 0 ? "\n" : ".\n";
    }
    return of_hosts + of_groups;
  }

 private:
  struct Replicas {
    std::map<std::uint64_t, std::uint64_t> ends;                            ///< of the log of the leader of each group
    std::map<std::string, std::map<std::uint64_t, std::uint64_t>> applied;  ///< by host and group
    std::map<std::string, std::set<std::uint64_t>> memberships;             ///< the groups that list each host
  };

  /// Leaves out the hosts that do not answer.
  [[nodiscard]] Replicas look_at_replicas() const {
    Replicas found;
    for (const HostView& host : hosts_) {
      const auto take = [&](const json::Value& replica) {
        const std::uint64_t group = number_in(replica, "group");
        if (text_in(replica, "state") == "leader") found.ends[group] = number_in(replica, "lastLogIndex");
        found.applied[host.id][group] = number_in(replica, "lastApplied");
        for (const json::Value& peer : list_in(replica, "peers")) found.memberships[text_in(peer, "id")].insert(group);
      };
      if (host.answers()) list_replicas(cluster_, host, take);
    }
    return found;
  }

  [[nodiscard]] static std::string lags_in(const Replicas& leaders, const Replicas& followers) {
    std::string text;
    for (const auto& [host, groups] : followers.applied) {
      const auto lagging = std::count_if(groups.begin(), groups.end(), [&leaders](const auto& group) {
        return leaders.ends.contains(group.first) && group.second < leaders.ends.at(group.first);
      });
      if (lagging != 0) text += fmt::format("Host {} lags in {} group{}.\n", host, lagging, lagging == 1 ? "" : "s");
    }
    return text;
  }

  /// Under load, a follower never has the newest entry. It must have what the leader had a moment ago.
  [[nodiscard]] std::string lags_since(const Replicas& first) const {
    if (lags_in(first, first).empty()) return {};
    std::this_thread::sleep_for(kLagMax);
    return lags_in(first, look_at_replicas());
  }

  [[nodiscard]] std::string lines_of(const HostView& host) {
    json::Value summary = host.summary;
    if (!dead_.empty() && list_in(summary, "unhealthyGroups").size() < number_in(summary, "unhealthy")) {
      // Other problems may hide behind those of the dead host.
      HostView whole = look_at_hosts(cluster_.renewed(), {host.url}, kFoldedMax).front();
      if (whole.answers()) summary = std::move(whole.summary);
    }
    std::string text;
    std::uint64_t shown = 0;
    std::uint64_t folded = 0;
    for (const json::Value& each : list_in(summary, "unhealthyGroups")) {
      const std::string problem = text_in(each, "problem");
      if (const auto dead = dead_.find(problem); dead != dead_.end()) {
        missing_[dead->second].insert(number_in(each, "group"));
        examples_.try_emplace(dead->second,
                              fmt::format("group {} on host {}: {}", number_in(each, "group"), host.id, problem));
        ++folded;
      } else if (shown < limit_) {
        text += fmt::format("Group {} on host {}: {}.\n", number_in(each, "group"), host.id, problem);
        ++shown;
      }
    }
    const std::uint64_t unhealthy = number_in(summary, "unhealthy");
    if (unhealthy <= shown + folded) return text;
    return text +
           fmt::format("Host {} has {} more unhealthy groups. See --limit.\n", host.id, unhealthy - shown - folded);
  }

  static constexpr std::chrono::seconds kLagMax{1};
  static constexpr std::uint64_t kFoldedMax = 100'000;

  const Cluster& cluster_;
  const std::vector<HostView>& hosts_;
  const std::uint64_t limit_;
  std::map<std::string, std::string> dead_;                 // the id of a dead host, by the problem that it causes
  std::map<std::string, std::set<std::uint64_t>> missing_;  // the groups that have a host, by its id
  std::map<std::string, std::string> examples_;             // the first problem that a dead host causes, by its id
};

}  // namespace

std::string problems_of_hosts(const Cluster& cluster, const std::vector<HostView>& hosts, std::uint64_t limit) {
  return Problems(cluster, hosts, limit).text();
}

}  // namespace raftctl
