#include "hosts.hpp"

#include "output.hpp"
#include "placement/group_list.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <future>
#include <map>
#include <set>
#include <tuple>
#include <utility>

namespace raftctl {
namespace {

HostView look_at_host(const Cluster& cluster, const std::string& url, std::uint64_t limit) {
  HostView host{"", url, cluster.send(url, "GET", fmt::format("/raft/groups?limit={}", limit))};
  if (host.answer.status == 200) host.summary = content_of(host.answer, url);
  host.id = text_in(host.summary, "nodeId");
  return host;
}

/// Returns a sentence if another host than `id` has answered.
std::string wrong_host(const HostView& host, const std::string& id) {
  constexpr std::size_t kBareIdDigits = 16;  // the pages show such an id for a name that they do not know
  const bool is_bare_id = id.size() == kBareIdDigits && id.find_first_not_of("0123456789abcdef") == std::string::npos;
  if (!host.answers() || host.id == id || is_bare_id) return {};
  return fmt::format("{} leads to host {}, and not to host {}.", host.url, host.id, id);
}

void require_an_answer(const std::vector<HostView>& endpoints) {
  std::string problems;
  for (const HostView& host : endpoints) {
    if (host.answers()) return;
    problems +=
        fmt::format("  {} {}\n", host.url, host.answer.status == 0 ? host.answer.body : "is not a host of groups");
  }
  const std::string text =
      "No host answers:\n" + problems + "Name the URL of a host that runs with --endpoints or RAFTCTL_ENDPOINTS.";
  const auto is_node = [](const HostView& host) { return host.answer.status == 404; };
  if (std::any_of(endpoints.begin(), endpoints.end(), is_node)) throw NeedsHosts(kNotDone, text);
  throw Failure(kNotDone, text);
}

bool has_met(const HostView& host, const HostView& stranger) {
  const std::string placement = text_in(host.summary, "strangerPlacement");
  return !placement.empty() && placement == text_in(stranger.summary, "placement");
}

bool are_of_one_cluster(const HostView& one, const HostView& other) {
  if (has_met(one, other) || has_met(other, one)) return false;
  ClusterIdentity theirs = other.cluster();
  if (number_in(one.summary, "firstGroup") != number_in(other.summary, "firstGroup")) theirs.founder.clear();
  return !one.cluster().differs_from(theirs);
}

/// Returns the first of those endpoints with which most others agree. One of them must answer.
const HostView& leading_endpoint(const std::vector<HostView>& endpoints) {
  const auto weight = [&endpoints](const HostView& host) {
    const auto agrees = [&host](const HostView& other) { return other.answers() && are_of_one_cluster(host, other); };
    return std::tuple(host.answers(), !host.is_contradicted(), !text_in(host.summary, "cluster").empty(),
                      std::count_if(endpoints.begin(), endpoints.end(), agrees),
                      list_in(host.summary, "members").size());
  };
  return *std::max_element(endpoints.begin(), endpoints.end(),
                           [&weight](const HostView& a, const HostView& b) { return weight(a) < weight(b); });
}

/// Shorter ids come first, so that numbers are in their order.
void sort_by_id(std::vector<HostView>& hosts) {
  const auto key = [](const HostView& host) { return std::pair(host.id.size(), host.id); };
  std::sort(hosts.begin(), hosts.end(), [&key](const HostView& a, const HostView& b) { return key(a) < key(b); });
}

/// Invariant: each id is asked for once, and all present hosts belong to one cluster.
class HostSearch {
 public:
  HostSearch(const Cluster& cluster, std::uint64_t limit) : cluster_(cluster), limit_(limit) {}

  void begin_at(const HostView& endpoint) {
    if (endpoint.answers() && is_fellow(endpoint) && met_.insert(endpoint.id).second) present_.push_back(endpoint);
  }

  /// An endpoint of another cluster is a mistake of the user, unless the hosts have met each other.
  void end_at(const HostView& endpoint) {
    if (is_fellow(endpoint)) return;
    for (HostView& stranger : strangers_) {
      if (stranger.id != endpoint.id || !are_of_one_cluster(stranger, endpoint)) continue;
      stranger.url = endpoint.url;
      return;
    }
    const bool knows_it = endpoint.is_contradicted() || !text_in(endpoint.summary, "rival").empty();
    if (knows_it && met_.insert(endpoint.id).second) return strangers_.push_back(endpoint);
    std::vector<HostView> all = present_;
    all.push_back(endpoint);
    require_one_cluster(all);
  }

  /// Asks the hosts that the groups of the known ones have. Returns false if there are no new ones.
  bool follow_members() {
    const auto asked = ask("members");
    for (auto [id, host] : asked) {
      if (const std::string mismatch = wrong_host(host, id); !mismatch.empty())
        host = {id, host.url, {0, "leads to another host", false}, {}, mismatch};
      if (!host.answers()) host.id = id;
      std::vector<HostView>& side = is_fellow(host) ? present_ : strangers_;
      side.push_back(std::move(host));
    }
    return !asked.empty();
  }

