#include "admin/member_changes.hpp"

#include "admin/change_request.hpp"
#include "admin/node_json.hpp"
#include "admin/pending_change.hpp"
#include "base/peer_address.hpp"

#include <libraft/error.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::admin {
namespace {

using http::error_reply;
using http::HttpReply;
using http::HttpRequest;
using http::json_reply;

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

/// Returns the address at which the leader reaches the member, if `wanted` would take that address away.
std::optional<Peer> working_address(const Status& leader, const Peer& wanted) {
  std::optional<Peer> in_use;
  for (const auto* peers : {&leader.configuration.voters, &leader.configuration.learners, &leader.moved}) {
    const auto known = std::ranges::find(*peers, wanted.id, &Peer::id);
    if (known == peers->end()) continue;
    if (base::is_same_place(known->address, wanted.address)) return std::nullopt;
    in_use = *known;
  }
  const auto answers = [&](const PeerProgress& follower) {
    // A follower without versions has never answered, but counts as active at first.
    if (!follower.is_active || !follower.versions || follower.relayed_by != NodeId{}) return false;
    return wanted.id == leader.identity.node ? leader.address_mismatch.empty() : follower.id == wanted.id;
  };
  return std::ranges::any_of(leader.progress, answers) ? in_use : std::nullopt;
}

}  // namespace

HttpReply MemberChanges::add(const HttpRequest& request) const {
  ChangeRequest asked(labels_, node_.status().configuration);
  asked.read_body(request.body, {"id", "raftUrl", "role", "replaces"});
  const std::string role = http::in_lower_case(http::unwrapped(asked.text("role", "bad_role")));
  if (!role.empty() && role != "voter" && role != "learner")
    asked.refuse("bad_role", "The role must be voter or learner.");
  const NodeId replaced_id = asked.node(asked.text("replaces", "bad_id")).id;
  const Peer peer = asked.new_node(options_);
  if (asked.refusal()) return *asked.refusal();
  if (auto refused = refusal_of_move(peer)) return *std::move(refused);
  const Membership before = goal_of(node_.status().configuration);
  HttpReply reply = change([&peer, &role, &replaced_id](Membership& goal) {
    const auto is_it = [&peer](const Peer& member) { return member.id == peer.id; };
    const bool is_learner = std::any_of(goal.learners.begin(), goal.learners.end(), is_it);
    remove_member(goal, peer.id);
    remove_member(goal, replaced_id);  // finds nothing if the change is repeated
    const bool stays_learner = role.empty() && is_learner;
    (role == "learner" || stays_learner ? goal.learners : goal.voters).push_back(peer);
  });
  const std::string reason = why_refused(node_.status(), peer.id);
  if (reply.status / 100 != 2 || reason.empty() || has_member(before, peer.id)) return reply;
  // The leader learns the versions of a node only from its replies, so it had to add the node first.
  const auto take_back = [&peer, &before, &replaced_id](Membership& goal) {
    remove_member(goal, peer.id);
    if (has_member(goal, replaced_id)) return;
    const auto is_replaced = [&replaced_id](const Peer& member) { return member.id == replaced_id; };
    std::copy_if(before.voters.begin(), before.voters.end(), std::back_inserter(goal.voters), is_replaced);
    std::copy_if(before.learners.begin(), before.learners.end(), std::back_inserter(goal.learners), is_replaced);
  };
  reply = change(take_back, Purpose::rollback);
  if (reply.status / 100 != 2) return reply;
  return error_reply(409, "too_old",
                     fmt::format("The node is refused: it {}. Add it again after its upgrade.", reason));
}

HttpReply MemberChanges::remove(const HttpRequest& request) const {
  const auto name = request.query.find("id");
  if (name == request.query.end() || name->second.empty()) {
    return error_reply(400, "bad_id", "The id is missing. Use /raft/members?id=n1.");
  }
  ChangeRequest asked(labels_, node_.status().configuration);
  const ChangeRequest::Node removed = asked.node(name->second);
  if (asked.refusal()) return *asked.refusal();
  HttpReply reply = change([&removed](Membership& goal) { remove_member(goal, removed.id); });
  if (removed.is_member || reply.status / 100 != 2) return reply;
  const std::string message = http::in_quotes(name->second) + " is no member, so nothing has changed.";
  return json_reply(reply.status, members_json(node_.status(), labels_, options_.url_of, message));
}

