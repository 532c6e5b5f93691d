#include "routing/attempts.hpp"

#include "base/memory/spares.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace libraft::routing {
namespace {

/// The patience doubles with each pass over the hosts, so that an overloaded group gets few copies.
constexpr std::uint32_t kPatienceDoublingsMax = 3;
/// After this many times the patience, a call counts as off its link. So a host that was silent finds room.
constexpr int kPatiencesOnLink = 8;
/// After this many losses, the link itself may be at fault.
constexpr unsigned kLossesMax = 3;

/// Returns true if another replica may do better. That would only add to an overload. And a query that has failed one
/// replica, with errc::state_machine_failed, would fail the next one too.
bool is_about_replica(std::error_code error) {
  return (node::is_transient(error) && error != errc::overloaded) || error == errc::stopped ||
         error == errc::node_failed || error == errc::timeout || error == errc::interrupted;
}

}  // namespace

Attempts::Attempt& Attempts::attempt_of(const Open& open) {
  while (attempts_.size() <= open.slot) base::borrow(attempts_).emplace_back();
  Attempt& attempt = attempts_[open.slot];
  if (attempt.call != open.call.id) attempt = {open.call.id, node::deadline_after(now_, open.call.wait)};
  return attempt;
}

// From host to host.

void Attempts::send_waiting() {
  while (Open* const open = calls_.next_ready(now_)) {
    attempt_of(*open).is_absent_so_far = true;
    begin_pass(*open);
  }
  for (auto& [host, link] : links_) {
    for (; !link.waiting.empty() && has_room(link); link.waiting.pop_front()) {
      Open* const open = calls_.find(link.waiting.front());
      if (open == nullptr || now_ >= open->deadline) continue;
      if (const Attempt& attempt = attempt_of(*open); attempt.asked == host && attempt.sent_at == kNever) send(*open);
    }
  }
  if (calls_.size() == 0) base::recycle(attempts_);
}

/// A late answer ends the pause.
void Attempts::begin_pass(Open& open) {
  attempt_of(open).position = 0;
  if (open.state == node::Calls::State::paused) open.state = node::Calls::State::away;
  if (open.state == node::Calls::State::away) advance(open);
}

void Attempts::advance(Open& open) {
  if (now_ >= open.deadline) return end_late(open);
  bool may_relay = false;
  const NodeId host = next_host(open, may_relay);
  host == NodeId{} ? end_pass(open) : ask(open, host, may_relay);
}

NodeId Attempts::next_host(const Open& open, bool& may_relay) {
  Attempt& attempt = attempt_of(open);
  if (attempt.position == 0) {
    ++attempt.position;
    const bool prefers_self = open.call.accepts_stale_state() || !is_reachable(open.group->host);
    attempt.asked_first = prefers_self ? setup_.self : open.group->host;
    may_relay = open.group->is_relayed && attempt.relayed_for == NodeId{};
    if (attempt.asked_first != attempt.relayed_for) return attempt.asked_first;
  }
  std::vector<NodeId> hosts = setup_.whereabouts(open.call.group).hosts;
  const auto add = [&hosts](NodeId host) {
    if (std::ranges::find(hosts, host) == hosts.end()) hosts.push_back(host);
  };
  add(setup_.self);
  for (const auto& [host, state] : hosts_) add(host);
  const bool lacks_link = !std::ranges::all_of(hosts, [this](NodeId host) { return is_reachable(host); });
  if (lacks_link) attempt.is_absent_so_far = false;
  std::erase_if(hosts, [&](NodeId host) { return !is_reachable(host) || host == attempt.relayed_for; });
  while (attempt.position <= hosts.size()) {
    const std::size_t at = attempt.position++ - 1;
    // One host in each later pass tries those that this one cannot reach.
    may_relay = lacks_link && open.pauses > 0 && at == open.pauses % hosts.size() && hosts[at] != setup_.self;
    if (may_relay || hosts[at] != attempt.asked_first) return hosts[at];
  }
  return {};
}

void Attempts::end_pass(Open& open) {
  Attempt& attempt = attempt_of(open);
  attempt.asked = {};
  if (attempt.relayed_for != NodeId{}) return calls_.end_late(open);
  // A replica that moves can escape one pass.
  const bool is_absent = attempt.is_absent_so_far && open.pauses > 0;
  if (is_absent && open.refusal == errc::compacted) return calls_.end(open, errc::compacted);
  if (is_absent && open.copies == 0 && !setup_.whereabouts(open.call.group).is_expected)
    return calls_.end(open, errc::unknown_group);
  calls_.pause(open, now_);
}

void Attempts::ask(Open& open, NodeId host, bool may_relay) {
  static_cast<void>(calls_.name(open, now_));
  open.call.may_relay = may_relay && host != setup_.self;
  ++open.call.attempt;
  Attempt& attempt = attempt_of(open);
  attempt.asked = host;
  attempt.sent_at = attempt.polled_at = kNever;
  if (host == setup_.self) return send(open);
  Link& link = links_[host];
  if (link.waiting.empty() && has_room(link)) return send(open);
  wait(open, patience_of(open) / 2);
  link.waiting.push_back(open.call.id);
}

