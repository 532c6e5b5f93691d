// Successor: a restored or recovered cluster, in a simulation of its own. Its first node loses power while it starts.
// Nodes with empty disks join it during further faults, and the other nodes return with their old data.
//
//   iK3  the new cluster has exactly the state of the backup or of the survivor's log, and then of its own writes
//   iK4  its indexes and terms lie above all of the old cluster
//   iK5  a request that it has inherited is not executed again, and its repeat gets no other result
//   iK6  it serves and takes new members, none of its nodes fails, and the old nodes take nothing from it
//
// The other checks keep a record for each index, so they cannot follow the new cluster.
#include "checks/text.hpp"
#include "run/phases/disaster.hpp"
#include "run/workloads/session_misuse.hpp"
#include "simulation/simulated_disk.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::testkit {
namespace {

class Successor final : private Watcher {
 public:
  Successor(const Service& service, const Settings& settings, const Founding& founding, const Backups& old,
            SuccessorTimes times, std::uint64_t seed)
      : service_(service),
        founding_(founding),
        old_(old),
        times_(times),
        random_(seed, 0),
        members_(draw_members(settings.simulation.nodes)),
        settings_(own_settings(settings)),
        executions_(old.executions().begin(), old.executions().upper_bound(founding.committed)),
        requests_(founding.requests),
        cluster_(service, settings_, verdicts_) {}

  [[nodiscard]] Succession run(TimePoint now, const std::map<NodeId, NodeImage>& old_nodes, Watcher* watcher) {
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
    if (await("a member does not catch up", [&] { return std::all_of(members_.begin(), members_.end(), has_all); }))
      judge_states(members_);
    const Status last = simulation.status(leader());
    return {verdicts_.first(), {last.log_last.index, last.term}, simulation.now(), simulation.trace_hash()};
  }

 private:
  using Done = std::function<void(std::error_code, Applied)>;

  // The other nodes may be a majority of the old cluster, and then go on serving.
  [[nodiscard]] std::set<NodeId> draw_members(std::size_t nodes) {
    std::set<NodeId> members{founding_.node};
    for (std::uint64_t id = 1; id <= nodes; ++id) {
      if (random_.chance(500000)) members.insert({id});
    }
    return members;
  }

  [[nodiscard]] Settings own_settings(Settings settings) {
    settings.simulation.seed = random_.draw();
    settings.adjust([this](NodeId id, NodeOptions& node) {
      if (!members_.contains(id)) return;
      node.cluster = founding_.cluster;
      node.bootstrap.reset();
    });
    return settings;
  }

  void install(NodeId id, const NodeImage& image) {
    cluster_.simulation().restore_disk(id, image.storage);
    if (image.state) cluster_.simulation().state_machine_disk(id).restore(*image.state);
  }

