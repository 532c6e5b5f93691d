#include "routing/replica_server.hpp"

#include "core/members.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace libraft::routing {
namespace {

/// The commands that leave together share syncs and packets.
constexpr int kLooksInLinger = 8;

struct Replies;

/// The completion of one call. Those of a batch share one allocation, which lives until all have ended.
struct Reply final : detail::CompletionOperation<std::error_code, Applied> {
  Reply(std::shared_ptr<Replies> of_batch, Served&& blank) : batch(std::move(of_batch)), served(std::move(blank)) {}
  void complete(std::error_code error, Applied result) override;
  void destroy() noexcept override { const std::shared_ptr<Replies> last = std::move(batch); }

  std::shared_ptr<Replies> batch;
  Served served;
};

struct Replies {
  std::shared_ptr<base::Mailbox<Served>> answers;
  std::vector<Reply> all;  ///< never grows beyond its capacity
};

void Reply::complete(std::error_code error, Applied result) {
  const std::shared_ptr<Replies> last = std::move(batch);
  served.answer.error = error;
  served.answer.result = std::move(result);
  last->answers->put(std::move(served));
}

host_rpc::Answer refusal_of(const host_rpc::Call& call, NodeId leader) {
  return {call.id, call.attempt, call.kind, false, false, leader, errc::no_leader, {}};
}

/// A replica that is being added or was removed may know a leader, but would keep a call waiting.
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

/// Returns false if `answer` is final, because the replica does not serve the call, or knows the result at once.
bool needs_node(const Status& status, const host_rpc::Call& call, host_rpc::Answer& answer) {
  if (call.kind == host_rpc::Call::Kind::feed) {
    // Any replica may deliver what it has applied, also one that has left. Only one that gets new entries may wait.
    const bool has_entry = status.state == NodeState::running && status.repair.empty() && call.since <= status.applied;
    if (has_entry || status.role == Role::leader || (status.leader && stays(status))) return true;
    answer.is_absent = status.is_removed;  // it will never have that entry
    return false;
  }
  if (call.kind != host_rpc::Call::Kind::locate) return call.accepts_stale_state() ? has_data(status) : stays(status);
  if (!has_data(status)) return false;
  // An old commit index may not prove that the session of a router is new.
  if (status.role != Role::leader || status.log_last != LogId{status.commit, status.term}) return true;
  answer.error = {};
  answer.result.index = status.commit;
  answer.cluster_version = status.versions.cluster;
  return false;
}

void begin_feed(node::Node& node, const host_rpc::Call& call, node::Completion<Applied> done, FeedReaders& readers) {
  auto encode = [from = call.since, pass_on = std::move(done)](std::error_code error,
                                                               const CommandBatch& batch) mutable {
    Applied result;
    if (batch.next > from) result.index = batch.next;
    result.reply = host_rpc::encode_feed(batch.commands);
    pass_on(error, std::move(result));
  };
  FeedOptions options;
  options.wait = call.wait;
  options.bytes_max = call.bytes_max;
  auto on_batch = detail::make_completion<std::error_code, CommandBatch>(std::move(encode));
  readers[call.id] = detail::Cancellable<CommandBatch>::wrap(on_batch);
  node.read_entries(call.since, options, std::move(on_batch));
}

void begin_call(node::Node& node, host_rpc::Call& call, Reply& reply, FeedReaders& readers) {
  using Kind = host_rpc::Call::Kind;
  node::Completion<Applied> done(&reply);
  if (is_command(call.kind)) return node.submit_call(std::move(call), std::move(done));
  if (call.kind == Kind::feed) return begin_feed(node, call, std::move(done), readers);
  ReadOptions options;
  options.timeout = call.timeout;
  if (call.kind == Kind::local_query) options.consistency = Consistency::local;
  options.max_age = call.max_age;
  if (call.kind != Kind::locate) return node.query(std::string(call.data.view()), options, std::move(done));
  auto on_read = [&node, &reply, pass_on = std::move(done)](std::error_code error, LogIndex index) mutable {
    if (!error) reply.served.answer.cluster_version = node.status().versions.cluster;
    pass_on(error, {index, {}, {}});
  };
  node.read_index(options, detail::make_completion<std::error_code, LogIndex>(std::move(on_read)));
}

}  // namespace

/// This router knows what it has sent to its own host, so only the calls of other hosts are listed for polls.
void ReplicaServer::take(IncomingCall&& incoming, TimePoint now) {
  const host_rpc::Call& call = incoming.call;
  if (call.group == kPlacementGroup) return;
  if (call.kind == node::Call::Kind::feed && call.timeout == Duration::zero()) {
    const auto earlier = readers_.extract(call.id);
    if (const auto reader = earlier ? earlier.mapped().lock() : nullptr) reader->cancel(errc::timeout);
    return;
  }
  if (incoming.caller.host != setup_.self)
    ++held_.try_emplace(call.id, Held{call.group, call.accepts_stale_state(), now}).first->second.copies;
  const bool may_linger = is_command(call.kind) && call.timeout >= setup_.patience;
  may_linger ? commands_.add(std::move(incoming), now) : serve({&incoming, 1});
}

