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
  const NodeId self = status.identity.node;
  return has_data(status) &&
         (core::find(members.voters, self) != nullptr || core::find(members.learners, self) != nullptr);
}

void begin(node::Node& node, const host_rpc::Call& call, node::Completion<Applied> done) {
  if (call.kind == Kind::submit) {
    SubmitOptions options;
    options.timeout = call.timeout;
    options.client = call.client;
    options.sequence = call.sequence;
    options.since = call.since;
    return node.submit(call.data, std::move(options), std::move(done));
  }
  ReadOptions options;
  options.timeout = call.timeout;
  if (call.kind == Kind::local_query) options.consistency = Consistency::local;
  options.max_age = call.max_age;
  node.query(std::string(call.data.view()), options, std::move(done));
}

}  // namespace

std::optional<host_rpc::Answer> serve(Replicas& replicas, NodeId self, const host_rpc::Call& call,
                                      std::function<void(host_rpc::Answer&&)> on_answer) {
  struct Work {
    const host_rpc::Call& call;
    std::function<void(host_rpc::Answer&&)>& on_answer;
    NodeId self;
    std::optional<host_rpc::Answer> answer;
  } work{call, on_answer, self,
         host_rpc::Answer{call.id, call.attempt, call.kind, false, false, {}, errc::no_leader, {}}};
  // One capture keeps the function from allocating.
  const bool is_here = replicas.visit(call.group, [&work](node::Node& node) {
    host_rpc::Answer& answer = *work.answer;
    answer.leader = node.leader().value_or(NodeId{});
    if (answer.leader == NodeId{} && !work.call.accepts_stale_state()) return;
    if (answer.kind == Kind::locate || work.call.accepts_stale_state()) {
      const Status status = node.status();
      if (!has_data(status)) return;
      answer.result.index = status.commit;
    } else if (answer.leader != work.self && !stays(node.status())) {
      return;
    }
    answer.error = {};
    if (answer.kind == Kind::locate) return;
    auto done = [answer, pass_on = std::move(work.on_answer)](std::error_code error, Applied result) mutable {
      answer.error = error;
      answer.result = std::move(result);
      pass_on(std::move(answer));
    };
    begin(node, work.call, detail::make_completion<std::error_code, Applied>(std::move(done)));
    work.answer.reset();
  });
  if (!is_here) work.answer->is_absent = true;
  return std::move(work.answer);
}

}  // namespace libraft::routing
