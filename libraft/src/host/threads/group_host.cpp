// GroupHost: the groups of this host, and the services by which it is part of a cluster of hosts.
#include <libraft/group_host.hpp>

#include "base/printable.hpp"
#include "host/cluster/host_cluster.hpp"
#include "host/cluster/recovery.hpp"
#include "host/group_options.hpp"
#include "host/host_summary.hpp"
#include "host/local_groups.hpp"
#include "host/threads/blocking_call.hpp"
#include "host/threads/threaded_process.hpp"
#include "host/threads/worker_runtime.hpp"
#include "runtime/client_gate.hpp"
#include "threads/thread_pool.hpp"

#include <libraft/start_node.hpp>

#include <fmt/format.h>

#include <atomic>
#include <future>
#include <limits>
#include <mutex>
#include <thread>
#include <utility>

namespace libraft {
namespace {

/// Calls `begin` with a completion, and waits for that.
template <class Value = Applied, class Begin>
Result<Value> wait_for_request(const detail::ClientGate& gate, const Begin& begin) {
  if (gate.is_inherited()) return errc::stopped;
  if (hosting::WorkerRuntime::is_any_needed_here()) return errc::would_deadlock;
  std::promise<Result<Value>> promise;
  std::future<Result<Value>> result = promise.get_future();
  begin(detail::make_completion<std::error_code, Value>(
      [promise = std::move(promise)](std::error_code error, Value value) mutable {
        promise.set_value(error ? Result<Value>(error) : Result<Value>(std::move(value)));
      }));
  return result.get();
}

std::error_code wait_for_outcome(hosting::Task<Expected<>> task, std::string* reason) {
  if (threads::ThreadPool::must_not_block()) return hosting::hand_out(hosting::deadlock_failure(), reason);
  return hosting::hand_out(hosting::wait_for(std::move(task)), reason);
}

}  // namespace

class GroupHost::Impl {
 public:
  /// Throws std::system_error if a thread cannot be created.
  explicit Impl(HostSetup setup)
      : clients(std::make_shared<detail::ClientGate>(setup.logger)),
        process(setup, clients),
        local(std::move(setup), process) {}
  ~Impl() { end(); }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  /// Afterwards, no handler runs on the threads of the host.
  void end() {
    if (clients->is_closed()) return;
    const bool is_busy = !stop(hosting::stop_at_once());
    clients->close();
    const auto drain = [this] {
      process.drain();
      return true;
    };
    static_cast<void>(clients->settle(drain));
    process.drain();
    clients->deliver();
    if (!is_busy) return;
    // The destructor of each busy node waits once more, so they wait side by side.
    std::vector<std::future<void>> ends;
    for (hosting::Replica& replica : local.table->contents().replicas) {
      local.table->erase(replica);
      ends.push_back(std::async([ended = std::move(replica)]() mutable { ended = {}; }));
    }
    for (std::future<void>& each : ends) each.get();
  }

  Expected<> stop(const StopOptions& options) {
    const threads::ThreadPool::Blocking blocking;
    const std::lock_guard lock(stop_mutex);
    return hosting::wait_for(cluster.stop(options));
  }

  /// Returns zero if the placement does not know the group.
  [[nodiscard]] std::uint64_t voters_wanted(GroupId group) {
    return cluster.placer().map().read(
        [group](const placement::ClusterMap& map) { return map.find(group) != nullptr ? map.find(group)->factor : 0; });
  }

