#include "commands.hpp"

#include "table.hpp"

#include <libraft/http/node_names.hpp>
#include <libraft/versions.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <future>
#include <utility>

namespace raftctl {
namespace {

struct Member {
  std::string id;
  std::string role;
  std::string raft_url;
  std::string client_url;
};

/// The members as one node sees them.
struct Members {
  std::vector<Member> list;
  bool is_changing = false;
  std::string json;
};

Members members_in(const Answer& answer, const std::string& url) {
  const json::Value content = content_of(answer, url);
  Members members{{}, false, answer.body};
  for (const json::Value& one : list_in(content, "members")) {
    members.list.push_back(
        {text_in(one, "id"), text_in(one, "role"), text_in(one, "raftUrl"), text_in(one, "clientUrl")});
  }
  members.is_changing = is_set_in(content, "changing");
  return members;
}

Members members_of(const Cluster& cluster, const Node& node) {
  return members_in(cluster.send(node.url, "GET", "/raft/members"), node.url);
}

const Member* find(const Members& members, const std::string& id) {
  // The pages show the hash of a name that they do not know.
  const std::string hash = fmt::format("{:016x}", libraft::readable::node_id_of(id).value);
  const auto at = std::find_if(members.list.begin(), members.list.end(),
                               [&](const Member& one) { return one.id == id || one.id == hash; });
  return at == members.list.end() ? nullptr : &*at;
}

/// Without this, a typing error would look like a node that was removed long ago.
void require_member(const Members& members, const std::string& id) {
  if (find(members, id) != nullptr) return;
  std::vector<std::string> names;
  for (const Member& one : members.list) names.push_back(one.id);
  throw Failure(kNotDone, fmt::format("{} is not a member. The members are {}.", id, fmt::join(names, ", ")));
}

/// Asks all members at the same time, because each one that is down costs some seconds.
std::vector<std::optional<Node>> look_at_all(const Cluster& cluster, const Members& members, const Node& known) {
  std::vector<std::future<std::optional<Node>>> asked;
  for (const Member& member : members.list) {
    asked.push_back(std::async(std::launch::async, [&cluster, &member, &known]() -> std::optional<Node> {
      std::string ignored;
      return member.id == known.name() ? known : cluster.look_at(member.raft_url, ignored);
    }));
  }
  std::vector<std::optional<Node>> nodes;
  for (auto& answer : asked) nodes.push_back(answer.get());
  return nodes;
}

std::string state_of(const std::optional<Node>& node) {
  if (!node) return "unreachable";
  if (node->status.find("failure") != nullptr) return "failed";
  return node->status.find("repair") != nullptr ? "repairing" : text_in(node->status, "state");
}

/// A sentence in the status of a node, and how the report introduces it.
struct Concern {
  const char* field;
  const char* introduction;
};
constexpr std::array kConcerns{Concern{"repair", "repairs its data"}, Concern{"abstention", "abstains"},
                               Concern{"foundingRisk", "warns"}};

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

/// The status of a node of release 0.1.0 has no versions.
std::uint64_t cluster_version_in(const json::Value& object, std::string_view name) {
  return std::max<std::uint64_t>(number_in(object, name), libraft::kBaseClusterVersion);
}

/// Returns "3", or "3/1" if there is a state machine version.
std::string version_text(std::uint64_t cluster, std::uint64_t state_machine) {
  return state_machine == 0 ? std::to_string(cluster) : fmt::format("{}/{}", cluster, state_machine);
}

std::string member_version_text(const json::Value* versions) {
  if (versions == nullptr) return {};
  return version_text(cluster_version_in(*versions, "newestClusterVersion"),
                      number_in(*versions, "newestStateMachineVersion")) +
         (is_set_in(*versions, "holdsVersions") ? " (holds)" : "");
}

std::string status_json(const Node& contact, const Members& members, const std::vector<std::optional<Node>>& nodes) {
  json::Writer out;
  out.begin_object()
      .member("leaderId", contact.leads() ? contact.name() : "")
      .member("mayFail", number_in(contact.status, "mayFail"))
      .member("clusterVersion", cluster_version_in(contact.status, "clusterVersion"))
      .member("stateMachineVersion", number_in(contact.status, "stateMachineVersion"))
      .key("nodes")
      .begin_array();
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const Member& member = members.list[i];
    out.begin_object().member("id", member.id).member("role", member.role).member("raftUrl", member.raft_url);
    out.member("state", state_of(nodes[i]));
    if (nodes[i]) {
      for (const char* name : {"term", "commitIndex", "lastApplied", "snapshotIndex"}) {
        out.member(name, number_in(nodes[i]->status, name));
      }
      for (const Concern& concern : kConcerns) {
        const std::string sentence = text_in(nodes[i]->status, concern.field);
        if (!sentence.empty()) out.member(concern.field, sentence);
      }
    }
    if (const json::Value* versions = versions_of(nodes[i], contact, member.id)) {
      out.member("newestClusterVersion", cluster_version_in(*versions, "newestClusterVersion"))
          .member("newestStateMachineVersion", number_in(*versions, "newestStateMachineVersion"))
          .member("holdsVersions", is_set_in(*versions, "holdsVersions"));
    }
    out.end_object();
  }
  out.end_array().end_object();
  return out.take().value_or("{}");
}

std::string explanation_of(const Cluster& cluster, const Node& node, const std::string& query = {}) {
  const Answer answer = cluster.send(node.url, "GET", "/explain" + query);
  if (answer.status != 200) (void)content_of(answer, node.url);
  return answer.body;
}

Answer send_member(const Cluster& cluster, const Arguments& given, const std::string& replaced = {}) {
  json::Writer body;
  body.begin_object()
      .member("id", given.new_node)
      .member("raftUrl", given.url.find("://") == std::string::npos ? "http://" + given.url : given.url);
  if (!given.role.empty()) body.member("role", given.role);
  if (!replaced.empty()) body.member("replaces", replaced);
  body.end_object();
  Change change;
  change.body = body.take().value_or("{}");
  change.notice = fmt::format("Waiting until {0} has all data. If {0} does not run, start it now.", given.new_node);
  change.waits = !given.waits_not;
  return cluster.change(change);
}

std::string percent_encoded(const std::string& text) {
  std::string encoded;
  for (const char byte : text) {
    const auto code = static_cast<unsigned char>(byte);
    encoded += std::isalnum(code) != 0 ? std::string(1, byte) : fmt::format("%{:02X}", code);
  }
  return encoded;
}

/// Returns the last entry that the new snapshot of `node` covers.
std::uint64_t take_snapshot(const Cluster& cluster, const Node& node) {
  const std::uint64_t wanted = number_in(node.status, "lastApplied");
  const Answer answer = cluster.send(node.url, "POST", "/raft/snapshot");
  if (!answer.was_sent) throw Failure(kNotDone, fmt::format("{} {}.", node.url, answer.body));
  std::uint64_t saved = answer.status == 0 ? 0 : number_in(content_of(answer, node.url), "snapshotIndex");
  while (saved < wanted) {
    if (!cluster.pause()) {
      throw Failure(kUnknown,
                    fmt::format("{} is still taking its snapshot. See 'raftctl status -o json'.", node.name()));
    }
    std::string ignored;
    if (const auto now = cluster.look_at(node.url, ignored)) saved = number_in(now->status, "snapshotIndex");
  }
  return saved;
}

/// Ends the program if another change has replaced this one.
void require(bool is_done, const Answer& answer) {
  if (is_done || answer.status != 200) return;
  throw Failure(kNotDone,
                "The cluster has not made this change, because another one came first. See 'raftctl members'.");
}

std::string later(const std::string& node) {
  return fmt::format("The cluster adds {0} as soon as {0} runs and has all data.\n", node);
}

}  // namespace

