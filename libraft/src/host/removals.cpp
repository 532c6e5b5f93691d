#include "host/removals.hpp"

#include "base/exception_text.hpp"
#include "host/group_options.hpp"
#include "storage/survivor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::hosting {
namespace {

using placement::Fate;
using placement::Removal;
using placement::ReplicaFacts;
using placement::verdict_on;

/// For a node that has no peer.
struct NoTransport final : Transport {
  [[nodiscard]] TransportLimits limits() const override { return {}; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] std::error_code start(const Identity& /*self*/, MessageSink& /*sink*/) override { return {}; }
  void set_peers(std::span<const Peer> /*peers*/) override {}
  void send(std::span<Message> /*messages*/) override {}
  void stop() noexcept override {}
};

/// Call it before the node ends.
SetAsideRecord record_of(const Replica& replica) {
  SetAsideRecord record{.group = replica.group};
  if (!replica.node) return record;
  const std::optional<Failure> cause = replica.node->status().failure;
  record.founder = replica.node->founder();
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

void Removals::close() {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  for (const auto& [group, replay] : replays_) {
    if (const auto node = replay.lock()) node->stop(stop_at_once(), task::completion_of({}));
  }
}

// Removals.

Task<Expected<>> Removals::remove(std::vector<GroupId> groups) {
  std::erase(groups, GroupId{});
  const Result<GroupTable::Claim> claim = co_await table_.claim(std::move(groups));
  if (!claim) co_return stop_failure();
  std::vector<Removal> removals;
  std::vector<GroupId> running;
  for (const GroupId group : claim->groups()) {
    removals.push_back({group, verdict_on({ReplicaFacts::kRemovedByUser})});
    if (local_.is_placed() && table_.find(group).node) running.push_back(group);
  }
  if (auto done = records_.declined().add(running); !done) co_return done;
  co_return co_await carry_out(removals, StopOptions());
}

Task<Expected<>> Removals::remove_placed(std::vector<Removal>& removals) {
  std::vector<Removal> wanted = std::exchange(removals, {});
  std::vector<GroupId> groups(wanted.size());
  std::ranges::transform(wanted, groups.begin(), &Removal::group);
  const Result<GroupTable::Claim> claim = co_await table_.claim(std::move(groups));
  if (!claim) co_return stop_failure();
  // A restore may have replaced a node since the agent has looked at it.
  std::erase_if(wanted, [this](const Removal& removal) {
    const Replica replica = table_.find(removal.group);
    return removal.seen != (replica.node ? replica.node->status().identity.incarnation : Incarnation{});
  });
  // Such a replica has left its group, or the whole group ends, so nobody would take its leadership over.
  StopOptions options;
  options.transfer_timeout = Duration::zero();
  Expected<> outcome = co_await carry_out(wanted, options);
  const bool is_carried_out = outcome.has_value();
  for (const GroupId group : claim->groups()) {
    if (is_carried_out && !table_.find(group).node) keep_first(outcome, records_.settle(group));
  }
  for (Removal& removal : wanted) {
    if (removal.verdict.fate == Fate::stays || !is_gone(removal.group)) continue;
    const bool frees_state = removal.verdict.fate == Fate::deleted || aside_.items_of(removal.group).empty();
    const Expected<> done = frees_state ? delete_state(removal.group) : Expected<>();
    if (done) removals.push_back(std::move(removal));
    keep_first(outcome, done);
  }
  co_return outcome;
}

Task<Expected<>> Removals::carry_out(std::vector<Removal> removals, StopOptions of_deleted) {
  std::erase_if(removals,
                [this](const Removal& each) { return each.verdict.fate == Fate::stays || is_gone(each.group); });
  std::vector<GroupId> deleted;
  std::vector<GroupId> kept;
  std::map<GroupId, SetAsideRecord> records;
  for (const Removal& removal : removals) {
    (removal.verdict.fate == Fate::deleted ? deleted : kept).push_back(removal.group);
    records[removal.group] = record_of(table_.find(removal.group));
  }
  Expected<> outcome = co_await end_replicas(kept, stop_at_once());
  keep_first(outcome, co_await end_replicas(deleted, of_deleted));
  keep_first(outcome, co_await delete_data(deleted));
  for (const Removal& removal : removals) {
    const GroupId group = removal.group;
    if (removal.verdict.fate != Fate::deleted && !table_.find(group).node) {
      keep_first(outcome, aside_.add(records.at(group), removal.verdict));
      co_await task::pause_for({});  // a copy takes long
    } else if (is_gone(group)) {
      local_.log(LogLevel::info,
                 fmt::format("deleted the replica of group {}, because {}", group.value, removal.verdict.reason));
    }
  }
  co_return outcome;
}

/// A group whose restart has failed has data, but no node.
bool Removals::is_gone(GroupId group) const {
  return !table_.find(group).node && local_.store.replicas_of(group).empty();
}

/// After a crash between the two steps, the group starts with its data, and the note does no harm.
Task<Expected<>> Removals::end_replicas(Groups groups, StopOptions options) {
  if (auto done = records_.note_founded(groups); !done) co_return done;
  co_return co_await local_.stop_nodes(groups, options);
}

/// Skips groups that have a node, or that the host could still found. Several removals share a sync, and the jobs of
/// the other groups wait only for one wave of them.
Task<Expected<>> Removals::delete_data(Groups groups) {
  std::vector<GroupId> ended(groups.begin(), groups.end());
  std::erase_if(ended, [this](GroupId group) { return table_.find(group).node != nullptr; });
  Expected<> outcome = records_.prepare_deletion(ended);
  groups = ended;
  while (!groups.empty() && outcome) {
    const Groups wave = groups.first(std::min(groups.size(), local_.process.starts_max()));
    groups = groups.subspan(wave.size());
    std::vector<task::Future<Expected<>>> ends;
    for (const GroupId group : wave) {
      local_.process.call_log([this, group, end = ends.emplace_back()] {
        try {
          end.set(records_.delete_replica(group));
        } catch (...) {
          end.set(std::unexpected(node::failure_by_exception()));
        }
      });
    }
    for (const task::Future<Expected<>>& end : ends) keep_first(outcome, co_await end.get());
  }
  co_return outcome;
}

Expected<> Removals::delete_state(GroupId group) try {
  if (local_.setup.delete_state) local_.setup.delete_state(group);
  return {};
} catch (...) {
  return failed(errc::state_machine_failed,
                fmt::format("`delete_state` failed for group {}: {}", group.value, base::exception_text()));
}

// Replacements.

Task<Expected<>> Removals::clear_for_rewrite(GroupId group) {
  const Groups one(&group, 1);
  Expected<> done = local_.reserve(one);
  if (done) done = co_await end_replicas(one, stop_at_once());
  co_return done ? records_.settle(group) : done;
}

/// A preferred leader campaigns at once.
Task<Expected<>> Removals::start_alone(GroupId group, bool is_unverified) {
  const placement::NewReplica replica{
      .group = group, .founders = {}, .leader = local_.setup.id, .is_unverified = is_unverified};
  co_return co_await local_.start_new({&group, 1}, {&replica, 1});
}

Task<Expected<>> Removals::recover(GroupId group, Incarnation founder, placement::Branch& branch, bool is_unverified) {
  const Result<GroupTable::Claim> claim = co_await table_.claim(group);
  if (!claim) co_return stop_failure();
  const auto is_recovered = [&] { return placement::contains(local_.store.replicas_of(group), founder); };
  if (table_.find(group).node && is_recovered()) co_return {};
  const SetAsideRecord record = record_of(table_.find(group));
  Expected<> done = co_await clear_for_rewrite(group);
  if (done && !is_recovered()) {
    done = aside_.recover(record, founder, branch);
    if (done) {
      local_.log(
          LogLevel::warning,
          fmt::format("recovered group {} from this host alone. Writes that it lacked are missing", group.value));
    }
  }
  if (done) done = records_.foreign().erase(claim->groups());
  if (!done) co_return failure_of(done.error(), name_of(group) + " could not be recovered");
  co_return co_await start_alone(group, is_unverified);
}

Task<Expected<>> Removals::restore(GroupId group, const std::function<bool(Incarnation)>& is_restored,
                                   const std::function<Expected<>(Storage&)>& write) {
  const Result<GroupTable::Claim> claim = co_await table_.claim(group);
  if (!claim) co_return stop_failure();
  const SetAsideRecord record = record_of(table_.find(group));
  Expected<> done = co_await clear_for_rewrite(group);
  if (!done) co_return done;
  // A restore that a crash has interrupted has no entry, and has never served.
  const Expected<storage::OldData> old = storage::open_old_data(*local_.store.storage(group), false);
  const bool is_complete = old && old->found.state.last != LogId{} && !records_.foreign().contains(group) &&
                           is_restored(old->found.state.configurations.back().value.founder);
  if (!is_complete) {
    done = aside_.add(record, verdict_on({ReplicaFacts::kRestoreBegins}));
    if (done) done = records_.settle(group);
    Process::Parts parts;
    bool has_own_preference = false;
    if (done && !aside_.items_of(group).empty()) done = local_.make_parts(group, nullptr, parts, has_own_preference);
    if (done) done = write(*local_.store.storage(group));
  }
  if (!done) co_return done;
  co_return co_await start_alone(group);
}

// Replicas that are set aside.

Task<Expected<>> Removals::discard(std::string id, Discard mode) {
  return judge(std::move(id),
               ReplicaFacts{ReplicaFacts::kDiscarded}.with(ReplicaFacts::kForced, mode == Discard::forced));
}

Task<Expected<>> Removals::judge(std::string id, ReplicaFacts facts) {
  std::optional<SetAside::Item> item = aside_.find(id);
  if (!item) co_return unknown_id(id);
  const GroupId group = item->record.group;
  const Result<GroupTable::Claim> claim = co_await table_.claim(group);
  if (!claim) co_return stop_failure();
  item = aside_.find(id);
  if (!item) co_return unknown_id(id);
  const placement::Verdict verdict = verdict_on(facts.with(ReplicaFacts::kNeeded, aside_.is_needed_by_recovery(*item)));
  if (verdict.fate != Fate::deleted) {
    co_return failed(errc::invalid_argument,
                     fmt::format("the recovery of {} needs {}, which may be its last copy. Complete the recovery, and "
                                 "make room elsewhere if it lacks space. To lose the writes, force the deletion",
                                 name_of(group), id));
  }
  if (auto done = aside_.free_place_of(*item); !done) co_return done;
  item = aside_.find(id);
  if (!item) co_return unknown_id(id);
  const Expected<> done = aside_.owns_state(*item) && !table_.find(group).node ? delete_state(group) : Expected<>();
  co_return done ? aside_.discard(*item, verdict) : done;
}

Task<Expected<Backup>> Removals::back_up(std::string id) {
  std::optional<SetAside::Item> item = aside_.find(id);
  if (!item) co_return unknown_id(id);
  const GroupId group = item->record.group;
  const auto refuse = [&](std::string_view why) {
    return failed(errc::invalid_argument, fmt::format("no backup of {} can be made: {}", id, why));
  };
  if (group == GroupId{}) co_return refuse("it is no replica of a group of your service");
  const Result<GroupTable::Claim> claim = co_await table_.claim(group);
  if (!claim) co_return stop_failure();
  if (const auto done = records_.settle(group); !done) co_return std::unexpected(done.error());
  item = aside_.find(id);
  if (!item) co_return unknown_id(id);
  if (item->record.last == LogId{}) co_return refuse("neither a snapshot nor the first entry of its log is intact");

  Process::Parts parts;
  try {
    parts.options = options_of(group, local_.setup, {.is_founded = true}).node;
    parts.components.state_machine = local_.setup.make_state_machine(group);
    const bool is_durable = parts.components.state_machine && parts.components.state_machine->durable_index();
    if (is_durable && (!aside_.owns_state(*item) || table_.find(group).node))
      co_return refuse("the durable state of its group belongs to a newer replica");
  } catch (...) {
    co_return failed(errc::state_machine_failed, base::exception_text("an exception was thrown: "));
  }
  Expected<std::unique_ptr<Storage>> storage = aside_.replay(id);
  if (!storage) co_return std::unexpected(storage.error());
  parts.options.preferred_leader = local_.setup.id;  // so that it campaigns at once
  parts.components.storage = *std::move(storage);
  parts.components.transport = std::make_unique<NoTransport>();
  parts.components.logger = local_.logger_of(group);
  parts.setup.is_placed = true;
  const Expected<Replica> replica = local_.process.make_node(std::move(parts));
  if (!replica) co_return std::unexpected(replica.error());
  {
    const std::lock_guard lock(mutex_);
    if (is_closed_) co_return stop_failure();
    replays_[group] = replica->node;
  }
  co_return co_await backup_of(*replica->node);
}

}  // namespace libraft::hosting
