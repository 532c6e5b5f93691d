// raftctl verify: has the leaders compare the replicas, and says what was compared.
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "platform/condition.hpp"
#include "survey.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <future>
#include <map>
#include <string>
#include <utility>

namespace raftctl {
namespace {

/// A comparison mostly waits for other hosts, but takes a thread of the leader's server.
constexpr std::size_t kComparisonsMax = 8;

struct ComparedGroup {
  std::uint64_t id = 0;
  std::vector<std::string> urls = {};  ///< of the hosts that have it, the leader first
  ExitCode exit_code = kDone;
  std::vector<std::string> gaps = {};  ///< sentences that many groups may share
  std::vector<std::string> divergences = {};
};

std::vector<ComparedGroup> groups_on(const Cluster& cluster, const std::vector<HostView>& hosts) {
  std::map<std::uint64_t, std::vector<std::string>> urls;
  for (const HostView& host : hosts) {
    const auto take = [&](const json::Value& replica) {
      std::vector<std::string>& having = urls[number_in(replica, "group")];
      having.insert(text_in(replica, "state") == "leader" ? having.begin() : having.end(), host.url);
    };
    if (host.answers()) list_replicas(cluster, host, take);
  }
  std::vector<ComparedGroup> groups;
  groups.reserve(urls.size());
  for (auto& [id, having] : urls) groups.push_back({id, std::move(having)});
  return groups;
}

json::Value comparison_of(const Cluster& cluster) {
  std::string problem;
  for (const std::string& url : cluster.urls()) {
    const auto contact = cluster.look_at(url, problem);
    if (contact) return content_of(cluster.change({.path = "/raft/verify"}, *contact), url);
  }
  throw Failure(kUnknown, "No member answers.");
}

void compare_group(const Cluster& hosts, ComparedGroup& group) {
  try {
    const json::Value result = comparison_of(hosts.for_group(group.id, group.urls));
    const json::Array& members = list_in(result, "members");
    for (const json::Value& member : members) {
      const bool has_replies = number_in(member, "repliesComparedAfter") < number_in(result, "index");
      if (members.size() == 1 || has_replies || is_set_in(member, "stateCompared")) continue;
      group.exit_code = kUnknown;
      group.gaps.push_back(fmt::format("Host {} {}.", text_in(member, "id"),
                                       is_set_in(member, "answers") ? "has no digest or reply that another one has too"
                                                                    : "is down, has failed or lags"));
    }
    for (const json::Value& each : list_in(result, "divergences")) {
      group.exit_code = kNotDone;
      group.divergences.push_back(
          fmt::format("host {} has diverged: {}", text_in(each, "id"), text_in(each, "message")));
    }
  } catch (const Failure& failure) {
    group.exit_code = failure.exit_code;
    group.gaps.emplace_back(failure.what());
  }
}

void compare_groups(const Cluster& cluster, std::vector<ComparedGroup>& groups) {
  std::atomic<std::size_t> next = 0;
  std::atomic<std::size_t> done = 0;
  std::vector<std::future<void>> threads(std::min(kComparisonsMax, groups.size()));
  for (std::future<void>& thread : threads) {
    thread = std::async(std::launch::async, [&] {
      for (std::size_t i = next++; i < groups.size(); i = next++, ++done) compare_group(cluster, groups[i]);
    });
  }
  for (std::future<void>& thread : threads) {
    while (!libraft::platform::is_ready_within(thread, kPause))
      show_progress({{"verify", "Comparison", "groups", done, groups.size()}});
    thread.get();
  }
}

void write_texts(json::Writer& out, const char* name, const std::vector<std::string>& texts) {
  out.key(name).begin_array();
  for (const std::string& text : texts) out.string(text);
  out.end_array();
}

Report verify_groups(const Cluster& cluster, const std::vector<HostView>& endpoints) {
  const Hosts hosts = find_hosts(cluster, endpoints, 0);
  write_text(stderr, remarks_on_strangers(hosts));
  std::vector<ComparedGroup> groups = groups_on(cluster, hosts.present);
  compare_groups(cluster, groups);

  Report report;
  std::size_t agreeing = 0;
  std::map<std::string, std::vector<std::uint64_t>> gaps;
  json::Writer out;
  out.begin_object().member("groups", groups.size()).key("findings").begin_array();
  for (const ComparedGroup& group : groups) {
    if (group.exit_code == kDone) {
      ++agreeing;
      continue;
    }
    if (report.exit_code != kNotDone) report.exit_code = group.exit_code;
    for (const std::string& gap : group.gaps) gaps[gap].push_back(group.id);
    for (const std::string& each : group.divergences) report.text += fmt::format("Group {}: {}.\n", group.id, each);
    out.begin_object().member("group", group.id);
    write_texts(out, "divergences", group.divergences);
    write_texts(out, "notCompared", group.gaps);
    out.end_object();
  }
  for (const auto& [gap, ids] : gaps) {
    const std::string more = ids.size() == 1 ? "" : fmt::format(" and {} more", ids.size() - 1);
    report.text += fmt::format("Not complete for group {}{}: {}\n", ids.front(), more, gap);
  }
  // Such a host may have groups that no other one lists.
  for (const HostView& host : hosts.present) {
    if (host.answers()) continue;
    report.text += fmt::format("Host {} does not answer at {}.\n", host.id, host.url);
    if (report.exit_code == kDone) report.exit_code = kUnknown;
  }
  report.text += remarks_on_unknown(hosts);
  report.text += fmt::format("All members agree in {} of {}.\n", agreeing, counted(groups.size(), "group"));
  write_unknown(out.end_array(), hosts);
  out.member("agreeing", agreeing).member("ok", report.exit_code == kDone).end_object();
  report.json = out.take().value_or("{}");
  return report;
}

/// Returns an empty text if nothing was compared.
std::string compared_parts(const json::Value& member, std::uint64_t at) {
  const std::uint64_t after = number_in(member, "repliesComparedAfter");
  std::string replies = after < at ? fmt::format("its replies from entry {} on", after + 1) : "";
  if (!is_set_in(member, "stateCompared")) return replies;
  return replies.empty() ? "its state" : "its state, and " + replies;
}

}  // namespace

Report verify(const Cluster& cluster, const Arguments&) {
  const std::vector<HostView> endpoints = endpoints_of_all_groups(cluster.with_half_the_time());
  if (!endpoints.empty()) return verify_groups(cluster, endpoints);
  Change request;
  request.path = "/raft/verify";
  const Answer answer = cluster.change(request, checked_survey(cluster).contact);
  const json::Value result = content_of(answer, "");
  const std::uint64_t at = number_in(result, "index");
  const json::Array& members = list_in(result, "members");
  if (members.size() == 1) return {"The cluster has one member, so there is nothing to compare.\n", answer.body};

  Report report{{}, answer.body};
  for (const json::Value& member : members) {
    const std::string parts = compared_parts(member, at);
    const char* const obstacle = is_set_in(member, "answers") ? "it has no digest or reply that another member has too"
                                                              : "it is down, has failed or lags";
    report.text += parts.empty() ? fmt::format("{} was not compared: {}.\n", text_in(member, "id"), obstacle)
                                 : fmt::format("{} was compared: {}.\n", text_in(member, "id"), parts);
    if (parts.empty()) report.exit_code = kUnknown;
  }
  report.text += '\n';
  for (const json::Value& divergence : list_in(result, "divergences")) {
    report.text += fmt::format("{} has diverged: {}.\n", text_in(divergence, "id"), text_in(divergence, "message"));
    report.exit_code = kNotDone;
  }
  if (report.exit_code == kDone) report.text += fmt::format("All members agree at entry {}.\n", at);
  if (report.exit_code == kUnknown) report.text += fmt::format("The comparison at entry {} is not complete.\n", at);
  return report;
}

}  // namespace raftctl
