// The commands for the placement of a cluster of hosts. Each operation is safe to repeat, so they ask until it is done.
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "placement/group_list.hpp"
#include "table.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <future>
#include <map>
#include <set>
#include <utility>

namespace raftctl {
namespace {

using libraft::GroupId;
using libraft::placement::group_list_text;

constexpr std::chrono::seconds kRestoreProgressInterval{3};

struct Operation {
  std::string name;  ///< the end of its path
  std::vector<std::pair<const char*, std::string>> texts = {};
  std::uint64_t replicas = 0;
  bool is_long = false;  ///< it runs only during its request, which therefore has no timeout

  [[nodiscard]] Answer send(const Cluster& cluster, const std::string& url) const {
    json::Writer out;
    out.begin_object();
    for (const auto& [field, text] : texts) out.member(field, text);
    if (replicas != 0) out.member("replicas", replicas);
    const std::optional<std::string> body = out.end_object().take();
    if (!body) throw Failure(kUsage, "An argument is not valid UTF-8.");
    return (is_long ? cluster.without_timeout() : cluster).send(url, "POST", "/raft/placement/" + name, *body);
  }
};

/// Returns the hosts that answer and have a placement, the endpoints first.
std::vector<HostView> hosts_of(const Cluster& cluster) {
  std::vector<HostView> hosts = find_hosts(cluster, look_at_hosts(cluster, cluster.urls(), 0), 0).present;
  const auto rank = [&urls = cluster.urls()](const HostView& host) {
    return std::find(urls.begin(), urls.end(), host.url);
  };
  std::stable_sort(hosts.begin(), hosts.end(), [&](const HostView& a, const HostView& b) { return rank(a) < rank(b); });
  std::erase_if(hosts,
                [&](const HostView& host) { return !host.answers() || placement_of(cluster, host.url).is_null(); });
  if (hosts.empty()) throw Failure(kNotDone, "The hosts are too old for this command. Upgrade all of them.");
  return hosts;
}

/// The timeout begins anew with each progress.
void carry_out(const Cluster& cluster, const Operation& operation, const std::vector<HostView>& hosts) {
  std::optional<Cluster> attempt = cluster.renewed();
  std::set<std::string> seen;
  std::string state = "No host has answered.";
  bool may_have_begun = false;
  std::size_t turn = 0;
  do {
    const std::string& url = hosts[turn % hosts.size()].url;
    const Answer answer = operation.send(*attempt, url);
    const bool is_not_local = turn % hosts.size() != 0 && error_word_in(answer) == "not_local";
    if (is_worth_repeating(answer) || is_not_local) {
      may_have_begun = may_have_begun || (answer.was_sent && !is_not_local);
      ++turn;
      continue;
    }
    state = text_in(content_of(answer, url), "waiting");
    if (answer.status == 200) return;
    may_have_begun = true;
    if (!seen.insert(state).second && operation.name != "restore") continue;
    write_text(stderr, state + '\n');
    attempt.emplace(cluster.renewed());
  } while (attempt->pause());
  throw may_have_begun ? Failure(kUnknown, state + " The cluster goes on. Repeat the command to wait longer.")
                       : Failure(kNotDone, state);
}

Report success(const std::string& sentence) {
  return {sentence + '\n', R"({"ok":true})"};
}

std::vector<GroupId> typed_groups(const std::string& typed) {
  auto groups = libraft::placement::parse_group_list(libraft::readable::unwrapped(typed));
  if (groups && !groups->empty()) return *std::move(groups);
  throw Failure(kUsage, fmt::format("The groups {} {}.", libraft::readable::in_quotes(typed),
                                    libraft::placement::rule_broken_by(typed)));
}

std::string counted(std::size_t groups) {
  return groups == 1 ? "1 group" : fmt::format("{} groups", groups);
}

/// The term and the index, as an election compares them (§3.6.1).
using LogEnd = std::pair<std::uint64_t, std::uint64_t>;

LogEnd log_end_in(const json::Value& object) {
  return {number_in(object, "lastLogTerm"), number_in(object, "lastLogIndex")};
}

struct Survivor {
  const HostView* host = nullptr;
  LogEnd log_end = {};
  bool has_leader = false;
  std::size_t answering = 0;
  std::size_t members = 0;

