#include "admin/attribute_pages.hpp"

#include "admin/change_request.hpp"
#include "admin/node_json.hpp"

#include <libraft/error.hpp>
#include <libraft/http/json.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <future>
#include <limits>
#include <memory>
#include <utility>
#include <vector>

namespace libraft::admin {
namespace {

MemberUpdate read_update(ChangeRequest& asked, const http::HttpRequest& request) {
  asked.read_body(request.body, {"id", "priority", "metadata"});
  MemberUpdate update{asked.node(asked.text("id", "bad_id")).id};
  if (update.id == NodeId{}) asked.refuse("bad_id", "The id is missing or not a string.");
  if (asked.has("priority")) {
    constexpr std::uint32_t kPriorityMax = std::numeric_limits<std::uint32_t>::max();
    const std::uint64_t priority = asked.number("priority", "bad_priority");
    if (priority > kPriorityMax) asked.refuse("bad_priority", fmt::format("The priority is above {}.", kPriorityMax));
    update.priority = static_cast<std::uint32_t>(priority);
  }
  if (asked.has("metadata")) update.metadata = asked.text("metadata", "bad_metadata");
  if (update.metadata.value_or("").size() > MemberAttributes::kMetadataBytesMax) {
    asked.refuse("bad_metadata",
                 fmt::format("The metadata has more than {} bytes.", MemberAttributes::kMetadataBytesMax));
  }
  if (!update.priority && !update.metadata) asked.refuse("bad_json", "Send a priority, metadata, or both.");
  return update;
}

bool lists_member(const Configuration& members, NodeId id) {
  const auto is_it = [id](const Peer& peer) { return peer.id == id; };
  return std::any_of(members.voters.begin(), members.voters.end(), is_it) ||
         std::any_of(members.learners.begin(), members.learners.end(), is_it);
}

bool has_committed(const Status& status, const MemberUpdate& update) {
  const MemberAttributes now = attributes_of(status.configuration, update.id);
  return status.commit >= status.configuration_at.index && update.priority.value_or(now.priority) == now.priority &&
         update.metadata.value_or(now.metadata) == now.metadata;
}

}  // namespace

http::HttpReply update_member(RaftNode& node, const Labels& labels, const AdminOptions& options,
                              const http::HttpRequest& request) {
  ChangeRequest asked(labels, node.status().configuration);
  MemberUpdate update = read_update(asked, request);
  if (asked.refusal()) return *asked.refusal();
  const std::error_code error = node.update_member(std::move(update), options.timeout);
  if (!error) return http::json_reply(200, members_json(node.status(), labels, options.url_of));
  if (error == errc::not_leader) return http::json_reply(409, not_leader_json(node.status(), labels, options.url_of));
  if (error == errc::invalid_argument) return http::error_reply(400, "bad_member", "The node is no member.");
  return http::error_reply(error);
}

http::HttpReply update_member(GroupHost& host, const Labels& labels, const AdminOptions& options,
                              const http::HttpRequest& request) {
  Configuration hosts;
  for (const auto& [id, address] : host.summary().hosts) hosts.voters.push_back({id, address});
  ChangeRequest asked(labels, hosts);
  const MemberUpdate update = read_update(asked, request);
  if (asked.refusal()) return *asked.refusal();
  std::uint64_t groups = 0;
  std::uint64_t remaining = 0;
  bool had_priority_zero = false;
  std::vector<std::pair<std::shared_ptr<RaftNode>, std::future<std::error_code>>> calls;
  for (const GroupId group : host.groups()) {
    std::shared_ptr<RaftNode> node = host.group(group);
    if (!node) continue;
    const Status status = node->status();
    if (status.state == NodeState::created || status.state == NodeState::starting)
      ++remaining;  // its members are unknown
    if (status.state != NodeState::running || status.is_removed || !lists_member(status.configuration, update.id))
      continue;
    ++groups;
    had_priority_zero = had_priority_zero || attributes_of(status.configuration, update.id).priority == 0;
    if (has_committed(status, update)) continue;
    ++remaining;
    if (status.role != Role::leader) continue;
    const auto result = std::make_shared<std::promise<std::error_code>>();
    calls.emplace_back(node, result->get_future());
    node->async_update_member(update, options.timeout, [result](std::error_code error) { result->set_value(error); });
  }
  for (auto& [node, result] : calls) {
    if (!result.get()) --remaining;
  }
  http::json::Writer out;
  out.begin_object().member("ok", true).member("groups", groups).member("remaining", remaining);
  if (had_priority_zero && update.priority > 0u) out.member("raisedFromZero", true);
  return http::json_reply(200, out.end_object().take().value_or("{}"));
}

}  // namespace libraft::admin
