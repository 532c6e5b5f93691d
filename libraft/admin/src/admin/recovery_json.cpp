#include "admin/recovery_json.hpp"

#include "admin/replies.hpp"
#include "placement/group_list.hpp"

#include <libraft/http/json.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace libraft::admin {
namespace {

using http::json::Value;

/// A request keeps a thread of the server for this long.
constexpr std::uint64_t kPlanTimeoutMsMax = 3'600'000;

void write_recoveries(http::json::Writer& out, const RecoveryPlan& plan, const Labels& labels) {
  std::vector<std::pair<const GroupRecovery*, std::vector<GroupId>>> merged;  // in the order of their first groups
  std::map<std::pair<NodeId, std::string_view>, std::size_t> positions;
  for (const GroupRecovery& each : plan.groups) {
    std::size_t position = merged.size();
    if (each.group != GroupId{}) position = positions.try_emplace({each.survivor, each.reason}, position).first->second;
    if (position == merged.size()) merged.emplace_back(&each, std::vector<GroupId>());
    merged[position].second.push_back(each.group);
  }
  out.key("recoveries").begin_array();
  for (const auto& [first, groups] : merged) {
    out.begin_object();
    if (first->group == GroupId{}) {
      out.member("placement", true);
    } else {
      out.member("groups", placement::group_list_text(groups));
    }
    if (first->survivor != NodeId{}) out.member("survivor", labels.text(first->survivor));
    out.member("reason", sentence_of(first->reason)).end_object();
  }
  out.end_array();
}

const http::json::Array& array_in(const Value& object, std::string_view field, ChangeRequest& asked) {
  static const http::json::Array kEmpty;
  const Value* const value = object.find(field);
  if (value == nullptr || value->is_null()) return kEmpty;
  if (value->array() != nullptr) return *value->array();
  asked.refuse("bad_plan", fmt::format("The field {} is not an array.", field));
  return kEmpty;
}

NodeId host_named_by(const Value& name, ChangeRequest& asked) {
  if (name.string() != nullptr && !name.string()->empty()) return asked.node(*name.string()).id;
  asked.refuse("bad_id", "The id of a host must be a string, such as \"4\".");
  return {};
}

std::vector<NodeId> hosts_in(const Value& object, std::string_view field, ChangeRequest& asked) {
  std::vector<NodeId> hosts;
  for (const Value& name : array_in(object, field, asked)) hosts.push_back(host_named_by(name, asked));
  std::sort(hosts.begin(), hosts.end());
  hosts.erase(std::unique(hosts.begin(), hosts.end()), hosts.end());
  return hosts;
}

RecoveryOptions recovery_options_in(const Value& object, ChangeRequest& asked) {
  RecoveryOptions options{asked.groups(asked.text("groups", "bad_groups")), hosts_in(object, "alive", asked)};
  if (asked.has("timeoutMs")) {
    options.timeout = std::chrono::milliseconds(std::min(asked.number("timeoutMs", "bad_plan"), kPlanTimeoutMsMax));
  }
  return options;
}

void read_recovery(const Value& element, ChangeRequest& asked, std::vector<GroupRecovery>& into) {
  asked.allow_only(element, {"placement", "groups", "survivor", "reason"});
  const Value* const flag = element.find("placement");
  const bool is_placement = flag != nullptr && flag->boolean() != nullptr && *flag->boolean();
  const std::string* const list = element.find_string("groups");
  if (is_placement == (list != nullptr)) {
    return asked.refuse("bad_plan", "Each of the recoveries concerns either the placement or a list of groups.");
  }
  const std::vector<GroupId> groups = is_placement ? std::vector{GroupId{}} : asked.groups(*list);
  if (into.size() + groups.size() > placement::kGroupListMax) {
    return asked.refuse("bad_plan", "The plan has more than a million groups.");
  }
  const Value* const name = element.find("survivor");
  const NodeId survivor = name == nullptr || name->is_null() ? NodeId{} : host_named_by(*name, asked);
  for (const GroupId group : groups) into.push_back({group, survivor, {}});
}

}  // namespace

std::string plan_json(const RecoveryPlan& plan, const Labels& labels) {
  http::json::Writer out;
  const auto write_hosts = [&](const char* field, const std::vector<NodeId>& hosts) {
    out.key(field).begin_array();
    for (const NodeId host : hosts) out.string(labels.text(host));
    out.end_array();
  };
  out.begin_object().member("ok", true);
  write_hosts("answering", plan.answering);
  write_hosts("lost", plan.lost);
  write_recoveries(out, plan, labels);
  out.member("groups", placement::group_list_text(plan.options.groups));
  write_hosts("alive", plan.options.alive);
  const auto timeout = std::chrono::duration_cast<std::chrono::milliseconds>(plan.options.timeout);
  return out.member("timeoutMs", static_cast<std::uint64_t>(timeout.count())).end_object().take().value_or("{}");
}

RecoveryOptions read_recovery_options(std::string_view body, ChangeRequest& asked) {
  asked.read_body(body, {"groups", "alive", "timeoutMs"}, http::json::ReadLimits());
  return recovery_options_in(asked.body(), asked);
}

RecoveryPlan read_plan(std::string_view body, ChangeRequest& asked) {
  asked.read_body(body, {"ok", "answering", "lost", "recoveries", "groups", "alive", "timeoutMs"},
                  http::json::ReadLimits());
  for (const char* const field : {"answering", "lost", "recoveries", "groups"}) {
    if (asked.has(field)) continue;
    asked.refuse("bad_plan", fmt::format("The field {} is missing. Send the answer of plan-recovery.", field));
  }
  const Value& object = asked.body();
  RecoveryPlan plan{
      hosts_in(object, "answering", asked), hosts_in(object, "lost", asked), {}, recovery_options_in(object, asked)};
  for (const Value& element : array_in(object, "recoveries", asked)) {
    if (!asked.refusal()) read_recovery(element, asked, plan.groups);
  }
  std::sort(plan.groups.begin(), plan.groups.end(), [](const auto& a, const auto& b) { return a.group < b.group; });
  const auto is_same = [](const GroupRecovery& a, const GroupRecovery& b) { return a.group == b.group; };
  if (std::adjacent_find(plan.groups.begin(), plan.groups.end(), is_same) != plan.groups.end()) {
    asked.refuse("bad_plan", "The plan has a group twice.");
  }
  return plan;
}

}  // namespace libraft::admin
