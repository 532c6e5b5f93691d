#include "admin/placement_pages.hpp"

#include "admin/audit.hpp"
#include "admin/progress.hpp"
#include "admin/recovery_json.hpp"
#include "admin/replies.hpp"
#include "base/to_size.hpp"
#include "placement/group_list.hpp"
#include "platform/paths.hpp"

#include <libraft/error.hpp>
#include <libraft/http/typed_input.hpp>
#include <libraft/storage/open_backup.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <filesystem>
#include <map>
#include <utility>
#include <vector>

namespace libraft::admin {
namespace {

using http::error_reply;
using http::HttpReply;
using http::HttpRequest;

/// A restore and a recovery run only during their call, and each call begins with work of its own.
constexpr std::chrono::minutes kRestoreTimeout{10};
constexpr std::chrono::minutes kRecoveryTimeout{1};
constexpr std::uint64_t kWaitMaxMs = 24 * 3600 * 1000;

std::vector<GroupId> groups_in(ChangeRequest& asked) {
  return asked.groups(asked.text("groups", "bad_groups"));
}

std::vector<GroupId> some_groups_in(ChangeRequest& asked) {
  std::vector<GroupId> groups = groups_in(asked);
  if (groups.empty()) asked.refuse("bad_groups", "Name the groups, as in \"groups\": \"1-64,70\".");
  return groups;
}

NodeId host_in(PlacementPages::Call& call, std::string_view field) {
  const std::string name = call.asked.text(field, "bad_id");
  if (name.empty()) call.asked.refuse("bad_id", fmt::format("The field {} is missing.", field));
  const ChangeRequest::Node host = call.asked.node(name);
  call.names_unknown_host = call.names_unknown_host || !host.is_member;  // the placement may know it by now
  return host.id;
}

}  // namespace

const std::array<PlacementPages::Change, 18> PlacementPages::changes{{
    {"/raft/placement/create-groups", &PlacementPages::create},
    {"/raft/placement/delete-groups", &PlacementPages::erase},
    {"/raft/placement/move", &PlacementPages::move},
    {"/raft/placement/add-host", &PlacementPages::add_host},
    {"/raft/placement/remove-host", &PlacementPages::remove_host},
    {"/raft/placement/rebalance", &PlacementPages::rebalance},
    {"/raft/placement/set-replicas", &PlacementPages::set_replicas},
    {"/raft/placement/cancel-moves", &PlacementPages::cancel},
    {"/raft/placement/begin-maintenance", &PlacementPages::begin_maintenance},
    {"/raft/placement/end-maintenance", &PlacementPages::end_maintenance},
    {"/raft/placement/restore", &PlacementPages::restore},
    {"/raft/placement/plan-restore", &PlacementPages::plan_restore},
    {"/raft/placement/plan-remove-host", &PlacementPages::plan_removal},
    {"/raft/placement/plan-rebalance", &PlacementPages::plan_rebalance},
    {"/raft/placement/recover", &PlacementPages::recover},
    {"/raft/placement/plan-recovery", &PlacementPages::plan_recovery},
    {"/raft/placement/apply-recovery", &PlacementPages::apply_recovery},
    {"/raft/placement/give-way", &PlacementPages::give_way},
}};

HttpReply PlacementPages::answer(const HttpRequest& request) const {
  if (request.path == kStatusPath) {
    return request.method == "GET" ? http::json_reply(200, status_json()) : no_page_reply(true);
  }
  const auto is_asked = [&request](const Change& change) { return change.path == request.path; };
  // NOLINTNEXTLINE(readability-qualified-auto): the iterator is a pointer only in some standard libraries
  const auto change = std::find_if(changes.begin(), changes.end(), is_asked);
  if (change == changes.end() || request.method != "POST") return no_page_reply(change != changes.end());
  const AuditedAction action(options_.audit_logger, request);
  HttpReply reply = may_change(options_, request) ? carry_out(*change, request) : refusal_of_change(options_, request);
  action.end(reply);
  return reply;
}

std::string PlacementPages::status_json() const {
  const PlacementStatus status = placement_.status();
  std::vector<GroupId> running;
  std::vector<GroupId> waiting;
  std::vector<GroupId> moving;
  std::map<NodeId, std::size_t> replicas;
  std::map<std::size_t, std::vector<GroupId>> by_voters;
  for (const PlacedGroup& group : status.groups) {
    (group.is_running ? running : waiting).push_back(group.id);
    if (!group.target.empty()) moving.push_back(group.id);
    by_voters[group.voters.size()].push_back(group.id);
    for (const NodeId host : group.voters) ++replicas[host];
    for (const NodeId host : group.learners) ++replicas[host];
  }
  http::json::Writer out;
  out.begin_object().key("hosts").begin_array();
  for (const PlacedHost& host : status.hosts) {
    out.begin_object().member("id", labels_.text(host.id)).bytes("raftUrl", options_.url_of({host.id, host.address}));
    out.bytes("zone", host.zone).member("replicas", replicas[host.id]).member("joined", host.has_joined);
    out.member("draining", host.is_draining).member("maintenance", host.is_in_maintenance);
    out.member("dead", host.is_dead).bytes("problem", host.problem).end_object();
  }
  out.end_array().member("running", placement::group_list_text(running));
  out.member("waiting", placement::group_list_text(waiting)).member("moving", placement::group_list_text(moving));
  out.member("lastLogIndex", status.log_last.index.value).member("lastLogTerm", status.log_last.term.value);
  out.member("upgraded", !status.hosts.empty()).key("voters").begin_array();
  for (const auto& [count, groups] : by_voters)
    out.begin_object().member("count", count).member("groups", placement::group_list_text(groups)).end_object();
  out.end_array();
  std::vector<Work> work;
  add_work(work, status, labels_);
  write_work(out, work, labels_);
  return out.member("rebalancing", status.is_rebalancing).end_object().take().value_or("{}");
}

HttpReply PlacementPages::carry_out(const Change& change, const HttpRequest& request) const {
  if (auto refused = refusal_of_unknown(request, "waitMs, begun", Body::fields)) return *std::move(refused);
  const std::string begun = request.parameter("begun", "false");
  if (begun != "true" && begun != "false") return error_reply(400, "bad_query", "`begun` must be true or false.");
  Configuration hosts;
  hosts.voters = host_.members();
  for (const PlacedHost& host : placement_.status().hosts) hosts.voters.push_back({host.id, host.address});
  const std::optional<std::uint64_t> wait_ms = whole_number(request.parameter("waitMs", std::to_string(kWaitMaxMs)));
  if (!wait_ms) return error_reply(400, "bad_query", "The parameter waitMs must be a whole number.");
  const std::chrono::milliseconds wait(static_cast<std::int64_t>(std::min(*wait_ms, kWaitMaxMs)));
  Call call{{labels_, hosts}, {.timeout = std::min(options_.timeout, wait)}};
  call.options.only_waits = begun == "true";
  const std::error_code error = (this->*change.run)(request.body.empty() ? "{}" : request.body, call);
  if (call.asked.refusal()) return *call.asked.refusal();
  if (call.reply) return *std::move(call.reply);
  if (!error) return http::json_reply(200, R"({"ok":true})");
  const std::string message = sentence_of(call.reason.empty() ? error.message() : call.reason);
  if (error == errc::timeout) {
    http::json::Writer out;
    out.begin_object().member("ok", true).member("waiting", message);
    if (call.has_begun) out.member("begun", true);
    out.end_object();
    return http::json_reply(202, out.take().value_or("{}"));
  }
  if (error == errc::stopped || error == errc::interrupted) return error_reply(503, "unavailable", message);
  if (error == errc::no_majority) return error_reply(503, "no_majority", message);
  if (error == errc::cancelled) return error_reply(409, "cancelled", message);
  return error_reply(409, "impossible", call.names_unknown_host ? message + ' ' + call.asked.known_ids() : message);
}

std::error_code PlacementPages::create(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"groups", "replicas"});
  std::vector<GroupId> groups = some_groups_in(call.asked);
  call.options.replicas = base::to_size(call.asked.number("replicas", "bad_replicas"));
  if (call.asked.refusal()) return {};
  return placement_.create_groups(std::move(groups), call.options, &call.reason);
}

