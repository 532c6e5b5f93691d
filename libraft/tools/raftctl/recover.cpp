// raftctl recover: shows the recovery that a host has planned, and lets that host carry it out.
#include "commands.hpp"
#include "hosts.hpp"
#include "output.hpp"
#include "placement/group_list.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace raftctl {
namespace {

/// A host needs this time for its survey, besides the time for which it waits for replicas that start.
constexpr std::chrono::seconds kSurveyTime{60};

/// Some elements of the recoveries of a plan.
struct Share {
  bool has_placement = false;
  std::vector<libraft::GroupId> groups;

  void add(const json::Value& recovery) {
    has_placement = has_placement || is_set_in(recovery, "placement");
    const std::vector<libraft::GroupId> more = groups_in(recovery, "groups");
    groups.insert(groups.end(), more.begin(), more.end());
  }
  [[nodiscard]] bool is_empty() const { return !has_placement && groups.empty(); }
  [[nodiscard]] std::string list() const {
    std::vector<libraft::GroupId> sorted = groups;
    std::sort(sorted.begin(), sorted.end());
    return libraft::placement::group_list_text(sorted);
  }
  /// Returns a text such as "the placement and groups 1-60".
  [[nodiscard]] std::string text() const {
    if (groups.empty()) return "the placement";
    return fmt::format("{}{} {}", has_placement ? "the placement and " : "", groups.size() == 1 ? "group" : "groups",
                       list());
  }
};

/// Returns the share of each survivor. The empty name has the groups without one.
std::map<std::string, Share> shares_of(const json::Value& plan) {
  std::map<std::string, Share> shares;
  for (const json::Value& recovery : list_in(plan, "recoveries")) shares[text_in(recovery, "survivor")].add(recovery);
  return shares;
}

std::string line_of_recovery(const json::Value& recovery) {
  Share share;
  share.add(recovery);
  const std::string survivor = text_in(recovery, "survivor");
  return survivor.empty()
             ? fmt::format("No survivor for {}. {}\n", share.text(), text_in(recovery, "reason"))
             : fmt::format("Host {} is the survivor of {}. {}\n", survivor, share.text(), text_in(recovery, "reason"));
}

std::string plan_text(const json::Value& plan) {
  const std::vector<std::string> lost = texts_in(plan, "lost");
  std::string text = fmt::format("Hosts that answer: {}\nHosts that are taken for lost: {}\n",
                                 fmt::join(texts_in(plan, "answering"), ", "),
                                 lost.empty() ? "none" : fmt::format("{}", fmt::join(lost, ", ")));
  for (const json::Value& recovery : list_in(plan, "recoveries")) text += line_of_recovery(recovery);
  return list_in(plan, "recoveries").empty() ? text + "No group lacks a quorum, so there is nothing to recover.\n"
                                             : text;
}

std::string result_text(const json::Value& result) {
  std::string text;
  for (const auto& [survivor, share] : shares_of(result)) {
    if (!survivor.empty()) text += fmt::format("Host {} has recovered {}.\n", survivor, share.text());
  }
  if (!text.empty() && !list_in(result, "lost").empty()) {
    text +=
        "Next, add a new host for each lost one with 'raftctl add-host'. Then remove each lost host with "
        "'raftctl remove-host', and run 'raftctl rebalance'.\n";
  }
  for (const json::Value& recovery : list_in(result, "recoveries")) {
    if (text_in(recovery, "survivor").empty()) text += line_of_recovery(recovery);
  }
  return text.empty() ? "The groups have a quorum by now, so nothing was recovered.\n" : text;
}

Report report_of_plan(const json::Value& plan, std::string text, bool is_dry_run) {
  const Share without = shares_of(plan)[""];
  json::Writer out;
  out.begin_object().member("ok", without.is_empty()).member("withoutSurvivor", without.list());
  out.member("dryRun", is_dry_run);
  copy_members(out, plan, {"answering", "lost", "recoveries"});
  return {std::move(text), out.end_object().take().value_or("{}"), without.is_empty() ? kDone : kNotDone};
}

/// Repeats a plan without its reasons, which may differ for each group and so exceed the limit of a request.
std::string body_of_plan(const json::Value& plan) {
  json::Writer out;
  copy_members(out.begin_object(), plan, {"groups", "timeoutMs", "answering", "lost", "alive"});
  out.key("recoveries").begin_array();
  for (const auto& [survivor, share] : shares_of(plan)) {
    const auto begin = [&out, &name = survivor]() -> json::Writer& {
      return name.empty() ? out.begin_object() : out.begin_object().member("survivor", name);
    };
    if (share.has_placement) begin().member("placement", true).end_object();
    if (!share.groups.empty()) begin().member("groups", share.list()).end_object();
  }
  return out.end_array().end_object().take().value_or("{}");
}

std::string body_of_question(const Hosts& hosts, const std::string& groups, std::chrono::milliseconds timeout) {
  json::Writer out;
  out.begin_object().member("groups", groups).key("alive").begin_array();
  for (const HostView& host : answering_hosts(hosts)) {
    // A host with another cluster id has only taken the address of one that is gone.
    const auto has_other_id = [&host](const HostView& fellow) {
      return host.cluster().differs_from({fellow.cluster().id, ""});
    };
    if (std::any_of(hosts.present.begin(), hosts.present.end(), has_other_id)) continue;
    out.string(host.id);
  }
  out.end_array();
  return out.member("timeoutMs", static_cast<std::uint64_t>(timeout.count())).end_object().take().value_or("{}");
}

struct Planned {
  std::string url;  ///< of the host that has made the plan
  json::Value plan;
};

/// Asks one host after the other, because a host that is cut off from a running one refuses.
Planned ask_for_plan(const Cluster& cluster, const std::string& groups) {
  const Hosts found = find_hosts(cluster);
  write_text(stderr, remarks_on_strangers(found));
  const std::string body = body_of_question(found, groups, cluster.timeout());
  write_text(stderr, "Making the plan. It takes three election timeouts if a group has no quorum.\n");
  std::string refusals;
  for (const HostView& host : hosts_to_ask(cluster, found)) {
    const Answer answer =
        cluster.with_extra_time(kSurveyTime).send(host.url, "POST", "/raft/placement/plan-recovery", body);
    const std::string word = error_word_in(answer);
    try {
      json::Value content = content_of(answer, host.url);
      if (answer.status == 200) return {host.url, std::move(content)};
      refusals += fmt::format("\n  {} answered: {}", host.url, text_in(content, "waiting"));
    } catch (const Failure& failure) {
      if (word != "no_majority" && word != "not_local" && !is_worth_repeating(answer)) throw;
      refusals += fmt::format("\n  {}", failure.what());
    }
  }
  throw Failure(kNotDone, "No host has made a plan, and nothing was changed:" + refusals);
}

json::Value apply_plan(const Cluster& cluster, const Planned& planned) {
  const Answer answer = cluster.with_extra_time(std::chrono::days(1))
                            .send(planned.url, "POST", "/raft/placement/apply-recovery", body_of_plan(planned.plan));
  const bool may_have_begun =
      answer.status == 202 || error_word_in(answer) == "unavailable" || (answer.status == 0 && answer.was_sent);
  if (!may_have_begun) return content_of(answer, planned.url);
  const std::string state = answer.status == 202 ? text_in(content_of(answer, planned.url), "waiting")
                                                 : planned.url + " has not confirmed the recovery.";
  throw Failure(kUnknown, state + " Some groups may be recovered. Repeat the command for the others.");
}

}  // namespace

Report recover(const Cluster& cluster, const Arguments& given) {
  const std::string groups =
      means_all(given.groups) ? "" : libraft::placement::group_list_text(typed_groups(given.groups));
  const Planned planned = ask_for_plan(cluster, groups);
  std::map<std::string, Share> shares = shares_of(planned.plan);
  shares.erase("");
  if (given.is_dry_run || shares.empty())
    return report_of_plan(planned.plan, plan_text(planned.plan), given.is_dry_run);

  write_text(stderr, plan_text(planned.plan));
  confirm(given,
          "The cluster will lack the acknowledged writes that only the lost hosts have. If these hosts can\n"
          "return, start them instead.");
  const json::Value result = apply_plan(cluster, planned);
  return report_of_plan(result, result_text(result), false);
}

}  // namespace raftctl
