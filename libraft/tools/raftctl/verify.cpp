// raftctl verify: has the leader compare the replicas, and says what was compared.
#include "commands.hpp"
#include "survey.hpp"
#include "verify_groups.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string>

namespace raftctl {
namespace {

/// Returns an empty text if nothing was compared.
std::string compared_parts(const json::Value& member, std::uint64_t at) {
  const std::uint64_t after = number_in(member, "repliesComparedAfter");
  std::string replies = after < at ? fmt::format("its replies from entry {} on", after + 1) : "";
  if (!is_set_in(member, "stateCompared")) return replies;
  return replies.empty() ? "its state" : "its state, and " + replies;
}

}  // namespace

Report verify(const Cluster& cluster, const Arguments&) {
  if (!cluster.group()) {
    const std::vector<HostView> endpoints = look_at_hosts(cluster.with_half_the_time(), cluster.urls(), 0);
    if (std::any_of(endpoints.begin(), endpoints.end(), [](const HostView& host) { return host.answers(); })) {
      return verify_groups(cluster, endpoints);
    }
  }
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