std::error_code PlacementPages::erase(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"groups"});
  std::vector<GroupId> groups = some_groups_in(call.asked);
  if (call.asked.refusal()) return {};
  return placement_.delete_groups(std::move(groups), call.options, &call.reason);
}

std::error_code PlacementPages::move(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"groups", "from", "to"});
  const std::vector<GroupId> groups = some_groups_in(call.asked);
  if (groups.size() > 1) call.asked.refuse("bad_groups", "A move concerns one group.");
  const NodeId from = host_in(call, "from");
  const NodeId to = host_in(call, "to");
  if (call.asked.refusal()) return {};
  const std::error_code error = placement_.move_replica({groups.front(), from, to}, call.options, &call.reason);
  for (const PlacedGroup& each : placement_.status().groups) {
    const auto gets = [&each](NodeId host) { return std::binary_search(each.target.begin(), each.target.end(), host); };
    if (each.id == groups.front()) call.has_begun = gets(to) && !gets(from);
  }
  return error;
}

std::error_code PlacementPages::add_host(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"id", "raftUrl"});
  const Peer peer = call.asked.new_node(options_);
  if (call.asked.refusal()) return {};
  return placement_.add_host(peer, call.options, &call.reason);
}

std::error_code PlacementPages::remove_host(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"id"});
  const NodeId host = host_in(call, "id");
  if (call.asked.refusal()) return {};
  const std::error_code error = placement_.remove_host(host, call.options, &call.reason);
  for (const PlacedHost& each : placement_.status().hosts) {
    if (each.id == host) call.has_begun = each.is_draining;
  }
  return error;
}

