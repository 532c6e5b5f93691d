#include "admin/host_json.hpp"

#include "admin/diagnosis.hpp"
#include "admin/progress.hpp"
#include "admin/replies.hpp"

#include <libraft/http/json.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <vector>

namespace libraft::admin {
namespace {

using HostWriter = http::json::Writer;

/// The reason of a failure may differ for each group.
constexpr std::size_t kProblemTextsMax = 100;
constexpr std::size_t kChangesShownMax = 100;
constexpr std::size_t kSetAsideShownMax = 100;
constexpr std::size_t kSetAsideListedMax = 1000;  // some hundred kilobytes

/// Writes texts, because JavaScript rounds large numbers.
void write_groups(HostWriter& out, const std::vector<GroupId>& groups) {
  out.begin_array();
  for (const GroupId group : groups) out.string(std::to_string(group.value));
  out.end_array();
}

void write_unhealthy(HostWriter& out, const std::vector<UnhealthyGroup>& unhealthy, const Diagnosis& diagnosis) {
  std::map<std::string, std::vector<GroupId>> groups;
  for (const UnhealthyGroup& each : unhealthy) {
    const bool has_room = groups.size() < kProblemTextsMax || groups.contains(each.problem);
    groups[has_room ? each.problem : "it has another problem"].push_back(each.group);
  }
  out.key("unhealthyGroups").begin_array();
  for (const auto& [problem, having] : groups) {
    write_groups(out.begin_object().bytes("problem", diagnosis.with_names(problem)).key("groups"), having);
    out.end_object();
  }
  out.end_array();
}

void write_set_aside(HostWriter& out, std::span<const SetAsideReplica> replicas, std::size_t count_max) {
  out.begin_array();
  for (const SetAsideReplica& replica : replicas.first(std::min(replicas.size(), count_max))) {
    out.begin_object().member("id", replica.id).member("group", std::to_string(replica.group.value));
    out.member("reason", sentence_of(replica.reason)).member("bytes", replica.bytes);
    out.member("lastLogIndex", replica.log_last.index.value).member("lastLogTerm", replica.log_last.term.value);
    out.member("inTheWay", replica.is_in_the_way).member("redundant", replica.is_redundant).end_object();
  }
  out.end_array();
}

void write_histories(HostWriter& out, const HostSummary& summary, const Labels& labels) {
  out.member("setAside", summary.set_aside).member("setAsideBytes", summary.set_aside_bytes);
  if (summary.placement != Incarnation{}) out.member("placement", fmt::format("{:016x}", summary.placement.value));
  if (summary.stranger) {
    out.member("stranger", labels.text(summary.stranger->host));
    out.member("strangerPlacement", fmt::format("{:016x}", summary.stranger->placement.value));
  }
  if (!summary.rival.empty()) out.member("rival", sentence_of(summary.rival));
  if (!summary.address_mismatch.empty()) out.member("addressMismatch", sentence_of(summary.address_mismatch));
  if (summary.is_contradicted) out.member("contradicted", true);
}

std::set<NodeId> ids_in(const std::vector<Peer>& peers) {
  std::set<NodeId> ids;
  for (const Peer& peer : peers) ids.insert(peer.id);
  return ids;
}

}  // namespace

std::string HostJson::summary(GroupId after, std::uint64_t limit) const {
  const HostSummary summary = host_.summary();
  HostWriter out;
  out.begin_object().member("nodeId", labels_.text(host_.id())).member("groups", summary.groups);
  out.member("withoutLeader", summary.without_leader).member("asleep", summary.asleep).key("states").begin_object();
  for (const auto& [state, groups] : summary.states) out.member(to_string(state), groups);
  out.end_object().key("roles").begin_object();
  for (const auto& [role, groups] : summary.roles) out.member(to_string(role), groups);
  out.end_object().key("leaders").begin_object();
  for (const auto& [node, groups] : summary.leaders) out.member(labels_.text(node), groups);
  out.end_object();
  write_hosts(out, summary);
  if (!summary.awaited_voters.empty()) {
    out.key("awaitedVoters").begin_array();
    for (const auto& [host, groups] : summary.awaited_voters)
      out.begin_object().member("id", labels_.text(host)).member("groups", groups).end_object();
    out.end_array();
  }
  const auto unhealthy = summary.unhealthy == 0 ? std::vector<UnhealthyGroup>() : host_.unhealthy();
  out.member("unhealthy", unhealthy.size()).key("unhealthyGroups").begin_array();
  std::uint64_t listed = 0;
  for (const UnhealthyGroup& each : unhealthy) {
    if (each.group <= after || listed++ >= limit) continue;
    out.begin_object().member("group", each.group.value).bytes("problem", each.problem).end_object();
  }
  out.end_array();
  write_histories(out, summary, labels_);
  write_disagreements(out, summary.clock_error, summary.option_differences, labels_);
  write_diagnosis(out, summary);
  return out.end_object().take().value_or("{}");
}

std::string HostJson::replicas(GroupId after) const {
  constexpr std::ptrdiff_t kReplicasMax = 1000;  // some hundred kilobytes
  const std::vector<GroupId> groups = host_.groups();
  auto group = std::upper_bound(groups.begin(), groups.end(), after);
  const auto end = group + std::min(kReplicasMax, groups.end() - group);
  HostWriter out;
  out.begin_object().key("replicas").begin_array();
  for (; group != end; ++group) {
    const std::shared_ptr<RaftNode> node = host_.group(*group);
    if (!node) continue;
    out.begin_object().member("group", group->value);
    write_replica(out, node->status(), labels_, url_of_);
    out.end_object();
  }
  return out.end_array().member("more", end != groups.end()).end_object().take().value_or("{}");
}

std::string HostJson::set_aside(std::uint64_t offset) const {
  const std::vector<SetAsideReplica> all = host_.set_aside();
  const auto rest = std::span(all).subspan(static_cast<std::size_t>(std::min<std::uint64_t>(offset, all.size())));
  HostWriter out;
  write_set_aside(out.begin_object().key("replicas"), rest, kSetAsideListedMax);
  return out.member("more", rest.size() > kSetAsideListedMax).end_object().take().value_or("{}");
}

std::string HostJson::overview() const {
  const HostSummary summary = host_.summary();
  HostWriter out;
  out.begin_object().member("nodeId", labels_.text(host_.id())).member("asleep", summary.asleep);
  write_hosts(out, summary);
  std::vector<GroupId> led;
  std::vector<Term> terms;  // of `led`
  std::vector<GroupId> followed;
  std::vector<GroupId> changing;
  std::vector<Work> work;
  add_work(work, host_.placement().status(), labels_);
  out.key("changes").begin_array();
  for (const GroupId group : host_.groups()) {
    const std::shared_ptr<RaftNode> node = host_.group(group);
    if (!node) continue;
    const Status status = node->status();
    const bool leads = status.state == NodeState::running && status.role == Role::leader;
    add_work(work, status, labels_);
    (leads ? led : followed).push_back(group);
    if (leads) terms.push_back(status.term);
    if (!leads || (!status.configuration.goal && status.configuration.outgoing_voters.empty())) continue;
    changing.push_back(group);
    if (changing.size() <= kChangesShownMax) write_change(out, status);
  }
  out.end_array();
  write_work(out, work, labels_);
  write_groups(out.key("leads"), led);
  out.key("terms").begin_array();
  for (const Term term : terms) out.u64(term.value);
  out.end_array();
  write_groups(out.key("follows"), followed);
  write_groups(out.key("changing"), changing);
  write_unhealthy(out, summary.unhealthy == 0 ? std::vector<UnhealthyGroup>() : host_.unhealthy(),
                  Diagnosis(host_.id(), summary, labels_));
  write_diagnosis(out, summary);
  write_histories(out, summary, labels_);
  if (summary.set_aside != 0) write_set_aside(out.key("setAsideReplicas"), host_.set_aside(), kSetAsideShownMax);
  return out.end_object().take().value_or("{}");
}

std::string HostJson::problems() const {
  const HostSummary summary = host_.summary();
  HostWriter out;
  out.begin_object().member("nodeId", labels_.text(host_.id()));
  if (summary.placement != Incarnation{}) out.member("placement", hex_text(summary.placement.value));
  write_diagnosis(out, summary);
  return out.end_object().take().value_or("{}");
}

void HostJson::write_diagnosis(HostWriter& out, const HostSummary& summary) const {
  write_identity(out);
  write_versions(out, summary.versions.value_or(summary.own_versions.newest), summary.own_versions);
  Diagnosis(host_.id(), summary, labels_).write(out);
}

void HostJson::write_hosts(HostWriter& out, const HostSummary& summary) const {
  std::map<NodeId, std::string> present = summary.hosts;
  std::map<NodeId, std::string> others;
  for (const Peer& member : host_.members()) {
    const bool is_present = member.id == host_.id() || summary.hosts.contains(member.id);
    (is_present ? present : others).try_emplace(member.id, member.address);
  }
  const auto write = [&](const char* name, const std::map<NodeId, std::string>& hosts) {
    out.key(name).begin_array();
    for (const auto& [id, address] : hosts) {
      out.begin_object().member("id", labels_.text(id)).member("raftUrl", url_of_({id, address}));
      if (labels_.text(id) != std::to_string(id.value)) out.member("number", id.value);  // as in a problem
      out.end_object();
    }
    out.end_array();
  };
  write("members", present);
  if (!others.empty() && host_.placement().status().hosts.empty()) write("otherMembers", others);
  if (summary.lacks_groups) out.member("lacksGroups", true);
  if (!summary.stalled_logs.empty()) out.member("stalledLogs", summary.stalled_logs.size());
  if (summary.placement_voters.empty()) return;
  out.key("placementVoters").begin_array();
  for (const NodeId voter : summary.placement_voters) out.string(labels_.text(voter));
  out.end_array();
  if (summary.placement_leader) out.member("placementLeader", labels_.text(summary.placement_leader));
}

/// Hosts often keep the default cluster id. Then only the founder of a common group tells two clusters apart.
void HostJson::write_identity(HostWriter& out) const {
  for (const GroupId group : host_.groups()) {
    const std::shared_ptr<RaftNode> node = host_.group(group);
    const Status status = node ? node->status() : Status();
    if (status.log_last == LogId{}) continue;
    out.member("firstGroup", group.value);
    return write_cluster(out, status);
  }
}

void HostJson::write_change(HostWriter& out, const Status& status) const {
  const Configuration& members = status.configuration;
  const auto before = ids_in(members.outgoing_voters.empty() ? members.voters : members.outgoing_voters);
  const auto after = ids_in(members.goal ? members.goal->voters : members.voters);
  const auto write = [&](const char* name, const std::set<NodeId>& all, const std::set<NodeId>& except) {
    out.key(name).begin_array();
    for (const NodeId id : all) {
      if (!except.contains(id)) out.string(labels_.text(id));
    }
    out.end_array();
  };
  out.begin_object().member("group", std::to_string(status.identity.group.value));
  write("newVoters", after, before);
  write("leavingVoters", before, after);
  out.end_object();
}

}  // namespace libraft::admin