  /// Asks the hosts that only a setup names. If another host has the address of one, that one has left.
  bool try_other_members() {
    const auto asked = ask("otherMembers");
    for (auto [id, host] : asked) {
      if (!host.answers()) {
        host.id = id;
        silent_.push_back(std::move(host));
      } else if (host.id == id && is_fellow(host)) {
        present_.push_back(std::move(host));
      }
    }
    return !asked.empty();
  }

  [[nodiscard]] Hosts result() const {
    Hosts hosts{present_, {}, strangers_};
    const bool have_groups = std::any_of(present_.begin(), present_.end(),
                                         [](const HostView& host) { return number_in(host.summary, "groups") != 0; });
    const std::vector<std::string>& named = cluster_.urls();
    for (const HostView& host : silent_) {
      const bool is_named = std::find(named.begin(), named.end(), host.url) != named.end();
      (is_named || !have_groups || listed_.contains(host.id) ? hosts.present : hosts.unknown).push_back(host);
    }
    // A host is here twice if others know only its bare id.
    std::vector<HostView>& all = hosts.present;
    sort_by_id(all);
    const auto is_same = [](const HostView& a, const HostView& b) { return a.id == b.id; };
    all.erase(std::unique(all.begin(), all.end(), is_same), all.end());
    return hosts;
  }

 private:
  [[nodiscard]] bool is_fellow(const HostView& host) const {
    return std::all_of(present_.begin(), present_.end(),
                       [&host](const HostView& known) { return are_of_one_cluster(host, known); });
  }

  /// Returns the answers of the new hosts in a list of the summaries, by the ids that they should have.
  std::map<std::string, HostView> ask(std::string_view list) {
    std::vector<std::string> ids;
    std::vector<std::string> urls;
    for (const HostView& host : present_) {
      for (const json::Value& member : list_in(host.summary, list)) {
        const std::string id = text_in(member, "id");
        if (list == "members") listed_.insert(id);
        if (!met_.insert(id).second) continue;
        ids.push_back(id);
        urls.push_back(text_in(member, "raftUrl"));
      }
    }
    std::vector<HostView> found = look_at_hosts(cluster_, urls, limit_);
    std::map<std::string, HostView> answers;
    for (std::size_t i = 0; i < ids.size(); ++i) answers[ids[i]] = std::move(found[i]);
    return answers;
  }

  const Cluster& cluster_;
  const std::uint64_t limit_;
  std::vector<HostView> present_;
  std::vector<HostView> strangers_;
  std::vector<HostView> silent_;  // of the other members
  std::set<std::string> met_;
  std::set<std::string> listed_;  // by a group
};

}  // namespace

bool HostView::is_named(const std::string& typed) const {
  const auto is_own_number = [&](const json::Value& member) {
    return text_in(member, "id") == id && member.find("number") != nullptr &&
           std::to_string(number_in(member, "number")) == typed;
  };
  const json::Array& members = list_in(summary, "members");
  return id == typed || std::any_of(members.begin(), members.end(), is_own_number);
}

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
  HostSearch search(cluster, limit);
  search.begin_at(leading_endpoint(endpoints));
  for (const HostView& host : endpoints) search.begin_at(host);
  while (search.follow_members() || search.try_other_members()) continue;
  for (const HostView& host : endpoints) search.end_at(host);
  return search.result();
}

Hosts find_hosts(const Cluster& cluster, std::uint64_t limit) {
  return find_hosts(cluster, look_at_hosts(cluster, cluster.urls(), limit), limit);
}

std::vector<HostView> endpoints_of_all_groups(const Cluster& cluster) {
  if (cluster.group()) return {};
  std::vector<HostView> endpoints = look_at_hosts(cluster, cluster.urls(), 0);
  if (std::ranges::none_of(endpoints, &HostView::answers)) endpoints.clear();
  return endpoints;
}

Works works_of_hosts(const Cluster& cluster, const std::vector<HostView>& hosts) {
  std::vector<std::future<json::Value>> pages;
  for (const HostView& host : hosts) {
    if (host.answers())
      pages.push_back(std::async(std::launch::async, &Cluster::page, &cluster, host.url, "/raft/overview"));
  }
  Works works;
  for (std::future<json::Value>& page : pages) add_works(works, page.get());
  std::erase_if(works, std::mem_fn(&Work::is_routine));
  return works;
}

std::vector<HostView> hosts_for_all_groups(const Cluster& cluster) {
  const std::vector<HostView> endpoints = endpoints_of_all_groups(cluster);
  if (endpoints.empty()) return {};
  Hosts hosts = find_hosts(cluster, endpoints, 0);
  write_text(stderr, remarks_on_strangers(hosts));
  return std::move(hosts.present);
}

std::vector<std::string> host_ids(const Cluster& cluster) {
  std::set<std::string> ids;
  for (const HostView& host : look_at_hosts(cluster, cluster.urls(), 0)) {
    if (!host.answers()) continue;
    for (const json::Value& member : list_in(host.summary, "members")) ids.insert(text_in(member, "id"));
    const json::Value placement = placement_of(cluster, host.url);
    for (const json::Value& placed : list_in(placement, "hosts")) ids.insert(text_in(placed, "id"));
  }
  return {ids.begin(), ids.end()};
}