  /// A leader that sleeps has not noticed its loss. The host checks again before it recovers a group.
  [[nodiscard]] bool may_lack_quorum() const { return !has_leader || 2 * answering <= members; }
};

/// Returns the placement, after its recovery from the newest copy if it has no quorum.
json::Value recovered_placement(const Cluster& cluster, const std::vector<HostView>& hosts) {
  const HostView* best = nullptr;
  LogEnd newest;
  for (const HostView& host : hosts) {
    const LogEnd log_end = log_end_in(placement_of(cluster, host.url));
    if (log_end <= newest) continue;
    best = &host;
    newest = log_end;
  }
  if (best == nullptr) return {};
  write_text(stderr, fmt::format("Checking the placement on host {}, which has its newest log.\n", best->id));
  carry_out(cluster, {.name = "recover", .is_long = true}, {*best});
  return placement_of(cluster, best->url);
}

std::map<GroupId, Survivor> survivors_on(const Cluster& cluster, const std::vector<HostView>& hosts,
                                         const json::Value& placement) {
  std::map<GroupId, Survivor> survivors;
  for (const GroupId group : groups_in(placement, "running")) survivors.try_emplace(group);
  for (const GroupId group : groups_in(placement, "waiting")) survivors.try_emplace(group);
  for (const HostView& host : hosts) {
    list_replicas(cluster, host, [&](const json::Value& replica) {
      // The host is about to delete a group that the placement lacks.
      if (!placement.is_null() && !survivors.contains({number_in(replica, "group")})) return;
      Survivor& best = survivors[{number_in(replica, "group")}];
      const LogEnd log_end = log_end_in(replica);
      best.has_leader = best.has_leader || text_in(replica, "state") == "leader";
      ++best.answering;
      best.members = std::max(best.members, 1 + list_in(replica, "peers").size());
      if (best.host != nullptr && log_end <= best.log_end) return;
      best.host = &host;
      best.log_end = log_end;
    });
  }
  return survivors;
}

}  // namespace

Report show_placement(const Cluster& cluster, const Arguments& /*given*/) {
  const std::string url = hosts_of(cluster).front().url;
  const Answer answer = cluster.renewed().send(url, "GET", "/raft/placement");
  const json::Value placement = content_of(answer, url);
  if (list_in(placement, "hosts").empty()) return {"This host knows no placement yet.\n", answer.body};
  std::vector<std::array<std::string, 5>> rows{{"HOST", "STATE", "REPLICAS", "ZONE", "URL"}};
  for (const json::Value& host : list_in(placement, "hosts")) {
    const char* const state = is_set_in(host, "joined") ? "active" : "joining";
    rows.push_back({text_in(host, "id"), is_set_in(host, "draining") ? "draining" : state,
                    std::to_string(number_in(host, "replicas")), text_in(host, "zone"), text_in(host, "raftUrl")});
  }
  std::string text = table(rows) + '\n';
  for (const char* const state : {"running", "waiting", "moving"}) {
    if (!text_in(placement, state).empty()) text += fmt::format("Groups {}: {}\n", state, text_in(placement, state));
  }
  if (is_set_in(placement, "rebalancing")) text += "A rebalance is under way.\n";
  return {std::move(text), answer.body};
}

Report create_groups(const Cluster& cluster, const Arguments& given) {
  const std::vector<GroupId> groups = typed_groups(given.groups);
  carry_out(cluster, {"create-groups", {{"groups", group_list_text(groups)}}, given.replicas}, hosts_of(cluster));
  return success(fmt::format("These groups run: {}.", group_list_text(groups)));
}

Report delete_groups(const Cluster& cluster, const Arguments& given) {
  const std::string groups = group_list_text(typed_groups(given.groups));
  carry_out(cluster, {"delete-groups", {{"groups", groups}}}, hosts_of(cluster));
  return success(fmt::format("The cluster no longer has any of the groups {}.", groups));
}

Report move_replica(const Cluster& cluster, const Arguments& given) {
  const std::string group = group_list_text(typed_groups(given.groups));
  carry_out(cluster, {"move", {{"groups", group}, {"from", given.node}, {"to", given.new_node}}}, hosts_of(cluster));
  return success(fmt::format("Group {} is on host {} now, and not on host {}.", group, given.new_node, given.node));
}

Report add_host(const Cluster& cluster, const Arguments& given) {
  std::vector<HostView> hosts = hosts_of(cluster);
  std::stable_partition(hosts.begin(), hosts.end(), [&](const HostView& host) { return host.id != given.new_node; });
  carry_out(cluster, {"add-host", {{"id", given.new_node}, {"raftUrl", given.url}}}, hosts);
  return success(fmt::format("Host {} is in the cluster. 'raftctl rebalance' gives it its share.", given.new_node));
}

Report remove_host(const Cluster& cluster, const Arguments& given) {
  carry_out(cluster, {"remove-host", {{"id", given.node}}}, hosts_of(cluster));
  return success(fmt::format("Host {} is no longer in the cluster. Stop it, and delete its data.", given.node));
}

Report rebalance(const Cluster& cluster, const Arguments& /*given*/) {
  carry_out(cluster, {"rebalance"}, hosts_of(cluster));
  return success("The replicas and the leaders are spread over the hosts that are up.");
}

Report restore(const Cluster& cluster, const Arguments& given) {
  if (given.file.empty()) throw Failure(kUsage, "The name of the file is empty.");
  const HostView host = hosts_of(cluster).front();
  const Operation operation{
      "restore", {{"file", std::filesystem::absolute(given.file).string()}}, given.replicas, true};
  auto done = std::async(std::launch::async, [&] { carry_out(cluster, operation, {host}); });
  std::string shown;
  while (done.wait_for(kRestoreProgressInterval) == std::future_status::timeout) {
    const json::Value placement = placement_of(cluster, host.url);
    const std::size_t running = groups_in(placement, "running").size();
    const std::size_t all = running + groups_in(placement, "waiting").size();
    const std::string line = all == 0 ? "Verifying the backup, and waiting for all hosts.\n"
                                      : fmt::format("{} of {} are restored.\n", running, counted(all));
    if (line != std::exchange(shown, line)) write_text(stderr, line);
  }
  done.get();
  return success("All groups of the backup run, and are spread over the hosts.");
}

Report recover(const Cluster& cluster, const Arguments& given) {
  const bool takes_all = libraft::readable::in_lower_case(libraft::readable::unwrapped(given.groups)) == "all";
  std::vector<GroupId> groups = takes_all ? std::vector<GroupId>() : typed_groups(given.groups);
  const std::vector<HostView> hosts = hosts_of(cluster);
  std::map<GroupId, Survivor> survivors = survivors_on(cluster, hosts, recovered_placement(cluster, hosts));
  for (auto& [group, survivor] : survivors) {
    if (!takes_all || !survivor.may_lack_quorum()) continue;
    groups.push_back(group);
    if (survivor.log_end == LogEnd{}) survivor.host = nullptr;  // it would refuse, and so hold up its other groups
  }
  std::map<const HostView*, std::vector<GroupId>> shares;
  std::vector<GroupId> lost;
  for (const GroupId group : groups) {
    const HostView* const host = survivors[group].host;
    (host == nullptr ? lost : shares[host]).push_back(group);
  }
  std::vector<std::future<void>> calls;
  for (const auto& [host, share] : shares) {
    const Operation operation{"recover", {{"groups", group_list_text(share)}}, 0, true};
    write_text(stderr, fmt::format("Host {} has the newest log of {}.\n", host->id, group_list_text(share)));
    calls.push_back(std::async(std::launch::async, carry_out, cluster, operation, std::vector{*host}));
  }
  for (std::future<void>& call : calls) call.get();
  Report report;
  report.text = shares.empty() ? "No group that these hosts have lacks a quorum.\n"
                               : "These groups have a quorum now. Remove each lost host with 'raftctl remove-host'.\n";
  if (!lost.empty()) {
    report.text += fmt::format("No host that answers has data of {}.\n", group_list_text(lost));
    report.exit_code = kNotDone;
  }
  json::Writer out;
  out.begin_object().member("ok", lost.empty()).member("withoutSurvivor", group_list_text(lost));
  report.json = out.end_object().take().value_or("{}");
  return report;
}

}  // namespace raftctl
