#include "run/phases/successor.hpp"

#include "checks/ledger.hpp"
#include "simulation/simulated_disk.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

namespace libraft::testkit {

Successor::Successor(const Service& service, const Settings& settings, const Founding& founding, const Backups& old,
                     Times times, std::uint64_t seed)
    : service_(service),
      founding_(founding),
      old_(old),
      times_(times),
      random_(seed, 0),
      members_(draw_members(settings.simulation.nodes)),
      settings_(own_settings(settings)),
      executions_(old.executions().begin(), old.executions().upper_bound(founding.committed)),
      requests_(founding.requests),
      cluster_(service, settings_) {}

// The other nodes may be a majority of the old cluster, and then go on serving.
std::set<NodeId> Successor::draw_members(std::size_t nodes) {
  std::set<NodeId> members{founding_.node};
  for (std::uint64_t id = 1; id <= nodes; ++id) {
    if (random_.chance(500000)) members.insert({id});
  }
  return members;
}

Settings Successor::own_settings(Settings settings) {
  SimulationOptions& simulation = settings.simulation;
  simulation.seed = random_.draw();
  simulation.adjust = [this, adjust = std::move(simulation.adjust)](NodeId id, NodeOptions& node) {
    adjust(id, node);
    if (!members_.contains(id)) return;
    node.cluster = founding_.cluster;
    node.bootstrap.reset();
  };
  return settings;
}

std::optional<BrokenRule> Successor::run(TimePoint now, const std::map<NodeId, NodeImage>& old_nodes,
                                         Watcher* watcher) {
  Simulation& simulation = cluster_.simulation();
  simulation.run_for(now - TimePoint{});
  watch(simulation, *this);
  if (watcher != nullptr) {
    watch(simulation, *watcher);
    watcher->on_time(now);
    watcher->on_fault(
        {name_of(founding_.fault), founding_.node, {}, fmt::format("after entry {}", founding_.committed.value)});
  }
  install(founding_.node, founding_.image);
  for (const auto& [id, image] : old_nodes) {
    simulation.install(id, {.state_machine_version = service_.state_machine_version});
    if (members_.contains(id)) continue;
    install(id, image);
    simulation.at(now + random_.log_between(times_.timeout / 100, 8 * times_.timeout),
                  [this, old = id] { cluster_.start(old); });
  }
  start_first_node();
  const bool repeats_at_once = random_.chance(500000);
  if (repeats_at_once) repeat_requests(founding_.node);
  grow();
  if (!repeats_at_once) repeat_requests(any_member());
  insist("the new cluster takes no write", [this](const Done& done) { write(leader(), done); });
  const auto has_all = [&](NodeId id) {
    const Status status = simulation.status(id);
    return status.state == NodeState::running && status.applied == simulation.status(leader()).log_last.index;
  };
  if (await("a member does not catch up", [&] { return std::all_of(members_.begin(), members_.end(), has_all); })) {
    judge_states(members_);
  }
  return verdicts_.first();
}

void Successor::install(NodeId id, const NodeImage& image) {
  cluster_.simulation().restore_disk(id, image.storage);
  if (image.state) cluster_.simulation().state_machine_disk(id).restore(*image.state);
}

void Successor::start_first_node() {
  Simulation& simulation = cluster_.simulation();
  const NodeId id = founding_.node;
  for (std::uint64_t left = random_.below(4); left > 0; --left) {
    cluster_.start(id);
    const std::uint64_t calls = random_.log_between(1, 80);
    if (!cluster_.has_durable_machines() || random_.chance(400000)) {
      simulation.crash_at_file_call(id, calls);
    } else if (cluster_.has_state_disk_faults() && random_.chance(500000)) {
      state_disk_of(simulation, id).fail_next(FileCall::sync, errc::io_error, calls % 4);
    } else {
      state_disk_of(simulation, id).power_off_at(calls / 2 + 1);
    }
    step(times_.timeout / 2);
    cluster_.crash(id);
    simulation.forget_disk_faults(id);
  }
  in_service_.insert(id);
  const auto read = insist("the new cluster serves no read", [&](const Done& done) {
    simulation.read_index(id, {}, [done](std::error_code error, LogIndex index) { done(error, {index, {}, {}}); });
  });
  const auto has_all = [&] { return simulation.status(id).applied == simulation.status(id).log_last.index; };
  if (!read || !await("the first node does not apply its log", has_all)) return;
  first_term_ = simulation.status(id).term;
  judge_position(id, {read->applied.index, *first_term_});
  judge_states({id});
}

void Successor::grow() {
  constexpr int kFaultySteps = 12;
  Simulation& simulation = cluster_.simulation();
  Membership goal;
  for (const NodeId id : members_) goal.voters.push_back({id, address_of(id)});
  const auto is_complete = [&] {
    if (has_reached(simulation.status(leader()).configuration, goal)) return true;
    simulation.change_membership(leader(), goal, {}, [](std::error_code) {});
    return false;
  };
  in_service_ = members_;
  for (int i = 0; i < kFaultySteps; ++i) {
    step(random_.log_between(times_.timeout / 50, times_.timeout));
    is_complete();
    write(leader(), [](std::error_code, const Applied&) {});
    for (const NodeId id : cluster_.ids()) {
      if (!members_.contains(id)) simulation.propose(id, draw_command(), {}, [](std::error_code, const Applied&) {});
    }
    if (random_.chance(300000)) disturb();
  }
  LinkFaults healthy;
  healthy.delay_max = settings_.simulation.message_delay_max;
  simulation.set_network(healthy);
  simulation.heal();
  await("the new cluster does not add its members", is_complete);
  // The writes of the faulty steps must not look like the execution of a repeat.
  insist("the new cluster takes no write", [this](const Done& done) { write(leader(), done); });
}

void Successor::disturb() {
  const NodeId id = any_member();
  switch (random_.below(4)) {
    case 0:
      return cluster_.crash(id);
    case 1:
      return cluster_.simulation().take_snapshot(id, times_.timeout, [](std::error_code, LogId) {});
    case 2:
      return cluster_.simulation().partition({id});
    default:
      return cluster_.simulation().heal();
  }
}

void Successor::step(Duration duration) {
  if (verdicts_.has_violation()) return;
  for (const NodeId id : in_service_) cluster_.start(id);
  cluster_.simulation().run_for(duration);
  judge_nodes();
}

bool Successor::await(std::string_view complaint, const std::function<bool()>& condition) {
  const Duration patience = settings_.is_patient ? Duration{} : 2 * settings_.simulation.core.torn_write_patience;
  const TimePoint end = simulation().now() + 60 * times_.timeout + 2 * times_.transfer + patience;
  do {
    step(times_.timeout / 4);
    if (simulation().now() > end) {
      const Status status = simulation().status(leader());
      report("iK6", {}, fmt::format("{}: {}", complaint, cluster_.situation({{}, status.configuration})));
    }
  } while (!verdicts_.has_violation() && !condition());
  return !verdicts_.has_violation();
}

std::optional<Outcome> Successor::insist(std::string_view complaint, const std::function<void(Done)>& send) {
  std::shared_ptr<std::optional<Outcome>> result;
  const auto has_ended = [&] {
    if (result && !*result) return false;
    if (result) {
      const std::error_code error = (*result)->error;
      if (!error || error == errc::session_expired || error == errc::reply_expired) return true;
    }
    result = std::make_shared<std::optional<Outcome>>();
    send([result](std::error_code error, Applied applied) { *result = Outcome{error, std::move(applied)}; });
    return false;
  };
  return await(complaint, has_ended) ? *result : std::nullopt;
}

void Successor::write(NodeId at, const Done& done) {
  const Bytes command = draw_command();
  cluster_.simulation().propose(at, command, {}, [this, at, command, done](std::error_code error, Applied applied) {
    if (!error) {
      judge_position(at, {applied.index, applied.term});
      acknowledged_[applied.index] = {command, applied.reply};
    }
    done(error, std::move(applied));
  });
}

// The newest requests that the cluster has inherited, and the oldest ones that it has lost. Each is sent twice.
void Successor::repeat_requests(NodeId at) {
  std::vector<const Backups::Acknowledged*> all;
  for (const Backups::Acknowledged& each : old_.acknowledged()) all.push_back(&each);
  const auto lost = std::stable_partition(
      all.begin(), all.end(), [this](const auto* each) { return each->applied.index <= founding_.committed; });
  const auto end = lost + std::min<std::ptrdiff_t>(2, all.end() - lost);
  for (auto each = lost - std::min<std::ptrdiff_t>(4, lost - all.begin()); each != end; ++each) {
    const Operation& operation = (*each)->operation;
    SubmitOptions options;
    options.client = operation.session;
    options.sequence = operation.sequence;
    options.since = operation.since;
    const std::uint64_t before = commands_;
    for (int i = 0; i < 2; ++i) {
      const auto outcome = insist("the new cluster does not answer a repeat", [&](const Done& done) {
        cluster_.simulation().submit(at, operation.command, options, done);
      });
      if (outcome) judge_repeat(at, **each, *outcome, commands_ - before);
    }
  }
}

Bytes Successor::draw_command() {
  ++number_;
  return service_.client ? service_.client(1)->command(random_, number_) : service_.command(random_, number_);
}

NodeId Successor::leader() const {
  const NodeId leader = simulation().leader();
  return members_.contains(leader) ? leader : founding_.node;
}

NodeId Successor::any_member() {
  return *std::next(members_.begin(), static_cast<std::ptrdiff_t>(random_.below(members_.size())));
}

LogId Successor::highest() const {
  const Status status = simulation().status(leader());
  return {status.log_last.index, status.term};
}

}  // namespace libraft::testkit
