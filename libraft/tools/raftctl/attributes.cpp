// raftctl set-member: changes the priority or the metadata of a member, in one group or in all groups of hosts.
#include "commands.hpp"
#include "hosts.hpp"
#include "survey.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace raftctl {
namespace {

constexpr char kAttributesPath[] = "/raft/attributes";

std::string body_of_update(const Arguments& given) {
  if (!given.priority && !given.metadata) throw Failure(kUsage, "Give --priority, --metadata, or both.");
  json::Writer out;
  out.begin_object().member("id", given.node);
  if (given.priority) out.member("priority", *given.priority);
  if (given.metadata) out.member("metadata", *given.metadata);
  std::optional<std::string> body = out.end_object().take();
  if (!body) throw Failure(kUsage, "An argument is not valid UTF-8.");
  return *std::move(body);
}

std::string outcome_of_update(const Arguments& given, std::string_view where) {
  const std::string priority = given.priority ? fmt::format("the priority {}", *given.priority) : "";
  return fmt::format("{} has {}{}{}{}.\n", given.node, priority, given.priority && given.metadata ? " and " : "",
                     given.metadata ? "the new metadata" : "", where);
}

/// Priorities end with their members. Only a maintenance also keeps the leaders of new replicas away from the host.
std::string follow_with_maintenance(const Cluster& cluster, const std::vector<HostView>& hosts,
                                    const Arguments& given) try {
  const auto has_maintenance = [&cluster](const HostView& host) {
    return host.summary.find("placementLeader") != nullptr && is_set_in(placement_of(cluster, host.url), "upgraded");
  };
  if (std::none_of(hosts.begin(), hosts.end(), has_maintenance)) return {};
  return (given.priority == 0u ? begin_maintenance : end_maintenance)(cluster.renewed(), given).text;
} catch (const Failure& failure) {
  return fmt::format("The maintenance of the host has not followed yet. {}\n", failure.what());
}

/// Each host updates the groups that it leads. Leaders move meanwhile, so it asks until no host lacks the values.
Report update_on_hosts(const Cluster& cluster, const std::vector<HostView>& hosts, const Arguments& given,
                       const std::string& body) {
  std::string silent;
  for (const HostView& host : hosts) {
    if (!host.answers())
      silent +=
          fmt::format("Host {} does not answer. Groups without a replica on another host are unchanged.\n", host.id);
  }
  bool concerns_maintenance = given.priority == 0u;
  Watch watch(cluster);
  do {
    std::uint64_t replicas = 0;
    std::uint64_t remaining = 0;
    bool is_complete = true;
    for (const HostView& host : hosts) {
      if (!host.answers()) continue;
      const Answer answer = cluster.renewed().send(host.url, "POST", kAttributesPath, body);
      const json::Value counts = is_worth_repeating(answer) ? json::Value() : content_of(answer, host.url);
      concerns_maintenance = concerns_maintenance || is_set_in(counts, "raisedFromZero");
      replicas += number_in(counts, "groups");
      remaining += number_in(counts, "remaining");
      is_complete = is_complete && !counts.is_null() && remaining == 0;
    }
    watch.note({{"catch_up", "Update", "replicas", replicas - std::min(remaining, replicas), replicas}});
    if (is_complete && replicas == 0) throw Failure(kNotDone, fmt::format("{} is a member of no group.", given.node));
    if (!is_complete) continue;
    const std::string maintenance = concerns_maintenance ? follow_with_maintenance(cluster, hosts, given) : "";
    return {outcome_of_update(given, " in all of its groups").append(silent).append(maintenance), R"({"ok":true})"};
  } while (watch.pause());
  throw Failure(kUnknown, "Not all groups have confirmed the change in time. See 'raftctl groups', and repeat it.");
}

}  // namespace

Report set_member(const Cluster& cluster, const Arguments& given) {
  Change change;
  change.path = kAttributesPath;
  change.body = body_of_update(given);
  if (const std::vector<HostView> hosts = hosts_for_all_groups(cluster); !hosts.empty()) {
    return update_on_hosts(cluster, hosts, given, change.body);
  }
  const Node contact = checked_survey(cluster).contact;
  require_member(contact.members, given.node);
  const Answer answer = cluster.change(change, contact);
  return {outcome_of_update(given, ""), answer.body};
}

}  // namespace raftctl
