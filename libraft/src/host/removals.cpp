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
  const std::optional<Failure> cause = node->status().failure;
  record.founder = node->founder();
  record.has_state = cause && cause->error == errc::state_machine_ahead;
  return record;
}

std::unexpected<Failure> unknown_id(const std::string& id) {
  return failed(errc::invalid_argument, fmt::format("this host has set no replica aside as '{}'", id));
}

/// Starts a node that is its only voter, and stops it when it has made a backup.
Task<Expected<Backup>> backup_of(node::Node& node) {
  const task::Future<std::error_code> started;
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
  const std::optional<Failure> cause = node.status().failure;
  const task::Future<std::error_code> stopped;
  node.stop(stop_at_once(), task::completion_of(stopped));
  co_await stopped.get();
  if (error == errc::no_snapshot)
    co_return failed(error, "a backup is a snapshot, but the state machine has no snapshots");
  if (error) co_return failure_of(error, "its entries could not be applied", cause ? cause->reason : "");
  co_return std::move(*backup);
}

}  // namespace

// Removals.

Task<Expected<>> LocalGroups::remove(std::vector<GroupId> groups) {
  std::erase(groups, GroupId{});
  const Result<GroupTable::Claim> claim = co_await table->claim(std::move(groups));
  if (!claim) co_return stop_failure();
  std::vector<GroupId> known = claim->groups();
  std::erase_if(known, [this](GroupId group) { return is_gone(group); });
  std::vector<GroupId> running = known;
  std::erase_if(running, [this](GroupId group) { return !is_placed_ || !table->find(group).node; });
  if (auto done = records.decline(running); !done) co_return done;
  Expected<> outcome = co_await end_replicas(known, StopOptions());
  keep_first(outcome, co_await delete_data(known));
  for (const GroupId group : known) {
    if (is_gone(group))
      log(LogLevel::info, fmt::format("deleted the replica of group {}, because `remove` was called", group.value));
  }
  co_return outcome;
}

Task<Expected<>> LocalGroups::remove_placed(std::vector<Removal>& removals) {
  const std::vector<GroupId> unsettled = records.set_aside().unsettled();
  const std::vector<GroupId> marked = records.foreign().all();
  std::vector<GroupId> groups = unsettled;
  std::erase(groups, GroupId{});
  for (const Removal& removal : removals) groups.push_back(removal.group);
  std::copy_if(marked.begin(), marked.end(), std::back_inserter(groups),
               [this](GroupId group) { return !table->find(group).node; });
  if (groups.empty()) co_return {};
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
  Expected<> outcome = co_await end_replicas(kept, stop_at_once());
  keep_first(outcome, co_await end_replicas(deleted, StopOptions()));
  keep_first(outcome, co_await delete_data(deleted));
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
    const Expected<> done =
        is_deleted || records.set_aside().items_of(removal.group).empty() ? delete_state(removal.group) : Expected<>();
    if (done) removals.push_back(std::move(removal));
    keep_first(outcome, done);
  }
  co_return outcome;
}

/// A group whose restart has failed has data, but no node.
bool LocalGroups::is_gone(GroupId group) const {
  return !table->find(group).node && store.replicas_of(group).empty();
}

/// After a crash between the two steps, the group starts with its data, and the note does no harm.
Task<Expected<>> LocalGroups::end_replicas(Groups groups, StopOptions options) {
  Expected<> outcome = records.note_founded(groups);
  if (!outcome) co_return outcome;
  co_return co_await drop(replicas_of(groups), options);
}

/// Skips groups that have a node, or that the host could still found. Several removals share a sync, and the jobs of
/// the other groups wait only for one wave of them.
Task<Expected<>> LocalGroups::delete_data(Groups groups) {
  std::vector<GroupId> ended(groups.begin(), groups.end());
  std::erase_if(ended, [this](GroupId group) { return table->find(group).node != nullptr; });
  Expected<> outcome = records.prepare_deletion(ended);
  groups = ended;
  while (!groups.empty() && outcome) {
    const Groups wave = groups.first(std::min(groups.size(), process.starts_max()));
    groups = groups.subspan(wave.size());
    std::vector<task::Future<Expected<>>> ends;
    for (const GroupId group : wave) {
      process.call_log([this, group, end = ends.emplace_back()] {
        try {
          end.set(records.delete_replica(group));
        } catch (...) {
          end.set(std::unexpected(node::failure_by_exception()));
        }
      });
    }
    for (const task::Future<Expected<>>& end : ends) keep_first(outcome, co_await end.get());
  }
  co_return outcome;
}

Expected<> LocalGroups::delete_state(GroupId group) try {
  if (setup.delete_state) setup.delete_state(group);
  return {};
} catch (...) {
  return failed(errc::state_machine_failed,
                fmt::format("`delete_state` failed for group {}: {}", group.value, base::exception_text()));
}

// Replacements.

Task<Expected<>> LocalGroups::clear_for_rewrite(GroupId group) {
  const Groups one(&group, 1);
  Expected<> done = reserve(one);
  if (!done) co_return done;
  done = co_await end_replicas(one, stop_at_once());
  co_return done ? records.settle(group) : done;
}

/// A preferred leader campaigns at once.
Task<Expected<>> LocalGroups::start_alone(GroupId group, bool is_unverified) {
  const placement::NewReplica replica{
      .group = group, .founders = {}, .leader = setup.id, .is_unverified = is_unverified};
  const Groups one(&group, 1);
  const std::span<const placement::NewReplica> placed(&replica, 1);
  co_return co_await start_new(one, placed);
}