std::error_code PlacementPages::rebalance(std::string_view body, Call& call) const {
  call.asked.read_body(body, {});
  if (call.asked.refusal()) return {};
  const std::error_code error = placement_.rebalance(call.options, &call.reason);
  call.has_begun = placement_.status().is_rebalancing;
  return error;
}

std::error_code PlacementPages::set_replicas(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"groups", "replicas"});
  std::vector<GroupId> groups = some_groups_in(call.asked);
  const std::size_t replicas = base::to_size(call.asked.number("replicas", "bad_replicas"));
  if (replicas == 0) call.asked.refuse("bad_replicas", "The field replicas must be at least 1.");
  if (call.asked.refusal()) return {};
  const std::error_code error = placement_.set_replicas(groups, replicas, call.options, &call.reason);
  const std::vector<PlacedGroup> all = placement_.status().groups;
  const auto is_set = [&](const PlacedGroup& each) {
    return each.replicas == replicas && std::binary_search(groups.begin(), groups.end(), each.id);
  };
  call.has_begun = std::count_if(all.begin(), all.end(), is_set) == std::ssize(groups);
  return error;
}

std::error_code PlacementPages::cancel(std::string_view body, Call& call) const {
  call.asked.read_body(body, {});
  if (call.asked.refusal()) return {};
  return placement_.cancel_moves(call.options, &call.reason);
}

std::error_code PlacementPages::begin_maintenance(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"id"});
  const NodeId host = host_in(call, "id");
  if (call.asked.refusal()) return {};
  return placement_.begin_maintenance(host, call.options, &call.reason);
}

std::error_code PlacementPages::end_maintenance(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"id"});
  const NodeId host = host_in(call, "id");
  if (call.asked.refusal()) return {};
  return placement_.end_maintenance(host, call.options, &call.reason);
}

Result<std::unique_ptr<File>> PlacementPages::backup_in(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"file", "replicas", "groups", "replace"});
  if (call.asked.has("replace")) {
    const bool* const replaces = call.asked.body().find("replace")->boolean();
    if (replaces == nullptr) call.asked.refuse("bad_json", "The field replace must be true or false.");
    call.options.replaces_groups = replaces != nullptr && *replaces;
  }
  if (call.asked.has("groups")) call.options.groups = some_groups_in(call.asked);  // an empty list must not mean all
  const std::string path = call.asked.text("file", "bad_file");
  call.options.replicas = base::to_size(call.asked.number("replicas", "bad_replicas"));
  std::error_code ignored;  // the opening of a pipe would block
  const std::filesystem::path place = platform::path_of(path);
  if (!place.is_absolute() || path.find('\0') != std::string::npos ||
      !std::filesystem::is_regular_file(place, ignored)) {
    call.asked.refuse("bad_file", fmt::format("{} is not the absolute path of a regular file on host {}.",
                                              http::in_quotes(path), labels_.text(host_.id())));
  }
  if (call.asked.refusal()) return std::unique_ptr<File>();
  call.options.timeout = std::max<Duration>(call.options.timeout, kRestoreTimeout);
  auto file = open_backup(path);
  if (!file) {
    call.reason = fmt::format("host {} cannot open {}: {}. The user that runs the host must be able to read it",
                              labels_.text(host_.id()), http::in_quotes(path), file.error().message());
  }
  return file;
}

