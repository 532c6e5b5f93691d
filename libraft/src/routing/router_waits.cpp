// How the requests of a router wait: for room on their way, and for a host that is busy.
#include "routing/router.hpp"

#include <algorithm>
#include <optional>

namespace libraft::routing {
namespace {

/// Of the ordered commands that a router has in flight for one group: the windows of two clients, or of thousands that
/// send small ones.
constexpr std::size_t kOrderedBytesMax = 8u << 20;
/// After this many times the patience, a call counts as off its link. So a host that was silent finds room.
constexpr int kPatiencesOnLink = 8;
/// After this many losses, the link itself may be at fault.
constexpr unsigned kLossesMax = 3;

}  // namespace

bool Router::enter_window(Request& request) {
  if (request.call.kind != Kind::ordered || request.is_in_window) return true;
  Route& route = routes_[request.call.group];
  if (!route.ordered_waiting.empty() || route.ordered_bytes >= kOrderedBytesMax) {
    route.ordered_waiting.push_back(request.call.id);
    request.refusal = errc::overloaded;
    return false;
  }
  route.ordered_bytes += request.bytes;
  return request.is_in_window = true;
}

void Router::begin_waiting_commands() {
  while (!relieved_.empty()) {
    const auto found = routes_.find(relieved_.back());
    if (found == routes_.end() || found->second.ordered_waiting.empty() ||
        found->second.ordered_bytes >= kOrderedBytesMax) {
      relieved_.pop_back();
      continue;
    }
    Route& route = found->second;
    Request* const request = requests_.find(route.ordered_waiting.front());
    route.ordered_waiting.pop_front();
    if (request == nullptr) continue;
    route.ordered_bytes += request->bytes;
    request->is_in_window = true;
    advance(*request);
  }
}

bool Router::has_room(Link& link) {
  link.forget_before(now_ - kPatiencesOnLink * setup_.patience);
  return link.unconfirmed_bytes() < setup_.link_bytes_max;
}

void Router::send_waiting_calls() {
  for (auto& [host, link] : links_) {
    for (; !link.waiting.empty() && has_room(link); link.waiting.pop_front()) {
      Request* const request = requests_.find(link.waiting.front());
      const bool waits = request != nullptr && request->asked == host && request->sent_at == kNever;
      if (waits && now_ < request->deadline) send(*request);
    }
  }
}

/// Half of the patience passes before the poll, and half after it.
void Router::on_due(Request& request) {
  if (request.asked == NodeId{}) return advance(request);
  request.is_absent_so_far = false;
  if (now_ >= request.deadline || request.call.kind == Kind::feed) return advance(request);
  if (request.asked == setup_.self) {
    const bool waits = !result_of({0, 0, {request.call.id}}).waiting.empty();
    return waits ? keep_waiting(request) : advance(request);
  }
  const bool is_sent = request.sent_at != kNever;
  const TimePoint silent_since = now_ - kPatiencesInElection * setup_.patience;
  if (request.polled_at == kNever) {
    outbox_.poll(request.asked, is_sent ? std::optional(request.call.id) : std::nullopt);
    request.polled_at = time_of_polls();
  } else if (!links_[request.asked].is_behind(is_sent ? request.polled_at : kNever, silent_since)) {
    return advance(request);
  } else if (!is_sent) {
    outbox_.poll(request.asked, std::nullopt);
  }
  wait(request, patience_of(request) / 2);
}

void Router::on_poll_result(NodeId host, const host_rpc::PollResult& result) {
  const TimePoint polled_at = std::min(TimePoint(Duration(static_cast<Duration::rep>(result.time))), time_of_polls());
  if (const auto link = links_.find(host); link != links_.end()) link->second.on_answer(now_, polled_at);
  const auto find = [&](std::uint64_t id) {
    Request* const request = requests_.find(id);
    return request != nullptr && request->asked == host && request->polled_at == polled_at ? request : nullptr;
  };
  for (const std::uint64_t id : result.waiting) {
    if (Request* const request = find(id)) keep_waiting(*request);
  }
  for (const std::uint64_t id : result.lost) {
    Request* const request = find(id);
    if (request != nullptr && now_ < request->deadline && ++request->losses <= kLossesMax)
      ask(*request, host, request->call.may_relay);
  }
}

void Router::keep_waiting(Request& request) {
  if (!is_command(request.call.kind)) request.refusal = errc::not_caught_up;
  request.polled_at = kNever;
  wait(request, setup_.patience);
}

}  // namespace libraft::routing
