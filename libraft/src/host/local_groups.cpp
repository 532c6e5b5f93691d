#include "host/local_groups.hpp"

#include "base/api/live_options.hpp"
#include "base/exception_text.hpp"
#include "base/printable.hpp"
#include "host/group_options.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <exception>
#include <utility>

namespace libraft::hosting {
namespace {

/// After slow callbacks for this long, the other tasks of the lane get a turn.
constexpr std::chrono::milliseconds kStartsOfTurn{50};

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
                                                                         .restores_max = budget.restores_max,
                                                                         .session_bytes = budget.cache_bytes / 8});
}

std::unexpected<Failure> refusal_of(GroupId group, std::error_code error, const std::string& detail) {
  return failure_of(error, fmt::format("group {} did not start", group.value), detail);
}

}  // namespace

StopOptions stop_at_once() {
  StopOptions options;
  options.transfer_timeout = Duration::zero();
  options.drain_timeout = Duration::zero();
  return options;
}

LocalGroups::LocalGroups(HostSetup given, Process& of_host)
    : setup(std::move(given)), process(of_host), budget(shared_budget_of(setup.budget)) {}

std::function<void()> LocalGroups::watcher_of(GroupId group) const {
  return [weak = std::weak_ptr(table), group] {
    if (const auto groups = weak.lock()) groups->note_change(group);
  };
}

// The start and the end.

Expected<> LocalGroups::open() {
  SharedLogOptions options = process.log_options();
  FileSystem* const own_files = std::exchange(options.files, nullptr);
  options.memo_keeps_suspicion = true;
  if (setup.adjust_log) setup.adjust_log(options);
  if (options.files == nullptr) options.files = own_files;
  options.on_snapshot_wanted = [groups = table, also = std::move(options.on_snapshot_wanted),
                                mutex = std::make_shared<std::mutex>()](GroupId group) {
    groups->request_snapshot(group);
    const std::lock_guard lock(*mutex);  // each folder has a thread
    if (also) also(group);
  };
  if (auto done = store.open(options); !done) return done;
  if (auto done = records.open(); !done) return done;
  return process.listen();
}

std::vector<GroupId> LocalGroups::stored_groups() {
  std::vector<GroupId> groups = store.logs()->groups();
  for (const GroupId group : records.set_aside().unsettled()) std::erase(groups, group);
  return groups;
}

Task<Expected<>> LocalGroups::start_stored() {
  const std::vector<GroupId> groups = stored_groups();
  if (groups.size() > setup.budget.groups_max) {
    co_return failed(errc::invalid_options,
                     fmt::format("the log has {} groups. Raise `groups_max` of the budget, which is {}", groups.size(),
                                 setup.budget.groups_max));
  }
  process.watch(table, store.logs());
  for (const GroupId group : groups) {
    Expected<> done = co_await start(group, stored_, nullptr);
    if (!done) co_return done;
  }
  is_opening_ = false;
  const Expected<> done = co_await window_->finish(*stored_, setup.start_timeout, process);
  if (!done) log(LogLevel::warning, done.error().reason);
  log(LogLevel::info, fmt::format("node {} hosts {}", setup.id.value, base::counted(groups.size(), "group")));
  co_return {};
}

Task<task::Done> LocalGroups::close() {
  is_closed_ = true;
  window_->close();
  return table->close();
}

Task<Expected<>> LocalGroups::stop(StopOptions options) {
  const std::vector<GroupId> groups = table->groups();
  Expected<> outcome = co_await stop_nodes(groups, options);
  process.close();
  store.close();
  co_return outcome;
}

Task<Expected<>> LocalGroups::stop_groups() {
  const Result<GroupTable::Claim> claim = co_await table->claim(table->groups());
  if (!claim) co_return stop_failure();
  are_groups_stopped_ = true;
  co_return co_await stop_nodes(claim->groups(), stop_at_once());
}

Task<Expected<>> LocalGroups::resume_groups() {
  if (!are_groups_stopped_.exchange(false)) co_return {};
  co_return co_await create(store.logs()->groups(), {}, {});
}

Task<Expected<>> LocalGroups::stop_nodes(Groups groups, StopOptions options) {
  std::vector<Replica> replicas;
  for (const GroupId group : groups) {
    if (Replica replica = table->find(group); replica.node) replicas.push_back(std::move(replica));
  }
  const std::vector<task::Future<std::error_code>> ends(replicas.size());
  for (std::size_t i = 0; i < replicas.size(); ++i) {
    replicas[i].node->stop(options, task::completion_of(ends[i]));
    process.on_stopping(replicas[i].group);
  }
  Expected<> outcome;
  for (std::size_t i = 0; i < replicas.size(); ++i) {
    const std::error_code error = co_await ends[i].get();
    const GroupId group = replicas[i].group;
    if (error) {
      keep_first(outcome, failed(error, fmt::format("group {} cannot stop, because a call of its storage or state "
                                                    "machine does not return",
                                                    group.value)));
      continue;
    }
    table->erase(replicas[i]);
    process.on_stopped(group);
  }
  replicas.clear();  // so that the storages end before the caller goes on
  co_return outcome;
}

