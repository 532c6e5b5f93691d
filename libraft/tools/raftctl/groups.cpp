// The command groups: a summary of each host, and its unhealthy groups.
#include "commands.hpp"
#include "host_problems.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "placement/map/room.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace raftctl {
namespace {

std::uint64_t groups_led_by(const HostView& host) {
  const json::Value* const roles = host.summary.find("roles");
  return roles == nullptr ? 0 : number_in(*roles, "leader");
}

/// The user may have chosen such a number, so the groups count as healthy.
std::string remarks_on_few_voters(const Cluster& cluster, const Hosts& hosts) {
  const json::Value placement = placement_of(cluster, hosts.present.front().url);
  const std::size_t usual = std::min(libraft::placement::kDefaultReplicas, list_in(placement, "hosts").size());
  std::string text;
  for (const json::Value& alike : list_in(placement, "voters")) {
    const std::uint64_t count = number_in(alike, "count");
    if (count == 0 || count >= usual) continue;
    text += fmt::format("These groups have only {}, and survive no loss: {}. See 'raftctl set-replicas'.\n",
                        counted(count, "voter"), text_in(alike, "groups"));
  }
  return text;
}

void write_host(json::Writer& out, const HostView& host) {
  out.begin_object().member("id", host.id).member("raftUrl", host.url).member("answers", host.answers());
  if (host.answers()) {
    for (const char* name :
         {"groups", "asleep", "withoutLeader", "unhealthy", "stalledLogs", "setAside", "setAsideBytes"}) {
      out.member(name, number_in(host.summary, name));
    }
    copy_members(out, host.summary,
                 {"contradicted", "rival", "release", "clusterVersion", "stateMachineVersion", "newestClusterVersion",
                  "newestStateMachineVersion", "holdsVersions", "dataBytes", "freeBytes", "unhealthyGroups"});
    out.member("leads", groups_led_by(host));
  }
  out.end_object();
}

}  // namespace

Report show_groups(const Cluster& cluster, const Arguments& given) {
  std::vector<std::array<std::string, 11>> rows{
      {"HOST", "GROUPS", "LEADS", "ASLEEP", "NO LEADER", "UNHEALTHY", "URL", "VERSION", "RELEASE", "DATA", "FREE"}};
  const Hosts hosts = find_hosts(cluster, given.limit);
  const Works works = works_of_hosts(cluster, hosts.present);
  json::Writer out;
  out.begin_object().key("hosts").begin_array();
  for (const HostView& host : hosts.present) {
    const auto cell = [&host](std::uint64_t number) { return host.answers() ? std::to_string(number) : "?"; };
    const auto field = [&](const char* name) { return cell(number_in(host.summary, name)); };
    const auto [release, data, room] = release_and_sizes(host.summary);
    const std::string in_force = version_text(host.summary, false);
    const std::string newest = version_text(host.summary, true);
    rows.push_back({host.id, field("groups"), cell(groups_led_by(host)), field("asleep"), field("withoutLeader"),
                    field("unhealthy"), host.url,
                    in_force == newest ? newest : fmt::format("{} of {}", in_force, newest), release, data, room});
    write_host(out, host);
  }
  out.end_array().key("rivalHosts").begin_array();
  for (const HostView& host : hosts.strangers) write_host(out, host);
  write_unknown(out.end_array(), hosts);
  const std::string remarks = report_works(works, out) + remarks_on_set_aside(hosts) + remarks_on_unknown(hosts);
  const std::string problems = remarks_on_strangers(hosts) + problems_of_hosts(cluster, hosts.present, given.limit);
  return {table(rows) + "\n" +
              (problems.empty() ? "All groups are healthy.\n" + remarks_on_few_voters(cluster, hosts) : problems) +
              remarks,
          out.end_object().take().value_or("{}"), problems.empty() ? kDone : kNotDone};
}

}  // namespace raftctl