Report show_status(const Cluster& cluster, const Arguments&) {
  const Node contact = cluster.contact();
  const Members members = members_of(cluster, contact);
  const auto nodes = look_at_all(cluster, members, contact);
  std::vector<std::array<std::string, 7>> rows{{"NODE", "STATE", "TERM", "COMMITTED", "APPLIED", "URL", "VERSION"}};
  std::string notes =
      fmt::format("The cluster has version {}.\n", version_text(cluster_version_in(contact.status, "clusterVersion"),
                                                                number_in(contact.status, "stateMachineVersion")));
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const Member& member = members.list[i];
    const std::string state = state_of(nodes[i]);
    const auto number = [&](const char* name) {
      return nodes[i] ? std::to_string(number_in(nodes[i]->status, name)) : std::string();
    };
    rows.push_back({member.id, member.role == "learner" && state == "follower" ? "learner" : state, number("term"),
                    number("commitIndex"), number("lastApplied"), member.raft_url,
                    member_version_text(versions_of(nodes[i], contact, member.id))});
    if (!nodes[i] && answers(contact, member.id)) {
      notes += fmt::format("{} answers the leader, but its pages cannot be reached from here.\n", member.id);
    }
    // The explanation below has those of the contact.
    if (nodes[i] && member.id != contact.name()) notes += concerns_of(*nodes[i]);
  }
  return {table(rows) + "\n" + notes + explanation_of(cluster, contact), status_json(contact, members, nodes),
          contact.leads() ? kDone : kNotDone};
}