// New groups.

Task<Expected<>> LocalGroups::create(std::vector<GroupId> groups, CreateOptions options) {
  if (placement::contains(groups, GroupId{}))
    co_return failed(errc::invalid_argument, "the id of a group must not be 0");
  const bool exist = options.groups_exist || records.set_aside().has_lost_log();
  co_return co_await create(groups, exist ? Groups(groups) : Groups(), {});
}

Task<Expected<>> LocalGroups::create_placed(std::vector<placement::NewReplica> replicas) {
  std::ranges::sort(replicas, {}, &placement::NewReplica::group);
  std::vector<GroupId> groups;
  std::vector<GroupId> existing;
  for (const placement::NewReplica& replica : replicas) {
    groups.push_back(replica.group);
    if (replica.founders.empty()) existing.push_back(replica.group);
  }
  co_return co_await create(std::move(groups), existing, replicas);
}

Task<Expected<>> LocalGroups::create(std::vector<GroupId> groups, Groups existing,
                                     std::span<const placement::NewReplica> placed) {
  const Result<GroupTable::Claim> claim = co_await table->claim(std::move(groups));
  if (!claim) co_return stop_failure();
  Expected<> done = reserve(claim->groups());
  if (done) done = records.note_founded(existing);
  if (!done) co_return done;
  co_return co_await start_new(claim->groups(), placed);
}

Expected<> LocalGroups::reserve(Groups groups) {
  if (table->reserve(groups)) return {};
  return failed(errc::overloaded, fmt::format("the host has room for {}. Raise `groups_max` of its budget",
                                              base::counted(setup.budget.groups_max, "group")));
}

Task<Expected<>> LocalGroups::start_new(Groups groups, std::span<const placement::NewReplica> placed) {
  if (auto done = records.declined().erase(groups); !done) co_return done;
  std::vector<GroupId> ended;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const Replica replica = table->find(groups[i]);
    const bool is_restart = !placed.empty() && placed[i].is_restart;
    if (replica.node && (is_restart || replica.node->state() > NodeState::running)) ended.push_back(groups[i]);
  }
  Expected<> outcome = co_await stop_nodes(ended, stop_at_once());
  const Batch batch = window_->begin_batch();
  TimePoint turn_at = process.now();
  for (std::size_t i = 0; i < groups.size(); ++i) {
    if (table->find(groups[i]).node) continue;
    const Expected<> done = co_await start(groups[i], batch, placed.empty() ? nullptr : &placed[i]);
    keep_first(outcome, done);
    if (!done && done.error().error == errc::stopped) break;
    if (process.now() - turn_at < kStartsOfTurn) continue;
    co_await task::pause_for({});
    turn_at = process.now();
  }
  keep_first(outcome, co_await window_->finish(*batch, setup.start_timeout, process));
  co_return outcome;
}

Expected<> LocalGroups::make_parts(GroupId group, const placement::NewReplica* placed, Process::Parts& parts,
                                   bool& has_own_preference) {
  if (auto done = records.settle(group); !done) return done;
  const bool is_new = store.replicas_of(group).empty();
  const std::vector<SetAside::Item> aside = records.set_aside().items_of(group);
  const auto in_the_way = [&] {
    return refusal_of(group, errc::state_machine_ahead,
                      fmt::format("the durable state of {}, which is set aside, is in the way. Make a backup of that "
                                  "replica if you need one, and discard it",
                                  aside.back().id));
  };
  if (is_new && !aside.empty() && aside.back().is_in_the_way) return in_the_way();
  const Result<bool> is_founded = records.is_founded(group);
  if (!is_founded) return refusal_of(group, is_founded.error(), setup.folder + ": " + is_founded.error().message());
  try {
    // With a placement, a group that has data or is to be founded is not on a lost disk, whatever the setup says.
    const bool is_trusted = placed != nullptr || (is_opening_ && is_placed_);
    GroupOptions chosen = options_of(group, setup, {*is_founded, is_trusted, placed});
    parts.options = std::move(chosen.node);
    has_own_preference = chosen.has_own_preference;
    std::unique_ptr<StateMachine>& machine = parts.components.state_machine = machine_of(group, setup, is_opening_);
    if (is_new && !aside.empty() && machine && machine->durable_index() > LogIndex{}) {
      records.set_aside().note_in_the_way(group);
      return in_the_way();
    }
    if (setup.make_observer) parts.components.observer = setup.make_observer(group);
  } catch (...) {
    return refusal_of(group, errc::state_machine_failed, base::exception_text("an exception was thrown: "));
  }
  const NodeOptions& options = parts.options;
  if (options.cluster != setup.cluster || options.group != group || options.id != setup.id)
    return refusal_of(group, errc::invalid_options, "`adjust` must not change `cluster`, `group` or `id`");
  parts.components.storage = store.storage(group);
  parts.components.logger = lines_->logger_of(group);
  parts.setup.sharing = node::sharing_of(budget, store.logs()->space_of(group));
  return {};
}

