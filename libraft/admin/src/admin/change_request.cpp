#include "admin/change_request.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::admin {

using readable::in_lower_case;
using readable::in_quotes;

ChangeRequest::ChangeRequest(const Labels& labels, const Configuration& members) : labels_(labels) {
  const Membership goal = members.goal.value_or(Membership{});
  for (const auto* group :
       {&members.voters, &members.outgoing_voters, &members.learners, &goal.voters, &goal.learners}) {
    for (const Peer& peer : *group) members_.push_back(peer.id);
  }
}

void ChangeRequest::read_body(std::string_view body, std::initializer_list<std::string_view> fields) {
  std::string problem;
  auto value = readable::json::parse_members(body, fields, problem);
  if (!value) return refuse("bad_json", "The body is " + problem + ".");
  if (value->object() == nullptr) return refuse("bad_json", "The body is not a JSON object.");
  for (const readable::json::Member& member : *value->object()) {
    const auto is_meant = [&](std::string_view field) { return in_lower_case(field) == in_lower_case(member.name); };
    const std::string_view field = *std::find_if(fields.begin(), fields.end(), is_meant);
    if (field != member.name) refuse("bad_json", fmt::format("Write the field {} as {}.", member.name, field));
  }
  body_ = *std::move(value);
}

std::string ChangeRequest::text(std::string_view field, std::string_view word) {
  const readable::json::Value* const value = body_.find(field);
  if (value == nullptr || value->is_null()) return {};
  if (value->string() != nullptr) return *value->string();
  refuse(word, fmt::format("The field {} is not a string.", field));
  return {};
}

ChangeRequest::Node ChangeRequest::node(const std::string& name) {
  if (name.empty()) return {};
  // A member that never ran may have no name here, so the pages show it by its id.
  for (const NodeId member : members_) {
    if (labels_.text(member) == name) return {member, true};
  }
  const auto id = labels_.id(name, members_);
  if (!id) refuse("bad_id", "The id must be a number in quotes, such as \"4\".");
  if (id && std::find(members_.begin(), members_.end(), *id) != members_.end()) return {*id, true};
  const std::string plain = in_lower_case(readable::unwrapped(name));
  for (const NodeId member : members_) {
    if (plain != in_lower_case(labels_.text(member)) && plain != in_lower_case(labels_.protocol_name(member))) continue;
    refuse("bad_id", fmt::format("{} is no member, but {} is. Write the name exactly.", in_quotes(name),
                                 in_quotes(labels_.text(member))));
  }
  return {id.value_or(NodeId{}), false};
}

void ChangeRequest::refuse(std::string_view word, const std::string& sentence) {
  if (!refusal_) refusal_ = readable::error_reply(400, word, sentence);
}

}  // namespace libraft::admin
