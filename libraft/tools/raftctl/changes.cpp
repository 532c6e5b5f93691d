// The commands that change the members: add, replace, remove and cancel.
#include "commands.hpp"
#include "output.hpp"
#include "survey.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <string>
#include <utility>
#include <vector>

namespace raftctl {
namespace {

constexpr std::size_t kTolerantVotersMin = 3;

std::vector<std::string> names_with_role(const Members& members, const std::string& role) {
  std::vector<std::string> names;
  for (const Member& one : members.list) {
    if (one.role == role) names.push_back(one.id);
  }
  return names;
}

bool has_role(const Members& members, const std::string& id, const std::string& role) {
  const Member* const member = find(members, id);
  return member != nullptr && member->role == role;
}

/// Ends the program if another change has replaced this one.
void require(bool is_done, const Answer& answer) {
  if (is_done || answer.status != 200) return;
  throw Failure(kNotDone,
                "The cluster has not made this change, because another one came first. See 'raftctl members'.");
}

Change request_for(const Member& member, const std::string& replaced) {
  json::Writer body;
  body.begin_object().member("id", member.id).member("raftUrl", member.raft_url);
  if (!member.role.empty()) body.member("role", member.role);
  if (!replaced.empty()) body.member("replaces", replaced);
  body.end_object();
  Change change;
  change.body = body.take().value_or("{}");
  return change;
}

Answer send_member(const Cluster& cluster, const Node& contact, const Arguments& given, const std::string& replaced) {
  const std::string url = given.url.find("://") == std::string::npos ? "http://" + given.url : given.url;
  const Member* const listed = find(contact.members, given.new_node);
  const Member wanted{given.new_node, given.role, url, {}, listed != nullptr ? listed->name : std::string()};
  std::string ignored;  // the node may start later
  if (const auto node = cluster.with_half_the_time().look_at(url, ignored)) {
    const std::string mismatch = mismatch_of(*node, wanted, contact);
    if (!mismatch.empty()) throw Failure(kNotDone, mismatch + ". Nothing has changed.");
  }
  Change change = request_for(wanted, replaced);
  change.notice = fmt::format("Waiting until {0} has all data. If {0} does not run, start it now.", given.new_node);
  change.waits = !given.waits_not;
  return cluster.change(change, contact);
}

/// A cancellation can leave a new node as a learner.
bool is_added(const Members& before, const Members& after, const Arguments& given) {
  if (!given.role.empty()) return has_role(after, given.new_node, given.role);
  const auto is_it = [&given](const std::string& name) { return name == given.new_node; };
  const bool stays_learner = has_role(before, given.new_node, "learner") &&
                             std::none_of(before.new_voters.begin(), before.new_voters.end(), is_it);
  return stays_learner ? find(after, given.new_node) != nullptr : has_role(after, given.new_node, "voter");
}

/// Names the voters that have left meanwhile, apart from `named`.
std::string other_departures(const Members& before, const Members& after, const std::string& named) {
  std::string text;
  for (const Member& one : before.list) {
    if (one.role != "voter" || one.is_named(named) || has_role(after, one.id, "voter")) continue;
    if (!one.name.empty() && has_role(after, one.name, "voter")) continue;  // the leader may show another name now
    text += fmt::format("{} is no longer a voter, as another request has asked.\n", one.id);
  }
  return text;
}

/// The other groups of a host still need its process and its data.
std::string farewell(const Cluster& cluster, const std::string& node) {
  if (!cluster.group()) return fmt::format("Stop {}, and delete its data.", node);
  return fmt::format("Keep {} running, and remove only group {} from it.", node, *cluster.group());
}

std::string later(const std::string& node) {
  return fmt::format("The cluster adds {0} as soon as {0} runs and has all data.\n", node);
}

std::string percent_encoded(const std::string& text) {
  std::string encoded;
  for (const char byte : text) {
    const auto code = static_cast<unsigned char>(byte);
    encoded += std::isalnum(code) != 0 ? std::string(1, byte) : fmt::format("%{:02X}", code);
  }
  return encoded;
}

}  // namespace

Report add(const Cluster& cluster, const Arguments& given) {
  const Node contact = checked_survey(cluster, {given.new_node}).contact;
  const Answer answer = send_member(cluster, contact, given, {});
  if (answer.status == 202) return {later(given.new_node), answer.body};
  const Members members = members_in(answer);
  require(is_added(contact.members, members, given), answer);
  return {fmt::format("{} is a {} now.\n", given.new_node, find(members, given.new_node)->role) +
              other_departures(contact.members, members, given.new_node),
          answer.body};
}

Report replace(const Cluster& cluster, const Arguments& given) {
  if (given.node == given.new_node) throw Failure(kUsage, "The new node needs another name than the old one.");
  const Node contact = checked_survey(cluster, {given.node, given.new_node}).contact;
  require_member(contact.members, given.node);
  const Answer answer = send_member(cluster, contact, given, given.node);
  if (answer.status == 202) return {later(given.new_node), answer.body};
  const Members members = members_in(answer);
  require(find(members, given.node) == nullptr && is_added(contact.members, members, given), answer);
  return {fmt::format("{} has replaced {}. {}\n", given.new_node, given.node, farewell(cluster, given.node)) +
              other_departures(contact.members, members, given.node),
          answer.body};
}

Report remove(const Cluster& cluster, const Arguments& given) {
  const Node contact = checked_survey(cluster, {given.node}).contact;
  require_member(contact.members, given.node);
  const std::size_t voters = names_with_role(contact.members, "voter").size();
  if (has_role(contact.members, given.node, "voter") && voters > 1 && voters <= kTolerantVotersMin) {
    confirm(given, fmt::format(
                       "This leaves {}, so the cluster survives no further loss. 'raftctl replace' keeps their number.",
                       counted(voters - 1, "voter")));
  }
  Change change;
  change.method = "DELETE";
  change.path = "/raft/members?id=" + percent_encoded(given.node);
  change.notice = contact.members.is_changing
                      ? "Waiting until an earlier change is complete too. 'raftctl explain' says what it waits for."
                      : "Waiting until the cluster has agreed.";
  const Answer answer = cluster.renewed().change(change, contact);  // the user may have thought for long
  const Members members = members_in(answer);
  require(find(members, given.node) == nullptr, answer);
  return {fmt::format("{} is no longer a member. {}\n", given.node, farewell(cluster, "it")) +
              other_departures(contact.members, members, given.node),
          answer.body};
}

Report cancel(const Cluster& cluster, const Arguments&) {
  const Survey found = survey(cluster);
  const Members& before = found.contact.members;
  require_expected_nodes(found, names_with_role(before, "learner"));
  if (found.contact.leads() && !before.is_changing) throw Failure(kNotDone, "No change of the members is in progress.");
  Change change;
  change.path = "/raft/cancel";
  change.notice = "Waiting until the cluster has agreed.";
  change.is_repeatable = false;  // a second attempt could cancel the next change
  const Answer answer = cluster.change(change, found.contact);
  const Members after = members_in(answer);
  const std::vector<std::string> voters = names_with_role(after, "voter");
  const std::string listed = fmt::format("The voters are {}.", fmt::join(voters, ", "));
  if (!other_departures(before, after, {}).empty() || voters.size() != names_with_role(before, "voter").size()) {
    throw Failure(kNotDone, "The change has altered the voters before it could be cancelled. " + listed);
  }
  std::string text = "The change is cancelled. " + listed + "\n";
  for (const std::string& id : names_with_role(before, "learner")) {
    text += fmt::format("{} {}.\n", id, find(after, id) != nullptr ? "stays a learner" : "is no longer a member");
  }
  return {std::move(text), answer.body};
}

}  // namespace raftctl