Report show_members(const Cluster& cluster, const Arguments&) {
  const Members members = members_of(cluster, cluster.contact());
  std::vector<std::array<std::string, 4>> rows{{"NODE", "ROLE", "URL", "URL FOR CLIENTS"}};
  for (const Member& one : members.list) rows.push_back({one.id, one.role, one.raft_url, one.client_url});
  return {table(rows) + (members.is_changing ? "\nThe members are changing.\n" : ""), members.json};
}

Report explain(const Cluster& cluster, const Arguments& given) {
  const std::string text =
      explanation_of(cluster, cluster.contact(), given.entry ? fmt::format("?entry={}", *given.entry) : "");
  json::Writer out;
  out.begin_object().member("explanation", text).end_object();
  return {text, out.take().value_or("{}")};
}

Report add(const Cluster& cluster, const Arguments& given) {
  const Answer answer = send_member(cluster, given);
  if (answer.status == 202) return {later(given.new_node), answer.body};
  const Members members = members_in(answer, "");
  const Member* const added = find(members, given.new_node);
  require(added != nullptr, answer);
  return {fmt::format("{} is a {} now.\n", given.new_node, added->role), answer.body};
}

Report replace(const Cluster& cluster, const Arguments& given) {
  if (given.node == given.new_node) throw Failure(kUsage, "The new node needs another name than the old one.");
  require_member(members_of(cluster, cluster.contact()), given.node);
  const Answer answer = send_member(cluster, given, given.node);
  if (answer.status == 202) return {later(given.new_node), answer.body};
  const Members members = members_in(answer, "");
  require(find(members, given.node) == nullptr && find(members, given.new_node) != nullptr, answer);
  return {fmt::format("{0} has replaced {1}. Stop {1}, and delete its data.\n", given.new_node, given.node),
          answer.body};
}

Report remove(const Cluster& cluster, const Arguments& given) {
  require_member(members_of(cluster, cluster.contact()), given.node);
  Change change;
  change.method = "DELETE";
  change.path = "/raft/members?id=" + percent_encoded(given.node);
  change.notice = "Waiting until the cluster has agreed.";
  const Answer answer = cluster.change(change);
  require(find(members_in(answer, ""), given.node) == nullptr, answer);
  return {fmt::format("{0} is no longer a member. Stop it, and delete its data.\n", given.node), answer.body};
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
  const std::string before = cluster.change(change).from;

  std::optional<Node> leader;
  while (!leader || (given.node.empty() && leader->name() == before)) {
    if (!cluster.pause()) throw Failure(kUnknown, "The leader has handed over, but the new one does not answer.");
    leader = cluster.leader();
  }
  json::Writer out;
  out.begin_object().member("leaderId", leader->name()).end_object();
  return {fmt::format("{} leads now.\n", leader->name()), out.take().value_or("{}")};
}

Report take_snapshots(const Cluster& cluster, const Arguments& given) {
  const Node contact = cluster.contact();
  Members members = members_of(cluster, contact);
  if (!given.node.empty()) {
    require_member(members, given.node);
    std::erase_if(members.list, [&](const Member& one) { return one.id != given.node; });
  }
  const auto nodes = look_at_all(cluster, members, contact);
  Report report;
  json::Writer out;
  out.begin_object();
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const std::string& id = members.list[i].id;
    if (!nodes[i]) {
      report.text += fmt::format("{} does not answer at {}.\n", id, members.list[i].raft_url);
      report.exit_code = kNotDone;
      continue;
    }
    try {
      const std::uint64_t last = take_snapshot(cluster, *nodes[i]);
      report.text += fmt::format("{} has saved a snapshot of everything up to entry {}.\n", id, last);
      out.member(id, last);
    } catch (const Failure& failure) {  // the others can still succeed
      report.text += fmt::format("{}: {}\n", id, failure.what());
      report.exit_code = failure.exit_code;
    }
  }
  out.end_object();
  report.json = out.take().value_or("{}");
  return report;
}

std::vector<std::string> member_names(const Cluster& cluster) {
  std::vector<std::string> names;
  for (const Member& one : members_of(cluster, cluster.contact()).list) names.push_back(one.id);
  return names;
}

}  // namespace raftctl
