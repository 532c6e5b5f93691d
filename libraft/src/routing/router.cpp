#include "routing/router.hpp"

#include "base/overloaded.hpp"

#include <algorithm>
#include <utility>

namespace libraft::routing {
namespace {

/// A session that expires within this many times the patience after the last answer of its group fails a command.
constexpr int kPatiencesOfSince = 10;

/// No replica refuses an ordered command for its load, so the router bounds them. The bound has room for the windows of
/// two clients, or of thousands that send small commands.
node::Calls::Setup calls_of(const RouterSetup& setup) {
  return {.owner = {setup.origin, true, setup.self},
          .pause_min = setup.patience / 64,
          .pause_max = setup.patience / 2,
          .since_age_max = kPatiencesOfSince * setup.patience,
          .ordered_bytes_max = 2 * node::Calls::kInFlightBytesMax};
}

}  // namespace

Router::Router(Setup setup, Runtime& runtime, Replicas& replicas, Channel& channel)
    : setup_(std::move(setup)),
      runtime_(runtime),
      channel_(channel),
      inbox_(runtime, posted_job_),
      callers_(calls_of(setup_)),
      outbox_(channel, setup_.number),
      server_(setup_, replicas, runtime, served_job_,
              [this](NodeId host, host_rpc::Call call, node::Completion<Applied> done) {
                admit({{std::move(call), std::move(done)}, host});
              }),
      attempts_(setup_, callers_.calls(), outbox_, server_) {}

// Any thread.

void Router::submit(GroupId group, Bytes command, SubmitOptions options, node::Completion<Applied> done) {
  admit({{node::command_call(group, std::move(command), std::move(options)), std::move(done)}});
}

void Router::query(GroupId group, std::string request, ReadOptions options, node::Completion<Applied> done) {
  admit({{node::query_call(group, std::move(request), options), std::move(done)}});
}

void Router::read_commands(GroupId group, LogIndex from, FeedOptions options, node::Completion<CommandBatch> done) {
  const Duration wait = std::max(options.wait, Duration::zero());
  node::Call call{.group = group,
                  .kind = node::Call::Kind::feed,
                  .timeout = std::min(wait, Duration::max() - setup_.feed_patience()) + setup_.feed_patience(),
                  .since = std::max(from, LogIndex{1}),
                  .wait = wait,
                  .bytes_max = std::min({options.bytes_max, FeedOptions::kBytesMax, channel_.message_bytes_max() / 2})};
  detail::CancelState* const cancellation = done.cancel_state();
  auto decode = [pass_on = std::move(done)](std::error_code error, const Applied& result) mutable {
    if (error) return pass_on(error == errc::no_leader ? errc::not_caught_up : error, {});
    auto commands = host_rpc::decode_feed(result.reply);
    commands ? pass_on({}, {*std::move(commands), result.index}) : pass_on(commands.error(), {});
  };
  admit({{std::move(call), detail::make_completion<std::error_code, Applied>(std::move(decode), cancellation)}});
}

std::shared_ptr<node::ClientHandle> Router::ordered_client(GroupId group, Duration timeout) {
  const auto target = [this](node::CallRequest&& request) { admit({std::move(request)}); };
  return std::make_shared<node::ClientHandle>(target, group, timeout);
}

/// Only the protocol lane can refuse a call of an ordered client in its order.
void Router::admit(Wanted&& wanted) {
  node::CallRequest& request = wanted.request;
  if (!request.client) {
    std::error_code error = refusal_of(request.call);
    if (!error && is_closed_) error = errc::stopped;
    if (!error && !callers_.reserve(request, request.call.data.size() + node::kCallOverheadBytes, setup_.bytes_max))
      error = errc::overloaded;
    if (error) return request.done(error, {});
  }
  if (request.done) channel_.connect();
  request.done.tell_cancellation_to(cancellations_);
  request.begun_at = runtime_.now();
  inbox_.put(std::move(wanted));
}

std::error_code Router::refusal_of(const node::Call& call) const {
  if (call.group == kPlacementGroup || (is_command(call.kind) && !has_valid_name(call))) return errc::invalid_argument;
  return call.data.size() > channel_.message_bytes_max() ? errc::command_too_large : std::error_code();
}

void Router::take(const Routing& route, Rpc&& rpc) {
  if (!is_closed_) inbox_.put(Received{route, std::move(rpc)});
}

void Router::take(const Hosts& hosts) {
  if (!is_closed_) inbox_.put(hosts);
}

void Router::drain(node::Completion<> done) {
  if (is_closed_) return done({});
  inbox_.put(Drain{std::move(done)});
}

void Router::close() {
  server_.close();
  if (!is_closed_.exchange(true)) inbox_.put(Closed{});
}

// Turns.

TimePoint Router::begin_turn() {
  const TimePoint now = runtime_.now();
  attempts_.begin_turn(now);
  return now;
}

void Router::on_posted() {
  const std::size_t cancelled = cancellations_.count();
  inbox_.take(taken_);
  const TimePoint now = begin_turn();
  const base::Overloaded handle_input{
      [&](Wanted& wanted) { handle(wanted); },
      [&](Received& received) { handle(received, now); },
      [&](Hosts& hosts) { attempts_.on_hosts(std::move(hosts)); },
      [&](Drain& drain) {
        stage_ = std::max(stage_, Stage::draining);
        drains_.push_back(std::move(drain.done));
      },
      [](Cancelled&) {},
      [&](Closed&) {
        take_answers();  // the results that have arrived
        stage_ = Stage::ended;
      },
  };
  for (Input& input : taken_) std::visit(handle_input, input);
  taken_.clear();
  if (cancelled != 0 && stage_ != Stage::ended && cancellations_.take(cancelled, callers_.calls().size()))
    callers_.drop_cancelled(now + setup_.election_timeout(),
                            [this](node::Calls::Open& open) { attempts_.withdraw(open); });
  end_turn(now);
}

void Router::handle(Wanted& wanted) {
  node::CallRequest& request = wanted.request;
  std::error_code refusal = request.client ? refusal_of(request.call) : std::error_code();
  if (stage_ != Stage::running) refusal = errc::stopped;
  const bool is_relayed = wanted.relayed_for != NodeId{};
  const bool is_drained = !is_relayed && request.call.kind != node::Call::Kind::feed;
  node::Calls::Open* const open = callers_.take(std::move(request), refusal, is_drained);
  if (open != nullptr && is_relayed) attempts_.relay_for(wanted.relayed_for, *open);
}

void Router::handle(Received& received, TimePoint now) {
  if (stage_ == Stage::ended) return;
  const Routing& route = received.route;
  const auto caller_of = [&route](std::uint32_t router) {
    return Caller{route.from, route.exchange, router, route.version};
  };
  std::visit(base::Overloaded{
                 [&](host_rpc::Calls& batch) {
                   for (host_rpc::Call& call : batch.calls)
                     server_.take({caller_of(batch.router), std::move(call)}, now);
                 },
                 [&](host_rpc::Answers& batch) {
                   for (host_rpc::Answer& answer : batch.answers) attempts_.on_answer(route.from, answer);
                 },
                 [&](host_rpc::Poll& poll) { outbox_.add(caller_of(poll.router), server_.result_of(poll, now)); },
                 [&](host_rpc::PollResult& result) { attempts_.on_poll_result(route.from, result); },
             },
             received.rpc);
}

void Router::on_served() {
  const TimePoint now = begin_turn();
  take_answers();
  end_turn(now);
}

void Router::take_answers() {
  if (stage_ == Stage::ended) return;
  server_.take_answers(answers_);
  for (auto& [caller, answer] : answers_) {
    caller.host == setup_.self ? attempts_.on_answer(setup_.self, answer) : outbox_.add(caller, std::move(answer));
  }
  answers_.clear();
}

void Router::on_timer() {
  const TimePoint now = begin_turn();
  armed_ = kNever;
  if (stage_ != Stage::ended) attempts_.on_time();
  end_turn(now);
}

void Router::end_turn(TimePoint now) {
  node::Calls& calls = callers_.calls();
  if (stage_ == Stage::ended) {
    calls.end_all(errc::stopped);
  } else {
    attempts_.send_waiting();
    server_.pass_commands_on(now);
  }
  callers_.answer();
  if (!drains_.empty() && callers_.counted() == 0) {
    for (node::Completion<>& done : std::exchange(drains_, {})) done({});
  }
  outbox_.flush(static_cast<std::uint64_t>(attempts_.time_of_polls().time_since_epoch().count()));
  if (stage_ == Stage::ended) return;
  // Without a placement, nobody tells that a group is gone.
  calls.forget_groups([this, now](const node::Calls::Group& group) {
    return group.answered_at <= now - kPatiencesOfSince * setup_.patience &&
           setup_.whereabouts(group.id).hosts.empty() && !server_.has_replica(group.id);
  });
  const TimePoint due = std::min(calls.next_deadline(), server_.next_deadline());
  if (due < armed_) runtime_.arm(armed_ = due, timer_job_);
}

/// Nothing tells how far the turn has come, so the router ends as at a stop.
void Router::on_exception() {
  setup_.on_failure(node::failure_by_exception());
  server_.close();
  is_closed_ = true;
  stage_ = Stage::ended;
  answers_.clear();
  callers_.end_all(errc::stopped);
  for (Input& input : std::exchange(taken_, {})) {
    if (auto* const wanted = std::get_if<Wanted>(&input)) node::end_with(wanted->request.done, errc::stopped);
    if (auto* const drain = std::get_if<Drain>(&input)) node::end_with(drain->done, {});
  }
  for (node::Completion<>& done : std::exchange(drains_, {})) done({});
}

}  // namespace libraft::routing
