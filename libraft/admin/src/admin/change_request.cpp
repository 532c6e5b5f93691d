#include "admin/change_request.hpp"

#include "placement/group_list.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <span>
#include <utility>

namespace libraft::admin {

using http::in_lower_case;
using http::in_quotes;

std::optional<http::HttpReply> refusal_of_unknown(const http::HttpRequest& request, std::string_view parameters,
                                                  Body body) {
  const std::vector<std::string> known = http::split_list(parameters);
  for (const auto& [name, value] : request.query) {
    if (std::find(known.begin(), known.end(), name) != known.end()) continue;
    return http::error_reply(
        400, "bad_query",
        fmt::format("The parameter {} is unknown. The known ones are: {}.", in_quotes(name), fmt::join(known, ", ")));
  }
  if (body == Body::fields || http::unwrapped(request.body).empty()) return std::nullopt;
  const Labels labels(nullptr);
  ChangeRequest asked(labels, {});
  asked.read_body(request.body, {});
  return asked.refusal();
}

ChangeRequest::ChangeRequest(const Labels& labels, const Configuration& members) : labels_(labels) {
  const Membership goal = members.goal.value_or(Membership{});
  for (const auto* group :
       {&members.voters, &members.outgoing_voters, &members.learners, &goal.voters, &goal.learners}) {
    for (const Peer& peer : *group) members_.push_back(peer.id);
  }
}

void ChangeRequest::read_body(std::string_view body, std::initializer_list<std::string_view> fields,
                              const http::json::ReadLimits& limits) {
  std::string problem;
  auto value = http::json::parse(body, problem, limits);
  if (!value) return refuse("bad_json", "The body is " + problem + ".");
  if (value->object() == nullptr) return refuse("bad_json", "The body is not a JSON object.");
  allow_only(*value, fields);
  body_ = *std::move(value);
}

void ChangeRequest::allow_only(const http::json::Value& object, std::initializer_list<std::string_view> fields) {
  if (object.object() == nullptr) return;
  for (const http::json::Member& member : *object.object()) {
    if (std::find(fields.begin(), fields.end(), member.name) != fields.end()) continue;
    const std::string known = fields.size() == 0
                                  ? "This request has no fields."
                                  : fmt::format("The known ones are: {}.", fmt::join(std::span(fields), ", "));
    return refuse("bad_json", fmt::format("The field {} is unknown. {}", in_quotes(member.name), known));
  }
}

bool ChangeRequest::has(std::string_view field) const {
  const http::json::Value* const value = body_.find(field);
  return value != nullptr && !value->is_null();
}

std::string ChangeRequest::text(std::string_view field, std::string_view word) {
  const http::json::Value* const value = body_.find(field);
  if (value == nullptr || value->is_null()) return {};
  if (value->string() != nullptr) return *value->string();
  refuse(word, fmt::format("The field {} is not a string.", field));
  return {};
}

std::uint64_t ChangeRequest::number(std::string_view field, std::string_view word) {
  const http::json::Value* const value = body_.find(field);
  if (value == nullptr || value->is_null()) return 0;
  if (!value->u64()) refuse(word, fmt::format("The field {} is not a whole number.", field));
  return value->u64().value_or(0);
}

std::vector<GroupId> ChangeRequest::groups(std::string_view list) {
  auto parsed = placement::parse_group_list(http::unwrapped(list));
  if (!parsed) refuse("bad_groups", fmt::format("The groups {}.", placement::kGroupListRule));
  return std::move(parsed).value_or(std::vector<GroupId>());
}

ChangeRequest::Node ChangeRequest::node(const std::string& name) {
  if (name.empty()) return {};
  // A member that never ran may have no name here, so the pages show it by its id.
  for (const NodeId member : members_) {
    if (labels_.text(member) == name) return {member, true};
  }
  const auto id = labels_.id(name, members_);
  if (!id) refuse("bad_id", fmt::format("The id {} is not a number from 1 on. {}", in_quotes(name), known_ids()));
  if (id && std::find(members_.begin(), members_.end(), *id) != members_.end()) return {*id, true};
  const std::string plain = in_lower_case(http::unwrapped(name));
  for (const NodeId member : members_) {
    if (plain != in_lower_case(labels_.text(member)) && plain != in_lower_case(labels_.protocol_name(member))) continue;
    refuse("bad_id", fmt::format("{} is no member, but {} is. Write the name exactly.", in_quotes(name),
                                 in_quotes(labels_.text(member))));
  }
  return {id.value_or(NodeId{}), false};
}

std::string ChangeRequest::known_ids() const {
  std::string list;
  for (const NodeId member : std::set<NodeId>(members_.begin(), members_.end())) list += ", " + labels_.text(member);
  return list.empty() ? "This node knows no members." : fmt::format("The known ids are: {}.", list.substr(2));
}

Peer ChangeRequest::new_node(const AdminOptions& options) {
  const std::string name = text("id", "bad_id");
  if (name.empty()) refuse("bad_id", "The id is missing or not a string.");
  std::string problem;
  const auto url = http::parse_typed_url(text("raftUrl", "bad_url"), "http", problem);
  if (!url) refuse("bad_url", fmt::format("The raftUrl {}. Use http://host:port.", problem));
  const Node added = node(name);
  problem = http::node_name_problem(name);
  if (http::printable(name) != name) problem = in_quotes(name) + " contains a control character";
  if (problem.empty() && http::unwrapped(name) != name) {
    problem = in_quotes(name) + " has white space or quotes around it";
  }
  if (!added.is_member && !problem.empty()) refuse("bad_id", fmt::format("The id {}.", problem));
  if (refusal_ || !url) return {};
  if (options.names && name != labels_.text(added.id)) options.names->add(added.id, name);
  // The address may contain the name. That must be the one from which the id is made, and not a display name.
  std::string address = options.address_of(options.names ? labels_.protocol_name(added.id) : name, url->text());
  if (address.empty() && options.port_offset != 0) {
    refuse("bad_url", fmt::format("The raftUrl must be that of the admin endpoints, whose port is the Raft port {:+}.",
                                  options.port_offset));
  }
  return {added.id, std::move(address)};
}

void ChangeRequest::refuse(std::string_view word, const std::string& sentence) {
  if (!refusal_) refusal_ = http::error_reply(400, word, sentence);
}

}  // namespace libraft::admin
