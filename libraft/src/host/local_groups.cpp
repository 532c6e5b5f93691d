#include "host/local_groups.hpp"

#include "base/api/live_options.hpp"
#include "base/exception_text.hpp"
#include "base/peer_address.hpp"
#include "base/printable.hpp"
#include "host/group_options.hpp"
#include "host/stop_replicas.hpp"
#include "host/worker_runtime.hpp"
#include "node/node.hpp"
#include "runtime/node_factory.hpp"
#include "threads/thread_pool.hpp"

#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <future>
#include <utility>

namespace libraft::hosting {
namespace {

/// A sync costs as much processor time as many commands. So a busy host lets its writes wait as long as they wait for a
/// thread anyway, up to this limit.
constexpr std::chrono::milliseconds kCollectingMax{10};

/// Takes the place of a state machine that could not be made, so that its node fails and the host shows why.
class MissingMachine final : public StateMachine {
 public:
  explicit MissingMachine(std::exception_ptr thrown) { std::swap(thrown_, thrown); }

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

}  // namespace

LocalGroups::LocalGroups(HostSetup given)
    : setup(std::move(given)),
      budget(shared_budget_of(setup.budget)),
      workers_(setup.budget, setup.logger),
      disk_workers_(std::make_shared<DiskWorkers>(
          DiskWorkers::Options{setup.budget.disk_threads + setup.budget.snapshots_max, setup.budget.snapshots_max})),
      own_files_(posix_file_system()) {}

LocalGroups::~LocalGroups() {
  if (!stop(stop_at_once())) return;
  // The destructor of each busy node waits once more, so they wait side by side.
  std::vector<std::future<void>> ends;
  for (Replica& replica : table->contents().replicas) {
    table->erase(replica);
    ends.push_back(std::async([node = std::move(replica.node)]() mutable { node.reset(); }));
  }
  for (std::future<void>& end : ends) end.get();
}

void LocalGroups::log(LogLevel level, std::string_view line) const {
  if (setup.logger->is_enabled(level)) setup.logger->log(level, base::printable(line));
}

std::unique_ptr<runtime::NodeRuntime> LocalGroups::runtime_on(std::size_t worker) const {
  return std::make_unique<WorkerRuntime>(workers_.all()[worker], disk_, disk_);
}

// The start and the end.

Outcome LocalGroups::open() {
  if (Outcome failure = open_log()) return failure;
  return listen();
}

Outcome LocalGroups::open_log() {
  SharedLogOptions options;
  options.memo_keeps_suspicion = true;
  options.collect_for = [backlog = workers_.backlog()] {
    return std::min<Duration>(backlog->at(threads::Backlog::Clock::now()), kCollectingMax);
  };
  if (setup.adjust_log) setup.adjust_log(options);
  options.on_snapshot_wanted = [groups = table, also = std::move(options.on_snapshot_wanted),
                                mutex = std::make_shared<std::mutex>()](GroupId group) {
    groups->request_snapshot(group);
    const std::lock_guard lock(*mutex);  // each folder has a thread
    if (also) also(group);
  };
  FileSystem& files = *(files_ = options.files != nullptr ? options.files : own_files_.get());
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
  declined_.emplace(files, setup.folder + "/declined");
  log_ = std::make_unique<LogFolders>(setup, files, options);
  const std::error_code error = log_->open();
  const std::string detail = log_->error_detail();
  if (error) return failure_of(error, "the log could not be opened", detail);
  if (!detail.empty()) log(LogLevel::warning, detail);
  return {};
}

Outcome LocalGroups::listen() {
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
  return failure_of(error, "the transport could not be started", tcp_->error_detail());
}

Outcome LocalGroups::start_stored() {
  const std::vector<GroupId> groups = log_->groups();
  if (groups.size() > setup.budget.groups_max) {
    return Failure{errc::invalid_options,
                   fmt::format("the log has {} groups. Raise `groups_max` of the budget, which is {}", groups.size(),
                               setup.budget.groups_max)};
  }
  log_watch.start(*log_);
  const auto batch = window_->begin_batch();
  for (const GroupId group : groups) {
    if (Outcome failure = start(group, batch, nullptr)) return failure;
  }
  is_opening_ = false;
  if (const Outcome failure = window_->finish(*batch, setup.start_timeout)) log(LogLevel::warning, failure->reason);
  log(LogLevel::info, fmt::format("node {} hosts {} groups", setup.id.value, groups.size()));
  return {};
}

Outcome LocalGroups::stop(const StopOptions& options) {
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

void LocalGroups::retire() {
  const Outcome failure = with_claim(table->groups(), [this](Groups claimed) {
    std::vector<Replica> replicas = table->contents().replicas;
    std::erase_if(replicas,
                  [&](const Replica& each) { return !std::binary_search(claimed.begin(), claimed.end(), each.group); });
    return drop(std::move(replicas), stop_at_once());
  });
  if (failure) log(LogLevel::warning, failure->reason);
}

Outcome LocalGroups::with_claim(std::vector<GroupId> groups, const std::function<Outcome(Groups)>& work) {
  if (threads::ThreadPool::must_not_block()) return deadlock_failure();
  const threads::ThreadPool::Blocking blocking;
  // All hosts go through the groups in the same order, so their waves meet.
  std::sort(groups.begin(), groups.end());
  groups.erase(std::unique(groups.begin(), groups.end()), groups.end());
  if (const auto error = table->claim(groups)) return Failure{error, "the host has stopped"};
  const auto release = [&groups](GroupTable* claimed) { claimed->release(groups); };
  const std::unique_ptr<GroupTable, decltype(release)> claim(table.get(), release);
  return work(groups);
}

// New groups.

Outcome LocalGroups::create(std::vector<GroupId> groups, const CreateOptions& options) {
  return with_claim(std::move(groups), [&](Groups claimed) -> Outcome {
    if (!claimed.empty() && claimed.front() == GroupId{}) {
      return Failure{errc::invalid_argument, "the id of a group must not be 0"};
    }
    if (Outcome failure = reserve(claimed)) return failure;
    if (Outcome failure = options.groups_exist || log_->has_lost_log() ? note_founded(claimed) : Outcome())
      return failure;
    return start_new(claimed, {});
  });
}

Outcome LocalGroups::create_placed(std::span<const placement::NewReplica> replicas) {
  std::vector<GroupId> groups;
  std::vector<GroupId> existing;
  for (const placement::NewReplica& replica : replicas) {
    groups.push_back(replica.group);
    if (replica.founders.empty()) existing.push_back(replica.group);
  }
  return with_claim(std::move(groups), [&](Groups claimed) {
    Outcome failure = reserve(claimed);
    if (!failure) failure = note_founded(existing);
    return failure ? failure : start_new(claimed, replicas);
  });
}

Outcome LocalGroups::rewrite(GroupId group, const std::function<Outcome()>& work) {
  return with_claim({group}, [&](Groups claimed) {
    Outcome failure = reserve(claimed);
    if (Replica replica = table->find(group); !failure && replica.node)
      failure = drop({std::move(replica)}, stop_at_once());
    if (!failure) failure = note_founded(claimed);
    if (!failure) failure = work();
    return failure ? failure : start_new(claimed, {});
  });
}

Outcome LocalGroups::reserve(Groups groups) {
  if (table->reserve(groups)) return {};
  return Failure{errc::overloaded, fmt::format("the host has room for {} groups. Raise `groups_max` of its budget",
                                               setup.budget.groups_max)};
}

Outcome LocalGroups::start_new(Groups groups, std::span<const placement::NewReplica> placed) {
  if (const auto error = declined_->erase(groups))
    return failure_of(error, "the host could not write to " + declined_->folder());
  Outcome outcome = drop_ended(groups);
  const auto batch = window_->begin_batch();
  for (std::size_t i = 0; i < groups.size(); ++i) {
    if (table->find(groups[i]).node) continue;
    const Outcome failure = start(groups[i], batch, placed.empty() ? nullptr : &placed[i]);
    keep_first(outcome, failure);
    if (failure && failure->error == errc::stopped) break;
  }
  keep_first(outcome, window_->finish(*batch, setup.start_timeout));
  return outcome;
}

Outcome LocalGroups::start(GroupId group, const Batch& batch, const placement::NewReplica* placed) {
  const auto refuse = [group](std::error_code error, const std::string& detail) {
    return failure_of(error, fmt::format("group {} did not start", group.value), detail);
  };
  const Result<bool> is_founded = founded_->contains(group);
  if (!is_founded) return refuse(is_founded.error(), founded_->folder() + ": " + is_founded.error().message());
  GroupOptions chosen;
  NodeOptions& options = chosen.node;
  Components components;
  try {
    // With a placement, a group that has data or is to be founded is not on a lost disk, whatever the setup says.
    const bool is_trusted = placed != nullptr || (is_opening_ && is_placed_);
    chosen = options_of(group, setup, {*is_founded, is_trusted, placed});
    components.state_machine = machine_of(group, setup, is_opening_);
    if (setup.make_observer) components.observer = setup.make_observer(group);
  } catch (...) {
    return refuse(errc::state_machine_failed, base::exception_text("an exception was thrown: "));
  }
  if (options.cluster != setup.cluster || options.group != group || options.id != setup.id) {
    return refuse(errc::invalid_options, "`adjust` must not change `cluster`, `group` or `id`");
  }
  std::unique_lock options_lock(options_mutex_);
  base::overlay(changed_options_, options);
  components.storage = log_->storage(group);
  const std::size_t worker = workers_.assign(group, options.preferred_leader == setup.id);
  components.transport = tcp_->transport_on(worker);
  components.logger = lines_->logger_of(group);
  Replica replica{group, nullptr, disk_workers_->limited_client(), chosen.has_own_preference};
  const auto make_runtime = [&] {
    return std::make_unique<WorkerRuntime>(workers_.all()[worker], disk_, replica.background);
  };
  const Duration leader_patience = options.core.election_timeout / 2;
  const Duration stall_max = options.disk_stall_max;
  std::string reason;
  auto node = detail::NodeFactory::create(std::move(options), std::move(components), make_runtime,
                                          {budget, log_->space_of(group)}, &reason);
  if (!node) workers_.release(group);
  if (!node) return refuse(node.error(), reason);
  replica.node = *std::move(node);
  if (is_placed_) detail::NodeFactory::node_of(*replica.node).follow_placement({});
  table->add(replica);
  options_lock.unlock();
  log_watch.add_limit(stall_max);
  if (!window_->start(*replica.node, leader_patience, batch)) return Failure{errc::stopped, "the host has stopped"};
  return {};
}

void LocalGroups::prefer(GroupId group, NodeId leader) {
  table->visit(group, [leader](const Replica& replica) {
    const bool replaces = leader != NodeId{} && !replica.has_own_preference;
    detail::NodeFactory::node_of(*replica.node).follow_placement(replaces ? std::optional(leader) : std::nullopt);
  });
}

// Options.

Outcome LocalGroups::set_options(const LiveOptions& change) {
  if (threads::ThreadPool::must_not_block()) return deadlock_failure();
  const threads::ThreadPool::Blocking blocking;
  std::vector<Replica> replicas;  // end after the lock
  const std::lock_guard lock(options_mutex_);
  replicas = table->contents().replicas;
  LiveOptions changed = changed_options_;
  base::overlay(change, changed);
  if (const std::string objection = replicas.empty() ? objection_without_groups(changed) : ""; !objection.empty()) {
    return Failure{errc::invalid_options, objection};
  }
  for (const Replica& replica : replicas) {
    const std::string objection = detail::NodeFactory::node_of(*replica.node).objection_to(change);
    if (objection.empty()) continue;
    return Failure{errc::invalid_options, fmt::format("group {}: {}", replica.group.value, objection)};
  }
  changed_options_ = changed;
  std::vector<std::future<std::error_code>> results;
  for (const Replica& replica : replicas) {
    std::promise<std::error_code> promise;
    results.push_back(promise.get_future());
    replica.node->async_set_options(
        change, nullptr, [promise = std::move(promise)](std::error_code error) mutable { promise.set_value(error); });
  }
  Outcome outcome;
  for (std::future<std::error_code>& result : results) {
    // A group that has stopped or failed gets the change with its next start.
    if (const std::error_code error = result.get(); error == errc::invalid_options || error == errc::overloaded) {
      outcome = failure_of(error, "a group has refused the options, which the others have taken");
    }
  }
  return outcome;
}

// Removed groups.

Outcome LocalGroups::remove(std::vector<GroupId> groups) {
  return with_claim(std::move(groups), [this](Groups claimed) -> Outcome {
    std::vector<GroupId> all(claimed.begin(), claimed.end());
    std::vector<GroupId> running = all;
    std::erase_if(running, [this](GroupId group) { return !is_placed_ || !table->find(group).node; });
    if (const auto error = declined_->add(running))
      return failure_of(error, "the host could not write to " + declined_->folder());
    return erase(all);
  });
}

Outcome LocalGroups::remove_placed(std::vector<GroupId>& groups) {
  return with_claim(std::exchange(groups, {}), [&](Groups claimed) {
    std::vector<GroupId> erased(claimed.begin(), claimed.end());
    Outcome outcome = erase(erased);
    for (const GroupId group : erased) {
      try {
        if (setup.delete_state) setup.delete_state(group);
        groups.push_back(group);
      } catch (...) {
        keep_first(outcome, Failure{errc::state_machine_failed, fmt::format("`delete_state` failed for group {}: {}",
                                                                            group.value, base::exception_text())});
      }
    }
    return outcome;
  });
}

bool LocalGroups::is_declined(GroupId group) const {
  const Result<bool> is_listed = declined_->contains(group);
  return !is_listed || *is_listed;
}

Outcome LocalGroups::erase(std::vector<GroupId>& groups) {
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
  Outcome outcome = note_founded(known);
  if (!outcome) {
    outcome = drop(std::move(replicas), StopOptions());
    std::erase_if(known, [this](GroupId group) { return table->find(group).node != nullptr; });
    keep_first(outcome, delete_data(known));
  }
  const std::vector<GroupId> left = log_->groups();
  std::erase_if(groups, [&](GroupId group) {
    return table->find(group).node || std::binary_search(left.begin(), left.end(), group);
  });
  return outcome;
}

Outcome LocalGroups::drop(std::vector<Replica> replicas, const StopOptions& options) {
  Outcome outcome = stop_replicas(replicas, options);
  for (const Replica& replica : replicas) {
    table->erase(replica);
    workers_.release(replica.group);
  }
  return outcome;
}

Outcome LocalGroups::drop_ended(Groups groups) {
  std::vector<Replica> ended;
  for (const GroupId group : groups) {
    Replica replica = table->find(group);
    if (replica.node && replica.node->status().state > NodeState::running) ended.push_back(std::move(replica));
  }
  return drop(std::move(ended), stop_at_once());
}

Outcome LocalGroups::note_founded(Groups groups) {
  const std::error_code error = founded_->add(groups);
  if (!error) return {};
  return failure_of(error, "the host could not write to " + founded_->folder());
}

/// Several removals share a sync, and the jobs of the other groups wait only for one wave of them.
Outcome LocalGroups::delete_data(Groups groups) {
  while (!groups.empty()) {
    const Groups wave = groups.first(std::min(groups.size(), setup.budget.starts_max));
    groups = groups.subspan(wave.size());
    std::vector<std::future<std::error_code>> results;
    for (const GroupId group : wave) {
      auto task =
          std::make_shared<std::packaged_task<std::error_code()>>([this, group] { return log_->remove(group); });
      results.push_back(task->get_future());
      DiskWorkers::post(disk_, [task] { (*task)(); });
    }
    for (const std::future<std::error_code>& result : results) result.wait();
    for (std::size_t i = 0; i < wave.size(); ++i) {
      if (const std::error_code error = results[i].get()) {
        return failure_of(error, fmt::format("the data of group {} could not be deleted", wave[i].value),
                          log_->error_detail());
      }
    }
  }
  return {};
}

}  // namespace libraft::hosting