/// A command without a name first asks for the commit index.
void Attempts::send(Open& open) {
  Attempt& attempt = attempt_of(open);
  IncomingCall outgoing{{setup_.self}, open.call};
  host_rpc::Call& call = outgoing.call;
  // A lost call must not keep a reader of the feed for its whole wait.
  call.wait = std::clamp(attempt.wait_until - now_, Duration::zero(), setup_.feed_patience());
  call.timeout = open.deadline == kNever ? Duration::max() : open.deadline - now_;
  if (calls_.lacks_name(open)) {
    call.kind = Kind::locate;
    call.data = {};
  }
  const bool is_local = attempt.asked == setup_.self;
  const bool is_polled = !is_local && call.kind != Kind::feed;
  wait(open, call.wait + patience_of(open) / (is_polled ? 2 : 1));
  attempt.sent_at = now_;
  attempt.polled_at = kNever;
  if (is_command(call.kind)) ++open.copies;
  if (is_local) return server_.take(std::move(outgoing), now_);
  const std::size_t bytes = call.data.size() + node::kCallOverheadBytes;
  outbox_.add(attempt.asked, std::move(call));
  if (links_[attempt.asked].on_sent(now_, bytes, setup_.link_bytes_max)) outbox_.poll(attempt.asked, std::nullopt);
}

void Attempts::withdraw(const Open& open) {
  const Attempt& attempt = attempt_of(open);
  if (open.call.kind != Kind::feed || attempt.asked == NodeId{} || attempt.sent_at == kNever) return;
  host_rpc::Call call = open.call;
  call.timeout = call.wait = Duration::zero();
  attempt.asked == setup_.self ? server_.take({{setup_.self}, std::move(call)}, now_)
                               : outbox_.add(attempt.asked, std::move(call));
}

Duration Attempts::patience_of(const Open& open) const {
  return setup_.patience * (1 << std::min(open.pauses, kPatienceDoublingsMax));
}

bool Attempts::has_room(Link& link) const {
  link.forget_before(now_ - kPatiencesOnLink * setup_.patience);
  return link.unconfirmed_bytes() < setup_.link_bytes_max;
}

bool Attempts::is_reachable(NodeId host) const {
  if (host == setup_.self) return true;
  const auto found = hosts_.find(host);
  return found != hosts_.end() && found->second;
}

/// The calls for a host that is lost, and their answers, are lost too.
void Attempts::on_hosts(Hosts hosts) {
  hosts_ = std::move(hosts);
  std::erase_if(links_, [this](const auto& link) { return !is_reachable(link.first); });
  for (Attempt& attempt : attempts_) {
    Open* const open = calls_.find(attempt.call);
    if (open == nullptr || attempt.asked == NodeId{} || is_reachable(attempt.asked)) continue;
    attempt.is_absent_so_far = false;
    attempt.asked = {};
    wait(*open, Duration::zero());
  }
}

// Answers.

void Attempts::on_answer(NodeId host, host_rpc::Answer& answer) {
  Open* const found = calls_.find(answer.id);
  if (found == nullptr) return;
  Open& open = *found;
  Attempt& attempt = attempt_of(open);
  const bool is_newest = answer.attempt == open.call.attempt && attempt.sent_at != kNever;
  if (const auto link = links_.find(host); link != links_.end())
    link->second.on_answer(now_, is_newest ? attempt.sent_at : TimePoint::min());
  // The commands of a group wait until it has reached the floor, also if its replica has release 0.13.0.
  if (answer.kind == Kind::locate && !answer.error && answer.cluster_version < kOldestClusterVersion) {
    open.refusal = errc::cluster_too_old;
    answer.error = errc::no_leader;
  }
  if (answer.error) return on_refusal(open, answer);
  if (answer.kind == Kind::feed) return on_batch(open, answer);
  node::Calls::Group& group = *open.group;
  group.host = is_reachable(answer.leader) ? answer.leader : host;
  group.answered_at = now_;
  group.is_relayed = answer.is_relayed && group.host == host;
  // An index from a history that the group does not have, such as that of an old disk, must not stay for ever.
  if (answer.kind == Kind::locate || (group.since_at != TimePoint::min() && answer.result.index >= group.since)) {
    group.since = answer.result.index;
    group.since_at = now_;
  }
  if (answer.kind == open.call.kind) {
    attempt.asked = {};
    calls_.end(open, {}, std::move(answer.result));
  } else if (calls_.lacks_name(open)) {
    begin_pass(open);
  }
}

