// GroupHost: the groups of this host, and the services by which it is part of a cluster of hosts.
#include <libraft/group_host.hpp>

#include "base/printable.hpp"
#include "host/cluster/host_cluster.hpp"
#include "host/cluster/replacement.hpp"
#include "host/group_options.hpp"
#include "host/host_summary.hpp"
#include "host/local_groups.hpp"
#include "host/stop_replicas.hpp"
#include "host/worker_runtime.hpp"
#include "threads/thread_pool.hpp"

#include <libraft/start_node.hpp>

#include <future>
#include <thread>
#include <utility>

namespace libraft {
namespace {

/// Calls `begin` with a completion, and waits for that.
template <class Begin>
Result<Applied> wait_for_request(const Begin& begin) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return errc::would_deadlock;
  std::promise<Result<Applied>> promise;
  std::future<Result<Applied>> result = promise.get_future();
  begin(detail::make_completion<std::error_code, Applied>(
      [promise = std::move(promise)](std::error_code error, Applied applied) mutable {
        promise.set_value(error ? Result<Applied>(error) : Result<Applied>(std::move(applied)));
      }));
  return result.get();
}

}  // namespace

class GroupHost::Impl {
 public:
  /// Throws std::system_error if a thread cannot be created.
  explicit Impl(HostSetup setup) : local(std::move(setup)) {}
  ~Impl() { static_cast<void>(stop(hosting::stop_at_once())); }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  hosting::Outcome open() {
    hosting::Outcome failure = local.open();
    if (!failure) failure = hosting::finish_replacement(local);
    if (!failure) failure = cluster.open();
    if (!failure) failure = local.start_stored();
    if (!failure) failure = cluster.start();
    return failure;
  }

  /// Requests are routed for as long as the groups run.
  hosting::Outcome stop(const StopOptions& options) {
    const threads::ThreadPool::Blocking blocking;
    cluster.stop_placement(options);
    hosting::Outcome outcome = local.stop(options);
    cluster.stop();
    return outcome;
  }

  hosting::LocalGroups local;
  hosting::HostCluster cluster{local};
};

Result<std::unique_ptr<GroupHost>> start_host(HostSetup setup, std::string* reason) {
  if (!setup.logger) setup.logger = default_logger();
  const std::shared_ptr<Logger> logger = setup.logger;
  std::unique_ptr<GroupHost::Impl> impl;
  hosting::Outcome failure;
  if (std::string problem = hosting::problem_of(setup); !problem.empty()) {
    failure = Failure{errc::invalid_options, std::move(problem)};
  } else {
    try {
      impl = std::make_unique<GroupHost::Impl>(std::move(setup));
      failure = impl->open();
    } catch (const std::system_error& thrown) {
      failure = Failure{thrown.code(), thrown.what()};
    }
  }
  const std::error_code error = hosting::hand_out(failure, reason);
  if (!failure) return std::unique_ptr<GroupHost>(new GroupHost(std::move(impl)));
  if (logger->is_enabled(LogLevel::error)) {
    logger->log(LogLevel::error, "the host did not start: " + base::printable(failure->reason));
  }
  return error;
}

GroupHost::GroupHost(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
GroupHost::~GroupHost() {
  if (!hosting::WorkerRuntime::is_any_needed_here()) return;
  std::thread([impl = std::move(impl_)]() mutable { impl.reset(); }).detach();
}

std::error_code GroupHost::create(std::vector<GroupId> groups, CreateOptions options, std::string* reason) {
  return hosting::hand_out(impl_->local.create(std::move(groups), options), reason);
}

std::error_code GroupHost::remove(std::vector<GroupId> groups, std::string* reason) {
  return hosting::hand_out(impl_->local.remove(std::move(groups)), reason);
}

std::error_code GroupHost::set_options(const LiveOptions& change, std::string* reason) {
  return hosting::hand_out(impl_->local.set_options(change), reason);
}

Placement& GroupHost::placement() const {
  return impl_->cluster.placement();
}

Result<Applied> GroupHost::submit(GroupId group, Bytes command, SubmitOptions options) const {
  return wait_for_request(
      [&](Completion done) { begin_submit(group, std::move(command), std::move(options), std::move(done)); });
}

Result<Applied> GroupHost::query(GroupId group, std::string request, ReadOptions options) const {
  return wait_for_request([&](Completion done) { begin_query(group, std::move(request), options, std::move(done)); });
}

void GroupHost::begin_submit(GroupId group, Bytes command, SubmitOptions options, Completion done) const {
  impl_->cluster.router_of(group).submit(group, std::move(command), std::move(options), std::move(done));
}

void GroupHost::begin_query(GroupId group, std::string request, ReadOptions options, Completion done) const {
  impl_->cluster.router_of(group).query(group, std::move(request), options, std::move(done));
}

detail::HandlerQueue& GroupHost::handler_queue(GroupId group) const {
  return impl_->cluster.handler_queue_of(group);
}

std::error_code GroupHost::stop(StopOptions options) {
  if (threads::ThreadPool::must_not_block()) return errc::would_deadlock;
  return hosting::hand_out(impl_->stop(options), nullptr);
}

std::shared_ptr<RaftNode> GroupHost::group(GroupId id) const {
  return impl_->local.table->find(id).node;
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
    hosting::add_status(replica.node->status(), summary);
    hosting::add_metrics(replica.node->metrics(), summary.metrics);
  }
  impl_->cluster.describe(summary);
  summary.stalled_logs = impl_->local.log_watch.stalled();
  summary.metrics.log_lines_dropped = impl_->local.setup.logger->lines_dropped();
  return summary;
}

std::vector<UnhealthyGroup> GroupHost::unhealthy() const {
  std::vector<UnhealthyGroup> found;
  for (const hosting::Replica& replica : impl_->local.table->contents().replicas) {
    std::string problem = hosting::problem_of(replica.node->status());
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
