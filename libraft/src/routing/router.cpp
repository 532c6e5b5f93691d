// The way into a router, and its turns. The other files with its name have the rest of the class.
#include "routing/router.hpp"

#include "base/overloaded.hpp"
#include "node/client/sequencer.hpp"

#include <algorithm>
#include <utility>

namespace libraft::routing {
namespace {

/// What an open request takes besides its data.
constexpr std::size_t kRequestOverheadBytes = 512;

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
  request.is_of_client = window != 0;
  admit(std::move(request));
}

std::shared_ptr<node::Sequencer> Router::sequencer(GroupId group, Duration timeout) {
  return std::make_shared<node::Sequencer>(own_sessions(group), timeout);
}

std::shared_ptr<node::OwnSessions> Router::own_sessions(GroupId group) {
  const std::lock_guard lock(own_mutex_);
  if (const auto known = own_.find(group); known != own_.end()) return known->second;
  // Callers may ask for any number of groups that do not exist, or no longer.
  if (own_.size() > 2 * own_after_sweep_) {
    std::erase_if(own_, [this](const auto& each) {
      if (each.second.use_count() != 1) return false;
      used_clients_ = std::max(used_clients_, each.second->last_client());
      return true;
    });
    own_after_sweep_ = own_.size();
  }
  const auto request_of = [this, group](Duration timeout, node::Completion<Applied> done) {
    Request request{{}, node::deadline_after(runtime_.now(), timeout), std::move(done)};
    request.call.group = group;
    request.is_of_client = true;
    return request;
  };
  const auto locate = [this, request_of](Duration timeout, node::Completion<Applied> done) {
    admit(request_of(timeout, std::move(done)));
  };
  const auto pause = [this, request_of](Duration time, node::Completion<Applied> done) {
    Request request = request_of(time, std::move(done));
    request.is_pause = true;
    admit(std::move(request));
  };
  const auto release = [this, request_of](Bytes bytes, node::Completion<Applied> done) {
    Request request = request_of(SubmitOptions().timeout, std::move(done));
    request.call.kind = Kind::release;
    request.call.data = std::move(bytes);
    admit(std::move(request));
  };
  const auto read = [this, group](std::string text, ReadOptions options, node::Completion<Applied> done) {
    Request request = query_of(group, std::move(text), options, std::move(done));
    request.is_of_client = true;
    admit(std::move(request));
  };
  node::OwnSessions::Target target{
      runtime_, busy_clients_, std::bind_front(&Router::submit_in_order, this, group), read, locate, pause, release};
  auto made = std::make_shared<node::OwnSessions>(std::move(target), setup_.origin, setup_.self, true, used_clients_);
  return own_.emplace(group, std::move(made)).first->second;
}

void Router::query(GroupId group, std::string request, ReadOptions options, node::Completion<Applied> done) {
  admit(query_of(group, std::move(request), options, std::move(done)));
}

Router::Request Router::query_of(GroupId group, std::string request, ReadOptions options,
                                 node::Completion<Applied> done) const {
  Kind kind = options.consistency == Consistency::local ? Kind::local_query : Kind::query;
  if (options.max_age != Duration::zero()) kind = Kind::bounded_query;
  return {{0, 0, group, kind, false, {}, {}, 0, {}, Bytes(std::move(request)), options.max_age},
          node::deadline_after(runtime_.now(), options.timeout),
          std::move(done)};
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
    auto commands = host_rpc::decode_feed(result.reply);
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
  const bool waits_for_room =
      request.is_pause || request.call.kind == Kind::ordered || request.call.kind == Kind::release;
  const bool fits = waits_for_room || before == 0 || before + bytes <= setup_.bytes_max;
  Input input(std::move(request));
  if (fits && postbox_->put(std::move(input))) return;
  bytes_ -= bytes;
  // NOLINTNEXTLINE(bugprone-use-after-move): the postbox has not taken it
  std::get<Request>(input).done(fits ? errc::stopped : errc::overloaded, {});
}

void Router::take(const Routing& route, host_rpc::Calls&& calls) {
  postbox_->put(Called{{route.from, route.exchange, calls.router}, std::move(calls.calls)});
}

void Router::take(const Routing& route, host_rpc::Answers&& answers) {
  postbox_->put(Answered{route.from, std::move(answers.answers)});
}

void Router::take(const Routing& route, host_rpc::Poll&& poll) {
  postbox_->put(Polled{{route.from, route.exchange, poll.router}, std::move(poll)});
}

void Router::take(const Routing& route, host_rpc::PollResult&& result) {
  postbox_->put(PollAnswered{route.from, std::move(result)});
}

void Router::take(const Hosts& hosts) {
  postbox_->put(hosts);
}

void Router::drain(node::Completion<> done) {
  Input input(Drain{std::move(done)});
  // NOLINTNEXTLINE(bugprone-use-after-move): the postbox has not taken it
  if (!postbox_->put(std::move(input))) std::get<Drain>(input).done({});
}

void Router::close() {
  served_->close();
  postbox_->put(Closed{});
  postbox_->close();
}

// Turns.

void Router::on_posted() {
  postbox_->take(taken_);
  now_ = runtime_.now();
  for (Input& input : taken_) handle(input);
  taken_.clear();
  end_turn();
}

void Router::handle(Input& input) {
  std::visit(base::Overloaded{
                 [&](Request& request) { begin(std::move(request)); },
                 [&](Called& called) {
                   for (host_rpc::Call& call : called.calls) on_call({called.caller, std::move(call)});
                 },
                 [&](Answered& answered) {
                   for (host_rpc::Answer& answer : answered.answers) on_answer(answered.host, answer);
                 },
                 [&](Polled& polled) { outbox_.add(polled.caller, result_of(polled.poll)); },
                 [&](PollAnswered& answered) { on_poll_result(answered.host, answered.result); },
                 [&](Drain& drain) {
                   busy_clients_.begin_drain();
                   if (drain.done) drains_.push_back(std::move(drain.done));
                 },
                 [&](Hosts& hosts) { on_hosts(std::move(hosts)); },
                 [&](Closed&) {
                   is_closed_ = true;
                   on_served();  // the results that have arrived
                   end_all();
                 },
             },
             input);
}

void Router::on_timer() {
  now_ = runtime_.now();
  armed_ = kNever;
  const auto is_alive = [this](std::uint64_t id, TimePoint at) { return is_due_at(id, at); };
  for (std::uint64_t id = 0; timers_.take_due(now_, is_alive, id);) on_due(*requests_.find(id));
  end_turn();
}

/// Nothing tells how far the turn has come, so the router ends as at a stop.
void Router::on_exception() {
  setup_.on_failure(node::failure_by_exception());
  served_->close();
  postbox_->close();
  is_closed_ = true;
  answers_.clear();
  for (Input& input : std::exchange(taken_, {})) {
    if (auto* const request = std::get_if<Request>(&input); request != nullptr && request->done)
      request->done(errc::stopped, {});
    if (auto* const drain = std::get_if<Drain>(&input); drain != nullptr && drain->done) drain->done({});
  }
  end_all();
  for (node::Completion<>& done : std::exchange(drains_, {})) done({});
}

void Router::end_all() {
  requests_.each([this](Request& open) { end(open, open.copies > 0 ? errc::interrupted : errc::stopped); });
}

bool Router::is_due_at(std::uint64_t id, TimePoint at) {
  const Request* const request = requests_.find(id);
  return request != nullptr && request->due_at == at;
}

void Router::end_turn() {
  begin_waiting_commands();
  send_waiting_calls();
  pass_commands_on();
  if (!drains_.empty() && of_users_ == 0 && busy_clients_.are_idle()) {
    for (node::Completion<>& done : std::exchange(drains_, {})) done({});
  }
  if (requests_.size() == 0) timers_.clear();
  requests_.shrink();
  if (routes_.size() > 2 * routes_after_sweep_) forget_unused_routes();
  outbox_.flush(static_cast<std::uint64_t>(time_of_polls().time_since_epoch().count()));
  timers_.tidy(requests_.size(), [this](std::uint64_t id, TimePoint at) { return is_due_at(id, at); });
  const TimePoint due = std::min(timers_.next(), commands_due_);
  if (due < armed_) runtime_.arm(armed_ = due, timer_job_);
}

/// Without a placement, nobody tells that a group is gone. So the router may forget one that exists, and its later
/// commands continue above all numbers that it has forgotten. Otherwise, the group would take them for repeats.
void Router::forget_unused_routes() {
  std::erase_if(routes_, [this](const auto& each) {
    const auto& [group, route] = each;
    const bool has_clients = route.own.use_count() > 2;  // besides the route and `own_`
    const bool is_busy = !route.sessions.are_idle() || route.ordered_bytes != 0 || !route.ordered_waiting.empty();
    if (has_clients || is_busy || route.answered_at > now_ - kSinceAgeMax * setup_.patience) return false;
    if (!setup_.whereabouts(group).hosts.empty() || replicas_.visit(group, [](node::Node&) {})) return false;
    used_sequence_ = std::max(used_sequence_, route.sessions.highest_sequence());
    return true;
  });
  routes_after_sweep_ = routes_.size();
}

/// The calls for a host that is lost, and their answers, are lost too.
void Router::on_hosts(Hosts hosts) {
  hosts_ = std::move(hosts);
  std::erase_if(links_, [this](const auto& link) { return !is_reachable(link.first); });
  requests_.each([this](Request& request) {
    if (request.asked != NodeId{} && !is_reachable(request.asked)) {
      request.is_absent_so_far = false;
      request.asked = {};
      wait(request, Duration::zero());
    }
  });
}

bool Router::is_reachable(NodeId host) const {
  const auto found = hosts_.find(host);
  return host == setup_.self || (found != hosts_.end() && found->second);
}

}  // namespace libraft::routing
