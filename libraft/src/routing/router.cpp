#include "routing/router.hpp"

#include "base/overloaded.hpp"
#include "codec/writer.hpp"
#include "node/client/sequencer.hpp"
#include "routing/serve.hpp"

#include <algorithm>
#include <utility>

namespace libraft::routing {
namespace {

/// What an open request takes besides its data.
constexpr std::size_t kRequestOverheadBytes = 512;
/// The patience doubles with each pass over the hosts, so that an overloaded group gets few copies.
constexpr unsigned kPatienceDoublingsMax = 3;
/// The pause after a pass begins at this part of the patience, and doubles up to half of it.
constexpr int kFirstPausesInPatience = 64;
constexpr unsigned kPauseDoublingsMax = 5;
/// A session that expires within this many times the patience after the last answer of its group fails a command.
constexpr int kSinceAgeMax = 10;
/// A read of the feed goes on for this many times the patience after its wait: four election timeouts of a group.
constexpr int kFeedPatiences = 16;
/// The commands that leave together share syncs and packets.
constexpr int kLooksInLinger = 8;

/// Returns true if another replica, or a later attempt, may do better.
bool is_about_replica(std::error_code error) {
  return error == condition::redirect || error == errc::stopped || error == errc::node_failed ||
         error == errc::not_caught_up || error == errc::timeout || error == errc::interrupted;
}

/// Returns true if each copy of a command gets this error.
bool is_about_command(std::error_code error) {
  return error == errc::sequence_reused || error == errc::command_too_large || error == errc::invalid_argument;
}

}  // namespace

Router::Router(Setup setup, Runtime& runtime, Replicas& replicas, Channel& channel)
    : setup_(std::move(setup)),
      runtime_(runtime),
      replicas_(replicas),
      channel_(channel),
      postbox_(std::make_shared<Postbox<Input>>(runtime, posted_job_)),
      served_(std::make_shared<Postbox<Served>>(runtime, served_job_)),
      requests_(setup_.origin),
      outbox_(channel, setup_.number) {}

// Any thread.

void Router::submit(GroupId group, Bytes command, SubmitOptions options, node::Completion<Applied> done) {
  if (options.client.empty() != (options.sequence == 0) || options.client.size() > SubmitOptions::kClientBytesMax) {
    return done(errc::invalid_argument, {});
  }
  submit_in_order(group, std::move(command), std::move(options), 0, std::move(done));
}

void Router::submit_in_order(GroupId group, Bytes command, SubmitOptions options, std::uint32_t window,
                             node::Completion<Applied> done) {
  Request request{{}, node::deadline_after(runtime_.now(), options.timeout), std::move(done)};
  host_rpc::Call& call = request.call;
  call.group = group;
  call.kind = window == 0 ? Kind::submit : Kind::ordered;
  call.client = std::move(options.client);
  call.sequence = options.sequence;
  call.since = options.since;
  call.data = std::move(command);
  call.window = window;
  admit(std::move(request));
}

std::shared_ptr<node::Sequencer> Router::sequencer(GroupId group, std::string id, Duration timeout) {
  const auto locate = [this, group](Duration patience, node::Completion<Applied> done) {
    Request request{{}, node::deadline_after(runtime_.now(), patience), std::move(done)};
    request.call.group = group;
    admit(std::move(request));
  };
  return std::make_shared<node::Sequencer>(
      node::Sequencer::Target{runtime_, std::bind_front(&Router::submit_in_order, this, group),
                              std::bind_front(&Router::query, this, group), locate},
      std::move(id), timeout);
}

void Router::query(GroupId group, std::string request, ReadOptions options, node::Completion<Applied> done) {
  Kind kind = options.consistency == Consistency::local ? Kind::local_query : Kind::query;
  if (options.max_age != Duration::zero()) kind = Kind::bounded_query;
  admit({{0, 0, group, kind, false, {}, {}, 0, {}, Bytes(std::move(request)), options.max_age},
         node::deadline_after(runtime_.now(), options.timeout),
         std::move(done)});
}

void Router::read_commands(GroupId group, LogIndex from, FeedOptions options, node::Completion<CommandBatch> done) {
  host_rpc::Call call;
  call.group = group;
  call.kind = Kind::feed;
  call.since = std::max(from, LogIndex{1});
  call.wait = std::max(options.wait, Duration::zero());
  call.bytes_max = std::min({options.bytes_max, FeedOptions::kBytesMax, channel_.message_bytes_max() / 2});
  const TimePoint wait_until = node::deadline_after(runtime_.now(), call.wait);
  auto decode = [pass_on = std::move(done)](std::error_code error, const Applied& result) mutable {
    if (error) return pass_on(error == errc::no_leader ? errc::not_caught_up : error, {});
    auto commands = base::with_retries([&result] { return host_rpc::decode_feed(result.reply); });
    commands ? pass_on({}, {*std::move(commands), result.index}) : pass_on(commands.error(), {});
  };
  admit({std::move(call), node::deadline_after(wait_until, kFeedPatiences * setup_.patience),
         detail::make_completion<std::error_code, Applied>(std::move(decode))});
}

void Router::admit(Request&& request) {
  if (request.call.group == kPlacementGroup) return request.done(errc::invalid_argument, {});
  if (request.call.data.size() > channel_.message_bytes_max()) return request.done(errc::command_too_large, {});
  channel_.connect();
  const std::size_t bytes = request.bytes = request.call.data.size() + kRequestOverheadBytes;
  const std::size_t before = bytes_.fetch_add(bytes);
  const bool has_room = before == 0 || before + bytes <= setup_.bytes_max;
  Input input(std::move(request));
  if (has_room && postbox_->put(std::move(input))) return;
  bytes_ -= bytes;
  // NOLINTNEXTLINE(bugprone-use-after-move): the postbox has not taken it
  std::get<Request>(input).done(has_room ? errc::stopped : errc::overloaded, {});
}

void Router::take(const Routing& route, host_rpc::Calls&& calls) {
  postbox_->put(Called{{route.from, route.exchange, calls.router}, std::move(calls.calls)});
}

void Router::take(const Routing& route, host_rpc::Answers&& answers) {
  postbox_->put(Answered{route.from, std::move(answers.answers)});
}

void Router::take(const Hosts& hosts) {
  postbox_->put(hosts);
}

void Router::close() {
  served_->close();
  postbox_->put(Closed{});
  postbox_->close();
}

// Turns.

void Router::on_posted() noexcept {
  postbox_->take(taken_);
  now_ = runtime_.now();
  for (Input& input : taken_) {
    try {
      handle(input);
    } catch (const std::bad_alloc&) {
      continue;  // as if a message was lost: the timer of the request repeats it
    }
  }
  taken_.clear();
  end_turn();
}

void Router::on_served() noexcept {
  served_->take(answers_);
  now_ = runtime_.now();
  for (auto& [caller, answer] : answers_) {
    try {
      caller.host == setup_.self ? on_answer(setup_.self, answer) : outbox_.add(caller, std::move(answer));
    } catch (const std::bad_alloc&) {
      continue;  // likewise
    }
  }
  answers_.clear();
  end_turn();
}

void Router::handle(Input& input) {
  std::visit(
      base::Overloaded{
          [&](Request& request) { begin(std::move(request)); },
          [&](Called& called) {
            for (host_rpc::Call& call : called.calls) on_call({called.caller, std::move(call)});
          },
          [&](Answered& answered) {
            for (host_rpc::Answer& answer : answered.answers) on_answer(answered.host, answer);
          },
          [&](Hosts& hosts) { on_hosts(std::move(hosts)); },
          [&](Closed&) {
            is_closed_ = true;
            on_served();  // the results that have arrived
            requests_.each([&](Request& open) { end(open, open.copies > 0 ? errc::interrupted : errc::stopped); });
          },
      },
      input);
}

void Router::on_timer() noexcept {
  now_ = runtime_.now();
  armed_ = kNever;
  const auto is_alive = [this](std::uint64_t id, TimePoint at) { return is_due_at(id, at); };
  for (std::uint64_t id = 0; timers_.take_due(now_, is_alive, id);) {
    Request& request = *requests_.find(id);
    if (request.asked != NodeId{}) request.is_absent_so_far = false;
    base::with_retries([&] { advance(request); });
  }
  end_turn();
}

bool Router::is_due_at(std::uint64_t id, TimePoint at) {
  const Request* const request = requests_.find(id);
  return request != nullptr && request->due_at == at;
}

void Router::end_turn() {
  pass_commands_on();
  if (requests_.size() == 0) timers_.clear();
  requests_.shrink();
  base::with_retries([this] { outbox_.flush(); });
  timers_.tidy(requests_.size(), [this](std::uint64_t id, TimePoint at) { return is_due_at(id, at); });
  const TimePoint due = std::min(timers_.next(), commands_due_);
  if (due < armed_) runtime_.arm(armed_ = due, timer_job_);
}

/// The calls for a host that is lost, and their answers, are lost too.
void Router::on_hosts(Hosts hosts) {
  hosts_ = std::move(hosts);
  requests_.each([this](Request& request) {
    if (request.asked != NodeId{} && !is_reachable(request.asked)) wait(request, Duration::zero());
  });
}

bool Router::is_reachable(NodeId host) const {
  const auto found = hosts_.find(host);
  return host == setup_.self || (found != hosts_.end() && found->second);
}

// The side of the caller.

void Router::begin(Request&& request) {
  request.wait_until = node::deadline_after(now_, request.call.wait);
  const std::uint64_t id = base::with_retries([&] { return requests_.add(std::move(request)); });
  Request& open = *requests_.find(id);
  open.call.id = id;
  if (is_closed_) return end(open, errc::stopped);
  base::with_retries([&] { advance(open); });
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
  ++request.call.attempt;
  // A lost call must not keep a reader of the feed for its whole wait.
  request.call.wait = std::clamp(request.wait_until - now_, Duration::zero(), kFeedPatiences * setup_.patience);
  wait(request, request.call.wait + setup_.patience * (1 << std::min(request.pass, kPatienceDoublingsMax)));
  host_rpc::Call call = request.call;
  call.may_relay = may_relay && host != setup_.self;
  call.timeout = request.deadline == kNever ? Duration::max() : request.deadline - now_;
  if (call.kind == Kind::submit && call.client.empty()) {
    call.kind = Kind::locate;
    call.data = {};
  }
  if (is_command(call.kind)) ++request.copies;
  host == setup_.self ? on_call({{setup_.self}, std::move(call)}) : outbox_.add(host, std::move(call));
}

/// The group may have expired an idle session. It then needs an index from after that, and from before the first
/// attempt, to tell that the command is new. Without a recent one, the command stays without a name until a replica has
/// told its commit index.
void Router::name(Request& request) {
  Route& route = routes_[request.call.group];
  if (route.since_at < now_ - kSinceAgeMax * setup_.patience) return;
  if (!request.name) request.name = route.sessions.begin();
  std::string client(1, '\0');
  codec::Writer out(client);
  out.fixed(setup_.origin);
  out.varint(request.name->session);
  request.call.client = std::move(client);
  request.call.sequence = request.name->sequence;
  request.call.since = route.since;
}

void Router::wait(Request& request, Duration time) {
  const TimePoint due_at = std::min(now_ + time, request.deadline);
  base::with_retries([&] { timers_.add(due_at, request.call.id); });
  request.due_at = due_at;
}

void Router::on_answer(NodeId host, host_rpc::Answer& answer) {
  Request* const found = requests_.find(answer.id);
  if (found == nullptr) return;
  Request& request = *found;
  if (answer.error) return on_refusal(request, answer);
  if (answer.kind == Kind::feed) return on_batch(request, answer);
  Route& route = routes_[request.call.group];
  route.host = is_reachable(answer.leader) ? answer.leader : host;
  route.is_relayed = answer.is_relayed && route.host == host;
  // An index from a history that the group does not have, such as that of an old disk, must not stay for ever.
  if (answer.result.index >= route.since || answer.kind == Kind::locate) {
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
  const bool is_certain = request.copies == 0 || error == condition::outcome_unknown || is_about_command(error);
  // A replica from before a recovery has not reached the index that the router has named.
  const bool is_outdated = error == errc::invalid_since && (request.name || answer.kind == Kind::ordered);
  const bool lacks_entry = error == errc::compacted && answer.kind == Kind::feed;
  if (!is_about_replica(error) && !is_outdated && !lacks_entry && is_certain) return end(request, error);
  if (answer.attempt != request.call.attempt || request.asked == NodeId{}) return;
  request.is_absent_so_far = request.is_absent_so_far && (answer.is_absent || lacks_entry);
  if (lacks_entry || (error == errc::not_caught_up && request.refusal != errc::compacted)) request.refusal = error;
  advance(request);
}

void Router::end(Request& request, std::error_code error, Applied result) {
  if (const auto route = routes_.find(request.call.group); route != routes_.end()) {
    if (request.name) route->second.sessions.end(*request.name);
    // Callers may ask for any number of groups that do not exist.
    if (route->second.host == NodeId{}) routes_.erase(route);
  }
  bytes_ -= request.bytes;
  node::Completion<Applied> done = std::move(request.done);
  requests_.erase(request.call.id);
  done(error, std::move(result));
}

// The side of the replica.

void Router::on_call(IncomingCall&& incoming) {
  if (incoming.call.group == kPlacementGroup) return;
  const bool may_linger = is_command(incoming.call.kind) && incoming.call.timeout >= setup_.patience;
  may_linger ? commands_.add(std::move(incoming), now_) : serve_all({&incoming, 1});
}

void Router::pass_commands_on() {
  if (commands_due_ != kNever && now_ < commands_due_ && !commands_.is_full()) return;
  const bool have_lingered = commands_due_ != kNever;
  const Duration linger =
      trial_.is_paused() ? Duration::zero() : std::min(setup_.linger(commands_.groups()), setup_.patience / 4);
  while (commands_.groups() != 0 && (now_ - commands_.since() >= linger || commands_.is_full())) {
    try {
      std::vector<IncomingCall> calls = commands_.take();
      trial_.note(calls.size(), have_lingered && !calls.empty());
      serve_all(calls);
      base::recycle(calls);
    } catch (const std::bad_alloc&) {
      continue;  // as if a message was lost
    }
  }
  commands_due_ = commands_.groups() == 0 ? kNever : now_ + linger / kLooksInLinger + Duration(1);
}

void Router::serve_all(std::span<IncomingCall> calls) {
  if (is_closed_ || calls.empty()) return;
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

}  // namespace libraft::routing
