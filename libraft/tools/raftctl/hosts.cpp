#include "hosts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <future>
#include <set>
#include <utility>

namespace raftctl {
namespace {

HostView look_at_host(const Cluster& cluster, const std::string& url, std::uint64_t limit) {
  HostView host{"", url, cluster.send(url, "GET", fmt::format("/raft/groups?limit={}", limit))};
  if (host.answer.status == 200) host.summary = content_of(host.answer, url);
  host.id = text_in(host.summary, "nodeId");
  return host;
}

void require_an_answer(const std::vector<HostView>& endpoints) {
  std::string problems;
  for (const HostView& host : endpoints) {
    if (host.answers()) return;
    problems +=
        fmt::format("  {} {}\n", host.url, host.answer.status == 0 ? host.answer.body : "is not a host of groups");
  }
  throw Failure(kNotDone, "No host answers:\n" + problems +
                              "Name the URL of a host that runs with --endpoints or RAFTCTL_ENDPOINTS.");
}

}  // namespace

std::vector<HostView> look_at_hosts(const Cluster& cluster, const std::vector<std::string>& urls, std::uint64_t limit) {
  std::vector<std::future<HostView>> asked(urls.size());
  std::transform(urls.begin(), urls.end(), asked.begin(), [&cluster, limit](const std::string& url) {
    return std::async(std::launch::async, look_at_host, cluster.with_half_the_time(), url, limit);
  });
  std::vector<HostView> hosts(asked.size());
  std::transform(asked.begin(), asked.end(), hosts.begin(), [](std::future<HostView>& host) { return host.get(); });
  return hosts;
}

Hosts find_hosts(const Cluster& cluster, const std::vector<HostView>& endpoints, std::uint64_t limit) {
  require_an_answer(endpoints);
  require_one_cluster(endpoints);
  std::vector<HostView> all;
  std::set<std::string> met;
  std::set<std::string> listed;
  for (const HostView& host : endpoints) {
    if (host.answers() && met.insert(host.id).second) all.push_back(host);
  }
  for (std::size_t read = 0; read < all.size();) {
    std::vector<std::string> ids;
    std::vector<std::string> urls;
    for (; read < all.size(); ++read) {
      for (const json::Value& member : list_in(all[read].summary, "members")) listed.insert(text_in(member, "id"));
      for (const char* const list : {"members", "otherMembers"}) {
        for (const json::Value& member : list_in(all[read].summary, list)) {
          if (!met.insert(text_in(member, "id")).second) continue;
          ids.push_back(text_in(member, "id"));
          urls.push_back(text_in(member, "raftUrl"));
        }
      }
    }
    for (HostView& host : look_at_hosts(cluster, urls, limit)) all.push_back(std::move(host));
    require_one_cluster(all);
    for (std::size_t i = 0; i < ids.size(); ++i) {
      require_id(all[read + i], ids[i]);
      if (!all[read + i].answers()) all[read + i].id = ids[i];
    }
  }
  // Shorter ids first, so that numbers are in their order.
  std::sort(all.begin(), all.end(), [](const HostView& a, const HostView& b) {
    return std::pair(a.id.size(), a.id) < std::pair(b.id.size(), b.id);
  });
  Hosts hosts;
  for (HostView& host : all) {
    // The others may know a host only by its bare id.
    if (!hosts.present.empty() && hosts.present.back().id == host.id) continue;
    const bool is_present = host.answers() || listed.contains(host.id);
    (is_present ? hosts.present : hosts.unknown).push_back(std::move(host));
  }
  return hosts;
}

bool list_replicas(const Cluster& cluster, const HostView& host, const std::function<void(const json::Value&)>& take) {
  for (std::uint64_t after = 0;;) {
    const Answer answer = cluster.renewed().send(host.url, "GET", fmt::format("/raft/replicas?after={}", after));
    if (answer.status == 404 || answer.status == 400) return false;
    const json::Value page = content_of(answer, host.url);
    const std::uint64_t before = after;
    for (const json::Value& each : list_in(page, "replicas")) {
      after = number_in(each, "group");
      take(each);
    }
    if (!is_set_in(page, "more") || after <= before) return true;
  }
}

void require_one_cluster(const std::vector<HostView>& hosts) {
  for (const HostView& one : hosts) {
    for (const HostView& other : hosts) {
      ClusterIdentity theirs = other.cluster();
      if (number_in(one.summary, "firstGroup") != number_in(other.summary, "firstGroup")) theirs.founder.clear();
      if (!one.cluster().differs_from(theirs)) continue;
      throw Failure(kNotDone, fmt::format("The hosts belong to different clusters: {} to {}, and {} to {}.", one.url,
                                          one.cluster().text(), other.url, theirs.text()));
    }
  }
}

void require_id(const HostView& host, const std::string& id) {
  constexpr std::size_t kBareIdDigits = 16;  // the pages show such an id for a name that they do not know
  const bool is_bare_id = id.size() == kBareIdDigits && id.find_first_not_of("0123456789abcdef") == std::string::npos;
  if (!host.answers() || host.id == id || is_bare_id) return;
  throw Failure(kNotDone, fmt::format("{} leads to host {}, and not to host {}.", host.url, host.id, id));
}

}  // namespace raftctl
