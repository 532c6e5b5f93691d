#include "survey.hpp"

#include "hosts.hpp"

#include <libraft/http/node_names.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <future>
#include <map>
#include <set>
#include <tuple>
#include <utility>

namespace raftctl {
namespace {

struct Look {
  std::optional<Node> node;
  std::string problem;
};

/// Asks each URL once, and several at the same time, because each node that is down costs some seconds.
class Looks {
 public:
  explicit Looks(const Cluster& cluster) : cluster_(cluster) {}

  void ask(const std::string& url) {
    if (looks_.contains(url)) return;
    // A node that is down must leave time for the command.
    looks_[url] = std::async(std::launch::async, [hurried = cluster_.with_half_the_time(), url] {
      Look look;
      look.node = hurried.look_at(url, look.problem);
      return look;
    });
  }
  [[nodiscard]] const Look& at(const std::string& url) const { return looks_.at(url).get(); }

 private:
  const Cluster& cluster_;
  std::map<std::string, std::shared_future<Look>> looks_;
};

json::Array own_problems_of(const Node& node) {
  json::Array own = list_in(node.status, "problems");
  std::erase_if(own, [&node](const json::Value& problem) { return text_in(problem, "member") != node.name(); });
  return own;
}

void require_one_cluster(const std::vector<Node>& nodes) {
  std::string listed;
  bool differ = false;
  for (const Node& node : nodes) {
    if (!node.has_log()) continue;
    listed += fmt::format("  {} is {} of the cluster {}\n", node.url, node.name(), node.members.cluster.text());
    for (const json::Value& problem : own_problems_of(node)) listed += "    " + text_in(problem, "cause") + '\n';
    for (const Node& other : nodes) differ = differ || other.is_foreign_to(node);
  }
  if (!differ) return;
  throw Failure(kNotDone, "The endpoints belong to different clusters:\n" + listed +
                              "Name only nodes of one cluster with --endpoints or RAFTCTL_ENDPOINTS. After a recovery "
                              "or a restore, stop the nodes that still run with the old data.");
}

/// Returns at least one node.
std::vector<Node> first_nodes(const Cluster& cluster, Looks& looks) {
  std::vector<Node> nodes;
  std::string problems;
  std::vector<std::string> urls = cluster.urls();
  const auto ask = [&] {
    for (const std::string& url : urls) looks.ask(url);
    for (const std::string& url : urls) {
      const Look& look = looks.at(url);
      if (look.node) nodes.push_back(*look.node);
      if (!look.node) problems += fmt::format("  {} {}\n", url, look.problem);
    }
  };
  ask();
  const std::optional<std::uint64_t> group = cluster.group();
  if (group && std::none_of(nodes.begin(), nodes.end(), [](const Node& node) { return node.has_log(); })) {
    urls = urls_of_hosts(cluster);
    const bool has_hosts = !urls.empty();
    for (const std::string& asked : cluster.urls()) std::erase(urls, asked);
    ask();
    if (nodes.empty() && has_hosts)
      throw Failure(kNotDone,
                    fmt::format("No host that answers has group {}:\n{}See 'raftctl placement'.", *group, problems));
  }
  if (!nodes.empty()) return nodes;
  for (const std::string& url : urls) {
    if (looks.at(url).problem == kNeedsGroup) throw NeedsGroup(kNotDone, fmt::format("{} {}.", url, kNeedsGroup));
  }
  throw no_contact(problems);
}

Node find_contact(const Cluster& cluster, Looks& looks) {
  const std::vector<Node> nodes = first_nodes(cluster, looks);
  require_one_cluster(nodes);
  for (const Node& node : nodes) looks.ask(node.leader_url());
  // A deposed leader may not know it yet, and an empty node knows no members.
  const auto rank = [](const Node& node) {
    return std::tuple(node.leads(), node.has_log(), number_in(node.status, "term"));
  };
  const Node* best = &nodes.front();
  for (const Node& node : nodes) {
    if (rank(node) > rank(*best)) best = &node;
    const std::optional<Node>& leader = looks.at(node.leader_url()).node;
    const bool is_leader = node.has_log() && leader && leader->leads() && !leader->is_foreign_to(node);
    if (is_leader && rank(*leader) > rank(*best)) best = &*leader;
  }
  return *best;
}

/// Adds a name, and the ids in hexadecimal for which it can stand. The pages show those if they do not know a name.
void add_spellings(std::set<std::string>& spellings, const std::string& name) {
  if (name.empty()) return;
  spellings.insert({name, fmt::format("{:016x}", libraft::http::node_id_of(name).value)});
  std::uint64_t number = 0;
  const char* const end = name.data() + name.size();
  const auto [at, error] = std::from_chars(name.data(), end, number);
  if (error == std::errc() && at == end) spellings.insert(fmt::format("{:016x}", number));
}

bool is_member(const Node& node, const Member& member) {
  std::set<std::string> own;
  add_spellings(own, node.name());
  own.insert(node.members.node);
  if (const Member* const self = find(node.members, node.name())) add_spellings(own, self->name);
  std::set<std::string> wanted;
  add_spellings(wanted, member.id);
  add_spellings(wanted, member.name);
  return std::any_of(wanted.begin(), wanted.end(), [&own](const std::string& name) { return own.contains(name); });
}

}  // namespace

std::string mismatch_of(const Node& node, const Member& member, const Node& contact) {
  if (contact.has_log() && node.is_foreign_to(contact)) {
    return fmt::format("{} leads to {} of the cluster {}, and not to {} of the cluster {}", node.url, node.name(),
                       node.members.cluster.text(), member.id, contact.members.cluster.text());
  }
  if (is_member(node, member)) return {};
  return fmt::format("{} leads to {}, and not to {}", node.url, node.name(), member.id);
}

Survey survey(const Cluster& cluster) {
  Looks looks(cluster);
  Survey found{find_contact(cluster, looks), {}};
  const Node& contact = found.contact;
  for (const Member& member : contact.members.list) {
    if (member.id != contact.name()) looks.ask(member.raft_url);
  }
  for (const Member& member : contact.members.list) {
    std::optional<Node> node = member.id == contact.name() ? contact : looks.at(member.raft_url).node;
    std::string mismatch = node ? mismatch_of(*node, member, contact) : std::string();
    json::Array own = mismatch.empty() ? json::Array() : own_problems_of(*node);
    if (!mismatch.empty()) node.reset();
    std::string problem = member.id == contact.name() ? std::string() : looks.at(member.raft_url).problem;
    found.members.push_back({member, std::move(node), std::move(mismatch), std::move(problem), std::move(own)});
  }
  return found;
}

std::string mismatches_in(const Survey& found) {
  std::string text;
  for (const Sighting& seen : found.members) {
    if (!seen.mismatch.empty()) text += seen.mismatch + ".\n";
  }
  if (text.empty()) return text;
  return text +
         "After a recovery or a restore, stop the nodes that still run with the old data. If a member has moved, "
         "give its new URL to 'raftctl add'. If it is gone for good, replace or remove it.";
}

void require_expected_nodes(const Survey& found, const std::vector<std::string>& repaired) {
  const std::string mismatches = mismatches_in(found);
  if (mismatches.empty()) return;
  // Two wrong URLs must not block each other's correction.
  const bool repairs = std::any_of(found.members.begin(), found.members.end(), [&](const Sighting& seen) {
    const auto is_it = [&seen](const std::string& name) { return seen.member.is_named(name); };
    return !seen.mismatch.empty() && std::any_of(repaired.begin(), repaired.end(), is_it);
  });
  if (!repairs) throw Failure(kNotDone, mismatches);
  for (const Sighting& seen : found.members) {
    if (!seen.mismatch.empty()) fmt::print(stderr, "Warning: {}.\n", seen.mismatch);
  }
}

Survey checked_survey(const Cluster& cluster, const std::vector<std::string>& repaired) {
  Survey found = survey(cluster);
  require_expected_nodes(found, repaired);
  return found;
}

std::vector<Process> processes_of(const Cluster& cluster, const std::string& name) {
  std::vector<Process> all;
  const std::vector<HostView> hosts = hosts_for_all_groups(cluster);
  for (const HostView& host : hosts) {
    if (name.empty() || host.is_named(name))
      all.push_back({host.id, host.url, host.answers() ? host.summary : json::Value()});
  }
  if (!hosts.empty() && all.empty()) throw Failure(kNotDone, fmt::format("{} is no host of this cluster.", name));
  if (!hosts.empty()) return all;
  const Survey found = checked_survey(cluster);
  if (!name.empty()) require_member(found.contact.members, name);
  for (const Sighting& seen : found.members) {
    const Node node = seen.node.value_or(Node{seen.member.raft_url});
    if (name.empty() || seen.member.is_named(name)) all.push_back({seen.member.id, node.url, node.status});
  }
  return all;
}

}  // namespace raftctl
