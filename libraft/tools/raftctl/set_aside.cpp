// raftctl set-aside and discard-set-aside.
#include "set_aside.hpp"

#include "commands.hpp"
#include "output.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <set>
#include <utility>

namespace raftctl {
namespace {

SetAside set_aside_on(const Cluster& cluster, const HostView& host) {
  SetAside found{host, {}};
  for (bool has_more = true; has_more;) {
    const std::string path = fmt::format("/raft/set-aside?offset={}", found.replicas.size());
    const json::Value page = content_of(cluster.renewed().send(host.url, "GET", path), host.url);
    const json::Array& replicas = list_in(page, "replicas");
    found.replicas.insert(found.replicas.end(), replicas.begin(), replicas.end());
    has_more = is_set_in(page, "more") && !replicas.empty();
  }
  return found;
}

std::string table_of_set_aside(const std::vector<SetAside>& hosts) {
  std::vector<std::array<std::string, 7>> rows{
      {"HOST", "REPLICA", "GROUP", "SIZE", "LAST ENTRY", "LACKED WRITES", "REASON"}};
  for (const auto& [host, replicas] : hosts) {
    for (const json::Value& replica : replicas) {
      const std::string group = text_in(replica, "group");
      const std::uint64_t last = number_in(replica, "lastLogIndex");
      std::string reason = text_in(replica, "reason");
      if (is_set_in(replica, "inTheWay")) reason += " Its durable state keeps the host from taking a new replica.";
      rows.push_back({host.id, text_in(replica, "id"), group == "0" ? "-" : group,
                      size_text(number_in(replica, "bytes")), last == 0 ? "-" : std::to_string(last),
                      group == "0"                      ? "-"
                      : is_set_in(replica, "redundant") ? "none"
                                                        : "possible",
                      std::move(reason)});
    }
  }
  return rows.size() == 1 ? "" : table(rows);
}

/// An endpoint needs no search, so that it can be a host that no cluster knows.
HostView host_with_id(const Cluster& cluster, const std::string& id) {
  std::vector<HostView> hosts = look_at_hosts(cluster, cluster.urls(), 0);
  const auto is_meant = [&id](const HostView& host) { return host.answers() && host.is_named(id); };
  // Two clusters may both have a host with this id.
  if (std::count_if(hosts.begin(), hosts.end(), is_meant) != 1) hosts = answering_hosts(find_hosts(cluster, hosts, 0));
  const auto found = std::find_if(hosts.begin(), hosts.end(), is_meant);
  if (found != hosts.end()) return *found;
  throw Failure(kNotDone, fmt::format("No host {} answers. If it runs, name its URL with --endpoints.", id));
}

}  // namespace

SetAside find_set_aside(const Cluster& cluster, const std::string& host_id, const std::vector<std::string>& ids) {
  SetAside found = set_aside_on(cluster, host_with_id(cluster, host_id));
  if (ids.empty()) return found;
  std::set<std::string> missing(ids.begin(), ids.end());
  std::vector<json::Value> named;
  for (json::Value& replica : found.replicas) {
    if (missing.erase(text_in(replica, "id")) != 0) named.push_back(std::move(replica));
  }
  if (missing.empty()) return {std::move(found.host), std::move(named)};
  throw Failure(kNotDone, fmt::format("Host {} has set no replica {} aside. See 'raftctl set-aside'.", host_id,
                                      libraft::http::in_quotes(*missing.begin())));
}

std::string remark_on_pending(const HostView& host) {
  if (!host.is_contradicted()) return {};
  return fmt::format(
      "Host {} has further replicas, which it sets aside only when it has joined the other cluster. Keep "
      "its folder.\n",
      host.id);
}

std::vector<SetAside> find_all_set_aside(const Cluster& cluster, std::string& silent) {
  const Hosts hosts = find_hosts(cluster);
  std::vector<SetAside> found;
  for (const HostView& host : answering_hosts(hosts)) found.push_back(set_aside_on(cluster, host));
  for (const HostView& host : hosts.present) {
    if (!host.answers()) silent += fmt::format("Host {} does not answer at {}.\n", host.id, host.url);
  }
  for (const HostView& host : hosts.strangers) silent += remark_on_pending(host);
  return found;
}

Report show_set_aside(const Cluster& cluster, const Arguments& /*given*/) {
  const Hosts hosts = find_hosts(cluster);
  std::vector<SetAside> found;
  json::Writer out;
  out.begin_object().key("replicas").begin_array();
  for (const HostView& host : answering_hosts(hosts)) {
    for (const json::Value& replica : found.emplace_back(set_aside_on(cluster, host)).replicas) {
      copy_members(out.begin_object().member("host", host.id), replica,
                   {"id", "group", "reason", "bytes", "lastLogIndex", "lastLogTerm", "inTheWay", "redundant"});
      out.end_object();
    }
  }
  out.end_array().key("silentHosts").begin_array();
  std::string silent;
  for (const HostView& host : hosts.present) {
    if (host.answers()) continue;
    out.string(host.id);
    silent += fmt::format("Host {} does not answer at {}.\n", host.id, host.url);
  }
  std::string text = table_of_set_aside(found);
  if (text.empty()) text = "No host that answers has set a replica aside.\n";
  return {text + silent, out.end_array().end_object().take().value_or("{}"), silent.empty() ? kDone : kNotDone};
}

Report discard_set_aside(const Cluster& cluster, const Arguments& given) {
  std::vector<std::string> ids;
  if (!means_all(given.set_aside)) {
    ids = libraft::http::split_list(given.set_aside, ", \t\r\n");
    if (ids.empty()) throw Failure(kUsage, "Name the replicas, or write 'all'.");
  }
  const SetAside found = find_set_aside(cluster, given.node, ids);
  if (!found.replicas.empty()) {
    confirm(given, fmt::format("{}\nThis deletes {} for good. Writes that no other replica has are lost.",
                               table_of_set_aside({found}), counted(found.replicas.size(), "replica")));
  }
  std::uint64_t done = 0;
  for (const json::Value& replica : found.replicas) {
    const std::string path = fmt::format("/raft/set-aside/discard?replica={}{}", text_in(replica, "id"),
                                         given.is_forced ? "&force=true" : "");
    const Answer answer = cluster.renewed().send(found.host.url, "POST", path);
    try {
      static_cast<void>(content_of(answer, found.host.url));
    } catch (const Failure& failure) {
      if (done == 0 && (!is_worth_repeating(answer) || !answer.was_sent)) throw;
      throw Failure(kUnknown, fmt::format("{} It has confirmed {} of {}. See 'raftctl set-aside'.", failure.what(),
                                          done, counted(found.replicas.size(), "deletion")));
    }
    ++done;
  }
  return {fmt::format("Host {} has discarded {}.\n", found.host.id, counted(done, "replica")),
          fmt::format(R"({{"ok":true,"discarded":{}}})", done)};
}

}  // namespace raftctl