/// A batch without commands ends the call only if it says that the reader is up to date after its whole wait.
void Attempts::on_batch(Open& open, host_rpc::Answer& answer) {
  constexpr int kSkewsInPatience = 64;  // the clock of the other host may run a little faster
  const Attempt& attempt = attempt_of(open);
  Applied& batch = answer.result;
  if (!batch.reply.empty() || attempt.relayed_for != NodeId{}) return calls_.end(open, {}, std::move(batch));
  if (answer.attempt != open.call.attempt) return;
  const bool is_complete = batch.index == LogIndex{} && attempt.wait_until - now_ < setup_.patience / kSkewsInPatience;
  batch.index = open.call.since = std::max(open.call.since, batch.index);
  if (is_complete) return calls_.end(open, {}, std::move(batch));
  open.refusal = errc::no_leader;
  begin_pass(open);
}

void Attempts::on_refusal(Open& open, const host_rpc::Answer& answer) {
  const std::error_code error = answer.error;
  Attempt& attempt = attempt_of(open);
  // TCP delivers each call once, so its refusal is certain.
  if (is_command(answer.kind) && error != condition::outcome_unknown && open.copies > 0) --open.copies;
  const bool is_certain = open.copies == 0 || error == condition::outcome_unknown || node::is_about_command(error);
  const bool is_newest = answer.attempt == open.call.attempt;
  // A replica from before a recovery has not reached the index that the router has named.
  const bool is_outdated = error == errc::invalid_since && answer.kind >= Kind::ordered;
  const bool lacks_entry = error == errc::compacted && answer.kind == Kind::feed;
  if (!is_about_replica(error) && !is_outdated && !lacks_entry && is_certain) {
    // The newer attempt is the repeat that this answer asks for.
    if (!is_newest && open.client != nullptr && (error == errc::out_of_order || error == errc::overloaded)) return;
    attempt.asked = {};
    return calls_.fail(open, error, now_);
  }
  if (!is_newest || attempt.asked == NodeId{}) return;
  attempt.is_absent_so_far = attempt.is_absent_so_far && (answer.is_absent || lacks_entry);
  if (lacks_entry || (error == errc::not_caught_up && open.refusal != errc::compacted)) open.refusal = error;
  advance(open);
}

// Hosts that do not answer.

void Attempts::on_time() {
  while (Open* const open = calls_.next_due(now_)) now_ >= open->deadline ? end_late(*open) : on_due(*open);
}

/// Only a whole pass in vain shows that the group has no leader, and any later answer shows that it has one.
void Attempts::end_late(Open& open) {
  if (open.refusal == errc::no_leader && (open.pauses == 0 || open.group->answered_at > open.begun_at))
    open.refusal = is_command(open.call.kind) || open.call.kind == Kind::feed ? errc::not_caught_up : errc::timeout;
  calls_.end_late(open);
}

/// Half of the patience passes before the poll, and half after it.
void Attempts::on_due(Open& open) {
  Attempt& attempt = attempt_of(open);
  attempt.is_absent_so_far = false;
  if (attempt.asked == NodeId{} || open.call.kind == Kind::feed) return advance(open);
  if (attempt.asked == setup_.self)
    return server_.keeps(open.call, now_ - attempt.sent_at) ? keep_waiting(open) : advance(open);
  const bool is_sent = attempt.sent_at != kNever;
  const TimePoint silent_since = now_ - setup_.election_timeout();
  if (attempt.polled_at == kNever) {
    outbox_.poll(attempt.asked, is_sent ? std::optional(open.call.id) : std::nullopt);
    attempt.polled_at = time_of_polls();
  } else if (!links_[attempt.asked].is_behind(is_sent ? attempt.polled_at : kNever, silent_since)) {
    return advance(open);
  } else if (!is_sent) {
    outbox_.poll(attempt.asked, std::nullopt);
  }
  wait(open, patience_of(open) / 2);
}

void Attempts::on_poll_result(NodeId host, const host_rpc::PollResult& result) {
  const TimePoint polled_at = std::min(TimePoint(Duration(static_cast<Duration::rep>(result.time))), time_of_polls());
  if (const auto link = links_.find(host); link != links_.end()) link->second.on_answer(now_, polled_at);
  const auto find = [&](std::uint64_t id) {
    Open* const open = calls_.find(id);
    const bool is_polled =
        open != nullptr && attempt_of(*open).asked == host && attempt_of(*open).polled_at == polled_at;
    return is_polled ? open : nullptr;
  };
  for (const std::uint64_t id : result.waiting) {
    if (Open* const open = find(id)) keep_waiting(*open);
  }
  for (const std::uint64_t id : result.lost) {
    Open* const open = find(id);
    if (open != nullptr && now_ < open->deadline && ++attempt_of(*open).losses <= kLossesMax)
      ask(*open, host, open->call.may_relay);
  }
}

void Attempts::keep_waiting(Open& open) {
  if (!is_command(open.call.kind)) open.refusal = errc::not_caught_up;
  attempt_of(open).polled_at = kNever;
  wait(open, setup_.patience);
}

}  // namespace libraft::routing
