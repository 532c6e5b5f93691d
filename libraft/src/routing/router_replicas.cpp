// How a router serves the calls of all hosts on the replicas of its own.
#include "routing/router.hpp"

#include "routing/serve.hpp"

#include <algorithm>
#include <utility>

namespace libraft::routing {
namespace {

/// The commands that leave together share syncs and packets.
constexpr int kLooksInLinger = 8;

}  // namespace

void Router::on_call(IncomingCall&& incoming) {
  const host_rpc::Call& call = incoming.call;
  if (call.group == kPlacementGroup) return;
  const bool may_linger = is_command(call.kind) && call.timeout >= setup_.patience;
  ++held_.try_emplace(call.id, Held{call.group, call.accepts_stale_state(), now_}).first->second.copies;
  may_linger ? commands_.add(std::move(incoming), now_) : serve_all({&incoming, 1});
}

void Router::pass_commands_on() {
  if (commands_due_ != kNever && now_ < commands_due_ && !commands_.is_full()) return;
  const bool have_lingered = commands_due_ != kNever;
  const Duration linger =
      trial_.is_paused() ? Duration::zero() : std::min(setup_.linger(commands_.groups()), setup_.patience / 4);
  while (commands_.groups() != 0 && (now_ - commands_.since() >= linger || commands_.is_full())) {
    std::vector<IncomingCall> calls = commands_.take();
    trial_.note(calls.size(), have_lingered);
    serve_all(calls);
    base::recycle(calls);
  }
  commands_due_ = commands_.groups() == 0 ? kNever : now_ + linger / kLooksInLinger + Duration(1);
}

void Router::serve_all(std::span<IncomingCall> calls) {
  if (is_closed_) return;
  std::vector<std::pair<const IncomingCall*, host_rpc::Answer>> known;
  const auto serve_on = [&](node::Node& node) {
    const NodeId leader = node.leader().value_or(NodeId{});
    for (IncomingCall& each : calls) {
      if (auto answer = serve(node, setup_.self, leader, each, served_)) known.emplace_back(&each, *std::move(answer));
    }
  };
  if (!replicas_.visit(calls.front().call.group, std::ref(serve_on))) {
    for (const IncomingCall& each : calls)
      known.push_back({&each, {each.call.id, each.call.attempt, each.call.kind, true, false, {}, errc::no_leader, {}}});
  }
  for (auto& [incoming, answer] : known) {
    if (answer.error && incoming->call.may_relay) {
      relay(incoming->caller, incoming->call);
    } else {
      served_->put({incoming->caller, std::move(answer)});
    }
  }
}

void Router::relay(const Caller& caller, const host_rpc::Call& call) {
  auto done = [postbox = served_, caller,
               answer = host_rpc::Answer{call.id, call.attempt, call.kind, false, true, {}, {}, {}}](
                  std::error_code error, Applied result) mutable {
    answer.error = error;
    answer.result = std::move(result);
    postbox->put(Served{caller, std::move(answer)});
  };
  admit({call, node::deadline_after(now_, call.timeout),
         detail::make_completion<std::error_code, Applied>(std::move(done)), 0, caller.host});
}

void Router::on_served() {
  served_->take(answers_);
  now_ = runtime_.now();
  for (auto& [caller, answer] : answers_) {
    if (const auto held = held_.find(answer.id); held != held_.end() && --held->second.copies == 0) held_.erase(held);
    caller.host == setup_.self ? on_answer(setup_.self, answer) : outbox_.add(caller, std::move(answer));
  }
  answers_.clear();
  end_turn();
}

host_rpc::PollResult Router::result_of(const host_rpc::Poll& poll) {
  host_rpc::PollResult result{poll.router, poll.time, {}, {}};
  std::unordered_map<GroupId, Prospect> prospects;
  for (const std::uint64_t id : poll.calls) {
    const auto held = held_.find(id);
    if (held == held_.end()) {
      result.lost.push_back(id);
      continue;
    }
    const auto [place, is_new] = prospects.try_emplace(held->second.group);
    Prospect& prospect = place->second;
    if (is_new) replicas_.visit(held->second.group, [&prospect](node::Node& node) { prospect = prospect_of(node); });
    const bool is_recent = now_ - held->second.taken_at < kPatiencesInElection * setup_.patience;
    const bool has_all = prospect.has_all || (prospect.has_leader && is_recent);
    if (held->second.accepts_stale_state ? prospect.has_stale_reads : has_all) result.waiting.push_back(id);
  }
  return result;
}

}  // namespace libraft::routing
