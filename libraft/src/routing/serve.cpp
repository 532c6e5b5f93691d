#include "routing/serve.hpp"

#include "core/members.hpp"

#include <string>
#include <utility>

namespace libraft::routing {
namespace {

using Kind = host_rpc::Call::Kind;

/// A replica that is being added or was removed may know a leader, but would keep a request waiting.
bool has_data(const Status& status) {
  return status.state == NodeState::running && status.repair.empty() && !status.is_removed &&
         status.log_last != LogId{} && core::is_member(status.configuration, status.identity.node);
}

/// A voter that leaves may never get the entry that removes it. It would then wait for a leader that ignores it.
bool stays(const Status& status) {
  const Configuration& members = status.configuration;
  const auto lists_it = [self = status.identity.node](const auto& some) {
    return core::find(some.voters, self) != nullptr || core::find(some.learners, self) != nullptr;
  };
  return has_data(status) && lists_it(members) && (!members.goal || lists_it(*members.goal));
}

/// Any replica may deliver what it has applied, also one that has left. Only one that gets new entries may wait.
bool serves_feed(const Status& status, LogIndex from) {
  const bool has_entry = status.state == NodeState::running && status.repair.empty() && from <= status.applied;
  return has_entry || status.role == Role::leader || (status.leader && stays(status));
}

void begin_feed(node::Node& node, const host_rpc::Call& call, node::Completion<Applied> done) {
  FeedOptions options;
  options.wait = call.wait;
  options.bytes_max = call.bytes_max;
  auto encode = [from = call.since, pass_on = std::move(done)](std::error_code error,
                                                               const CommandBatch& batch) mutable {
    Applied result;
    if (batch.next > from) result.index = batch.next;
    result.reply = host_rpc::encode_feed(batch.commands);
    pass_on(error, std::move(result));
  };
  node.read_entries(call.since, options, detail::make_completion<std::error_code, CommandBatch>(std::move(encode)));
}

/// An old commit index may not prove that the session of a router is new.
bool needs_read_index(const Status& status) {
  return status.role != Role::leader || status.log_last != LogId{status.commit, status.term};
}

void begin_locate(node::Node& node, const host_rpc::Call& call, node::Completion<Applied> done) {
  ReadOptions options;
  options.timeout = call.timeout;
  auto on_read = [&node, pass_on = std::move(done)](std::error_code error, LogIndex index) mutable {
    pass_on(error, {index, {error ? 0 : node.status().versions.cluster}, {}});
  };
  node.read_index(options, detail::make_completion<std::error_code, LogIndex>(std::move(on_read)));
}

void begin(node::Node& node, host_rpc::Call& call, node::Completion<Applied> done) {
  if (call.kind == Kind::locate) return begin_locate(node, call, std::move(done));
  if (call.kind == Kind::feed) return begin_feed(node, call, std::move(done));
  if (is_command(call.kind)) {
    const bool releases = call.kind == Kind::release;
    protocol::Submission submission{std::move(call.data),      {},      0, {}, {}, false, call.window,
                                    call.kind == Kind::routed, releases};
    if (!releases) {
      submission.client = std::move(call.client);
      submission.sequence = call.sequence;
      submission.since = call.since;
    }
    return node.submit_call(std::move(submission), call.timeout, std::move(done));
  }
  ReadOptions options;
  options.timeout = call.timeout;
  if (call.kind == Kind::local_query) options.consistency = Consistency::local;
  options.max_age = call.max_age;
  node.query(std::string(call.data.view()), options, std::move(done));
}

}  // namespace

/// A follower may lag far behind, unless it is asked for its own state.
Prospect prospect_of(const node::Node& node) {
  const Status status = node.status();
  if (status.impairment != Impairment::none || !has_data(status)) return {};
  return {status.role == Role::leader, true, status.leader.has_value()};
}

std::optional<host_rpc::Answer> serve(node::Node& node, NodeId self, NodeId leader, IncomingCall& incoming,
                                      const std::shared_ptr<Postbox<Served>>& answers) {
  host_rpc::Call& call = incoming.call;
  host_rpc::Answer answer{call.id, call.attempt, call.kind, false, false, leader, errc::no_leader, {}};
  if (leader == NodeId{} && !call.accepts_stale_state()) return answer;
  if (call.kind == Kind::feed) {
    const Status status = node.status();
    const bool serves = serves_feed(status, call.since);
    answer.is_absent = !serves && status.is_removed;  // it will never have that entry
    if (!serves) return answer;
  } else if (call.kind == Kind::locate || call.accepts_stale_state()) {
    const Status status = node.status();
    if (!has_data(status)) return answer;
    if (call.kind == Kind::locate && !needs_read_index(status)) {
      answer.error = {};
      answer.result = {status.commit, {status.versions.cluster}, {}};
      return answer;
    }
  } else if (leader != self && !stays(node.status())) {
    return answer;
  }
  auto done = [answers, caller = incoming.caller, id = call.id, leader, attempt = call.attempt, kind = call.kind](
                  std::error_code error, Applied result) {
    answers->put({caller, {id, attempt, kind, false, false, leader, error, std::move(result)}});
  };
  begin(node, call, detail::make_completion<std::error_code, Applied>(std::move(done)));
  return std::nullopt;
}

}  // namespace libraft::routing