HttpReply MemberChanges::cancel() const {
  const auto deadline = std::chrono::steady_clock::now() + options_.timeout;
  while (true) {
    ChangeOptions options;
    options.timeout = deadline - std::chrono::steady_clock::now();
    const auto error = node_.cancel_membership_change(options);
    if (!error) return members(200);
    if (error == errc::timeout) return members(202);
    if (error != errc::membership_changed) return refusal(error);
    const Configuration now = node_.status().configuration;
    if (!now.goal || !now.outgoing_voters.empty()) {
      return error_reply(409, "nothing_to_cancel",
                         "No change of the members is in progress, or it is too late to cancel it.");
    }
    if (std::chrono::steady_clock::now() >= deadline) return refusal(error);
  }
}

HttpReply MemberChanges::transfer(const HttpRequest& request) const {
  ChangeRequest asked(labels_, node_.status().configuration);
  asked.read_body(request.body, {"to"});
  const NodeId to = asked.node(asked.text("to", "bad_id")).id;
  if (asked.refusal()) return *asked.refusal();
  const auto target = to == NodeId{} ? std::nullopt : std::optional(to);
  const auto error = node_.transfer_leadership(target, options_.timeout);
  return error ? refusal(error) : members(200);
}

HttpReply MemberChanges::change(const Edit& edit, Purpose purpose) const {
  const auto deadline = std::chrono::steady_clock::now() + options_.timeout;
  while (true) {
    const Status now = node_.status();
    Membership goal = goal_of(now.configuration);
    edit(goal);
    if (purpose == Purpose::request && alters_replacement(now.configuration, goal)) return replacement_pending(now);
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

std::optional<HttpReply> MemberChanges::refusal_of_move(const Peer& wanted) const {
  const Status first = node_.status();
  const bool is_leader = wanted.id == first.identity.node;
  // A follower that has just moved still counts as active for an election timeout.
  const Duration grace = is_leader ? Duration() : 2 * first.options.election_timeout.value_or(Duration());
  const auto deadline = std::chrono::steady_clock::now() + std::min<Duration>(grace, options_.timeout);
  std::optional<Peer> present = working_address(first, wanted);
  while (present && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    present = working_address(node_.status(), wanted);
  }
  if (!present) return std::nullopt;
  return error_reply(409, "already_member",
                     fmt::format("Nothing has changed: {} is already a member, and answers at {}. A new node needs "
                                 "another name. To move the member, {}.",
                                 labels_.in_words(wanted.id), options_.url_of(*present),
                                 is_leader ? "first transfer the leadership" : "first start it at its new address"));
}

HttpReply MemberChanges::replacement_pending(const Status& status) const {
  if (status.role != Role::leader) return refusal(errc::not_leader);
  return error_reply(409, "change_pending",
                     fmt::format("A change in progress replaces {0} by {1}, so this request could remove {0} too. "
                                 "Nothing has changed. Wait until that change is complete, or cancel it with "
                                 "'raftctl cancel' or POST /raft/cancel.",
                                 in_words(leaving_voters(status.configuration), labels_),
                                 in_words(new_voters(status.configuration), labels_)));
}

HttpReply MemberChanges::refusal(std::error_code error) const {
  if (error == errc::cancelled) return error_reply(409, "cancelled", "Another request has cancelled this change.");
  if (error == errc::not_leader) return json_reply(409, not_leader_json(node_.status(), labels_, options_.url_of));
  if (error == errc::unsafe_growth) {
    return error_reply(
        409, "unsafe_growth",
        fmt::format("Nothing has changed: {}. A kvserver needs KV_CLUSTER_STATE=existing.", error.message()));
  }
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
