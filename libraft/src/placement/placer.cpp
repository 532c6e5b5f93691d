// The inputs, the rounds and the operations of a Placer. placer_node.cpp has the rest of the class.
#include "placement/placer.hpp"

#include "base/overloaded.hpp"
#include "core/members.hpp"
#include "placement/map/map_codec.hpp"
#include "placement/planner/planner.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

namespace libraft::placement {
namespace {

// In election timeouts of the placement group.
constexpr int kIdleTimeouts = 2;
/// A host that restarts is back by then, so its moves go on.
constexpr int kDownTimeouts = 10;
/// The rounds that one election timeout has room for while the host waits for something.
constexpr int kBusyRounds = 40;
/// Keeps an entry far below CoreOptions::command_bytes_max.
constexpr std::size_t kCommandsOfEntry = 250;
constexpr std::size_t kCommandsOfRound = 4000;

/// Returns true if the placement group has a new address of this member, and the map has not followed yet.
bool awaits_address(const ClusterMap& map, const Configuration& own, NodeId id) {
  const HostEntry* const host = map.find(id);
  const Peer* const member = core::find(own, id);
  return host != nullptr && member != nullptr && host->is_moving == (host->address == member->address);
}

/// The map of a copy has the addresses of the original until the placement group and then the map have replaced them.
bool may_be_copy(const ClusterMap& map, const Status& own) {
  const auto awaits = std::bind_front(awaits_address, std::cref(map), std::cref(own.configuration));
  return !own.address_mismatch.empty() || std::ranges::any_of(core::members(own.configuration), awaits);
}

}  // namespace

Placer::Placer(Setup setup, Runtime& runtime, task::TaskGroup& tasks, Host& host, routing::Channel& channel)
    : setup_(std::move(setup)),
      timeout_(setup_.options.core.election_timeout),
      runtime_(runtime),
      tasks_(tasks),
      host_(host),
      channel_(channel),
      mailbox_(std::make_shared<base::Mailbox<Input>>(runtime, posted_job_)),
      map_(std::make_shared<SharedMap>([mailbox = mailbox_] { mailbox->put(MapChanged{}); })),
      agent_(setup_.self, kDownTimeouts * timeout_, setup_.replace_after),
      watch_({timeout_, kDownTimeouts * timeout_, setup_.replace_after}),
      greeted_(setup_.self.host) {}  // otherwise, all hosts would greet the same ones at the same time

// Any thread.

void Placer::start() {
  if (is_in_use()) mailbox_->put(MapChanged{});
}

void Placer::on_groups_opened() {
  are_groups_open_ = true;
  start();
}

void Placer::run(Operation operation, Duration timeout, Done done) {
  ask({std::move(operation), node::deadline_after(runtime_.now(), timeout), std::move(done)});
}

void Placer::recover(Incarnation founder, Duration timeout, Done done) {
  ask({std::nullopt,
       node::deadline_after(runtime_.now(), timeout),
       std::move(done),
       {LifeStep::Kind::recover, founder}});
}

void Placer::give_way(Incarnation other, Duration timeout, Done done) {
  ask({std::nullopt,
       node::deadline_after(runtime_.now(), timeout),
       std::move(done),
       {LifeStep::Kind::give_way, other}});
}

void Placer::hold_log(GroupId group, LogIndex from) {
  host_.visit(group, [from](node::Node& node) { node.hold_log(from); });
  if (!is_in_use()) return;
  reports_.hold(group, from);
  const auto is_first = [group](const ClusterMap& map) {
    return map.find(group) != nullptr && map.find(group)->held_from == LogIndex{};
  };
  if (map_->read(is_first)) mailbox_->put(MapChanged{});
}

void Placer::ask(Asked asked) {
  ++operations_open_;
  Input input(std::move(asked));
  if (mailbox_->put(std::move(input))) return;
  --operations_open_;
  // NOLINTNEXTLINE(bugprone-use-after-move): the mailbox has not taken it
  std::get<Asked>(input).done(failed(errc::stopped, "the host has stopped"));
}

void Placer::close() {
  mailbox_->put_last(Closed{});
}

void Placer::take(const Routing& route, bool is_request, host_rpc::Hello&& hello) {
  mailbox_->put(Greeted{route, is_request, std::move(hello)});
}

void Placer::take(const Routing& route, bool is_request, host_rpc::Standing&& standing) {
  mailbox_->put(Confronted{route, is_request, std::move(standing)});
}

void Placer::take(const routing::Hosts& hosts) {
  mailbox_->put(hosts);
}

routing::Whereabouts Placer::whereabouts(GroupId group) const {
  routing::Whereabouts found{.is_expected = operations_open_ > 0 || (is_in_use() && !has_synced_)};
  return map_->read([&](const ClusterMap& map) {
    if (const GroupEntry* const entry = map.find(group)) {
      found.hosts = entry->members.voters;
      found.is_expected = !entry->is_gone();
    }
    return found;
  });
}

bool Placer::is_founding(GroupId group) const {
  return may_be_founding_ && map_->read([group](const ClusterMap& map) {
    return map.find(group) != nullptr && map.find(group)->state == GroupEntry::State::founding;
  });
}

/// The placement group rises only when all its members support and allow that, and no host can go back afterwards. A
/// host that was added later has proved its support by joining, because it has read the map for that.
std::uint32_t Placer::known_cluster_version(const Configuration& first) const {
  const Status own = status_of(routing::kPlacementGroup).value_or(Status());
  const std::shared_ptr<const ClusterMap> map = map_->copy();
  const auto is_proved = [&](NodeId host) {
    return core::is_member(own.configuration, host) && map->find(host) != nullptr && map->find(host)->has_joined;
  };
  if (!std::ranges::all_of(core::members(first), is_proved)) return kOldestClusterVersion;
  return std::max(own.versions.cluster, kOldestClusterVersion);
}

// Inputs.

void Placer::on_posted() {
  mailbox_->take(taken_);
  for (Input& input : taken_) handle(input);
  taken_.clear();
  arm();
}

/// Nothing tells how far the round has come, so the placer ends as at a stop. The groups go on.
void Placer::on_exception() {
  host_.log(LogLevel::error, "the placement has failed. Restart this host: " + node::failure_by_exception().reason);
  mailbox_->close();
  for (Input& input : std::exchange(taken_, {})) {
    if (auto* const asked = std::get_if<Asked>(&input); asked != nullptr && asked->done)
      asked_.push_back(std::move(*asked));
  }
  Input closed = Closed{};
  handle(closed);
}

void Placer::handle(Input& input) {
  std::visit(base::Overloaded{
                 [this](Asked& asked) { on_asked(std::exchange(asked, {})); },
                 [this](Greeted& greeted) { on_greeted(greeted); },
                 [this](Confronted& confronted) { on_confronted(confronted); },
                 [this](routing::Hosts& hosts) {
                   hosts_ = hosts;
                   greet_at_ = TimePoint::min();  // a host that has just started may be empty
                   hurry();
                 },
                 [this](MapChanged&) { hurry(); },
                 [this](MapRead& read) { on_read(read.error); },
                 [this](Worked& worked) { on_worked(std::move(worked.outcome)); },
                 [this](StepEnded& step) {
                   if (step.confirmed != GroupId{}) agent_.on_confirmed(step.confirmed);
                   if (--round_->steps_open == 0) end_round();
                 },
                 [this](Closed&) { is_closed_ = true; },
             },
             input);
  stage_ = life_.stage();
  if (is_closed_) end_calls([](const Asked&) { return Expected<>(failed(errc::interrupted, "the host has stopped")); });
}

void Placer::on_asked(Asked asked) {
  const bool is_repeat = !asked.operation && asked.step.founder == channel_.founder() && !life_.is_leaving();
  if (is_repeat) {
    --operations_open_;
    return asked.done({});
  }
  if (asked.step.kind == LifeStep::Kind::give_way) life_.give_way(channel_.founder(), asked.step.founder);
  asked_.push_back(std::move(asked));
  life_.on_asked();
  hurry();
}

void Placer::on_timer() {
  const TimePoint now = runtime_.now();
  end_calls([&](const Asked& asked) -> std::optional<Expected<>> {
    if (now < asked.deadline) return std::nullopt;
    return Expected<>(std::unexpect, failure_at_deadline(asked));
  });
  if (!round_ && !is_closed_ && now >= std::max(round_at_, rest_until_)) begin_round();
  stage_ = life_.stage();
  arm();
}

void Placer::hurry(Duration pause) {
  if (life_.stage() != Life::Stage::unused) round_at_ = std::min(round_at_, runtime_.now() + pause);
}

void Placer::arm() {
  TimePoint deadline = round_ || is_closed_ ? kNever : std::max(round_at_, rest_until_);
  for (const Asked& asked : asked_) deadline = std::min(deadline, asked.deadline);
  runtime_.arm(deadline, timer_job_);
}

std::optional<Status> Placer::status_of(GroupId group) const {
  std::optional<Status> status;
  host_.visit(group, [&status](node::Node& node) { status = node.status(); });
  return status;
}

// Rounds.

void Placer::begin_round() {
  publish_founder();
  const std::optional<Status> own = status_of(routing::kPlacementGroup);
  Round round{runtime_.now(), step_for(own)};
  if (round.step && round.step->kind != LifeStep::Kind::open && !are_groups_open_) {
    round_at_ = kNever;  // until on_groups_opened()
    return;
  }
  if (round.step) sweep_at_ = TimePoint::min();
  round.is_sweep_due = round.begun_at >= sweep_at_;
  if (round.step) round.options = own_options();
  if (round.step && round.step->kind != LifeStep::Kind::open) read_at_ = TimePoint::min();
  if (life_.stage() != Life::Stage::removed) greet(own);
  round_at_ = kNever;
  round_ = std::move(round);
  for (Asked& asked : asked_) asked.is_in_round = true;
  if (round_->step) return begin_work();
  ReadOptions options;
  options.timeout = timeout_;
  const bool reads = life_.serves() && host_.visit(routing::kPlacementGroup, [&](node::Node& node) {
    node.read_index(options,
                    detail::make_completion<std::error_code, LogIndex>(
                        [mailbox = mailbox_](std::error_code error, LogIndex) { mailbox->put(MapRead{error}); }));
  });
  if (!reads) on_read(errc::stopped);
}

void Placer::on_read(std::error_code error) {
  if (is_closed_) return;
  if (!life_.serves()) {
    refuse_calls();
    return life_.stage() == Life::Stage::removed ? round_.reset() : end_round();
  }
  if (!error) {
    read_at_ = runtime_.now();
    life_.on_read();
    return begin_work();
  }
  std::string wait = "waiting for a majority of the placement group. If this host is new, add it on another one";
  const std::optional<Status> own = asked_.empty() ? std::nullopt : status_of(routing::kPlacementGroup);
  if (own && own->log_last == LogId{} && life_.stage() == Life::Stage::founding && !own->abstention.empty())
    wait = "waiting for the placement group: " + own->abstention + ". If this host is new, add it on another one";
  if (error == errc::stopped)
    wait = "waiting for another host to tell of the placement group, because `cluster_exists` is set";
  for (Asked& asked : asked_) asked.waits_for = wait;
  hurry(timeout_ / 8);
  end_round();
}

void Placer::begin_work() {
  for (const auto& [host, is_reachable] : hosts_) {
    if (!is_reachable) round_->unreachable.insert(host);
  }
  const auto on_done = [mailbox = mailbox_](Expected<> done) { mailbox->put(Worked{std::move(done)}); };
  tasks_.spawn(work(), on_done, [on_done] { on_done(std::unexpected(node::failure_by_exception())); });
}

task::Task<Expected<>> Placer::work() {
  if (!round_->step) return reconcile();
  if (round_->step->kind == LifeStep::Kind::stop_groups) return host_.stop_groups();
  if (round_->step->kind == LifeStep::Kind::retire) return host_.retire();
  return host_.open_placement(*round_->step, round_->options, map_machine(map_));
}

std::optional<Agent::Seen> Placer::look_at(GroupId group) const {
  std::optional<Agent::Seen> seen;
  host_.visit(group, [&seen](node::Node& node) {
    seen = {node.status(), node.founder(), node.is_quarantined(), false, node.awaits_cluster()};
  });
  if (seen) seen->is_foreign = host_.is_foreign(group);
  return seen;
}

Steps Placer::decide(const ClusterMap& map) {
  const bool is_first = !std::exchange(has_decided_, true);
  round_->has_swept = is_first || round_->is_sweep_due || agent_.needs_sweep(map);
  std::vector<GroupId> groups = host_.take_changes();
  if (round_->has_swept) groups = host_.groups();
  if (is_first) {  // the map may have forgotten groups while this host was down
    const std::vector<GroupId> recorded = host_.recorded();
    groups.insert(groups.end(), recorded.begin(), recorded.end());
  }
  const Status own = status_of(routing::kPlacementGroup).value_or(Status());
  return agent_.decide(map, {groups, [this](GroupId group) { return look_at(group); },
                             [this](GroupId group) { return host_.is_declined(group); }, round_->begun_at, &own,
                             round_->has_swept, round_->unreachable, is_placement_new_});
}

task::Task<Expected<>> Placer::reconcile() {
  const std::shared_ptr<const ClusterMap> map = map_->copy();
  const bool are_groups_open =
      are_groups_open_ && !may_be_copy(*map, status_of(routing::kPlacementGroup).value_or(Status()));
  Steps steps = are_groups_open ? decide(*map) : Steps();
  const std::vector<GroupId> unsettled = map->groups.unsettled();
  may_be_founding_ = std::any_of(unsettled.begin(), unsettled.end(),
                                 [&map](GroupId id) { return map->find(id)->state == GroupEntry::State::founding; });
  const std::size_t creations = steps.creations.size();
  Expected<> done;
  if (are_groups_open) done = co_await host_.change_replicas(steps);
  for (const Removal& removal : steps.removals) {
    if (removal.revision != LogIndex{})
      steps.commands.emplace_back(LeaveGroup{removal.group, removal.revision, setup_.self.host});
  }
  if (are_groups_open && steps.creations.size() == creations && !map->hosts.empty()) has_synced_ = true;
  if (!steps.removals.empty() || !steps.creations.empty() || (done && !steps.recoveries.empty()))
    steps.is_waiting = true;

  const Status own = status_of(routing::kPlacementGroup).value_or(Status());
  if (own.role == Role::leader) lead(*map, own, steps);
  const Measurement measured = round_->has_swept ? host_.measure() : Measurement{capacity_bytes_, {}};
  capacity_bytes_ = measured.capacity_bytes;
  if (are_groups_open) reports_.add_to(steps, *map, measured, done ? "" : done.error().reason, round_->begun_at);
  reports_.add_loading(steps, *map, host_.loaded(), round_->begun_at);
  round_->map = map;
  round_->steps = std::move(steps);
  co_return done;
}

void Placer::lead(const ClusterMap& map, const Status& own, Steps& steps) {
  Liveness hosts = watch_.look(map, own, runtime_.now(), steps.commands);
  hosts.unreachable = round_->unreachable;
  for (const Met& met : strangers()) {
    if (met.is_listed) hosts.strangers.insert(met.host);
  }
  for (const NodeId id : hosts.dead) {
    if (dead_.contains(id)) continue;
    host_.log(LogLevel::warning,
              fmt::format("host {} has been silent for `replace_after`, so its groups get new voters", id.value));
  }
  dead_ = hosts.dead;
  // The voters of the placement group remember the size of a small cluster, so they change after the groups. That
  // survives any crash.
  std::vector<Command> planned = plan_growth(map, own.configuration.voters.size());
  const bool grows = !planned.empty();
  if (!grows) planned = plan(map, hosts, own.configuration);
  std::move(planned.begin(), planned.end(), std::back_inserter(steps.commands));
  if (awaits_address(map, own.configuration, setup_.self.host)) {
    replace_old_addresses(map, own, steps);
  } else if (auto goal = plan_own_members(map, hosts, own.configuration); goal && !grows) {
    steps.changes.push_back({routing::kPlacementGroup, *std::move(goal), own.configuration_at});
  }
  // The planner gets no signal when the placement group has changed its members.
  if (!steps.changes.empty() || own.configuration.goal) steps.is_waiting = true;
}

/// The planner takes the addresses of the members of the placement group into the map. Those of the other hosts may
/// belong to the original of a copy. They change first, unless the placement group was free to use them.
void Placer::replace_old_addresses(const ClusterMap& map, const Status& own, Steps& steps) const {
  for (const auto& [id, host] : map.hosts) {
    const bool is_member = core::is_member(own.configuration, id);
    // If a person has moved this host, the addresses of other moves are from a person too.
    const bool is_settled = !host.is_moving || map.find(setup_.self.host)->is_moving;
    if (host.state == HostEntry::State::removed || (is_member && is_settled)) continue;
    const Peer* const given = core::find(setup_.options.bootstrap->voters, id);
    if (hosts_.contains(id) && given == nullptr) continue;
    const std::string address = hosts_.contains(id) ? given->address : "";
    steps.commands.insert(steps.commands.begin(),
                          host.is_moving ? Command(AddHost{id, address}) : Command(ReportHost{id, address}));
  }
  steps.is_waiting = true;
}

void Placer::on_worked(Expected<> outcome) {
  if (is_closed_) return;
  round_->outcome = std::move(outcome);
  const TimePoint now = runtime_.now();
  // A host with thousands of groups spends at most a fifth of a processor on its rounds.
  if (round_->map) rest_until_ = now + std::min(timeout_ / 2, 4 * (now - read_at_));
  const std::string problem = round_->outcome ? "" : round_->outcome.error().reason;
  if (!problem.empty() && problem != last_problem_) host_.log(LogLevel::error, "the placement is held up: " + problem);
  last_problem_ = problem;
  if (round_->map) advance_operations(round_->steps.commands);
  if (round_->step) on_step_ended(*round_->step, round_->outcome);
  carry_out(round_->steps);
  if (round_->steps_open == 0) end_round();
}

void Placer::advance_operations(std::vector<Command>& commands) {
  for (auto asked = asked_.begin(); asked != asked_.end();) {
    Progress progress{"waiting for the placement group"};
    if (asked->is_in_round && asked->operation)
      progress = advance(*asked->operation, *round_->map, round_->unreachable);
    if (!progress.failure && !progress.waits_for.empty()) {
      std::move(progress.commands.begin(), progress.commands.end(), std::back_inserter(commands));
      if (progress.waits_for.find(last_problem_) == std::string::npos)
        progress.waits_for += fmt::format(". Host {} is held up: {}", setup_.self.host.value, last_problem_);
      if (asked->is_in_round) asked->waits_for = std::move(progress.waits_for);
      asked->cancelled = round_->map->cancelled;
      ++asked;
      continue;
    }
    const Done done = std::move(asked->done);
    asked = asked_.erase(asked);
    --operations_open_;
    done(progress.failure ? std::unexpected(*std::move(progress.failure)) : Expected<>());
  }
}

/// A caller repeats a call that has timed out. That must not undo a cancellation which no round has seen yet.
Failure Placer::failure_at_deadline(const Asked& asked) const {
  const std::shared_ptr<const ClusterMap> map = map_->copy();
  if (std::optional<Operation> operation = asked.operation;
      operation && asked.cancelled && map->cancelled > asked.cancelled) {
    const std::optional<Failure> refusal = advance(*operation, *map).failure;
    if (refusal && refusal->error == errc::cancelled) return *refusal;
  }
  return {errc::timeout, asked.waits_for.empty() ? "waiting for the placement group" : asked.waits_for};
}

void Placer::carry_out(Steps& steps) {
  const auto begin = [this](GroupId group, const std::function<void(node::Node&)>& step) {
    if (host_.visit(group, step)) ++round_->steps_open;
  };
  const auto on_ended = [mailbox = mailbox_](std::error_code, auto&&...) { mailbox->put(StepEnded{}); };
  for (const GroupId group : steps.confirmations) {
    ReadOptions options;
    options.timeout = timeout_;
    const auto on_read = [mailbox = mailbox_, group](std::error_code error, LogIndex) {
      mailbox->put(StepEnded{error ? GroupId{} : group});
    };
    begin(group, [&](node::Node& node) {
      node.read_index(options, detail::make_completion<std::error_code, LogIndex>(on_read));
    });
  }
  for (const auto& transfer : steps.transfers) {
    begin(transfer.first, [&](node::Node& node) {
      node.transfer_leadership(transfer.second, timeout_, detail::make_completion<std::error_code>(on_ended));
    });
  }
  // A change goes on by itself, and the next rounds see how far it is.
  for (Steps::Change& change : steps.changes) {
    ChangeOptions options;
    options.timeout = kIdleTimeouts * timeout_;
    options.only_after = change.only_after;
    host_.visit(change.group, [&](node::Node& node) {
      node.change_membership(std::move(change.goal), options,
                             detail::make_completion<std::error_code>([](std::error_code) {}));
    });
  }
  std::span<const Command> commands(steps.commands.data(), std::min(steps.commands.size(), kCommandsOfRound));
  while (!commands.empty()) {
    const std::size_t count = std::min(commands.size(), kCommandsOfEntry);
    const Bytes entry = encode_commands(commands.first(count));
    commands = commands.subspan(count);
    SubmitOptions options;
    options.timeout = kIdleTimeouts * timeout_;
    begin(routing::kPlacementGroup, [&](node::Node& node) {
      node.submit(entry, options, detail::make_completion<std::error_code, Applied>(on_ended));
    });
  }
  if (steps.is_waiting) hurry(timeout_ / kBusyRounds);
}

void Placer::end_round() {
  // A command that the map ignores comes again in each round, and each one causes the next round.
  if (!round_->steps.commands.empty()) rest_until_ = std::max(rest_until_, round_->begun_at + timeout_ / kBusyRounds);
  // No change of the map tells of each obstacle of a call, or of an election that a host in maintenance has won.
  const bool is_watchful = !asked_.empty() || contains(round_->steps.in_maintenance, setup_.self.host);
  if (round_->has_swept)
    sweep_at_ = round_->begun_at + (agent_.has_suspects() ? timeout_ / 2 : kIdleTimeouts * timeout_);
  if (round_->map && sweep_at_ != TimePoint::min()) round_at_ = std::min(round_at_, sweep_at_);
  round_.reset();
  hurry(is_watchful ? timeout_ / 2 : kIdleTimeouts * timeout_);
}

void Placer::end_calls(const std::function<std::optional<Expected<>>(const Asked&)>& result_of) {
  for (auto asked = asked_.begin(); asked != asked_.end();) {
    std::optional<Expected<>> result = result_of(*asked);
    if (!result) {
      ++asked;
      continue;
    }
    const Done done = std::move(asked->done);
    asked = asked_.erase(asked);
    --operations_open_;
    done(*std::move(result));
  }
}

void Placer::refuse_calls() {
  end_calls([this](const Asked& asked) -> std::optional<Expected<>> {
    if (life_.stage() == Life::Stage::stopped) {
      if (asked.step.kind == LifeStep::Kind::give_way) return std::nullopt;
      return failed(errc::invalid_argument, advice_on_stranger(strangers().front().host, Reaction::stop));
    }
    // The host that has asked for its own removal may not see it in the map.
    const Remove* const removal = asked.operation ? std::get_if<Remove>(&*asked.operation) : nullptr;
    if (removal != nullptr && removal->host == setup_.self.host) return Expected<>();
    return failed(errc::stopped, "the cluster has removed this host");
  });
}

}  // namespace libraft::placement
