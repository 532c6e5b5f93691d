#include "host/threads/threaded_process.hpp"

#include "base/peer_address.hpp"
#include "host/data/replica_store.hpp"
#include "host/threads/blocking_call.hpp"
#include "host/threads/worker_runtime.hpp"
#include "runtime/node_factory.hpp"
#include "runtime/node_runtime.hpp"

#include <libraft/storage/posix_file_system.hpp>

#include <algorithm>
#include <utility>

namespace libraft::hosting {
namespace {

/// The threads for calls of the log that block, such as reads. Ordinary writes need none.
constexpr std::size_t kDiskThreads = 4;

}  // namespace

ThreadedProcess::ThreadedProcess(const HostSetup& setup, const std::shared_ptr<detail::ClientGate>& gate)
    : setup_(setup),
      workers_(setup.budget, setup.logger),
      disk_workers_(std::make_shared<DiskWorkers>(
          DiskWorkers::Options{kDiskThreads + setup.budget.snapshots_max, setup.budget.snapshots_max})),
      files_(posix_file_system()),
      log_watch_(setup.id, setup.logger) {
  while (runtimes_.size() < workers_.all().size()) runtimes_.push_back(runtime_on(runtimes_.size(), disk_));
  for (const auto& of_router : runtimes_) of_router->gate = gate;
  for (auto* const tasks : {&calls_, &restores_}) tasks->emplace(*runtimes_.emplace_back(runtime_on(0, disk_)));
}

TimePoint ThreadedProcess::now() const {
  return runtime::steady_now();
}

std::uint64_t ThreadedProcess::draw() {
  const std::lock_guard lock(mutex_);
  return std::uniform_int_distribution<std::uint64_t>(1)(device_);
}

SharedLogOptions ThreadedProcess::log_options() {
  SharedLogOptions options;
  options.files = files_.get();
  // A sync costs as much processor time as many commands. So a busy host lets its writes wait as long as they wait for
  // a thread anyway, up to a limit.
  options.collect_for = [backlog = workers_.backlog()] {
    return std::min<Duration>(backlog->at(threads::Backlog::Clock::now()), std::chrono::milliseconds(10));
  };
  return options;
}

Expected<> ThreadedProcess::listen() {
  TcpOptions options;
  options.listen = setup_.listen.empty() ? std::string(base::without_name(own_address(setup_))) : setup_.listen;
  options.tls = setup_.tls;
  options.allow_insecure = setup_.allow_insecure;
  if (setup_.adjust_tcp) setup_.adjust_tcp(options);
  // The options of a group are unknown until it starts, so the port takes the largest commands that any may allow.
  if (std::exchange(message_bytes_, options.message_bytes_max) == options.message_bytes_max)
    options.message_bytes_max = TransportLimits().message_bytes_max;
  // Each worker with connections opens two to each peer. All hosts together use half of what a peer accepts.
  const std::size_t peers = std::max<std::size_t>(setup_.members.size() - 1, 1);
  auto connected = workers_.all();
  connected.resize(std::clamp<std::size_t>(options.incoming_connections_max / (4 * peers), 1, connected.size()));
  // A host with an empty folder knows few members yet, and all others must not keep their leader from telling it more.
  constexpr std::size_t kConnectionsMax = 4096;
  if (options.incoming_connections_max == TcpOptions().incoming_connections_max)
    options.incoming_connections_max = kConnectionsMax;
  tcp_ = transport::sharded_tcp(std::move(options), std::move(connected));
  const std::error_code error = tcp_->start(setup_.cluster, setup_.id, setup_.logger);
  if (!error) return {};
  return failure_of(error, "the transport could not be started", tcp_->error_detail());
}

void ThreadedProcess::probe(const Peer& host, std::function<void(Expected<>)> done) {
  const std::lock_guard lock(mutex_);
  tcp_ ? tcp_->probe(host, std::move(done)) : done(stop_failure());
}

std::unique_ptr<runtime::NodeRuntime> ThreadedProcess::runtime_on(
    std::size_t worker, std::shared_ptr<DiskWorkers::Client> background) const {
  return std::make_unique<WorkerRuntime>(workers_.all()[worker], disk_, std::move(background));
}

Expected<Replica> ThreadedProcess::make_node(Parts parts) {
  const GroupId group = parts.options.group;
  const bool is_of_user = !parts.components.transport;
  const std::size_t worker = is_of_user ? workers_.assign(group, parts.options.preferred_leader == setup_.id) : 0;
  const std::shared_ptr<DiskWorkers::Client> background = is_of_user ? disk_workers_->limited_client() : disk_;
  if (is_of_user)
    parts.components.transport =
        tcp_->limited_transport_on(worker, std::max(message_bytes_, parts.options.core.command_bytes_max));
  const Duration stall_max = parts.options.disk_stall_max;
  const std::shared_ptr<node::SharedSpace> space = parts.setup.sharing.space;
  auto node = detail::NodeFactory::create(
      std::move(parts.options), std::move(parts.components), [&] { return runtime_on(worker, background); },
      std::move(parts.setup));
  if (!node && is_of_user) workers_.release(group);
  if (!node) return std::unexpected(std::move(node).error());
  if (is_of_user) {
    log_watch_.add_limit(stall_max);
    const std::lock_guard lock(mutex_);
    backgrounds_[group] = background;
    if (space) spaces_.insert(space);
  }
  const std::shared_ptr<RaftNode> handle = *std::move(node);
  return Replica{group, {handle, &detail::NodeFactory::node_of(*handle)}, handle};
}

/// A node ends on its background lane, which must not wait for the long snapshots of other groups.
void ThreadedProcess::on_stopping(GroupId group) {
  const std::lock_guard lock(mutex_);
  DiskWorkers::lift_limit(*backgrounds_.at(group));
}

void ThreadedProcess::on_stopped(GroupId group) {
  workers_.release(group);
  const std::lock_guard lock(mutex_);
  backgrounds_.erase(group);
}

bool ThreadedProcess::is_stuck() const {
  return std::any_of(workers_.all().begin(), workers_.all().end(), [](const auto& each) { return each->is_stuck(); });
}

std::map<NodeId, Failure> ThreadedProcess::link_errors() {
  const std::lock_guard lock(mutex_);
  return tcp_ ? transport()->link_errors() : std::map<NodeId, Failure>();
}

std::vector<DiskSpace> ThreadedProcess::spaces() {
  std::vector<DiskSpace> known;
  const std::lock_guard lock(mutex_);
  for (const auto& folder : spaces_) {
    if (const std::optional<DiskSpace> space = folder->space()) known.push_back(*space);
  }
  return known;
}

/// The batches grow until the queue of the worker is short. A few groups gain nothing, because others cause that queue.
Duration ThreadedProcess::linger(std::size_t worker, std::size_t groups) const {
  constexpr std::size_t kGroupsMin = 8;
  constexpr int kWaits = 16;  // about twice as long as a commit then takes
  return groups <= kGroupsMin ? Duration::zero() : kWaits * workers_.all()[worker]->mean_wait();
}

void ThreadedProcess::close() {
  log_watch_.stop();
  std::unique_ptr<transport::ShardedTcp> ended;  // after the lock
  const std::lock_guard lock(mutex_);
  ended.swap(tcp_);
}

void ThreadedProcess::drain() {
  for (task::TaskGroup* const tasks : {&calls(), &restores()}) static_cast<void>(wait_for(tasks->join()));
  for (const auto& runtime : runtimes_) runtime->shut_down();
}

}  // namespace libraft::hosting
