#include "placement/placer.hpp"

#include "core/members.hpp"
#include "placement/map/map_codec.hpp"

#include <algorithm>
#include <span>
#include <utility>

namespace libraft::placement {
namespace {

/// In election timeouts of the placement group.
constexpr int kIdleTimeouts = 2;
/// The rounds that one election timeout has room for while the host waits for something that does not wake it.
constexpr int kBusyRounds = 40;
/// Each host reads the map after each change. So in a larger cluster than this, the rounds gather several changes.
constexpr int kSmallClusterHosts = 16;
/// Keeps an entry far below CoreOptions::command_bytes_max.
constexpr std::size_t kCommandsOfEntry = 250;
constexpr std::size_t kCommandsOfRound = 4000;

task::Task<task::Done> task_of(std::function<void()> work) {
  work();
  co_return task::Done();
}

}  // namespace

Placer::Placer(Setup setup, Runtime& runtime, task::TaskGroup& host_tasks, Host& host, routing::Channel& channel)
    : context_{std::move(setup), runtime, host, channel},
      host_tasks_(host_tasks),
      reconciler_(context_, tasks_),
      tasks_(runtime) {}

// Any thread.

void Placer::start() {
  tasks_.spawn(
      live(), [](task::Done) {}, [this] { fail(); });
}

void Placer::on_groups_opened() {
  are_groups_open_ = true;
  wake();
}

task::Task<Expected<>> Placer::call(Calls::Request request, Duration timeout) {
  struct Waiter {
    ~Waiter() { end.set(failed(errc::cancelled)); }
    const End end;
  } waiter;
  begin_call(std::move(request), timeout, waiter.end,
             [end = waiter.end](Expected<> outcome) { end.set(std::move(outcome)); });
  co_return co_await waiter.end.get();
}

void Placer::run(Calls::Request request, Duration timeout, std::function<void(Expected<>)> done) {
  begin_call(std::move(request), timeout, End(), std::move(done));
}

void Placer::begin_call(Calls::Request request, Duration timeout, const End& end,
                        std::function<void(Expected<>)> done) {
  ++calls_open_;
  const auto on_ended = [this, done = std::move(done)](Expected<> outcome) {
    --calls_open_;
    done(std::move(outcome));
  };
  const auto on_thrown = [on_ended] { on_ended(std::unexpected(node::failure_by_exception())); };
  if (is_closed_ || !tasks_.spawn(serve(std::move(request), timeout, end), on_ended, on_thrown))
    on_ended(failed(errc::stopped, "the host has stopped"));
}

void Placer::hold_log(GroupId group, LogIndex from) {
  context_.host.visit(group, [from](node::Node& node) { node.hold_log(from); });
  if (is_in_use()) post([this, group, from] { reconciler_.hold(group, from); });
}

void Placer::close() {
  is_closed_ = true;
  post([this] { calls_.end_all({errc::interrupted, "the host has stopped"}); });
  wake();
}

void Placer::take(const Routing& route, bool is_request, Discovery::Message message) {
  if (!is_closed_)
    post([this, route, is_request, message = std::move(message)] { discovery_.take(route, is_request, message); });
}

void Placer::take(const routing::Hosts& hosts) {
  post([this, hosts] { discovery_.take(hosts); });
}

void Placer::post(std::function<void()> work) {
  tasks_.spawn(
      task_of(std::move(work)), [](task::Done) {}, [this] { fail(); });
}

/// Nothing tells how far the task has come, so the placer ends as at a stop. The groups go on.
void Placer::fail() {
  if (is_closed_) return;
  context_.host.log(LogLevel::error,
                    "the placement has failed. Restart this host: " + node::failure_by_exception().reason);
  close();
}

routing::Whereabouts Placer::whereabouts(GroupId group) const {
  routing::Whereabouts found{.is_expected = calls_open_ > 0 || (is_in_use() && !has_synced_)};
  return map().read([&](const ClusterMap& present) {
    if (const GroupEntry* const entry = present.find(group)) {
      found.hosts = entry->members.voters;
      found.is_expected = !entry->is_gone();
    }
    return found;
  });
}

bool Placer::is_founding(GroupId group) const {
  return may_be_founding_ && map().read([group](const ClusterMap& present) {
    return present.find(group) != nullptr && present.find(group)->state == GroupEntry::State::founding;
  });
}

/// The placement group rises only when all its members support and allow that, and no host can go back afterwards. A
/// host that was added later has proved its support by joining, because it has read the map for that.
std::uint32_t Placer::known_cluster_version(const Configuration& first) const {
  const Status own = context_.status_of().value_or(Status());
  const std::shared_ptr<const ClusterMap> present = map().copy();
  const auto is_proved = [&](NodeId host) {
    return core::is_member(own.configuration, host) && present->find(host) != nullptr &&
           present->find(host)->has_joined;
  };
  if (!std::ranges::all_of(core::members(first), is_proved)) return kOldestClusterVersion;
  return std::max(own.versions.cluster, kOldestClusterVersion);
}

std::vector<PlacementWork> Placer::work() const {
  const std::lock_guard lock(work_mutex_);
  return work_of(*map().copy(), work_);
}

// The tasks.

task::Task<Expected<>> Placer::serve(Calls::Request request, Duration timeout, End end) {
  if (is_closed_) co_return failed(errc::interrupted, "the host has stopped");
  if (!discovery_.on_asked(std::get_if<LifeStep>(&request))) co_return {};
  wake();
  co_return co_await calls_.run(std::move(request), timeout, std::move(end));
}

task::Task<task::Done> Placer::live() {
  while (true) {
    const task::Future<task::Done> changed = context_.changed->next();
    if (is_closed_) co_return task::Done();
    Duration pause = Duration::max();
    if (is_in_use()) pause = co_await round();
    co_await changed.within(pause);
  }
}

task::Task<Duration> Placer::round() {
  const Duration idle = kIdleTimeouts * timeout();
  const std::optional<LifeStep> step = discovery_.next_step(calls_.recovery());
  if (step && step->kind != LifeStep::Kind::open && !are_groups_open_) co_return Duration::max();
  discovery_.begin_round(step);
  if (step) co_return co_await take_step(*step);

  calls_.begin_round();
  const task::Future<std::error_code> read;
  ReadOptions options;
  options.timeout = timeout();
  const auto begin_read = [&](node::Node& node) { node.read_index(options, task::completion_of<LogIndex>(read)); };
  if (!discovery_.serves() || !context_.host.visit(routing::kPlacementGroup, begin_read)) read.set(errc::stopped);
  const std::error_code error = co_await read.get();
  if (is_closed_) co_return idle;
  if (!discovery_.serves()) {
    calls_.refuse(discovery_.refusal(), is_stopped());
    co_return is_removed() ? Duration::max() : idle;
  }
  if (error) {
    if (!calls_.is_empty()) calls_.wait_for_map(discovery_.obstacle(error));
    co_return timeout() / 8;
  }

  discovery_.on_read();
  const TimePoint read_at = context_.runtime.now();
  std::vector<Command> commands;
  const Duration pause = std::min(decide(commands), idle);
  // A host with thousands of groups spends at most a fifth of a processor on its rounds.
  const TimePoint now = context_.runtime.now();
  const Duration gathering = std::ssize(discovery_.hosts()) / kSmallClusterHosts * timeout() / (10 * kBusyRounds);
  const TimePoint rested_at = now + std::min(timeout() / 2, std::max(4 * (now - read_at), gathering));
  co_await commit(std::move(commands));
  if (const Duration rest = rested_at - context_.runtime.now(); rest > Duration::zero()) co_await task::pause_for(rest);
  co_return pause;
}

task::Task<Duration> Placer::take_step(LifeStep step) {
  using Kind = LifeStep::Kind;
  Host& host = context_.host;
  const auto work = [&] {
    if (step.kind == Kind::stop_groups) return host.stop_groups();
    if (step.kind == Kind::retire) return host.retire();
    return host.open_placement(step, discovery_.own_options(), map_machine(context_.map));
  };
  const End end;
  const auto on_ended = [end](Expected<> ended) { end.set(std::move(ended)); };
  if (!host_tasks_.spawn(work(), on_ended, [end] { end.set(std::unexpected(node::failure_by_exception())); }))
    end.set(failed(errc::stopped));
  const Expected<> outcome = co_await end.get();
  if (is_closed_) co_return Duration::zero();
  note_problem(outcome ? "" : outcome.error().reason);
  discovery_.end_step(step, outcome.has_value());
  reconciler_.on_step(step, outcome.has_value());
  if (step.kind == Kind::give_way || step.kind == Kind::recover) calls_.on_replaced(step, outcome);
  if ((step.kind == Kind::stop_groups || step.kind == Kind::retire) && !discovery_.serves())
    calls_.refuse(discovery_.refusal(), is_stopped());
  co_return outcome ? Duration::zero() : timeout();
}

Duration Placer::decide(std::vector<Command>& commands) {
  const std::shared_ptr<const ClusterMap> present = map().copy();
  const Status own = context_.status_of().value_or(Status());
  const std::set<NodeId> unreachable = discovery_.unreachable();
  may_be_founding_ = std::ranges::any_of(present->groups.unsettled(), [&present](GroupId id) {
    return present->find(id)->state == GroupEntry::State::founding;
  });
  note_problem(context_.host.problem());
  const bool may_change = are_groups_open_ && !may_be_copy(*present, own);
  const Reconciler::Outcome local = reconciler_.run(*present, may_change ? &own : nullptr, unreachable, commands);
  if (local.is_synced) has_synced_ = true;
  Duration pause = std::min(local.pause, leader_.run(*present, own, discovery_, commands));
  discovery_.add_addresses(*present, commands);
  calls_.advance_all(*present, unreachable, problem_, commands);
  {
    const std::lock_guard lock(work_mutex_);
    work_ = work_of(*present, work_);
  }
  // Until all hosts can read these commands, each leader counts the outages anew.
  if (own.versions.state_machine < kPlacementVersion)
    std::erase_if(commands, [](const Command& each) { return std::holds_alternative<NoteOutage>(each); });
  // No change of the map tells of each obstacle of a call, or of a command that is lost or ignored.
  if (!calls_.is_empty()) pause = std::min(pause, timeout() / 2);
  return local.is_waiting || !commands.empty() ? std::min(pause, timeout() / kBusyRounds) : pause;
}

task::Task<task::Done> Placer::commit(std::vector<Command> commands) {
  SubmitOptions options;
  options.timeout = kIdleTimeouts * timeout();
  std::vector<task::Future<std::error_code>> ends;
  for (std::size_t first = 0; first < std::min(commands.size(), kCommandsOfRound); first += kCommandsOfEntry) {
    const Bytes entry =
        encode_commands(std::span(commands).subspan(first, std::min(commands.size() - first, kCommandsOfEntry)));
    context_.host.visit(routing::kPlacementGroup, [&](node::Node& node) {
      node.submit(entry, options, task::completion_of<Applied>(ends.emplace_back()));
    });
  }
  for (const task::Future<std::error_code>& end : ends) co_await end.get();
  co_return task::Done();
}

void Placer::note_problem(std::string problem) {
  if (!problem.empty() && problem != problem_)
    context_.host.log(LogLevel::error, "the placement is held up: " + problem);
  problem_ = std::move(problem);
}

}  // namespace libraft::placement
