// The checks of a Successor.
#include "run/phases/successor.hpp"

#include "checks/text.hpp"
#include "run/workloads/session_misuse.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <iterator>
#include <memory>
#include <utility>
#include <vector>

namespace libraft::testkit {

void Successor::on_batch(NodeId node, const ApplyBatch& batch) {
  if (!members_.contains(node)) return;
  for (const Execution& execution : executions_of(batch)) judge_execution(node, execution);
}

void Successor::judge_execution(NodeId node, const Execution& execution) {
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
  if (known != executions_.begin() && execution.version < std::prev(known)->second.version) {
    report("iK3", node, fmt::format("the state machine version falls at entry {}", text(execution.id)));
  }
  executions_.emplace(index, execution);
  if (!execution.command) return;
  ++commands_;
  const auto old = founding_.uncommitted.find(index);
  if (old == founding_.uncommitted.end()) return judge_position(node, execution.id);
  if (old->second.command != content_hash(execution.command->view())) {
    report("iK3", node, fmt::format("entry {} is not the command that the survivor had", text(execution.id)));
  }
  if (old->second.request != 0 && !requests_.insert(old->second.request).second) {
    report("iK5", node, fmt::format("entry {} executes a request for the second time", text(execution.id)));
  }
}

void Successor::judge_nodes() {
  for (const NodeId id : cluster_.ids()) {
    const Status status = simulation().status(id);
    if (!members_.contains(id)) {
      if (first_term_ && status.term >= *first_term_) {
        report("iK6", id, fmt::format("a node of the old cluster has taken the term {}", status.term.value));
      }
    } else if (status.failure && !cluster_.is_state_disk_to_blame(id, *status.failure)) {
      report("iK6", id, "a node of the new cluster failed: " + status.failure->reason);
    }
  }
}

void Successor::judge_position(NodeId node, LogId id) {
  if (id.index > founding_.highest.index && id.term > founding_.highest.term) return;
  report("iK4", node,
         fmt::format("the new cluster is at index {} and term {}, but an earlier one has reached {} and {}",
                     id.index.value, id.term.value, founding_.highest.index.value, founding_.highest.term.value));
}

// Compares with a state machine that has applied all commands of both clusters, and has never seen a snapshot.
void Successor::judge_states(const std::set<NodeId>& nodes) {
  for (const auto& [index, made] : founding_.uncommitted) {
    const auto execution = executions_.find(index);
    if (made.request != 0 || (execution != executions_.end() && execution->second.command)) continue;
    report("iK3", founding_.node, fmt::format("entry {} of the survivor is not applied", index.value));
  }
  FaultFileSystem files;
  const std::unique_ptr<StateMachine> machine = service_.machine ? service_.machine() : service_.durable_machine(files);
  auto unmatched = acknowledged_;
  WallTime time;
  for (const auto& [index, execution] : executions_) {
    if (execution.time && std::exchange(time, *execution.time) > *execution.time)
      report("iU6", {}, fmt::format("the time goes back at entry {}", index.value));
    std::vector<AppliedCommand> commands;
    if (execution.command) commands.emplace_back(execution.id, *execution.command, execution.time);
    ApplyBatch batch(std::move(commands), execution.id, execution.version);
    machine->apply(batch);
    const auto write = unmatched.find(index);
    if (write == unmatched.end() || !execution.command) continue;
    if (write->second == std::pair(*execution.command, batch.begin()->take_reply())) unmatched.erase(write);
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

void Successor::judge_repeat(NodeId at, const Backups::Acknowledged& first, const Outcome& outcome,
                             std::uint64_t executed) {
  const bool is_inherited = first.applied.index <= founding_.committed;
  const std::string what = fmt::format("request {} of client {}, which was entry {} of the old cluster,",
                                       first.operation.sequence, first.operation.session, first.applied.index.value);
  if (forgets_expired_clients(service_, settings_)) return;
  if (executed > (is_inherited ? 0 : 1)) return report("iK5", at, what + " is executed again");
  if (outcome.error == errc::session_expired && !settings_.clients.has_few_sessions) {
    return report("iK5", at, what + " has an expired session, although the table has room");
  }
  const Applied& now = outcome.applied;
  if (is_inherited && !outcome.error && (now.index != first.applied.index || now.reply != first.applied.reply)) {
    report("iK5", at, what + " has another result now");
  }
}

void Successor::report(std::string_view invariant, NodeId node, std::string sentence) {
  verdicts_.set_time(simulation().now());
  verdicts_.report(invariant, node, std::move(sentence));
}

}  // namespace libraft::testkit
