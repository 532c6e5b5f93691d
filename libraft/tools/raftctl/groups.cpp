// The command groups: a summary of each host, and its unhealthy groups.
#include "commands.hpp"
#include "table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <future>
#include <utility>

namespace raftctl {
namespace {

/// A host, and its page /raft/groups.
struct HostView {
  std::string id;
  std::string url;
  Answer answer;
  json::Value summary = {};  ///< null if the answer is none

  [[nodiscard]] bool answers() const { return summary.find("groups") != nullptr; }
};

HostView look_at_host(const Cluster& cluster, const std::string& url, std::uint64_t limit) {
  HostView host{"", url, cluster.send(url, "GET", fmt::format("/raft/groups?limit={}", limit))};
  if (host.answer.status == 200) host.summary = content_of(host.answer, url);
  host.id = text_in(host.summary, "nodeId");
  return host;
}

HostView first_host(const Cluster& cluster, std::uint64_t limit) {
  std::string problems;
  for (const std::string& url : cluster.urls()) {
    HostView host = look_at_host(cluster, url, limit);
    if (host.answers()) return host;
    problems += fmt::format("  {} {}\n", url, host.answer.status == 0 ? host.answer.body : "is not a host of groups");
  }
  throw Failure(kNotDone, "No host answers:\n" + problems +
                              "Name the URL of a host that runs with --endpoints or RAFTCTL_ENDPOINTS.");
}

/// Asks all hosts at the same time, because each one that is down costs some seconds.
std::vector<HostView> all_hosts(const Cluster& cluster, std::uint64_t limit) {
  const HostView first = first_host(cluster, limit);
  std::vector<std::future<HostView>> asked;
  for (const json::Value& member : list_in(first.summary, "members")) {
    asked.push_back(std::async(std::launch::async, [&cluster, &first, &member, limit] {
      const std::string id = text_in(member, "id");
      HostView host = id == first.id ? first : look_at_host(cluster, text_in(member, "raftUrl"), limit);
      host.id = id;
      return host;
    }));
  }
  std::vector<HostView> hosts(asked.size());
  std::transform(asked.begin(), asked.end(), hosts.begin(), [](std::future<HostView>& host) { return host.get(); });
  return hosts;
}

std::uint64_t groups_led_by(const HostView& host) {
  const json::Value* const roles = host.summary.find("roles");
  return roles == nullptr ? 0 : number_in(*roles, "leader");
}

std::string problems_of(const HostView& host) {
  if (!host.answers()) return fmt::format("Host {} does not answer at {}.\n", host.id, host.url);
  const json::Array& listed = list_in(host.summary, "unhealthyGroups");
  std::string text;
  for (const json::Value& each : listed) {
    text += fmt::format("Group {} on host {}: {}.\n", number_in(each, "group"), host.id, text_in(each, "problem"));
  }
  const std::uint64_t unhealthy = number_in(host.summary, "unhealthy");
  if (unhealthy <= listed.size()) return text;
  return text + fmt::format("Host {} has {} more unhealthy groups. See --limit.\n", host.id, unhealthy - listed.size());
}

void write_host(json::Writer& out, const HostView& host) {
  out.begin_object().member("id", host.id).member("raftUrl", host.url).member("answers", host.answers());
  if (host.answers()) {
    for (const char* name : {"groups", "asleep", "withoutLeader", "unhealthy"}) {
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
  std::string problems;
  json::Writer out;
  out.begin_object().key("hosts").begin_array();
  for (const HostView& host : all_hosts(cluster, given.limit)) {
    const auto cell = [&host](std::uint64_t number) { return host.answers() ? std::to_string(number) : "?"; };
    const auto field = [&](const char* name) { return cell(number_in(host.summary, name)); };
    rows.push_back({host.id, field("groups"), cell(groups_led_by(host)), field("asleep"), field("withoutLeader"),
                    field("unhealthy"), host.url});
    problems += problems_of(host);
    write_host(out, host);
  }
  out.end_array().end_object();
  return {table(rows) + "\n" + (problems.empty() ? "All groups are healthy.\n" : problems), out.take().value_or("{}"),
          problems.empty() ? kDone : kNotDone};
}

}  // namespace raftctl
