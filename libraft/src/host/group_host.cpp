// GroupHost: opens the shared parts, and creates, removes and stops the nodes on them.
#include <libraft/group_host.hpp>

#include "base/exception_text.hpp"
#include "base/peer_address.hpp"
#include "base/printable.hpp"
#include "host/disk_workers.hpp"
#include "host/founded_groups.hpp"
#include "host/group_log.hpp"
#include "host/group_options.hpp"
#include "host/group_table.hpp"
#include "host/host_summary.hpp"
#include "host/log_folders.hpp"
#include "host/log_watch.hpp"
#include "host/start_window.hpp"
#include "host/stop_replicas.hpp"
#include "host/worker_runtime.hpp"
#include "host/workers.hpp"
#include "node/budget/shared_budget.hpp"
#include "runtime/node_factory.hpp"
#include "threads/thread_pool.hpp"
#include "transport/tcp/shared/shared_tcp.hpp"

#include <libraft/start_node.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <future>
#include <mutex>
#include <span>
#include <thread>
#include <utility>

namespace libraft {
namespace hosting {
namespace {

/// The first failure of a call, or nullopt.
using Outcome = std::optional<Failure>;

/// A sync costs as much processor time as many commands. So a busy host lets its writes wait as long as they wait for a
/// thread anyway, up to this limit.
constexpr std::chrono::milliseconds kCollectingMax{10};

/// Takes the place of a state machine that could not be made, so that its node fails and the host shows why.
class MissingMachine final : public StateMachine {
 public:
  explicit MissingMachine(std::exception_ptr thrown) { thrown_.swap(thrown); }

  [[nodiscard]] std::optional<LogIndex> durable_index() const override { std::rethrow_exception(thrown_); }
  void apply(ApplyBatch& /*batch*/) override { std::rethrow_exception(thrown_); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { std::rethrow_exception(thrown_); }
  std::error_code restore(SnapshotReader& /*snapshot*/) override { std::rethrow_exception(thrown_); }

 private:
  std::exception_ptr thrown_;
};

std::unique_ptr<StateMachine> machine_of(GroupId group, const HostSetup& setup, bool is_stored) {
  try {
    return setup.make_state_machine(group);
  } catch (...) {
    if (!is_stored) throw;
    return std::make_unique<MissingMachine>(std::current_exception());
  }
}

std::shared_ptr<node::SharedBudget> shared_budget_of(const HostBudget& budget) {
  return std::make_shared<node::SharedBudget>(node::SharedBudget::Limits{.groups_max = budget.groups_max,
                                                                         .request_bytes = budget.request_bytes,
                                                                         .transfers_max = budget.transfers_max,
                                                                         .elections_max = budget.elections_max,
                                                                         .restores_max = budget.restores_max});
}

void keep_first(Outcome& first, Outcome later) {
  if (!first) first = std::move(later);
}

Failure failure_of(std::error_code error, std::string_view what, const std::string& detail = {}) {
  return {error, fmt::format("{}: {}", what, detail.empty() ? error.message() : detail)};
}

std::error_code hand_out(const Outcome& outcome, std::string* reason) {
  if (reason != nullptr) *reason = outcome ? outcome->reason : std::string();
  return outcome ? outcome->error : std::error_code{};
}

}  // namespace
}  // namespace hosting

/// Invariant: a node leaves the table only after a stop of it has completed.
class GroupHost::Impl {
 public:
  using Outcome = hosting::Outcome;
  using Replica = hosting::Replica;
  using Groups = std::span<const GroupId>;

  /// Throws std::system_error if a thread cannot be created.
  explicit Impl(HostSetup given)
      : setup(std::move(given)),
        workers_(setup.budget, setup.logger),
        disk_workers_(std::make_shared<hosting::DiskWorkers>(hosting::DiskWorkers::Options{
            setup.budget.disk_threads + setup.budget.snapshots_max, setup.budget.snapshots_max})) {}