std::vector<std::string> urls_of_hosts(const Cluster& cluster) {
  std::vector<std::string> urls;
  const std::vector<HostView> endpoints = look_at_hosts(cluster, cluster.urls(), 0);
  if (std::ranges::none_of(endpoints, &HostView::answers)) return urls;
  const Hosts hosts = find_hosts(cluster, endpoints, 0);
  for (const HostView& host : hosts.present) {
    if (host.answers() && !host.is_contradicted()) urls.push_back(host.url);
  }
  return urls;
}

std::vector<HostView> hosts_to_ask(const Cluster& cluster, const Hosts& hosts) {
  std::vector<HostView> fit = hosts.present;
  const auto rank = [&urls = cluster.urls()](const HostView& host) {
    return std::find(urls.begin(), urls.end(), host.url);
  };
  std::stable_sort(fit.begin(), fit.end(), [&](const HostView& a, const HostView& b) { return rank(a) < rank(b); });
  std::erase_if(fit, [](const HostView& host) { return !host.answers(); });
  return fit;
}

std::vector<HostView> answering_hosts(const Hosts& hosts) {
  std::vector<HostView> all = hosts.present;
  all.insert(all.end(), hosts.strangers.begin(), hosts.strangers.end());
  std::erase_if(all, [](const HostView& host) { return !host.answers(); });
  sort_by_id(all);
  return all;
}

std::string remarks_on_strangers(const Hosts& hosts) {
  std::string text;
  for (const HostView& host : hosts.present) {
    if (!host.mismatch.empty()) text += host.mismatch + '\n';
  }
  for (const HostView& host : hosts.strangers) {
    text += fmt::format("Host {} at {} is left out, because it belongs to another cluster.\n", host.id, host.url);
  }
  for (const HostView& host : answering_hosts(hosts)) {
    if (host.is_contradicted())
      text += fmt::format("The replicas of host {} may not be those of the cluster.\n", host.id);
    for (const char* const name : {"rival", "addressMismatch"}) {
      const std::string report = text_in(host.summary, name);
      if (!report.empty()) text += fmt::format("Host {} reports: {}\n", host.id, report);
    }
  }
  return text;
}

std::string remarks_on_set_aside(const Hosts& hosts) {
  std::string text;
  for (const HostView& host : answering_hosts(hosts)) {
    const std::uint64_t count = number_in(host.summary, "setAside");
    if (count == 0) continue;
    text += fmt::format("Host {} has set {} aside, with {}. See 'raftctl set-aside'.\n", host.id,
                        counted(count, "replica"), size_text(number_in(host.summary, "setAsideBytes")));
  }
  return text;
}

std::string remarks_on_unknown(const Hosts& hosts) {
  std::string text;
  for (const HostView& host : hosts.unknown) {
    text += fmt::format("None of these groups is on host {}, which does not answer at {}.\n", host.id, host.url);
  }
  return text;
}

void write_unknown(json::Writer& out, const Hosts& hosts) {
  out.key("unknownHosts").begin_array();
  for (const HostView& host : hosts.unknown) {
    out.begin_object().member("id", host.id).member("raftUrl", host.url).end_object();
  }
  out.end_array();
}

void list_replicas(const Cluster& cluster, const HostView& host, const std::function<void(const json::Value&)>& take) {
  for (std::uint64_t after = 0;;) {
    const Answer answer = cluster.renewed().send(host.url, "GET", fmt::format("/raft/replicas?after={}", after));
    const json::Value page = content_of(answer, host.url);
    const std::uint64_t before = after;
    for (const json::Value& each : list_in(page, "replicas")) {
      after = number_in(each, "group");
      take(each);
    }
    if (!is_set_in(page, "more") || after <= before) return;
  }
}

std::vector<libraft::GroupId> groups_in(const json::Value& placement, std::string_view name) {
  return libraft::placement::parse_group_list(text_in(placement, name)).value_or(std::vector<libraft::GroupId>());
}

std::vector<libraft::GroupId> typed_groups(const std::string& typed) {
  auto groups = libraft::placement::parse_group_list(libraft::http::unwrapped(typed));
  if (groups && !groups->empty()) return *std::move(groups);
  throw Failure(kUsage,
                fmt::format("The groups {} {}.", libraft::http::in_quotes(typed), libraft::placement::kGroupListRule));
}

bool means_all(const std::string& typed) {
  return libraft::http::in_lower_case(libraft::http::unwrapped(typed)) == "all";
}

void require_one_cluster(const std::vector<HostView>& hosts) {
  for (const HostView& one : hosts) {
    for (const HostView& other : hosts) {
      if (are_of_one_cluster(one, other)) continue;
      throw Failure(kNotDone, fmt::format("The hosts belong to different clusters: {} to {}, and {} to {}.", one.url,
                                          one.cluster().text(), other.url, other.cluster().text()));
    }
  }
}

void require_id(const HostView& host, const std::string& id) {
  if (const std::string mismatch = wrong_host(host, id); !mismatch.empty()) throw Failure(kNotDone, mismatch);
}

}  // namespace raftctl
