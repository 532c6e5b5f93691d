#include "commands.hpp"

#include "base/printable.hpp"
#include "output.hpp"
#include "survey.hpp"
#include "table.hpp"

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

/// A sentence in the status of a node, and how the report introduces it.
struct Concern {
  const char* field;
  const char* introduction;
};
constexpr std::array kConcerns{Concern{"repair", "repairs its data"}, Concern{"abstention", "abstains"},
                               Concern{"addressMismatch", "warns"}, Concern{"foundingRisk", "warns"}};

std::string concerns_of(const Node& node) {
  std::string text;
  for (const Concern& concern : kConcerns) {
    const std::string sentence = text_in(node.status, concern.field);
    if (!sentence.empty()) text += fmt::format("{} {}: {}.\n", node.name(), concern.introduction, sentence);
  }
  return text;
}

/// Returns true if `leader` gets answers from a member.
bool answers(const Node& leader, const std::string& member) {
  const json::Array& peers = list_in(leader.status, "peers");
  return std::any_of(peers.begin(), peers.end(), [&](const json::Value& peer) {
    return text_in(peer, "id") == member && is_set_in(peer, "answers");
  });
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

/// Returns "10", or "10/1" if there is a state machine version.
std::string version_text(std::uint64_t cluster, std::uint64_t state_machine) {
  return state_machine == 0 ? std::to_string(cluster) : fmt::format("{}/{}", cluster, state_machine);
}

std::string member_version_text(const json::Value* versions) {
  if (versions == nullptr) return {};
  return version_text(number_in(*versions, "newestClusterVersion"), number_in(*versions, "newestStateMachineVersion")) +
         (is_set_in(*versions, "holdsVersions") ? " (holds)" : "");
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

std::string status_json(const Survey& found) {
  const Node& contact = found.contact;
  json::Writer out;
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
    if (!seen.mismatch.empty()) out.member("mismatch", seen.mismatch);
    if (seen.node) {
      for (const char* name : {"term", "commitIndex", "lastApplied", "snapshotIndex"}) {
        out.member(name, number_in(seen.node->status, name));
      }
      for (const Concern& concern : kConcerns) {
        const std::string sentence = text_in(seen.node->status, concern.field);
        if (!sentence.empty()) out.member(concern.field, sentence);
      }
    }
    if (const json::Value* versions = versions_of(seen.node, contact, member.id)) {
      out.member("newestClusterVersion", number_in(*versions, "newestClusterVersion"))
          .member("newestStateMachineVersion", number_in(*versions, "newestStateMachineVersion"))
          .member("holdsVersions", is_set_in(*versions, "holdsVersions"));
    }
    out.end_object();
  }
  out.end_array().end_object();
  return out.take().value_or("{}");
}

std::string explanation_of(const Cluster& cluster, const Node& node, const std::string& query = {}) {
  const Answer answer = cluster.send(node, "GET", "/explain" + query);
  if (answer.status != 200) (void)content_of(answer, node.url);
  return libraft::base::printable(answer.body, "\n");
}

/// Returns the last entry that the new snapshot of `node` covers.
std::uint64_t take_snapshot(const Cluster& cluster, const Node& node) {
  const std::uint64_t wanted = number_in(node.status, "lastApplied");
  const Answer answer = cluster.send(node, "POST", "/raft/snapshot");
  if (!answer.was_sent) throw Failure(kNotDone, fmt::format("{} {}.", node.url, answer.body));
  std::uint64_t saved = answer.status == 0 ? 0 : number_in(content_of(answer, node.url), "snapshotIndex");
  while (saved < wanted) {
    if (!cluster.pause()) {
      throw Failure(kUnknown,
                    fmt::format("{} is still taking its snapshot. See 'raftctl status -o json'.", node.name()));
    }
    std::string ignored;
    const auto now = cluster.look_at(node.url, ignored);
    if (now && now->name() == node.name() && !now->is_foreign_to(node)) saved = number_in(now->status, "snapshotIndex");
  }
  return saved;
}

Report describe_hosts(const Cluster& cluster, const Arguments& given) {
  if (!given.is_watching) fmt::print(stderr, "These hosts have many groups. Name one with --group to see its nodes.\n");
  return show_groups(cluster, given);
}

Report report_of_explanation(const std::string& text) {
  json::Writer out;
  out.begin_object().member("explanation", text).end_object();
  return {text, out.take().value_or("{}")};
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
  std::vector<std::array<std::string, 7>> rows{{"NODE", "STATE", "TERM", "COMMITTED", "APPLIED", "URL", "VERSION"}};
  std::string notes = fmt::format(
      "The cluster has version {}.\n",
      version_text(number_in(contact.status, "clusterVersion"), number_in(contact.status, "stateMachineVersion")));
  for (const Sighting& seen : found.members) {
    const Member& member = seen.member;
    const std::string state = state_of(seen);
    const auto number = [&](const char* name) {
      return seen.node ? std::to_string(number_in(seen.node->status, name)) : std::string();
    };
    rows.push_back({member.id, member.role == "learner" && state == "follower" ? "learner" : state, number("term"),
                    number("commitIndex"), number("lastApplied"), member.raft_url,
                    member_version_text(versions_of(seen.node, contact, member.id))});
    if (!seen.node && seen.mismatch.empty() && answers(contact, member.id)) {
      notes += fmt::format("{} answers the leader, but its admin endpoints cannot be reached from here.\n", member.id);
    }
    // The explanation below has those of the contact.
    if (seen.node && member.id != contact.name()) notes += concerns_of(*seen.node);
  }
  const std::string mismatches = mismatches_in(found);
  notes += mismatches.empty() ? explanation_of(cluster, contact) : mismatches + "\n";
  notes += remarks_on_old_members(found, notes);
  return {table(rows) + "\n" + notes, status_json(found), contact.leads() && mismatches.empty() ? kDone : kNotDone};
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

Report explain(const Cluster& cluster, const Arguments& given) try {
  const Survey found = survey(cluster);
  const std::string text =
      explanation_of(cluster, found.contact, given.entry ? fmt::format("?entry={}", *given.entry) : "");
  // Other commands refer to this one, so a mismatch must not hide the explanation.
  if (const std::string mismatches = mismatches_in(found); !mismatches.empty()) {
    throw Failure(kNotDone, mismatches + "\n\n" + text.substr(0, text.find_last_not_of('\n') + 1));
  }
  return report_of_explanation(text);
} catch (const NeedsGroup&) {
  if (given.entry) throw;
  return report_of_explanation(describe_hosts(cluster, given).text);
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
