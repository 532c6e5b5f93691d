// The command groups: a summary of each host, and its unhealthy groups.
#include "commands.hpp"
#include "hosts.hpp"
#include "table.hpp"

#include <libraft/http/node_names.hpp>

#include <fmt/format.h>

#include <array>
#include <map>
#include <set>
#include <utility>

namespace raftctl {
namespace {

std::uint64_t groups_led_by(const HostView& host) {
  const json::Value* const roles = host.summary.find("roles");
  return roles == nullptr ? 0 : number_in(*roles, "leader");
}

/// Turns the problems of all hosts into lines. Those that a dead host causes become a part of its own line.
class Problems {
 public:
  Problems(const Cluster& cluster, const std::vector<HostView>& hosts, std::uint64_t limit)
      : cluster_(cluster), hosts_(hosts), limit_(limit) {
    for (const HostView& host : hosts) {
      if (host.answers()) continue;
      // A problem names a node by its number, also if the pages have names.
      dead_[fmt::format("node {} does not answer", host.id)] = host.id;
      dead_[fmt::format("node {} does not answer", libraft::readable::node_id_of(host.id).value)] = host.id;
    }
  }

  [[nodiscard]] std::string text() {
    std::string of_groups;
    for (const HostView& host : hosts_) {
      if (host.answers()) of_groups += lines_of(host);
    }
    std::string of_hosts;
    for (const HostView& host : hosts_) {
      if (number_in(host.summary, "stalledLogs") != 0) {
        of_hosts += fmt::format("The log of host {} hangs. Check its disk.\n", host.id);
      }
      if (host.answers()) continue;
      const std::size_t groups = missing_[host.id].size();
      of_hosts += fmt::format("Host {} does not answer at {}.", host.id, host.url);
      of_hosts +=
          groups == 0 ? "\n" : fmt::format(" {} {} it.\n", groups, groups == 1 ? "group misses" : "groups miss");
    }
    return of_hosts + of_groups;
  }

 private:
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

  static constexpr std::uint64_t kFoldedMax = 100'000;

  const Cluster& cluster_;
  const std::vector<HostView>& hosts_;
  const std::uint64_t limit_;
  std::map<std::string, std::string> dead_;                 // the id of a dead host, by the problem that it causes
  std::map<std::string, std::set<std::uint64_t>> missing_;  // the groups with that problem, by that id
};

void write_host(json::Writer& out, const HostView& host) {
  out.begin_object().member("id", host.id).member("raftUrl", host.url).member("answers", host.answers());
  if (host.answers()) {
    for (const char* name : {"groups", "asleep", "withoutLeader", "unhealthy", "stalledLogs"}) {
      out.member(name, number_in(host.summary, name));
    }
    out.member("leads", groups_led_by(host)).key("unhealthyGroups").begin_array();
    for (const json::Value& each : list_in(host.summary, "unhealthyGroups")) {
      out.begin_object().member("group", number_in(each, "group"));
      out.member("problem", text_in(each, "problem")).end_object();
    }
    out.end_array();
  }
  out.end_object();
}

}  // namespace

Report show_groups(const Cluster& cluster, const Arguments& given) {
  std::vector<std::array<std::string, 7>> rows{{"HOST", "GROUPS", "LEADS", "ASLEEP", "NO LEADER", "UNHEALTHY", "URL"}};
  const Hosts hosts = find_hosts(cluster, look_at_hosts(cluster, cluster.urls(), given.limit), given.limit);
  json::Writer out;
  out.begin_object().key("hosts").begin_array();
  for (const HostView& host : hosts.present) {
    const auto cell = [&host](std::uint64_t number) { return host.answers() ? std::to_string(number) : "?"; };
    const auto field = [&](const char* name) { return cell(number_in(host.summary, name)); };
    rows.push_back({host.id, field("groups"), cell(groups_led_by(host)), field("asleep"), field("withoutLeader"),
                    field("unhealthy"), host.url});
    write_host(out, host);
  }
  out.end_array().end_object();
  const std::string problems = Problems(cluster, hosts.present, given.limit).text();
  std::string text = table(rows) + "\n" + (problems.empty() ? "All groups are healthy.\n" : problems);
  for (const HostView& host : hosts.unknown) {
    text += fmt::format("None of these groups is on host {}, which does not answer at {}.\n", host.id, host.url);
  }
  return {text, out.take().value_or("{}"), problems.empty() ? kDone : kNotDone};
}

}  // namespace raftctl