void ReplicaServer::pass_commands_on(TimePoint now) {
  const bool have_lingered = commands_due_ != kNever;
  if (commands_.groups() == 0 || (have_lingered && now < commands_due_ && !commands_.is_full())) return;
  const Duration linger =
      trial_.is_paused() ? Duration::zero() : std::min(setup_.linger(commands_.groups()), setup_.patience / 4);
  while (commands_.groups() != 0 && (now - commands_.since() >= linger || commands_.is_full())) {
    std::vector<IncomingCall> calls = commands_.take();
    trial_.note(calls.size(), have_lingered);
    serve(calls);
    base::recycle(calls);
  }
  commands_due_ = commands_.groups() == 0 ? kNever : now + linger / kLooksInLinger + Duration(1);
}

void ReplicaServer::serve(std::span<IncomingCall> calls) {
  std::vector<std::pair<IncomingCall*, host_rpc::Answer>> known;
  const auto serve_on = [&](node::Node& node) {
    const NodeId leader = node.leader().value_or(NodeId{});
    std::optional<Status> status;  // costs too much for the calls that a leader takes in any state
    const auto replies = std::make_shared<Replies>(answers_);
    replies->all.reserve(calls.size());
    for (IncomingCall& each : calls) {
      host_rpc::Call& call = each.call;
      host_rpc::Answer answer = refusal_of(call, leader);
      bool is_taken = leader != NodeId{} || call.accepts_stale_state();
      if (is_taken && (leader != setup_.self || call.kind == node::Call::Kind::locate || call.accepts_stale_state())) {
        if (!status) status = node.status();
        is_taken = needs_node(*status, call, answer);
      }
      if (is_taken) {
        begin_call(node, call, replies->all.emplace_back(replies, Served{each.caller, std::move(answer)}), readers_);
      } else {
        known.emplace_back(&each, std::move(answer));
      }
    }
  };
  if (!replicas_.visit(calls.front().call.group, std::ref(serve_on))) {
    for (IncomingCall& each : calls) known.emplace_back(&each, refusal_of(each.call, {})).second.is_absent = true;
  }
  for (auto& [incoming, answer] : known) {
    if (answer.error && incoming->call.may_relay) {
      relay(std::move(*incoming));
    } else {
      answers_->put({incoming->caller, std::move(answer)});
    }
  }
}

void ReplicaServer::relay(IncomingCall&& incoming) {
  Served blank{incoming.caller, refusal_of(incoming.call, {})};
  blank.answer.is_relayed = true;
  blank.answer.cluster_version = kOldestClusterVersion;  // a `locate` fails below the floor
  auto done = [answers = answers_, served = std::move(blank)](std::error_code error, Applied result) mutable {
    served.answer.error = error;
    served.answer.result = std::move(result);
    answers->put(std::move(served));
  };
  relay_(incoming.caller.host, std::move(incoming.call),
         detail::make_completion<std::error_code, Applied>(std::move(done)));
}

void ReplicaServer::take_answers(std::vector<Served>& into) {
  answers_->take(into);
  for (const Served& served : into) {
    if (served.answer.kind == node::Call::Kind::feed) readers_.erase(served.answer.id);
    if (served.caller.host == setup_.self) continue;
    const auto held = held_.find(served.answer.id);
    if (held != held_.end() && --held->second.copies == 0) held_.erase(held);
  }
}

// Polls.

host_rpc::PollResult ReplicaServer::result_of(const host_rpc::Poll& poll, TimePoint now) {
  host_rpc::PollResult result{poll.router, poll.time, {}, {}};
  std::unordered_map<GroupId, Prospect> prospects;
  for (const std::uint64_t id : poll.calls) {
    const auto found = held_.find(id);
    if (found == held_.end()) {
      result.lost.push_back(id);
      continue;
    }
    const Held& held = found->second;
    const auto [prospect, is_new] = prospects.try_emplace(held.group);
    if (is_new) prospect->second = prospect_of(held.group);
    if (is_promising(prospect->second, held.accepts_stale_state, now - held.taken_at)) result.waiting.push_back(id);
  }
  return result;
}

bool ReplicaServer::keeps(const host_rpc::Call& call, Duration waited) {
  return is_promising(prospect_of(call.group), call.accepts_stale_state(), waited);
}

ReplicaServer::Prospect ReplicaServer::prospect_of(GroupId group) {
  Prospect prospect;
  replicas_.visit(group, [&prospect](node::Node& node) {
    const Status status = node.status();
    if (status.impairment == Impairment::none && has_data(status))
      prospect = {true, status.leader.has_value(), status.role == Role::leader};
  });
  return prospect;
}

bool ReplicaServer::is_promising(Prospect prospect, bool accepts_stale_state, Duration waited) const {
  if (accepts_stale_state) return prospect.has_data;
  return prospect.leads || (prospect.has_leader && waited < setup_.election_timeout());
}

}  // namespace libraft::routing
