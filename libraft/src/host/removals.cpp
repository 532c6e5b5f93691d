// How a host deletes replicas, sets them aside and replaces them. local_groups.cpp has the rest of LocalGroups.
#include "host/local_groups.hpp"

#include "base/exception_text.hpp"
#include "host/group_options.hpp"
#include "storage/survivor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

namespace libraft::hosting {
namespace {

using placement::Removal;

/// For a node that has no peer.
struct NoTransport final : Transport {
  [[nodiscard]] TransportLimits limits() const override { return {}; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] std::error_code start(const Identity& /*self*/, MessageSink& /*sink*/) override { return {}; }
  void set_peers(std::span<const Peer> /*peers*/) override {}
  void send(std::span<Message> /*messages*/) override {}
  void stop() noexcept override {}
};

/// Call it before the node ends. `node` may be null.
SetAsideRecord record_of(GroupId group, const node::Node* node, std::string reason) {
  SetAsideRecord record{.group = group, .reason = std::move(reason)};
  if (node == nullptr) return record;
  const std::optional<Failure> failure = node->status().failure;
  record.founder = node->founder();
  record.has_state = failure && failure->error == errc::state_machine_ahead;
  return record;
}

Failure unknown_id(const std::string& id) {
  return {errc::invalid_argument, fmt::format("this host has set no replica aside as '{}'", id)};
}

/// Starts a node that is its only voter, and stops it when it has made a backup.
Task<Result<Backup>> backup_of(node::Node& node, std::string& reason) {
  const task::Future<std::error_code> started;
  node.detach_start_without_space();  // the caller gets the error
  node.start(task::completion_of(started));
  std::error_code error = co_await started.get();
  const auto backup = std::make_shared<Backup>();
  if (!error) {
    const task::Future<std::error_code> led;
    node.wait_leader(Duration::max(), task::completion_of<NodeId>(led));
    error = co_await led.get();
  }
  if (!error) {
    const task::Future<std::error_code> saved;
    BackupOptions options;
    options.timeout = Duration::max();
    auto keep = [backup, done = task::completion_of(saved)](std::error_code result, Backup made) mutable {
      *backup = std::move(made);
      done(result);
    };
    node.backup(options, detail::make_completion<std::error_code, Backup>(std::move(keep)));
    error = co_await saved.get();
  }
  const std::optional<Failure> failure = node.status().failure;
  if (error) reason = "its entries could not be applied: " + (failure ? failure->reason : error.message());
  if (error == errc::no_snapshot) reason = "a backup is a snapshot, but the state machine has no snapshots";
  const task::Future<std::error_code> stopped;
  node.stop(stop_at_once(), task::completion_of(stopped));
  co_await stopped.get();
  if (error) co_return error;
  co_return std::move(*backup);
}

}  // namespace

// Removals.

Task<Outcome> LocalGroups::remove(std::vector<GroupId> groups) {
  std::erase(groups, GroupId{});
  const Result<GroupTable::Claim> claim = co_await table->claim(std::move(groups));
  if (!claim) co_return stop_failure();
  std::vector<GroupId> known = claim->groups();
  std::erase_if(known, [this](GroupId group) { return is_gone(group); });
  std::vector<GroupId> running = known;
  std::erase_if(running, [this](GroupId group) { return !is_placed_ || !table->find(group).node; });
  if (Outcome failure = records.decline(running)) co_return failure;
  Outcome outcome = co_await end_replicas(known, StopOptions());
  const Outcome failure = co_await delete_data(known);
  keep_first(outcome, failure);
  for (const GroupId group : known) {
    if (is_gone(group))
      log(LogLevel::info, fmt::format("deleted the replica of group {}, because `remove` was called", group.value));
  }
  co_return outcome;
}

Task<Outcome> LocalGroups::remove_placed(std::vector<Removal>& removals) {
  const std::vector<GroupId> unsettled = records.set_aside().unsettled();
  const std::vector<GroupId> marked = records.foreign().all();
  std::vector<GroupId> groups = unsettled;
  std::erase(groups, GroupId{});
  for (const Removal& removal : removals) groups.push_back(removal.group);
  std::copy_if(marked.begin(), marked.end(), std::back_inserter(groups),
               [this](GroupId group) { return !table->find(group).node; });
  if (groups.empty()) co_return std::nullopt;
  std::vector<Removal> wanted = std::exchange(removals, {});
  const Result<GroupTable::Claim> claim = co_await table->claim(std::move(groups));
  if (!claim) co_return stop_failure();

  // A restore may have replaced a node since the agent has looked at it.
  std::erase_if(wanted, [this](const Removal& removal) {
    const Replica replica = table->find(removal.group);
    return removal.seen != (replica.node ? replica.node->status().identity.incarnation : Incarnation{});
  });
  std::vector<GroupId> deleted;
  std::vector<GroupId> kept;
  std::map<GroupId, SetAsideRecord> aside;
  for (const Removal& removal : wanted) {
    if (is_gone(removal.group)) continue;
    (removal.fate == Removal::Fate::deleted ? deleted : kept).push_back(removal.group);
    SetAsideRecord& record = aside[removal.group];
    record = record_of(removal.group, table->find(removal.group).node.get(), removal.reason);
    record.is_forked = removal.fate == Removal::Fate::forked;
  }
  Outcome outcome = co_await end_replicas(kept, stop_at_once());
  Outcome failure = co_await end_replicas(deleted, StopOptions());
  keep_first(outcome, failure);
  failure = co_await delete_data(deleted);
  keep_first(outcome, failure);
  for (const GroupId group : claim->groups()) {
    if (table->find(group).node) continue;
    keep_first(outcome, placement::contains(kept, group) ? records.set_aside(aside.at(group)) : records.settle(group));
  }
  for (Removal& removal : wanted) {
    if (!is_gone(removal.group)) continue;
    const bool is_deleted = placement::contains(deleted, removal.group);
    if (is_deleted)
      log(LogLevel::info,
          fmt::format("deleted the replica of group {}, because {}", removal.group.value, removal.reason));
    failure =
        is_deleted || records.set_aside().items_of(removal.group).empty() ? delete_state(removal.group) : Outcome();
    if (!failure) removals.push_back(std::move(removal));
    keep_first(outcome, failure);
  }
  co_return outcome;
}

/// A group whose restart has failed has data, but no node.
bool LocalGroups::is_gone(GroupId group) const {
  return !table->find(group).node && store.replicas_of(group).empty();
}

/// After a crash between the two steps, the group starts with its data, and the note does no harm.
Task<Outcome> LocalGroups::end_replicas(Groups groups, StopOptions options) {
  Outcome outcome = records.note_founded(groups);
  if (outcome) co_return outcome;
  outcome = co_await drop(replicas_of(groups), options);
  co_return outcome;
}

/// Skips groups that have a node, or that the host could still found. Several removals share a sync, and the jobs of
/// the other groups wait only for one wave of them.
Task<Outcome> LocalGroups::delete_data(Groups groups) {
  std::vector<GroupId> ended(groups.begin(), groups.end());
  std::erase_if(ended, [this](GroupId group) { return table->find(group).node != nullptr; });
  Outcome outcome = records.prepare_deletion(ended);
  groups = ended;
  while (!groups.empty() && !outcome) {
    const Groups wave = groups.first(std::min(groups.size(), setup.budget.starts_max));
    groups = groups.subspan(wave.size());
    std::vector<task::Future<Outcome>> ends;
    for (const GroupId group : wave) {
      process.call_log([this, group, end = ends.emplace_back()] {
        base::with_retries([&] { end.set(records.delete_replica(group)); });
      });
    }
    for (const task::Future<Outcome>& end : ends) {
      const Outcome failure = co_await end.get();
      keep_first(outcome, failure);
    }
  }
  co_return outcome;
}

Outcome LocalGroups::delete_state(GroupId group) try {
  if (setup.delete_state) setup.delete_state(group);
  return {};
} catch (...) {
  return Failure{errc::state_machine_failed,
                 fmt::format("`delete_state` failed for group {}: {}", group.value, base::exception_text())};
}

// Replacements.

Task<Outcome> LocalGroups::clear_for_rewrite(GroupId group) {
  const Groups one(&group, 1);
  Outcome failure = reserve(one);
  if (failure) co_return failure;
  failure = co_await end_replicas(one, stop_at_once());
  co_return failure ? failure : records.settle(group);
}

/// A preferred leader campaigns at once.
Task<Outcome> LocalGroups::start_alone(GroupId group, bool is_unverified) {
  const placement::NewReplica replica{
      .group = group, .founders = {}, .leader = setup.id, .is_unverified = is_unverified};
  const Groups one(&group, 1);
  const std::span<const placement::NewReplica> placed(&replica, 1);
  Outcome failure = co_await start_new(one, placed);
  co_return failure;
}

Task<Outcome> LocalGroups::recover(GroupId group, Incarnation founder, placement::Branch& branch, bool is_unverified) {
  const Result<GroupTable::Claim> claim = co_await table->claim(group);
  if (!claim) co_return stop_failure();
  const auto is_recovered = [&] { return placement::contains(store.replicas_of(group), founder); };
  if (table->find(group).node && is_recovered()) co_return std::nullopt;
  const SetAsideRecord record = record_of(group, table->find(group).node.get(), {});
  Outcome failure = co_await clear_for_rewrite(group);
  if (!failure && !is_recovered()) {
    failure = records.recover(record, founder, branch);
    if (!failure) {
      log(LogLevel::warning,
          fmt::format("recovered group {} from this host alone. Writes that it lacked are missing", group.value));
    }
  }
  if (!failure) failure = records.admit({group});
  if (failure) co_return failure_of(failure->error, name_of(group) + " could not be recovered", failure->reason);
  failure = co_await start_alone(group, is_unverified);
  co_return failure;
}

Task<Outcome> LocalGroups::restore(GroupId group, const std::function<bool(Incarnation)>& is_restored,
                                   const std::function<Outcome(Storage&)>& write) {
  const Result<GroupTable::Claim> claim = co_await table->claim(group);
  if (!claim) co_return stop_failure();
  const SetAsideRecord record = record_of(group, table->find(group).node.get(), "a restore has replaced it");
  Outcome failure = co_await clear_for_rewrite(group);
  if (failure) co_return failure;
  // A restore that a crash has interrupted has no entry, and has never served.
  std::string ignored;
  const Result<storage::OldData> old = storage::open_old_data(*store.storage(group), false, ignored);
  const bool is_complete = old && old->found.state.last != LogId{} && !records.foreign().contains(group) &&
                           is_restored(old->found.state.configurations.back().value.founder);
  if (!is_complete) {
    failure = records.set_aside(record);
    // With a free place, this refuses the group if a durable state is in the way.
    Process::Parts parts;
    bool has_own_preference = false;
    if (!failure && !records.set_aside().items_of(group).empty())
      failure = make_parts(group, nullptr, parts, has_own_preference);
    if (!failure) failure = write(*store.storage(group));
  }
  if (failure) co_return failure;
  failure = co_await start_alone(group);
  co_return failure;
}

// Replicas that are set aside.

Task<Outcome> LocalGroups::discard(std::string id, Discard mode) {
  std::optional<SetAside::Item> item = records.set_aside().find(id);
  if (!item) co_return unknown_id(id);
  const GroupId group = item->record.group;
  const Result<GroupTable::Claim> claim = co_await table->claim(group);
  if (!claim) co_return stop_failure();
  item = records.set_aside().find(id);
  if (item && mode != Discard::forced && records.set_aside().is_needed_by_recovery(*item)) {
    co_return Failure{errc::invalid_argument,
                      fmt::format("the recovery of {} needs {}, which may be its last copy. Complete the recovery, and "
                                  "make room elsewhere if it lacks space. To lose the writes, force the deletion",
                                  name_of(group), id)};
  }
  if (Outcome failure = item ? records.prepare_discard(*item) : Outcome()) co_return failure;
  item = records.set_aside().find(id);
  if (!item) co_return unknown_id(id);
  const Outcome failure =
      records.set_aside().owns_state(*item) && !table->find(group).node ? delete_state(group) : Outcome();
  co_return failure ? failure : records.discard(id);
}

Task<Result<Backup>> LocalGroups::back_up(std::string id, std::string& reason) {
  std::optional<SetAside::Item> item = records.set_aside().find(id);
  if (!item) co_return hand_out(unknown_id(id), &reason);
  const GroupId group = item->record.group;
  const auto refuse = [&](std::string_view why) {
    return hand_out(Failure{errc::invalid_argument, fmt::format("no backup of {} can be made: {}", id, why)}, &reason);
  };
  if (group == GroupId{}) co_return refuse("it is no replica of a group of your service");
  const Result<GroupTable::Claim> claim = co_await table->claim(group);
  if (!claim) co_return hand_out(stop_failure(), &reason);
  if (const Outcome failure = records.settle(group)) co_return hand_out(failure, &reason);
  item = records.set_aside().find(id);
  if (!item) co_return hand_out(unknown_id(id), &reason);
  if (item->record.last == LogId{}) co_return refuse("neither a snapshot nor the first entry of its log is intact");

  Process::Parts parts;
  try {
    parts.options = options_of(group, setup, {.is_founded = true}).node;
    parts.components.state_machine = setup.make_state_machine(group);
    const bool is_durable = parts.components.state_machine && parts.components.state_machine->durable_index();
    if (is_durable && (!records.set_aside().owns_state(*item) || table->find(group).node))
      co_return refuse("the durable state of its group belongs to a newer replica");
  } catch (...) {
    co_return hand_out(Failure{errc::state_machine_failed, base::exception_text("an exception was thrown: ")}, &reason);
  }
  Result<std::unique_ptr<Storage>> storage = records.replay(id, reason);
  if (!storage) co_return storage.error();
  parts.options.preferred_leader = setup.id;  // so that it campaigns at once
  parts.components.storage = *std::move(storage);
  parts.components.transport = std::make_unique<NoTransport>();
  parts.components.logger = logger_of(group);
  const Result<Replica> replica = process.make_node(std::move(parts), reason);
  if (!replica) co_return replica.error();
  replica->node->follow_placement({});
  {
    const std::lock_guard lock(replays_mutex_);
    if (is_closed_) co_return hand_out(stop_failure(), &reason);
    replays_[group] = replica->node;
  }
  Result<Backup> backup = co_await backup_of(*replica->node, reason);
  co_return backup;
}

}  // namespace libraft::hosting