  const std::shared_ptr<detail::ClientGate> clients;
  hosting::ThreadedProcess process;
  hosting::LocalGroups local;
  hosting::HostCluster cluster{local};
  std::mutex stop_mutex;
  std::atomic<bool> has_refused_hold = false;
};

Result<std::unique_ptr<GroupHost>> start_host(HostSetup setup, std::string* reason) {
  if (!setup.logger) setup.logger = default_logger();
  const std::shared_ptr<Logger> logger = setup.logger;
  std::unique_ptr<GroupHost::Impl> impl;
  Expected<> started;
  if (std::string problem = hosting::problem_of(setup); !problem.empty()) {
    started = failed(errc::invalid_options, std::move(problem));
  } else {
    try {
      impl = std::make_unique<GroupHost::Impl>(std::move(setup));
      started = hosting::wait_for(impl->cluster.start());
    } catch (const std::system_error& thrown) {
      started = failed(thrown.code(), thrown.what());
    }
  }
  const std::error_code error = hosting::hand_out(started, reason);
  if (started) return std::unique_ptr<GroupHost>(new GroupHost(std::move(impl)));
  if (logger->is_enabled(LogLevel::error)) {
    logger->log(LogLevel::error, "the host did not start: " + base::printable(started.error().reason));
  }
  return {error, std::move(started.error().reason)};
}

GroupHost::GroupHost(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
GroupHost::~GroupHost() {
  if (impl_->clients->is_inherited()) {
    static_cast<void>(impl_.release());
  } else if (hosting::WorkerRuntime::is_any_needed_here()) {
    std::thread([impl = std::move(impl_)]() mutable { impl.reset(); }).detach();
  } else {
    impl_->end();  // the handlers that run meanwhile may still use this object
  }
}

std::error_code GroupHost::create(std::vector<GroupId> groups, CreateOptions options, std::string* reason) {
  return wait_for_outcome(impl_->local.create(std::move(groups), options), reason);
}

std::error_code GroupHost::remove(std::vector<GroupId> groups, std::string* reason) {
  return wait_for_outcome(impl_->cluster.removals().remove(std::move(groups)), reason);
}

std::vector<SetAsideReplica> GroupHost::set_aside() const {
  return impl_->cluster.set_aside();
}

Result<Backup> GroupHost::back_up_set_aside(std::string_view id, std::string* reason) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return hosting::hand_out(hosting::deadlock_failure(), reason);
  return hosting::result_of(hosting::wait_for(impl_->cluster.removals().back_up(std::string(id))), reason);
}

std::error_code GroupHost::discard_set_aside(std::string_view id, std::string* reason) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return hosting::hand_out(hosting::deadlock_failure(), reason);
  return wait_for_outcome(hosting::discard_unless_last(impl_->cluster, std::string(id)), reason);
}

std::error_code GroupHost::force_discard_set_aside(std::string_view id, std::string* reason) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return hosting::hand_out(hosting::deadlock_failure(), reason);
  return wait_for_outcome(impl_->cluster.removals().discard(std::string(id), hosting::Removals::Discard::forced),
                          reason);
}

std::error_code GroupHost::set_options(const LiveOptions& change, std::string* reason) {
  if (threads::ThreadPool::must_not_block()) return hosting::hand_out(hosting::deadlock_failure(), reason);
  const threads::ThreadPool::Blocking blocking;
  std::vector<std::future<std::error_code>> results;
  Expected<> outcome = impl_->local.set_options(change, [&](const hosting::Replica& replica) {
    std::promise<std::error_code> promise;
    results.push_back(promise.get_future());
    replica.handle->async_set_options(
        change, nullptr, [promise = std::move(promise)](std::error_code error) mutable { promise.set_value(error); });
  });
  for (std::future<std::error_code>& result : results) {
    // A group that has stopped or failed gets the change with its next start.
    if (const std::error_code error = result.get(); error == errc::invalid_options || error == errc::overloaded) {
      outcome = hosting::failure_of(error, "a group has refused the options, which the others have taken");
    }
  }
  return hosting::hand_out(outcome, reason);
}

void GroupHost::accept_loss() {
  for (const hosting::Replica& replica : impl_->local.table->contents().replicas) replica.node->accept_loss();
  impl_->cluster.nodes().visit(routing::kPlacementGroup, [](node::Node& node) { node.accept_loss(); });
}

Placement& GroupHost::placement() const {
  return impl_->cluster.placement();
}

Result<Applied> GroupHost::submit(GroupId group, TextOrBytes command, SubmitOptions options) const {
  return wait_for_request(*impl_->clients, [&](Completion done) {
    begin_submit(group, std::move(command).to_bytes(), std::move(options), std::move(done));
  });
}

OrderedClient GroupHost::ordered_client(GroupId group, Duration timeout) const {
  return impl_->clients->client(impl_->cluster.router_of(group).ordered_client(group, timeout), handler_queue(group));
}

Result<Applied> GroupHost::query(GroupId group, TextOrBytes request, ReadOptions options) const {
  return wait_for_request(*impl_->clients, [&](Completion done) {
    begin_query(group, std::move(request).to_string(), options, std::move(done));
  });
}

Result<CommandBatch> GroupHost::read_commands(GroupId group, LogIndex from, FeedOptions options) const {
  return wait_for_request<CommandBatch>(
      *impl_->clients, [&](FeedCompletion done) { begin_read_commands(group, from, options, std::move(done)); });
}

