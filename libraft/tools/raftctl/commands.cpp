#include "commands.hpp"

#include "explain.hpp"
#include "output.hpp"
#include "progress.hpp"
#include "survey.hpp"

#include <libraft/versions.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>

namespace raftctl {
namespace {

std::string state_of(const Sighting& seen) {
  const std::optional<Node>& node = seen.node;
  if (!node) return seen.mismatch.empty() ? "unreachable" : "mismatch";
  if (node->status.find("failure") != nullptr) return "failed";
  return node->status.find("repair") != nullptr ? "repairing" : text_in(node->status, "state");
}

/// Returns the object with the versions of a member: its own status or, if that is out of reach, what the leader knows.
/// Null if neither is there.
const json::Value* versions_of(const std::optional<Node>& node, const Node& contact, const std::string& member) {
  if (node) return &node->status;
  for (const json::Value& peer : list_in(contact.status, "peers")) {
    if (text_in(peer, "id") == member && peer.find("newestClusterVersion") != nullptr) return &peer;
  }
  return nullptr;
}

/// Names the step for each member that is older than the floor. An old contact does not know that step.
std::string remarks_on_old_members(const Survey& found, const std::string& explanation) {
  std::string text;
  for (const Sighting& seen : found.members) {
    const json::Value* const versions = versions_of(seen.node, found.contact, seen.member.id);
    const std::uint64_t newest = versions == nullptr ? 0 : number_in(*versions, "newestClusterVersion");
    if (newest == 0 || newest >= libraft::kOldestClusterVersion) continue;
    const std::string reason = libraft::why_too_old({.newest = {.cluster = static_cast<std::uint32_t>(newest)}}, {});
    if (!explanation.contains(reason)) text += fmt::format("{} {}.\n", seen.member.id, reason);
  }
  return text;
}

void write_status(json::Writer& out, const Survey& found) {
  const Node& contact = found.contact;
  out.begin_object()
      .member("leaderId", contact.leads() ? contact.name() : "")
      .member("mayFail", number_in(contact.status, "mayFail"))
      .member("clusterVersion", number_in(contact.status, "clusterVersion"))
      .member("stateMachineVersion", number_in(contact.status, "stateMachineVersion"))
      .key("nodes")
      .begin_array();
  for (const Sighting& seen : found.members) {
    const Member& member = seen.member;
    out.begin_object().member("id", member.id).member("role", member.role).member("raftUrl", member.raft_url);
    out.member("state", state_of(seen));
    if (!seen.mismatch.empty()) write_problems(out.member("mismatch", seen.mismatch), seen.own_problems);
    if (seen.node) {
      copy_members(out, seen.node->status,
                   {"term", "commitIndex", "lastApplied", "snapshotIndex", "release", "dataBytes", "freeBytes"});
      copy_members(out, seen.node->status, {"failure", "repair", "abstention", "addressMismatch", "foundingRisk"});
      write_problems(out, list_in(seen.node->status, "problems"));
    }
    if (const json::Value* versions = versions_of(seen.node, contact, member.id)) {
      copy_members(out, *versions, {"newestClusterVersion", "newestStateMachineVersion", "holdsVersions"});
    }
    out.end_object();
  }
  out.end_array();
}

/// Returns the last entry that the new snapshot of `node` covers.
std::uint64_t take_snapshot(const Cluster& cluster, const Node& node) {
  const std::uint64_t wanted = number_in(node.status, "lastApplied");
  const Answer answer = cluster.renewed().send(node, "POST", "/raft/snapshot");
  if (!answer.was_sent) throw Failure(kNotDone, fmt::format("{} {}.", node.url, answer.body));
  std::uint64_t saved = answer.status == 0 ? 0 : number_in(content_of(answer, node.url), "snapshotIndex");
  for (Watch watch(cluster.renewed()); saved < wanted;) {
    if (!watch.pause()) {
      throw Failure(kUnknown, fmt::format("The snapshot of {} does not advance. See 'raftctl status'.", node.name()));
    }
    std::string ignored;
    const auto now = cluster.renewed().look_at(node.url, ignored);
    if (!now || now->name() != node.name() || now->is_foreign_to(node)) continue;
    saved = number_in(now->status, "snapshotIndex");
    watch.note(saving_in(now->status));
  }
  return saved;
}

Report describe_hosts(const Cluster& cluster, const Arguments& given) {
  if (!given.is_watching) fmt::print(stderr, "These hosts have many groups. Name one with --group to see its nodes.\n");
  return show_groups(cluster, given);
}

std::string change_in(const Members& members) {
  if (!members.is_changing) return {};
  std::string text = "\nThe members are changing.\n";
  if (!members.new_voters.empty()) text += fmt::format("New voters: {}.\n", fmt::join(members.new_voters, ", "));
  if (members.leaving_voters.empty()) return text;
  return text + fmt::format("Voters that leave: {}.\n", fmt::join(members.leaving_voters, ", "));
}

}  // namespace

Report show_status(const Cluster& cluster, const Arguments& given) try {
  const Survey found = survey(cluster);
  const Node& contact = found.contact;
  std::vector<std::array<std::string, 10>> rows{
      {"NODE", "STATE", "TERM", "COMMITTED", "APPLIED", "URL", "VERSION", "RELEASE", "DATA", "FREE"}};
  std::string notes = fmt::format("The cluster has version {}.\n", version_text(contact.status, false));
  Works works;
  for (const Sighting& seen : found.members) {
    const Member& member = seen.member;
    const std::string state = state_of(seen);
    const auto number = [&](const char* name) {
      return seen.node ? std::to_string(number_in(seen.node->status, name)) : std::string();
    };
    const json::Value* const versions = versions_of(seen.node, contact, member.id);
    const auto [release, data, room] = seen.node ? release_and_sizes(seen.node->status) : std::array<std::string, 3>();
    if (seen.node) add_works(works, seen.node->status);
    rows.push_back({member.id, member.role == "learner" && state == "follower" ? "learner" : state, number("term"),
                    number("commitIndex"), number("lastApplied"), member.raft_url,
                    versions == nullptr ? "" : version_text(*versions, true), release, data, room});
  }
  const std::string mismatches = mismatches_in(found);
  notes += (mismatches.empty() ? "" : mismatches + "\n") + explanation_of(cluster, found).text;
  notes += remarks_on_old_members(found, notes);
  json::Writer out;
  write_status(out, found);
  notes += report_works(works, out);
  return {table(rows) + "\n" + notes, out.end_object().take().value_or("{}"),
          contact.leads() && mismatches.empty() ? kDone : kNotDone};
} catch (const NeedsGroup&) {
  return describe_hosts(cluster, given);
}

Report show_members(const Cluster& cluster, const Arguments&) {
  const Members members = checked_survey(cluster).contact.members;
  const bool has_attributes = !members.list.empty() && members.list.front().priority;
  std::vector<std::array<std::string, 6>> rows{
      {"NODE", "ROLE", "URL", "URL FOR CLIENTS", has_attributes ? "PRIORITY" : "", has_attributes ? "METADATA" : ""}};
  for (const Member& one : members.list) {
    rows.push_back({one.id, one.role, one.raft_url, one.client_url, one.priority ? std::to_string(*one.priority) : "",
                    one.metadata});
  }
  return {table(rows) + change_in(members), members.json};
}

Report transfer(const Cluster& cluster, const Arguments& given) {
  json::Writer body;
  body.begin_object();
  if (!given.node.empty()) body.member("to", given.node);
  body.end_object();
  Change change;
  change.path = "/raft/transfer";
  change.body = body.take().value_or("{}");
  change.is_repeatable = false;  // the cluster accepts no writes during an attempt
  const Node contact = checked_survey(cluster).contact;
  const std::string before = cluster.change(change, contact).from;

  std::optional<Node> leader;
  while (!leader || (given.node.empty() && leader->name() == before)) {
    if (!cluster.pause()) throw Failure(kUnknown, "The leader has handed over, but the new one does not answer.");
    leader = cluster.leader(contact);
  }
  const Member* const target = find(leader->members, given.node);
  if (target != nullptr && target->id != leader->name() && target->priority) {
    throw Failure(kNotDone, fmt::format("{} leads now, and not {}. A voter with a higher priority gets leadership; see "
                                        "'raftctl members'.",
                                        leader->name(), given.node));
  }
  json::Writer out;
  out.begin_object().member("leaderId", leader->name()).end_object();
  return {fmt::format("{} leads now.\n", leader->name()), out.take().value_or("{}")};
}

Report take_snapshots(const Cluster& cluster, const Arguments& given) {
  Survey found = checked_survey(cluster);
  if (!given.node.empty()) {
    require_member(found.contact.members, given.node);
    std::erase_if(found.members, [&](const Sighting& seen) { return !seen.member.is_named(given.node); });
  }
  Report report;
  json::Writer out;
  out.begin_object();
  for (const Sighting& seen : found.members) {
    const std::string& id = seen.member.id;
    if (!seen.node) {
      report.text += fmt::format("{} does not answer at {}.\n", id, seen.member.raft_url);
      report.exit_code = kNotDone;
      continue;
    }
    try {
      const std::uint64_t last = take_snapshot(cluster, *seen.node);
      report.text += fmt::format("{} has saved a snapshot of everything up to entry {}.\n", id, last);
      out.member(id, last);
    } catch (const Failure& failure) {  // the others can still succeed
      report.text += fmt::format("{}: {}\n", id, failure.what());
      report.exit_code = failure.exit_code;
    }
  }
  if (report.exit_code != kDone) {
    out.member("ok", false).member("error", error_word_of(report.exit_code)).member("message", report.text);
  }
  out.end_object();
  report.json = out.take().value_or("{}");
  return report;
}

std::vector<std::string> member_names(const Cluster& cluster) {
  std::vector<std::string> names;
  for (const Member& one : survey(cluster).contact.members.list) names.push_back(one.id);
  return names;
}

}  // namespace raftctl