std::error_code PlacementPages::restore(std::string_view body, Call& call) const {
  const auto file = backup_in(body, call);
  return file && *file ? placement_.restore(**file, call.options, &call.reason) : file.error();
}

std::error_code PlacementPages::plan_restore(std::string_view body, Call& call) const {
  const auto file = backup_in(body, call);
  if (!file || !*file) return file.error();
  const Result<RestorePlan> plan = placement_.plan_restore(**file, call.options, &call.reason);
  if (!plan) return plan.error();
  http::json::Writer out;
  out.begin_object().member("ok", true).member("dryRun", true).member("size", plan->bytes);
  out.member("groups", placement::group_list_text(plan->groups));
  out.member("replaced", placement::group_list_text(plan->replaced));
  call.reply = http::json_reply(200, out.end_object().take().value_or("{}"));
  return {};
}

std::error_code PlacementPages::plan_removal(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"id"});
  const NodeId host = host_in(call, "id");
  if (call.asked.refusal()) return {};
  return show_moves(placement_.plan_remove_host(host, call.options, &call.reason), call);
}

std::error_code PlacementPages::plan_rebalance(std::string_view body, Call& call) const {
  call.asked.read_body(body, {});
  if (call.asked.refusal()) return {};
  return show_moves(placement_.plan_rebalance(call.options, &call.reason), call);
}

std::error_code PlacementPages::show_moves(const Result<std::vector<ReplicaMove>>& moves, Call& call) const {
  if (!moves) return moves.error();
  std::map<std::pair<NodeId, NodeId>, std::vector<GroupId>> by_hosts;
  for (const ReplicaMove& each : *moves) by_hosts[{each.from, each.to}].push_back(each.group);
  http::json::Writer out;
  out.begin_object().member("ok", true).member("dryRun", true).key("moves").begin_array();
  for (auto& [hosts, groups] : by_hosts) {
    std::ranges::sort(groups);
    out.begin_object();
    if (hosts.first != NodeId{}) out.member("from", labels_.text(hosts.first));
    if (hosts.second != NodeId{}) out.member("to", labels_.text(hosts.second));
    out.member("count", groups.size()).member("groups", placement::group_list_text(groups)).end_object();
  }
  call.reply = http::json_reply(200, out.end_array().end_object().take().value_or("{}"));
  return {};
}

std::error_code PlacementPages::recover(std::string_view body, Call& call) const {
  call.asked.read_body(body, {"groups"});
  std::vector<GroupId> groups = groups_in(call.asked);
  if (call.asked.refusal()) return {};
  call.options.timeout = std::max<Duration>(call.options.timeout, kRecoveryTimeout);
  return placement_.recover_groups(std::move(groups), call.options, &call.reason);
}

std::error_code PlacementPages::plan_recovery(std::string_view body, Call& call) const {
  RecoveryOptions options = read_recovery_options(body, call.asked);
  if (call.asked.refusal()) return {};
  const auto plan = placement_.plan_recovery(std::move(options), &call.reason);
  if (plan) call.reply = http::json_reply(200, plan_json(*plan, labels_));
  return plan.error();
}

std::error_code PlacementPages::apply_recovery(std::string_view body, Call& call) const {
  const RecoveryPlan plan = read_plan(body, call.asked);
  if (call.asked.refusal()) return {};
  call.options.timeout = std::max<Duration>(call.options.timeout, kRecoveryTimeout + plan.options.timeout);
  const auto done = placement_.recover(plan, call.options, &call.reason);
  if (done) call.reply = http::json_reply(200, plan_json(*done, labels_));
  if (done.error() == errc::cancelled) {
    call.reply = error_reply(409, "plan_outdated", "The plan is out of date. " + sentence_of(call.reason));
  }
  return done.error();
}

std::error_code PlacementPages::give_way(std::string_view body, Call& call) const {
  constexpr std::size_t kIdDigits = 16;
  call.asked.read_body(body, {"placement"});
  const std::string typed = call.asked.text("placement", "bad_placement");
  const std::string_view id = http::unwrapped(typed);
  Incarnation other;
  // A part of an id would set the data aside for a cluster that does not exist.
  if (id.size() != kIdDigits ||
      std::from_chars(id.data(), id.data() + id.size(), other.value, 16).ptr != id.data() + id.size())
    call.asked.refuse("bad_placement", "The field placement must have the 16 hexadecimal digits of the other cluster.");
  if (call.asked.refusal()) return {};
  return placement_.give_way(other, call.options, &call.reason);
}

}  // namespace libraft::admin