void GroupHost::begin_read_commands(GroupId group, LogIndex from, FeedOptions options, FeedCompletion done) const {
  impl_->cluster.router_of(group).read_commands(group, from, options, std::move(done));
}

std::error_code GroupHost::hold_log(GroupId group, LogIndex from, std::string* reason) {
  const bool is_release = from.value == std::numeric_limits<std::uint64_t>::max();
  Expected<> held;
  if (!is_release && hosting::options_of(group, impl_->local.setup, {}).node.core.held_bytes_max == 0) {
    held = failed(errc::invalid_options,
                  "the group can hold no entries. Set CoreOptions::held_bytes_max in HostSetup::adjust on all hosts");
  } else if (!is_release && !impl_->cluster.placer().is_in_use() && !this->group(group)) {
    held = failed(errc::unknown_group, "this host has neither a placement nor a replica of the group");
  } else {
    impl_->cluster.placer().hold_log(group, from);
  }
  // The caller may ignore the result.
  if (!held && logger()->is_enabled(LogLevel::error) && !impl_->has_refused_hold.exchange(true))
    logger()->log(LogLevel::error, fmt::format("hold_log failed for group {}: {}", group.value, held.error().reason));
  return hosting::hand_out(held, reason);
}

void GroupHost::begin_submit(GroupId group, Bytes command, SubmitOptions options, Completion done) const {
  impl_->cluster.router_of(group).submit(group, std::move(command), std::move(options), std::move(done));
}

void GroupHost::begin_query(GroupId group, std::string request, ReadOptions options, Completion done) const {
  impl_->cluster.router_of(group).query(group, std::move(request), options, std::move(done));
}

detail::HandlerQueue& GroupHost::handler_queue(GroupId group) const {
  return impl_->process.router_runtime(impl_->cluster.worker_of(group));
}

std::error_code GroupHost::stop(StopOptions options) {
  if (impl_->clients->is_inherited()) return errc::stopped;
  if (threads::ThreadPool::must_not_block()) return errc::would_deadlock;
  return hosting::hand_out(impl_->stop(options), nullptr);
}

std::shared_ptr<RaftNode> GroupHost::group(GroupId id) const {
  return impl_->local.table->find(id).handle;
}

std::vector<GroupId> GroupHost::groups() const {
  return impl_->local.table->groups();
}

HostSummary GroupHost::summary() const {
  const hosting::GroupTable::Contents contents = impl_->local.table->contents();
  HostSummary summary;
  summary.metrics = contents.erased;
  summary.elections_waiting = impl_->local.budget->elections.counts().waiting;
  summary.transfers_waiting = impl_->local.budget->transfers.counts().waiting;
  summary.restores_waiting = impl_->local.budget->restores.counts().waiting;
  for (const hosting::Replica& replica : contents.replicas) {
    hosting::add_status(replica.node->status(), summary, impl_->voters_wanted(replica.group));
    hosting::add_metrics(replica.node->metrics(), summary.metrics);
  }
  for (const DiskSpace& space : impl_->process.spaces()) hosting::add_space(space, summary);
  impl_->cluster.describe(summary);
  summary.stalled_logs = impl_->process.stalled_logs();
  summary.is_stuck = impl_->process.is_stuck();
  for (const SetAsideReplica& replica : set_aside()) {
    ++summary.set_aside;
    summary.set_aside_bytes += replica.bytes;
  }
  summary.metrics.log_lines_dropped = impl_->local.setup.logger->lines_dropped();
  hosting::add_host(id(), impl_->process.link_errors(), summary);
  return summary;
}

std::vector<UnhealthyGroup> GroupHost::unhealthy() const {
  std::vector<UnhealthyGroup> found;
  for (const hosting::Replica& replica : impl_->local.table->contents().replicas) {
    std::string problem = hosting::worst_problem_of(replica.node->status(), impl_->voters_wanted(replica.group));
    if (!problem.empty()) found.push_back({replica.group, std::move(problem)});
  }
  return found;
}

NodeId GroupHost::id() const {
  return impl_->local.setup.id;
}

const std::vector<Peer>& GroupHost::members() const {
  return impl_->local.setup.members;
}

std::shared_ptr<Logger> GroupHost::logger() const {
  return impl_->local.setup.logger;
}

}  // namespace libraft
