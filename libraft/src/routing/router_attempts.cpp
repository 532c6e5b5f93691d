// How a router takes a request from host to host, until one answers.
#include "routing/router.hpp"

#include "node/client/repeats.hpp"

#include <algorithm>
#include <utility>

namespace libraft::routing {
namespace {

/// The patience doubles with each pass over the hosts, so that an overloaded group gets few copies.
constexpr unsigned kPatienceDoublingsMax = 3;
/// The pause after a pass begins at this part of the patience, and doubles up to half of it.
constexpr int kFirstPausesInPatience = 64;
constexpr unsigned kPauseDoublingsMax = 5;

}  // namespace

void Router::begin(Request&& request) {
  request.wait_until = node::deadline_after(now_, request.call.wait);
  const std::uint64_t id = requests_.add(std::move(request));
  Request& open = *requests_.find(id);
  open.call.id = id;
  if (open.is_of_user()) ++of_users_;
  if (is_closed_ || (busy_clients_.is_draining() && !open.is_of_client)) return end(open, errc::stopped);
  open.is_pause || !enter_window(open) ? wait(open, Duration::max()) : advance(open);
}

void Router::advance(Request& request) {
  if (now_ >= request.deadline) return end(request, request.copies > 0 ? errc::timeout : request.refusal);
  bool may_relay = false;
  const NodeId host = next_host(request, may_relay);
  host == NodeId{} ? end_pass(request) : ask(request, host, may_relay);
}

NodeId Router::next_host(Request& request, bool& may_relay) {
  if (request.position == 0) {
    ++request.position;
    const Route& route = routes_[request.call.group];
    const bool prefers_self = request.call.accepts_stale_state() || !is_reachable(route.host);
    request.asked_first = prefers_self ? setup_.self : route.host;
    may_relay = route.is_relayed && request.relayed_for == NodeId{};
    if (request.asked_first != request.relayed_for) return request.asked_first;
  }
  std::vector<NodeId> hosts = setup_.whereabouts(request.call.group).hosts;
  const auto add = [&hosts](NodeId host) {
    if (std::find(hosts.begin(), hosts.end(), host) == hosts.end()) hosts.push_back(host);
  };
  add(setup_.self);
  for (const auto& [host, state] : hosts_) add(host);
  const bool lacks_link = !std::all_of(hosts.begin(), hosts.end(), [this](NodeId host) { return is_reachable(host); });
  if (lacks_link) request.is_absent_so_far = false;
  std::erase_if(hosts, [&](NodeId host) { return !is_reachable(host) || host == request.relayed_for; });
  while (request.position <= hosts.size()) {
    const std::size_t at = request.position++ - 1;
    // One host in each later pass tries those that this one cannot reach.
    may_relay = lacks_link && request.pass > 0 && at == request.pass % hosts.size() && hosts[at] != setup_.self;
    if (may_relay || hosts[at] != request.asked_first) return hosts[at];
  }
  return {};
}

void Router::end_pass(Request& request) {
  if (request.relayed_for != NodeId{}) return end(request, request.copies > 0 ? errc::timeout : request.refusal);
  // A replica that moves can escape one pass.
  if (request.is_absent_so_far && request.pass > 0 && request.refusal == errc::compacted)
    return end(request, errc::compacted);
  if (request.is_absent_so_far && request.pass > 0 && request.copies == 0 &&
      !setup_.whereabouts(request.call.group).is_expected) {
    return end(request, errc::unknown_group);
  }
  request.asked = {};
  request.position = 0;
  request.is_absent_so_far = true;
  wait(request, setup_.patience / kFirstPausesInPatience * (1 << std::min(request.pass++, kPauseDoublingsMax)));
}

void Router::ask(Request& request, NodeId host, bool may_relay) {
  if (request.call.kind == Kind::submit && request.call.client.empty()) name(request);
  request.asked = host;
  request.call.may_relay = may_relay && host != setup_.self;
  ++request.call.attempt;
  request.sent_at = request.polled_at = kNever;
  if (host == setup_.self) return send(request);
  Link& link = links_[host];
  if (link.waiting.empty() && has_room(link)) return send(request);
  wait(request, patience_of(request) / 2);
  link.waiting.push_back(request.call.id);
}

void Router::send(Request& request) {
  // A lost call must not keep a reader of the feed for its whole wait.
  request.call.wait = std::clamp(request.wait_until - now_, Duration::zero(), kFeedPatiences * setup_.patience);
  const bool is_local = request.asked == setup_.self;
  const bool is_polled = !is_local && request.call.kind != Kind::feed;
  wait(request, request.call.wait + patience_of(request) / (is_polled ? 2 : 1));
  host_rpc::Call call = request.call;
  call.timeout = request.deadline == kNever ? Duration::max() : request.deadline - now_;
  if (call.kind == Kind::submit && call.client.empty()) {
    call.kind = Kind::locate;
    call.data = {};
  }
  request.sent_at = now_;
  request.polled_at = kNever;
  if (is_command(call.kind)) ++request.copies;
  if (is_local) return on_call({{setup_.self}, std::move(call)});
  const std::size_t bytes = request.bytes - request.call.data.size() + call.data.size();
  outbox_.add(request.asked, std::move(call));
  if (links_[request.asked].on_sent(now_, bytes, setup_.link_bytes_max)) outbox_.poll(request.asked, std::nullopt);
}

Duration Router::patience_of(const Request& request) const {
  return setup_.patience * (1 << std::min(request.pass, kPatienceDoublingsMax));
}

/// The group may have expired an idle session. It then needs an index from after that, and from before the first
/// attempt, to tell that the command is new. Without a recent one, the command stays without a name until a replica has
/// told its commit index.
void Router::name(Request& request) {
  Route& route = routes_[request.call.group];
  if (route.since_at < now_ - kSinceAgeMax * setup_.patience) return;
  if (!request.name) request.name = route.sessions.begin(used_sequence_);
  host_rpc::Call& call = request.call;
  call.sequence = request.name->sequence;
  call.since = route.since;
  if (request.name->was_idle) route.own->on_busy(node::OwnSessions::Kind::routed, request.name->session);
  call.client = route.own->id_of(request.name->session);
  call.kind = Kind::routed;
  call.window = request.name->window;
}

void Router::wait(Request& request, Duration time) {
  const TimePoint due_at = std::min(node::deadline_after(now_, time), request.deadline);
  timers_.add(due_at, request.call.id);
  request.due_at = due_at;
}

void Router::on_answer(NodeId host, host_rpc::Answer& answer) {
  Request* const found = requests_.find(answer.id);
  if (found == nullptr) return;
  Request& request = *found;
  const bool is_newest = answer.attempt == request.call.attempt && request.sent_at != kNever;
  if (const auto link = links_.find(host); link != links_.end())
    link->second.on_answer(now_, is_newest ? request.sent_at : TimePoint::min());
  // The commands of a group wait until it has reached the floor, also if its replica has release 0.13.0.
  if (answer.kind == Kind::locate && !answer.error && answer.result.term.value < kOldestClusterVersion) {
    request.refusal = errc::cluster_too_old;
    answer.error = errc::no_leader;
  }
  if (answer.error) return on_refusal(request, answer);
  if (answer.kind == Kind::feed) return on_batch(request, answer);
  Route& route = routes_[request.call.group];
  route.host = is_reachable(answer.leader) ? answer.leader : host;
  route.answered_at = now_;
  route.is_relayed = answer.is_relayed && route.host == host;
  if (answer.kind == Kind::locate && !route.own) route.own = own_sessions(request.call.group);
  // An index from a history that the group does not have, such as that of an old disk, must not stay for ever.
  if (answer.kind == Kind::locate || (route.own && answer.result.index >= route.since)) {
    route.since = answer.result.index;
    route.since_at = now_;
  }
  if (answer.kind == request.call.kind) return end(request, {}, std::move(answer.result));
  if (!request.call.client.empty()) return;  // an earlier answer has told the commit index
  request.position = 0;
  advance(request);
}

/// A batch without commands ends the request only if it says that the reader is up to date after its whole wait.
void Router::on_batch(Request& request, host_rpc::Answer& answer) {
  Applied& batch = answer.result;
  if (!batch.reply.empty() || request.relayed_for != NodeId{}) return end(request, {}, std::move(batch));
  if (answer.attempt != request.call.attempt) return;
  // The clock of the other host may run a little faster.
  const bool is_complete =
      batch.index == LogIndex{} && request.wait_until - now_ < setup_.patience / kFirstPausesInPatience;
  batch.index = request.call.since = std::max(request.call.since, batch.index);
  if (is_complete) return end(request, {}, std::move(batch));
  request.refusal = errc::no_leader;
  request.position = 0;
  advance(request);
}

void Router::on_refusal(Request& request, const host_rpc::Answer& answer) {
  const std::error_code error = answer.error;
  // TCP delivers each call once, so its refusal is certain.
  if (is_command(answer.kind) && error != condition::outcome_unknown && request.copies > 0) --request.copies;
  const bool is_certain = request.copies == 0 || error == condition::outcome_unknown || node::is_about_command(error);
  // A replica from before a recovery has not reached the index that the router has named.
  const bool is_outdated = error == errc::invalid_since && (request.name || answer.kind == Kind::ordered);
  const bool lacks_entry = error == errc::compacted && answer.kind == Kind::feed;
  if (!node::is_about_replica(error) && !is_outdated && !lacks_entry && is_certain) return end(request, error);
  if (answer.attempt != request.call.attempt || request.asked == NodeId{}) return;
  request.is_absent_so_far = request.is_absent_so_far && (answer.is_absent || lacks_entry);
  if (lacks_entry || (error == errc::not_caught_up && request.refusal != errc::compacted)) request.refusal = error;
  advance(request);
}

void Router::end(Request& request, std::error_code error, Applied result) {
  const GroupId group = request.call.group;
  if (const auto found = routes_.find(group); found != routes_.end()) {
    Route& route = found->second;
    if (request.name) {
      const auto idle = route.sessions.end(*request.name, result.reply.size(), node::OwnSessions::kIdleBytesMin);
      if (idle)
        route.own->on_idle(node::OwnSessions::Kind::routed, request.name->session, idle->sequence, idle->kept_bytes);
    }
    if (request.is_in_window) route.ordered_bytes -= request.bytes;
    if (!route.ordered_waiting.empty() && (relieved_.empty() || relieved_.back() != group)) relieved_.push_back(group);
    // Callers may ask for any number of groups that do not exist.
    if (route.host == NodeId{} && route.ordered_bytes == 0 && route.ordered_waiting.empty()) routes_.erase(found);
  }
  if (request.is_of_user()) --of_users_;
  bytes_ -= request.bytes;
  node::Completion<Applied> done = std::move(request.done);
  requests_.erase(request.call.id);
  done(error, std::move(result));
}

}  // namespace libraft::routing