Task<Expected<>> LocalGroups::recover(GroupId group, Incarnation founder, placement::Branch& branch,
                                      bool is_unverified) {
  const Result<GroupTable::Claim> claim = co_await table->claim(group);
  if (!claim) co_return stop_failure();
  const auto is_recovered = [&] { return placement::contains(store.replicas_of(group), founder); };
  if (table->find(group).node && is_recovered()) co_return {};
  const SetAsideRecord record = record_of(group, table->find(group).node.get(), {});
  Expected<> done = co_await clear_for_rewrite(group);
  if (done && !is_recovered()) {
    done = records.recover(record, founder, branch);
    if (done) {
      log(LogLevel::warning,
          fmt::format("recovered group {} from this host alone. Writes that it lacked are missing", group.value));
    }
  }
  if (done) done = records.admit({group});
  if (!done) co_return failure_of(done.error(), name_of(group) + " could not be recovered");
  co_return co_await start_alone(group, is_unverified);
}

Task<Expected<>> LocalGroups::restore(GroupId group, const std::function<bool(Incarnation)>& is_restored,
                                      const std::function<Expected<>(Storage&)>& write) {
  const Result<GroupTable::Claim> claim = co_await table->claim(group);
  if (!claim) co_return stop_failure();
  const SetAsideRecord record = record_of(group, table->find(group).node.get(), "a restore has replaced it");
  Expected<> done = co_await clear_for_rewrite(group);
  if (!done) co_return done;
  // A restore that a crash has interrupted has no entry, and has never served.
  const Expected<storage::OldData> old = storage::open_old_data(*store.storage(group), false);
  const bool is_complete = old && old->found.state.last != LogId{} && !records.foreign().contains(group) &&
                           is_restored(old->found.state.configurations.back().value.founder);
  if (!is_complete) {
    done = records.set_aside(record);
    // With a free place, this refuses the group if a durable state is in the way.
    Process::Parts parts;
    bool has_own_preference = false;
    if (done && !records.set_aside().items_of(group).empty())
      done = make_parts(group, nullptr, parts, has_own_preference);
    if (done) done = write(*store.storage(group));
  }
  if (!done) co_return done;
  co_return co_await start_alone(group);
}

// Replicas that are set aside.

Task<Expected<>> LocalGroups::discard(std::string id, Discard mode) {
  std::optional<SetAside::Item> item = records.set_aside().find(id);
  if (!item) co_return unknown_id(id);
  const GroupId group = item->record.group;
  const Result<GroupTable::Claim> claim = co_await table->claim(group);
  if (!claim) co_return stop_failure();
  item = records.set_aside().find(id);
  if (item && mode != Discard::forced && records.set_aside().is_needed_by_recovery(*item)) {
    co_return failed(errc::invalid_argument,
                     fmt::format("the recovery of {} needs {}, which may be its last copy. Complete the recovery, and "
                                 "make room elsewhere if it lacks space. To lose the writes, force the deletion",
                                 name_of(group), id));
  }
  if (auto done = item ? records.prepare_discard(*item) : Expected<>(); !done) co_return done;
  item = records.set_aside().find(id);
  if (!item) co_return unknown_id(id);
  const Expected<> done =
      records.set_aside().owns_state(*item) && !table->find(group).node ? delete_state(group) : Expected<>();
  co_return done ? records.discard(id) : done;
}

Task<Expected<Backup>> LocalGroups::back_up(std::string id) {
  std::optional<SetAside::Item> item = records.set_aside().find(id);
  if (!item) co_return unknown_id(id);
  const GroupId group = item->record.group;
  const auto refuse = [&](std::string_view why) {
    return failed(errc::invalid_argument, fmt::format("no backup of {} can be made: {}", id, why));
  };
  if (group == GroupId{}) co_return refuse("it is no replica of a group of your service");
  const Result<GroupTable::Claim> claim = co_await table->claim(group);
  if (!claim) co_return stop_failure();
  if (const auto done = records.settle(group); !done) co_return std::unexpected(done.error());
  item = records.set_aside().find(id);
  if (!item) co_return unknown_id(id);
  if (item->record.last == LogId{}) co_return refuse("neither a snapshot nor the first entry of its log is intact");

  Process::Parts parts;
  try {
    parts.options = options_of(group, setup, {.is_founded = true}).node;
    parts.components.state_machine = setup.make_state_machine(group);
    const bool is_durable = parts.components.state_machine && parts.components.state_machine->durable_index();
    if (is_durable && (!records.set_aside().owns_state(*item) || table->find(group).node))
      co_return refuse("the durable state of its group belongs to a newer replica");
  } catch (...) {
    co_return failed(errc::state_machine_failed, base::exception_text("an exception was thrown: "));
  }
  Expected<std::unique_ptr<Storage>> storage = records.replay(id);
  if (!storage) co_return std::unexpected(storage.error());
  parts.options.preferred_leader = setup.id;  // so that it campaigns at once
  parts.components.storage = *std::move(storage);
  parts.components.transport = std::make_unique<NoTransport>();
  parts.components.logger = logger_of(group);
  parts.setup.is_placed = true;
  const Expected<Replica> replica = process.make_node(std::move(parts));
  if (!replica) co_return std::unexpected(replica.error());
  {
    const std::lock_guard lock(replays_mutex_);
    if (is_closed_) co_return stop_failure();
    replays_[group] = replica->node;
  }
  co_return co_await backup_of(*replica->node);
}

}  // namespace libraft::hosting