Task<Expected<>> LocalGroups::start(GroupId group, Batch batch, const placement::NewReplica* placed) {
  Process::Parts parts;
  bool has_own_preference = false;
  if (auto done = make_parts(group, placed, parts, has_own_preference); !done) co_return done;
  // A hold also binds a cluster whose placement has begun before any group could tell of that hold.
  const bool may_begin_higher = is_placed_ && parts.options.bootstrap && !parts.options.hold_versions;
  const std::uint32_t known_version =
      may_begin_higher ? known_cluster_version(*parts.options.bootstrap) : kOldestClusterVersion;
  std::unique_lock options_lock(options_mutex_);
  base::overlay(changed_options_, parts.options);
  const Duration leader_patience = parts.options.core.election_timeout / 2;
  const NodeId first_leader = parts.options.preferred_leader.value_or(NodeId{});
  const bool is_unverified = (is_opening_ && is_placed_) || (placed != nullptr && placed->is_unverified);
  node::Provenance provenance{placed != nullptr ? placed->founder : Incarnation{}, is_unverified,
                              is_placed_ ? protocol::Judging::proofs : protocol::Judging::all};
  provenance.known_cluster_version = known_version;
  if (placed != nullptr || (is_opening_ && is_placed_)) {
    provenance.allowed_history.founder.reset();
    provenance.bootstraps_with_majority = true;  // the map has decided
  }
  // An operator who has deleted the file of the group in `founded` wants to bootstrap it anew.
  if (parts.options.cluster_exists) provenance.tombstone = records.tombstone_of(group).within(provenance.founder);
  parts.setup.provenance = provenance;
  parts.setup.is_placed = is_placed_;
  parts.setup.on_change = watcher_of(group);
  Expected<Replica> replica = process.make_node(std::move(parts));
  if (!replica) co_return refusal_of(group, replica.error().error, replica.error().reason);
  replica->has_own_preference = has_own_preference;
  if (has_own_preference || placed == nullptr || placed->leader == NodeId{}) replica->own_leader = first_leader;
  table->add(*replica);
  options_lock.unlock();
  const bool has_begun = co_await window_->start(*replica->node, leader_patience, batch);
  co_return has_begun ? Expected<>() : stop_failure();
}

void LocalGroups::prefer(GroupId group, NodeId leader, const std::vector<NodeId>& in_maintenance) {
  table->visit(group, [&](const Replica& replica) {
    const NodeId chosen = leader != NodeId{} && !replica.has_own_preference ? leader : replica.own_leader;
    replica.node->follow_placement(placement::contains(in_maintenance, chosen) ? NodeId{} : chosen);
  });
}

// Options.

bool LocalGroups::holds_versions() {
  const std::vector<GroupId> groups = stored_groups();
  return std::any_of(groups.begin(), groups.end(), [this](GroupId group) {
    try {
      return options_of(group, setup, {.is_founded = true}).node.hold_versions;
    } catch (...) {
      return false;  // the start of the group reports that
    }
  });
}

Task<Expected<>> LocalGroups::check_options(std::vector<GroupId> groups) {
  std::unique_lock lock(options_mutex_);
  const LiveOptions changed = changed_options_;
  lock.unlock();
  for (const GroupId group : groups) {
    const placement::NewReplica placed{group, {{setup.id, own_address(setup)}}, setup.id};
    NodeOptions options = options_of(group, setup, {false, true, &placed}).node;
    base::overlay(changed, options);
    if (const std::string objection = validate(options); !objection.empty()) {
      co_return failed(errc::invalid_options,
                       fmt::format("group {} would have invalid options: {}", group.value, objection));
    }
  }
  co_return {};
}

Expected<> LocalGroups::set_options(const LiveOptions& change, const std::function<void(const Replica&)>& apply) {
  std::vector<Replica> replicas;  // end after the lock
  const std::lock_guard lock(options_mutex_);
  replicas = table->contents().replicas;
  LiveOptions changed = changed_options_;
  base::overlay(change, changed);
  if (const std::string objection = replicas.empty() ? objection_without_groups(changed) : ""; !objection.empty()) {
    return failed(errc::invalid_options, objection);
  }
  for (const Replica& replica : replicas) {
    const std::string objection = replica.node->objection_to(change);
    if (objection.empty()) continue;
    return failed(errc::invalid_options, fmt::format("group {}: {}", replica.group.value, objection));
  }
  changed_options_ = changed;
  std::for_each(replicas.begin(), replicas.end(), apply);
  return {};
}

}  // namespace libraft::hosting