  ~Impl() {
    if (!stop(hosting::stop_at_once())) return;
    // The destructor of each busy node waits once more, so they wait side by side.
    std::vector<std::future<void>> ends;
    for (Replica& replica : table->contents().replicas) {
      table->erase(replica);
      ends.push_back(std::async([node = std::move(replica.node)]() mutable { node.reset(); }));
    }
    for (std::future<void>& end : ends) end.get();
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  Outcome open() {
    if (Outcome failure = open_log()) return failure;
    if (Outcome failure = listen()) return failure;
    const std::vector<GroupId> groups = log_->groups();
    if (groups.size() > setup.budget.groups_max) {
      return Failure{errc::invalid_options,
                     fmt::format("the log has {} groups. Raise `groups_max` of the budget, which is {}", groups.size(),
                                 setup.budget.groups_max)};
    }
    log_watch.start(*log_);
    const auto batch = window_->begin_batch();
    for (const GroupId group : groups) {
      if (Outcome failure = start(group, batch)) return failure;
    }
    is_opening_ = false;
    if (const Outcome failure = window_->finish(*batch, setup.start_timeout)) log(LogLevel::warning, failure->reason);
    log(LogLevel::info, fmt::format("node {} hosts {} groups", setup.id.value, groups.size()));
    return {};
  }

  /// Runs `work` while no other call creates or removes any of `groups`.
  template <class Work>
  Outcome with_claim(std::vector<GroupId> groups, const Work& work) {
    if (threads::ThreadPool::must_not_block()) {
      return Failure{errc::would_deadlock, "this call blocks, so an observer or a handler must not make it"};
    }
    const threads::ThreadPool::Blocking blocking;
    // All hosts go through the groups in the same order, so their waves meet.
    std::sort(groups.begin(), groups.end());
    groups.erase(std::unique(groups.begin(), groups.end()), groups.end());
    if (const auto error = table->claim(groups)) return Failure{error, "the host has stopped"};
    const auto release = [&groups](hosting::GroupTable* claimed) { claimed->release(groups); };
    const std::unique_ptr<hosting::GroupTable, decltype(release)> claim(table.get(), release);
    return work(groups);
  }

  Outcome create(Groups groups, const CreateOptions& options) {
    if (!groups.empty() && groups.front() == GroupId{}) {
      return Failure{errc::invalid_argument, "the id of a group must not be 0"};
    }
    if (!table->reserve(groups)) {
      return Failure{errc::overloaded, fmt::format("the host has room for {} groups. Raise `groups_max` of its budget",
                                                   setup.budget.groups_max)};
    }
    if (Outcome failure = options.groups_exist ? note_founded(groups) : Outcome()) return failure;
    Outcome outcome = drop_ended(groups);
    const auto batch = window_->begin_batch();
    for (const GroupId group : groups) {
      if (table->find(group).node) continue;
      const Outcome failure = start(group, batch);
      hosting::keep_first(outcome, failure);
      if (failure && failure->error == errc::stopped) break;
    }
    hosting::keep_first(outcome, window_->finish(*batch, setup.start_timeout));
    return outcome;
  }

  Outcome remove(Groups groups) {
    // A group whose restart has failed has data, but no node.
    const std::vector<GroupId> stored = log_->groups();
    std::vector<GroupId> known;
    std::vector<Replica> replicas;
    for (const GroupId group : groups) {
      Replica replica = table->find(group);
      if (replica.node || std::binary_search(stored.begin(), stored.end(), group)) known.push_back(group);
      if (replica.node) replicas.push_back(std::move(replica));
    }
    // After a crash between the two steps, the group starts with its data, and the note does no harm.
    if (Outcome failure = note_founded(known)) return failure;
    Outcome outcome = drop(std::move(replicas), StopOptions());
    std::erase_if(known, [this](GroupId group) { return table->find(group).node != nullptr; });
    hosting::keep_first(outcome, delete_data(known));
    return outcome;
  }

  Outcome stop(const StopOptions& options) {
    const threads::ThreadPool::Blocking blocking;
    const std::lock_guard lock(stop_mutex_);
    window_->close();
    table->close();
    log_watch.stop();
    Outcome outcome = drop(table->contents().replicas, options);
    tcp_.reset();
    log_.reset();
    return outcome;
  }

  const HostSetup setup;
  const std::shared_ptr<hosting::GroupTable> table = std::make_shared<hosting::GroupTable>(setup.budget);
  const std::shared_ptr<node::SharedBudget> budget = hosting::shared_budget_of(setup.budget);
  hosting::LogWatch log_watch{setup.id, table, setup.logger};

 private:
  void log(LogLevel level, std::string_view line) const {
    if (setup.logger->is_enabled(level)) setup.logger->log(level, base::printable(line));
  }

  Outcome open_log() {
    SharedLogOptions options;
    options.memo_keeps_suspicion = true;
    options.collect_for = [backlog = workers_.backlog()] {
      return std::min<Duration>(backlog->at(threads::Backlog::Clock::now()), hosting::kCollectingMax);
    };
    if (setup.adjust_log) setup.adjust_log(options);
    options.on_snapshot_wanted = [groups = table, also = std::move(options.on_snapshot_wanted),
                                  mutex = std::make_shared<std::mutex>()](GroupId group) {
      groups->request_snapshot(group);
      const std::lock_guard lock(*mutex);  // each folder has a thread
      if (also) also(group);
    };
    FileSystem& files = options.files != nullptr ? *options.files : *own_files_;
    const auto is_of_node = [](const std::string& name) { return name.ends_with(".wal") || name == "raft_state.json"; };
    std::vector<std::string> folders = setup.more_folders;
    folders.push_back(setup.folder);
    for (const std::string& folder : folders) {
      const auto names = files.list(folder);
      if (!names || std::none_of(names->begin(), names->end(), is_of_node)) continue;
      return Failure{errc::invalid_options,
                     folder + " has the data of a single node, which a host cannot open. Choose another `folder`"};
    }
    founded_.emplace(files, setup.folder + "/founded");
    log_ = std::make_unique<hosting::LogFolders>(setup, files, options);
    const std::error_code error = log_->open();
    const std::string detail = log_->error_detail();
    if (error) return hosting::failure_of(error, "the log could not be opened", detail);
    if (!detail.empty()) log(LogLevel::warning, detail);
    return {};
  }

  Outcome listen() {
    const auto self = std::find_if(setup.members.begin(), setup.members.end(),
                                   [this](const Peer& peer) { return peer.id == setup.id; });
    TcpOptions options;
    options.listen = setup.listen.empty() ? std::string(base::without_name(self->address)) : setup.listen;
    options.tls = setup.tls;
    options.allow_insecure = setup.allow_insecure;
    if (setup.adjust_tcp) setup.adjust_tcp(options);
    // Each worker with connections opens two to each peer. All hosts together use half of what a peer accepts,
    // even if its release counts all of them.
    const std::size_t peers = std::max<std::size_t>(setup.members.size() - 1, 1);
    auto connected = workers_.all();
    connected.resize(std::clamp<std::size_t>(options.incoming_connections_max / (4 * peers), 1, connected.size()));
    tcp_ = transport::sharded_tcp(std::move(options), std::move(connected));
    const std::error_code error = tcp_->start(setup.cluster, setup.id, setup.logger);
    if (!error) return {};
    return hosting::failure_of(error, "the transport could not be started", tcp_->error_detail());
  }

  /// Makes the node of `group`, and begins to start it when the window has room.
  Outcome start(GroupId group, const std::shared_ptr<hosting::StartWindow::Batch>& batch) {
    const auto refuse = [group](std::error_code error, const std::string& detail) {
      return hosting::failure_of(error, fmt::format("group {} did not start", group.value), detail);
    };
    const Result<bool> is_founded = founded_->contains(group);
    if (!is_founded) return refuse(is_founded.error(), founded_->folder() + ": " + is_founded.error().message());
    NodeOptions options;
    Components components;
    try {
      options = hosting::options_of(group, setup, *is_founded);
      components.state_machine = hosting::machine_of(group, setup, is_opening_);
      if (setup.make_observer) components.observer = setup.make_observer(group);
    } catch (...) {
      return refuse(errc::state_machine_failed, base::exception_text("an exception was thrown: "));
    }
    if (options.cluster != setup.cluster || options.group != group || options.id != setup.id) {
      return refuse(errc::invalid_options, "`adjust` must not change `cluster`, `group` or `id`");
    }
    components.storage = log_->storage(group);
    const std::size_t worker = workers_.assign(group, options.preferred_leader == setup.id);
    components.transport = tcp_->transport_on(worker);
    components.logger = lines_->logger_of(group);
    Replica replica{group, nullptr, disk_workers_->limited_client()};
    const auto make_runtime = [&] {
      return std::make_unique<hosting::WorkerRuntime>(workers_.all()[worker], disk_, replica.background);
    };
    const Duration leader_patience = options.core.election_timeout / 2;
    const Duration stall_max = options.disk_stall_max;
    std::string reason;
    auto node = detail::NodeFactory::create(std::move(options), std::move(components), make_runtime, budget, &reason);
    if (!node) workers_.release(group);
    if (!node) return refuse(node.error(), reason);
    replica.node = *std::move(node);
    table->add(replica);
    log_watch.add_limit(stall_max);
    if (!window_->start(*replica.node, leader_patience, batch)) return Failure{errc::stopped, "the host has stopped"};
    return {};
  }

  /// Stops nodes, and lets go of those that have stopped.
  Outcome drop(std::vector<Replica> replicas, const StopOptions& options) {
    Outcome outcome = hosting::stop_replicas(replicas, options);
    for (const Replica& replica : replicas) {
      table->erase(replica);
      workers_.release(replica.group);
    }
    return outcome;
  }

  Outcome drop_ended(Groups groups) {
    std::vector<Replica> ended;
    for (const GroupId group : groups) {
      Replica replica = table->find(group);
      if (replica.node && replica.node->status().state > NodeState::running) ended.push_back(std::move(replica));
    }
    return drop(std::move(ended), hosting::stop_at_once());
  }

  Outcome note_founded(Groups groups) {
    const std::error_code error = founded_->add(groups);
    if (!error) return {};
    return hosting::failure_of(error, "the host could not write to " + founded_->folder());
  }

  /// Several removals share a sync, and the jobs of the other groups wait only for one wave of them.
  Outcome delete_data(Groups groups) {
    while (!groups.empty()) {
      const Groups wave = groups.first(std::min(groups.size(), setup.budget.starts_max));
      groups = groups.subspan(wave.size());
      std::vector<std::future<std::error_code>> results;
      for (const GroupId group : wave) {
        auto task =
            std::make_shared<std::packaged_task<std::error_code()>>([this, group] { return log_->remove(group); });
        results.push_back(task->get_future());
        hosting::DiskWorkers::post(disk_, [task] { (*task)(); });
      }
      for (const std::future<std::error_code>& result : results) result.wait();
      for (std::size_t i = 0; i < wave.size(); ++i) {
        if (const std::error_code error = results[i].get()) {
          return hosting::failure_of(error, fmt::format("the data of group {} could not be deleted", wave[i].value),
                                     log_->error_detail());
        }
      }
    }
    return {};
  }

  hosting::Workers workers_;
  const std::shared_ptr<hosting::DiskWorkers> disk_workers_;
  const std::shared_ptr<hosting::DiskWorkers::Client> disk_ = disk_workers_->client();
  const std::shared_ptr<hosting::GroupLog> lines_ = std::make_shared<hosting::GroupLog>(setup.logger);
  const std::shared_ptr<hosting::StartWindow> window_ = std::make_shared<hosting::StartWindow>(setup.budget);
  const std::shared_ptr<FileSystem> own_files_ = posix_file_system();
  std::mutex stop_mutex_;
  // Between open() and stop(), only the holders of claims use these:
  std::optional<hosting::FoundedGroups> founded_;
  bool is_opening_ = true;  // the groups that start have data
  std::unique_ptr<hosting::LogFolders> log_;
  std::unique_ptr<transport::ShardedTcp> tcp_;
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
  const auto work = [&](Impl::Groups claimed) { return impl_->create(claimed, options); };
  return hosting::hand_out(impl_->with_claim(std::move(groups), work), reason);
}

std::error_code GroupHost::remove(std::vector<GroupId> groups, std::string* reason) {
  const auto work = [&](Impl::Groups claimed) { return impl_->remove(claimed); };
  return hosting::hand_out(impl_->with_claim(std::move(groups), work), reason);
}

std::error_code GroupHost::stop(StopOptions options) {
  if (threads::ThreadPool::must_not_block()) return errc::would_deadlock;
  return hosting::hand_out(impl_->stop(options), nullptr);
}

std::shared_ptr<RaftNode> GroupHost::group(GroupId id) const {
  return impl_->table->find(id).node;
}

std::vector<GroupId> GroupHost::groups() const {
  std::vector<GroupId> ids;
  for (const hosting::Replica& replica : impl_->table->contents().replicas) ids.push_back(replica.group);
  return ids;
}

HostSummary GroupHost::summary() const {
  const hosting::GroupTable::Contents contents = impl_->table->contents();
  HostSummary summary;
  summary.metrics = contents.erased;
  summary.elections_waiting = impl_->budget->elections.counts().waiting;
  summary.transfers_waiting = impl_->budget->transfers.counts().waiting;
  summary.restores_waiting = impl_->budget->restores.counts().waiting;
  for (const hosting::Replica& replica : contents.replicas) {
    hosting::add_status(replica.node->status(), summary);
    hosting::add_metrics(replica.node->metrics(), summary.metrics);
  }
  summary.stalled_logs = impl_->log_watch.stalled();
  summary.metrics.log_lines_dropped = impl_->setup.logger->lines_dropped();
  return summary;
}

std::vector<UnhealthyGroup> GroupHost::unhealthy() const {
  std::vector<UnhealthyGroup> found;
  for (const hosting::Replica& replica : impl_->table->contents().replicas) {
    std::string problem = hosting::problem_of(replica.node->status());
    if (!problem.empty()) found.push_back({replica.group, std::move(problem)});
  }
  return found;
}

NodeId GroupHost::id() const {
  return impl_->setup.id;
}

const std::vector<Peer>& GroupHost::members() const {
  return impl_->setup.members;
}

std::shared_ptr<Logger> GroupHost::logger() const {
  return impl_->setup.logger;
}

}  // namespace libraft
