#include "host/cluster/replica_work.hpp"

#include <algorithm>
#include <functional>
#include <utility>

namespace libraft::hosting {
namespace {

// In election timeouts of the placement group.
constexpr int kLongestPauseTimeouts = 4;
constexpr int kFirstPausesOfTimeout = 40;

}  // namespace

/// The end of the log tells all only about a whole copy without a state of its own.
bool is_redundant(const SetAside::Item& item, const placement::ClusterMap& map) {
  const SetAsideRecord& record = item.record;
  const placement::GroupEntry* const entry = map.find(record.group);
  return record.step == SetAsideRecord::Step::kept && !record.is_forked && !record.is_damaged && !record.has_state &&
         entry != nullptr && placement::is_redundant(record.founder, record.last, *entry);
}

void ReplicaWork::begin(placement::Steps& steps) {
  GroupSet& foreign = local_.records.foreign();
  std::vector<GroupId> admissions = steps.admissions;
  std::erase_if(admissions, [&foreign](GroupId group) { return !foreign.contains(group); });
  std::vector<placement::Removal> leftovers;  // of a crash or an error
  for (const std::vector<GroupId>& groups : {local_.records.set_aside().unsettled(), foreign.all()}) {
    for (const GroupId group : groups) {
      if (group != GroupId{} && !local_.table->visit(group, [](const Replica&) {})) leftovers.push_back({group, {}});
    }
  }
  if (!steps.forgotten.empty())
    lane_.spawn(
        forget(steps.forgotten, steps.all_forgotten), [](task::Done) {}, [] {});

  const std::lock_guard lock(mutex_);
  if (++round_ == 1) {
    alive_at_ = local_.process.now();
    lane_.spawn(
        keep_measuring(), [](task::Done) {}, [] {});
  }
  run(remove(take_due(Kind::removal, steps.removals, &placement::Removal::group)));
  for (const std::pair<GroupId, Incarnation>& recovery : steps.recoveries) {
    if (is_due(Kind::recovery, recovery.first)) run(recover(recovery, steps.may_be_outdated));
  }
  run(admit(take_due(Kind::admission, admissions, std::identity())));
  if (needs_room_ && !steps.may_be_outdated) discard_redundant();
  run(local_.create_placed(take_due(Kind::creation, steps.creations, &placement::NewReplica::group)));
  run(remove(take_due(Kind::settling, leftovers, &placement::Removal::group)));

  // A replica may start well and fail later, so its back-off outlasts the step.
  const TimePoint expired = local_.process.now() - 2 * kLongestPauseTimeouts * placer_->timeout();
  for (auto at = attempts_.begin(); at != attempts_.end();) {
    Attempt& attempt = at->second;
    if (attempt.stage == Stage::ended) attempt.stage = Stage::idle;
    const bool is_over = attempt.round != round_ && attempt.stage == Stage::idle;
    if (is_over) attempt.problem.clear();
    at = is_over && attempt.backoff.due_at() < expired ? attempts_.erase(at) : std::next(at);
  }
  for (placement::Command& report : std::exchange(reports_, {})) steps.commands.push_back(std::move(report));
  steps.is_waiting = std::exchange(is_due_soon_, false) || steps.is_waiting;
}

template <class Step, class GroupOf>
std::vector<Step> ReplicaWork::take_due(Kind kind, const std::vector<Step>& steps, GroupOf group_of) {
  std::vector<Step> due;
  for (const Step& step : steps) {
    if (is_due(kind, std::invoke(group_of, step))) due.push_back(step);
  }
  return due;
}

/// Only the first step that a round wants for a group counts.
bool ReplicaWork::is_due(Kind kind, GroupId group) {
  const Duration timeout = placer_->timeout();
  const TimePoint now = local_.process.now();
  const Attempt first{{timeout / kFirstPausesOfTimeout, kLongestPauseTimeouts * timeout}, kind};
  Attempt& attempt = attempts_.try_emplace(group, first).first->second;
  if (attempt.round == round_ || attempt.stage == Stage::running) return false;
  if (attempt.kind != kind) attempt = first;
  attempt.round = round_;
  if (attempt.stage == Stage::ended || !attempt.backoff.try_now(now)) {
    is_due_soon_ = is_due_soon_ || attempt.backoff.due_at() < now + timeout / 4;
    return false;
  }
  attempt.stage = Stage::running;
  due_.push_back(group);
  return true;
}

void ReplicaWork::run(Task<Expected<>> task) {
  if (due_.empty()) return;
  const auto on_end = [this, groups = std::exchange(due_, {})](const Expected<>& outcome) {
    std::unique_lock lock(mutex_);
    for (const GroupId group : groups) {
      Attempt& attempt = attempts_.at(group);
      attempt.stage = Stage::ended;
      attempt.problem = outcome ? "" : outcome.error().reason;
    }
    lock.unlock();
    for (const GroupId group : groups) local_.table->note_change(group);
    ended_.notify();
  };
  lane_.spawn(unless_late(std::move(task), local_.process.now() + placer_->timeout()), on_end,
              [on_end] { on_end(std::unexpected(node::failure_by_exception())); });
}

/// A step that has waited behind a blocked callback rests on old facts. The next round decides anew.
Task<Expected<>> ReplicaWork::unless_late(Task<Expected<>> task, TimePoint deadline) {
  if (local_.process.now() > deadline) co_return {};
  co_return co_await task;
}

/// Until a recovered group has all its voters again, such a copy is its only backup.
void ReplicaWork::discard_redundant() {
  using placement::ReplicaFacts;
  const std::shared_ptr<const placement::ClusterMap> map = placer_->map().copy();
  for (const SetAside::Item& item : local_.records.set_aside().listed()) {
    const placement::GroupEntry* const entry = map->find(item.record.group);
    const bool is_whole = entry != nullptr && (entry->is_gone() || entry->members.voters.size() >= entry->factor);
    const ReplicaFacts facts = ReplicaFacts{ReplicaFacts::kKept}
                                   .with(ReplicaFacts::kContained, is_redundant(item, *map))
                                   .with(ReplicaFacts::kNeeded, item.record.reason == placement::kRecoveryReason)
                                   .with(ReplicaFacts::kNeedsRoom, is_whole);
    if (placement::verdict_on(facts).fate == placement::Fate::deleted && is_due(Kind::discard, item.record.group))
      run(removals_.judge(item.id, facts));
  }
}

Task<Expected<>> ReplicaWork::remove(std::vector<placement::Removal> removals) {
  const Expected<> outcome = co_await removals_.remove_placed(removals);
  const std::lock_guard lock(mutex_);
  for (const placement::Removal& removal : removals) {
    if (removal.revision != LogIndex{})
      reports_.emplace_back(placement::LeaveGroup{removal.group, removal.revision, local_.setup.id});
  }
  co_return outcome;
}

Task<Expected<>> ReplicaWork::recover(std::pair<GroupId, Incarnation> recovery, bool is_unverified) {
  placement::Branch branch;
  const Expected<> outcome = co_await removals_.recover(recovery.first, recovery.second, branch, is_unverified);
  // If this report gets lost, the old replicas only fail to count as redundant.
  const std::lock_guard lock(mutex_);
  if (branch != placement::Branch{})
    reports_.emplace_back(placement::ReportBranch{recovery.first, recovery.second, branch});
  co_return outcome;
}

Task<Expected<>> ReplicaWork::admit(std::vector<GroupId> groups) {
  co_return local_.records.foreign().erase(groups);
}

Task<task::Done> ReplicaWork::forget(std::vector<GroupId> groups, placement::GroupRanges all) {
  // A restore may have brought one back meanwhile.
  std::erase_if(groups, [this](GroupId group) { return !local_.store.replicas_of(group).empty(); });
  local_.records.forget(std::move(groups), all);
  co_return task::Done();
}

Task<task::Done> ReplicaWork::drain() {
  return ended_.until([this] {
    const std::lock_guard lock(mutex_);
    reports_.clear();
    const auto runs = [](const auto& each) { return each.second.stage == Stage::running; };
    return local_.is_closed() || std::ranges::none_of(attempts_, runs);
  });
}

Task<task::Done> ReplicaWork::close() {
  closed_.set({});
  ended_.notify();
  return lane_.join();
}

// What the host reports.

/// Each pass also shows that the lane runs.
Task<task::Done> ReplicaWork::keep_measuring() {
  for (bool is_closed = false; !is_closed;) {
    measure();
    alive_at_ = local_.process.now();
    is_closed = (co_await closed_.within(placer_->timeout())).has_value();
  }
  alive_at_ = kNever;
  co_return task::Done();
}

/// New replicas go to the folders in turn, so the fullest one limits them all. The log after a snapshot counts twice,
/// as it does for the reserve of a node.
void ReplicaWork::measure() {
  constexpr std::uint64_t kUnlimitedBytes = std::uint64_t{1} << 50;
  placement::Measurement measured;
  std::uint64_t least_free = kUnlimitedBytes;
  std::uint64_t used = 0;
  const auto folders = local_.store.logs()->spaces();
  for (const auto& [path, space] : folders) {
    if (const Result<std::uint64_t> free = local_.store.files().free_bytes(path))
      least_free = std::min(least_free, *free);
    for (const auto& [group, usage] : space->usages()) {
      if (usage.has_durable_state) continue;
      const std::uint64_t bytes = usage.snapshot + usage.covered_log + usage.new_log;
      used += bytes;
      if (bytes != 0) measured.groups[group] = bytes + usage.new_log;
    }
  }
  const std::uint64_t room = least_free * folders.size();
  if (least_free != kUnlimitedBytes) measured.capacity_bytes = std::max<std::uint64_t>(room + used, 1);
  for (const SetAside::Item& item : local_.records.set_aside().items()) used += item.bytes;
  const std::lock_guard lock(mutex_);
  measured_ = std::move(measured);
  needs_room_ = room < used;
}

placement::Measurement ReplicaWork::measured() const {
  const std::lock_guard lock(mutex_);
  return measured_;
}

bool ReplicaWork::is_stuck() const {
  return alive_at_.load() < local_.process.now() - kStuckTimeouts * placer_->timeout();
}

std::string ReplicaWork::problem() const {
  if (is_stuck()) return "a callback such as `make_state_machine` or `delete_state`, or the disk, does not return";
  const std::lock_guard lock(mutex_);
  const auto failing = std::ranges::find_if(attempts_, [](const auto& each) { return !each.second.problem.empty(); });
  return failing == attempts_.end() ? "" : failing->second.problem;
}

bool ReplicaWork::is_creating() const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(attempts_, [](const auto& each) {
    return each.second.kind == Kind::creation && each.second.stage == Stage::running;
  });
}

}  // namespace libraft::hosting