  void start_first_node() {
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

  void grow() {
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
    cluster_.heal_network();
    await("the new cluster does not add its members", is_complete);
    // The writes of the faulty steps must not look like the execution of a repeat.
    insist("the new cluster takes no write", [this](const Done& done) { write(leader(), done); });
  }

  void disturb() {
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

  /// Restarts nodes, lets time pass, and judges the nodes.
  void step(Duration duration) {
    if (verdicts_.has_violation()) return;
    for (const NodeId id : in_service_) cluster_.start(id);
    cluster_.simulation().run_for(duration);
    judge_nodes();
  }

  /// Steps until `condition` holds. Returns false after a violation, which it reports if the wait takes too long.
  bool await(std::string_view complaint, const std::function<bool()>& condition) {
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

  /// Sends a request until it succeeds, or its session or reply has expired. Returns nullopt after a violation.
  std::optional<Outcome> insist(std::string_view complaint, const std::function<void(Done)>& send) {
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

  void write(NodeId at, const Done& done) {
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
  void repeat_requests(NodeId at) {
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

  [[nodiscard]] Bytes draw_command() {
    ++number_;
    return service_.client ? service_.client(1)->command(random_, number_) : service_.command(random_, number_);
  }

  /// Returns the first node if the new cluster has no leader.
  [[nodiscard]] NodeId leader() const {
    const NodeId leader = simulation().leader();
    return members_.contains(leader) ? leader : founding_.node;
  }

  [[nodiscard]] NodeId any_member() {
    return *std::next(members_.begin(), static_cast<std::ptrdiff_t>(random_.below(members_.size())));
  }

  // The checks.
  void on_batch(NodeId node, const ApplyBatch& batch) override {
    if (!members_.contains(node)) return;
    for (const Execution& execution : executions_of(batch)) judge_execution(node, execution);
  }

  void judge_execution(NodeId node, const Execution& execution) {
    const LogIndex index = execution.id.index;
    const auto known = executions_.lower_bound(index);
    const bool is_known = known != executions_.end() && known->first == index;
    if (is_known || index <= founding_.committed) {
      const bool is_same = is_known ? known->second.id == execution.id && known->second.command == execution.command &&
                                          known->second.version == execution.version
                                    : !execution.command;
      if (!is_same) report("iK3", node, fmt::format("entry {} is not applied as it was before", text(execution.id)));
      return;
    }
    if (known != executions_.begin() && execution.version < std::prev(known)->second.version)
      report("iK3", node, fmt::format("the state machine version falls at entry {}", text(execution.id)));
    executions_.emplace(index, execution);
    if (!execution.command) return;
    ++commands_;
    const auto old = founding_.uncommitted.find(index);
    if (old == founding_.uncommitted.end()) return judge_position(node, execution.id);
    if (old->second.command != content_hash(execution.command->view()))
      report("iK3", node, fmt::format("entry {} is not the command that the survivor had", text(execution.id)));
    if (old->second.request != 0 && !requests_.insert(old->second.request).second)
      report("iK5", node, fmt::format("entry {} executes a request for the second time", text(execution.id)));
  }

  void judge_nodes() {
    for (const NodeId id : cluster_.ids()) {
      const Status status = simulation().status(id);
      if (!members_.contains(id)) {
        if (first_term_ && status.term >= *first_term_)
          report("iK6", id, fmt::format("a node of the old cluster has taken the term {}", status.term.value));
      } else if (status.failure && !cluster_.is_state_disk_to_blame(id, *status.failure)) {
        report("iK6", id, "a node of the new cluster failed: " + status.failure->reason);
      }
    }
  }

  /// Judges what a client gets from the new cluster.
  void judge_position(NodeId node, LogId id) {
    if (id.index > founding_.highest.index && id.term > founding_.highest.term) return;
    report("iK4", node,
           fmt::format("the new cluster is at index {} and term {}, but an earlier one has reached {} and {}",
                       id.index.value, id.term.value, founding_.highest.index.value, founding_.highest.term.value));
  }

  /// The nodes have applied all entries.
  // Compares with a state machine that has applied all commands of both clusters, and has never seen a snapshot.
  void judge_states(const std::set<NodeId>& nodes) {
    for (const auto& [index, made] : founding_.uncommitted) {
      const auto execution = executions_.find(index);
      if (made.request != 0 || (execution != executions_.end() && execution->second.command)) continue;
      report("iK3", founding_.node, fmt::format("entry {} of the survivor is not applied", index.value));
    }
    FaultFileSystem files;
    const std::unique_ptr<StateMachine> machine =
        service_.machine ? service_.machine() : service_.durable_machine(files);
    auto unmatched = acknowledged_;
    WallTime time;
    for (const auto& [index, execution] : executions_) {
      if (execution.time && std::exchange(time, *execution.time) > *execution.time)
        report("iU6", {}, fmt::format("the time goes back at entry {}", index.value));
      const Bytes reply = execute(*machine, execution);
      const auto write = unmatched.find(index);
      if (write == unmatched.end() || !execution.command) continue;
      if (write->second == std::pair(*execution.command, reply)) unmatched.erase(write);
    }
    if (!unmatched.empty()) {
      report("iK3", {},
             fmt::format("the write at index {} is lost or had a wrong reply", unmatched.begin()->first.value));
    }
    const Result<std::string> right = service_.describe_state ? service_.describe_state(*machine) : state_of(*machine);
    for (const NodeId id : nodes) {
      if (const auto state = cluster_.state_of(id); state && right && *state == *right) continue;
      report("iK3", id,
             fmt::format("the state is not that of the old cluster after entry {} and of the later commands{}",
                         founding_.committed.value, service_.describe_state ? "" : kDescribeStateAdvice));
    }
  }

  void judge_repeat(NodeId at, const Backups::Acknowledged& first, const Outcome& outcome, std::uint64_t executed) {
    const bool is_inherited = first.applied.index <= founding_.committed;
    const std::string what = fmt::format("request {} of client {}, which was entry {} of the old cluster,",
                                         first.operation.sequence, first.operation.session, first.applied.index.value);
    if (forgets_expired_clients(service_, settings_)) return;
    if (executed > (is_inherited ? 0 : 1)) return report("iK5", at, what + " is executed again");
    if (outcome.error == errc::session_expired && !settings_.clients.has_few_sessions)
      return report("iK5", at, what + " has an expired session, although the table has room");
    const Applied& now = outcome.applied;
    if (is_inherited && !outcome.error && (now.index != first.applied.index || now.reply != first.applied.reply))
      report("iK5", at, what + " has another result now");
  }

  void report(std::string_view invariant, NodeId node, std::string sentence) {
    cluster_.agenda().fail(invariant, node, std::move(sentence));
  }
  [[nodiscard]] const Simulation& simulation() const { return cluster_.simulation(); }

  const Service& service_;
  const Founding& founding_;
  const Backups& old_;
  const SuccessorTimes times_;
  Random random_;
  const std::set<NodeId> members_;  // of the new cluster, when it is complete
  const Settings settings_;
  std::set<NodeId> in_service_;  // they are restarted after a crash
  Executions executions_;        // the inherited ones too
  std::uint64_t commands_ = 0;   // counts the commands that were added to them
  std::set<std::uint64_t> requests_;
  std::optional<Term> first_term_;                            // in which it has served
  std::map<LogIndex, std::pair<Bytes, Bytes>> acknowledged_;  // the commands and replies of its own writes
  std::uint64_t number_ = 3000000000;                         // of the last command; the clients use lower ones
  Verdicts verdicts_;
  Cluster cluster_;
};

}  // namespace

Succession Disaster::succeed(const Founding& founding, SuccessorTimes times, TimePoint now, Watcher* watcher) {
  return Successor(service_, settings_, founding, backups_, times, random_.draw()).run(now, images_, watcher);
}

}  // namespace libraft::testkit
