#include "admin/member_changes.hpp"

#include "admin/node_json.hpp"

#include <libraft/error.hpp>
#include <libraft/http/json.hpp>
#include <libraft/http/url.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

namespace libraft::admin {
namespace {

namespace json = readable::json;
using readable::error_reply;
using readable::HttpReply;
using readable::HttpRequest;
using readable::json_reply;

/// Returns a member of the body, or an empty text if it is missing or not a string.
std::string text_in(const json::Value& body, std::string_view name) {
  const json::Value* const member = body.find(name);
  const std::string* const text = member == nullptr ? nullptr : member->string();
  return text == nullptr ? std::string() : *text;
}

void remove_member(Membership& members, NodeId id) {
  const auto is_it = [id](const Peer& peer) { return peer.id == id; };
  std::erase_if(members.voters, is_it);
  std::erase_if(members.learners, is_it);
}

Membership goal_of(const Configuration& present) {
  return present.goal.value_or(Membership{present.voters, present.learners});
}

bool has_member(const Membership& members, NodeId id) {
  const auto is_it = [id](const Peer& peer) { return peer.id == id; };
  return std::any_of(members.voters.begin(), members.voters.end(), is_it) ||
         std::any_of(members.learners.begin(), members.learners.end(), is_it);
}

/// Says why a follower is too old for the cluster of `leader`. Empty if it is not, or has not answered.
std::string why_refused(const Status& leader, NodeId id) {
  for (const PeerProgress& follower : leader.progress) {
    if (follower.id == id && follower.versions) return why_too_old(*follower.versions, leader.versions);
  }
  return {};
}

}  // namespace

HttpReply MemberChanges::add(const HttpRequest& request) const {
  std::string problem;
  const auto body = json::parse(request.body, problem);
  if (!body) return error_reply(400, "bad_json", "The body is " + problem + ".");
  const std::string name = text_in(*body, "id");
  const std::string role = text_in(*body, "role");
  const std::string replaced = text_in(*body, "replaces");
  if (name.empty()) return error_reply(400, "bad_id", "The id is missing or not a string.");
  if (!role.empty() && role != "voter" && role != "learner") {
    return error_reply(400, "bad_role", "The role must be voter or learner.");
  }
  const auto url = readable::parse_node_url(text_in(*body, "raftUrl"), problem);
  if (!url) return error_reply(400, "bad_url", fmt::format("The raftUrl {}. Use http://host:port.", problem));
  const auto id = labels_.id(name);
  const auto replaced_id = replaced.empty() ? std::optional(NodeId{}) : labels_.id(replaced);
  if (!id || !replaced_id) return error_reply(400, "bad_id", "The id must be a number in quotes, such as \"4\".");
  if (options_.names) options_.names->add(*id, name);
  const Peer peer{*id, options_.address_of(name, url->text())};
  const Membership before = goal_of(node_.status().configuration);
  HttpReply reply = change([&peer, &role, &replaced_id](Membership& goal) {
    const auto is_it = [&peer](const Peer& member) { return member.id == peer.id; };
    const bool is_learner = std::any_of(goal.learners.begin(), goal.learners.end(), is_it);
    remove_member(goal, peer.id);
    remove_member(goal, *replaced_id);  // finds nothing if the change is repeated
    const bool stays_learner = role.empty() && is_learner;
    (role == "learner" || stays_learner ? goal.learners : goal.voters).push_back(peer);
  });
  const std::string reason = why_refused(node_.status(), peer.id);
  if (reply.status / 100 != 2 || reason.empty() || has_member(before, peer.id)) return reply;
  // The leader learns the versions of a node only from its replies, so it had to add the node first.
  reply = change([&peer, &before, &replaced_id](Membership& goal) {
    remove_member(goal, peer.id);
    if (has_member(goal, *replaced_id)) return;
    const auto is_replaced = [&replaced_id](const Peer& member) { return member.id == *replaced_id; };
    std::copy_if(before.voters.begin(), before.voters.end(), std::back_inserter(goal.voters), is_replaced);
    std::copy_if(before.learners.begin(), before.learners.end(), std::back_inserter(goal.learners), is_replaced);
  });
  if (reply.status / 100 != 2) return reply;
  return error_reply(409, "too_old", fmt::format("The node is refused: it {}. Upgrade it, and add it again.", reason));
}

HttpReply MemberChanges::remove(const HttpRequest& request) const {
  const auto name = request.query.find("id");
  if (name == request.query.end()) return error_reply(400, "bad_id", "The id is missing. Use /raft/members?id=n1.");
  const auto id = labels_.id(name->second);
  if (!id) return error_reply(400, "bad_id", "The id must be a number, such as 4.");
  return change([&](Membership& goal) {
    // A member that never ran has no name here, so the pages show it by its id.
    const auto is_shown = [&](const Peer& member) { return labels_.text(member.id) == name->second; };
    remove_member(goal, *id);
    std::erase_if(goal.voters, is_shown);
    std::erase_if(goal.learners, is_shown);
  });
}

HttpReply MemberChanges::transfer(const HttpRequest& request) const {
  std::string problem;
  const auto body = json::parse(request.body, problem);
  if (!body) return error_reply(400, "bad_json", "The body is " + problem + ".");
  const std::string to = text_in(*body, "to");
  const auto target = to.empty() ? std::nullopt : labels_.id(to);
  if (!to.empty() && !target) return error_reply(400, "bad_id", "The id must be a number in quotes, such as \"4\".");
  const auto error = node_.transfer_leadership(target, options_.timeout);
  return error ? refusal(error) : members(200);
}

HttpReply MemberChanges::change(const Edit& edit) const {
  const auto deadline = std::chrono::steady_clock::now() + options_.timeout;
  while (true) {
    const Status now = node_.status();
    Membership goal = goal_of(now.configuration);
    edit(goal);
    if (goal.voters.empty()) return error_reply(409, "impossible", "At least one voter must remain.");
    ChangeOptions options;
    options.only_after = now.configuration_at;
    options.timeout = deadline - std::chrono::steady_clock::now();
    const auto error = node_.change_membership(std::move(goal), options);
    if (!error) return members(200);
    if (error == errc::timeout) return members(202);  // the cluster continues with the change
    if (error != errc::membership_changed || std::chrono::steady_clock::now() >= deadline) return refusal(error);
  }
}

HttpReply MemberChanges::refusal(std::error_code error) const {
  if (error == errc::not_leader) return json_reply(409, not_leader_json(node_.status(), labels_, options_.url_of));
  if (error == errc::invalid_argument) {
    return error_reply(400, "bad_member", "The node is not a voter, or the new list of members is too long.");
  }
  return error_reply(503, error == errc::no_majority ? "no_majority" : "unavailable",
                     fmt::format("The request did not complete: {}.", error.message()));
}

HttpReply MemberChanges::members(int status_code) const {
  return json_reply(status_code, members_json(node_.status(), labels_, options_.url_of));
}

}  // namespace libraft::admin
