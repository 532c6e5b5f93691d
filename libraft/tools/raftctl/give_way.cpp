// raftctl give-way: lets hosts leave their cluster for that of a stranger.
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

namespace raftctl {
namespace {

std::string placement_id_of(const HostView& host) {
  return text_in(host.summary, "placement");
}

/// Other commands take the cluster of most endpoints. This one must not guess which side the user means.
std::vector<HostView> side_of_endpoints(const Cluster& cluster) {
  const std::vector<HostView> endpoints = look_at_hosts(cluster, cluster.urls(), 0);
  std::set<std::string> placements;
  for (const HostView& host : endpoints) placements.insert(placement_id_of(host));
  placements.erase("");
  if (placements.size() > 1)
    throw Failure(kUsage, "The endpoints belong to different clusters. Name only hosts of the side that gives way.");
  std::vector<HostView> side = find_hosts(cluster, endpoints, 0).present;
  const std::string own = placements.empty() ? "" : *placements.begin();
  std::erase_if(side, [&own](const HostView& host) { return host.answers() && placement_id_of(host) != own; });
  return side;
}

std::string other_placement(const std::vector<HostView>& side, const Arguments& given) {
  std::set<std::string> met;
  for (const HostView& host : side) met.insert(text_in(host.summary, "strangerPlacement"));
  met.erase("");
  if (given.placement) {
    std::string named = libraft::http::in_lower_case(libraft::http::unwrapped(*given.placement));
    if (named.size() != 16 || named.find_first_not_of("0123456789abcdef") != std::string::npos)
      throw Failure(kUsage, "--to takes the 16 hex digits of a placement, as 'raftctl add-host' prints them.");
    // One wrong digit would take a sound cluster down.
    if (means_all(given.node) && !met.contains(named))
      throw Failure(kNotDone,
                    "No host of this cluster meets that one. If you are sure, name the hosts instead of 'all'.");
    return named;
  }
  if (met.size() == 1) return *met.begin();
  throw Failure(kNotDone,
                met.empty()
                    ? "No host of this cluster meets a stranger. Name the hosts, and the other cluster with --to."
                    : fmt::format("This cluster meets several others: {}. Name one with --to.", fmt::join(met, ", ")));
}

std::vector<HostView> named_hosts(std::vector<HostView> side, const std::string& typed) {
  if (means_all(typed)) return side;
  std::vector<HostView> named;
  for (const std::string& id : libraft::http::split_list(typed, ", \t\r\n")) {
    const auto found =
        std::find_if(side.begin(), side.end(), [&id](const HostView& host) { return host.is_named(id); });
    if (found == side.end())
      throw Failure(kNotDone,
                    fmt::format("The cluster of the endpoints has no host {}.", libraft::http::in_quotes(id)));
    named.push_back(*found);
  }
  if (named.empty()) throw Failure(kUsage, "Name the hosts, or write 'all'.");
  return named;
}

/// Returns a sentence if the host has not given way.
std::string ask_to_give_way(const Cluster& cluster, const HostView& host, const std::string& body) try {
  if (!host.answers()) return "It does not answer.";
  const Answer answer = cluster.renewed().send(host.url, "POST", "/raft/placement/give-way", body);
  return text_in(content_of(answer, host.url), "waiting");
} catch (const Failure& failure) {
  return failure.what();
}

}  // namespace

Report give_way(const Cluster& cluster, const Arguments& given) {
  const std::vector<HostView> side = side_of_endpoints(cluster);
  const std::vector<HostView> hosts = named_hosts(side, given.node);
  const std::string other = other_placement(side, given);
  const std::optional<std::string> body = json::Writer().begin_object().member("placement", other).end_object().take();
  if (!body) throw Failure(kUsage, "An argument is not valid UTF-8.");
  std::string facts;
  for (const HostView& host : hosts) {
    if (!host.answers()) continue;
    facts +=
        fmt::format("Host {} at {} runs {}.\n", host.id, host.url, counted(number_in(host.summary, "groups"), "group"));
  }
  confirm(given, fmt::format("{}These hosts leave their cluster for the one with the placement {}. They set aside each "
                             "replica that it does not know, and delete none.",
                             facts, libraft::http::in_quotes(other)));
  std::string text;
  bool is_done = true;
  for (const HostView& host : hosts) {
    if (host.answers() && placement_id_of(host) == other) {
      text += fmt::format("Host {} belongs to that cluster already.\n", host.id);
      continue;
    }
    const std::string problem = ask_to_give_way(cluster, host, *body);
    text +=
        fmt::format("Host {} {}\n", host.id, problem.empty() ? "has given way." : "may not have given way. " + problem);
    is_done = is_done && problem.empty();
  }
  if (!is_done) {
    throw Failure(
        kUnknown,
        text + "Repeat the command for each of these hosts, with it as the endpoint and with --to " + other + '.');
  }
  text +=
      "A host joins when the other cluster reaches it. If that does not list it, restart it with the members of that "
      "cluster, and run 'raftctl add-host' there.\n";
  return {std::move(text), R"({"ok":true})"};
}

}  // namespace raftctl
