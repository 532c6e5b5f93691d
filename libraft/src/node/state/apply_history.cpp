#include "node/state/apply_history.hpp"

#include "node/state/command_clock.hpp"
#include "node/state/replay_rules.hpp"
#include "protocol/envelope.hpp"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

namespace libraft::node {

ApplyHistory::Rules ApplyHistory::rules_of(const ConfigurationAt& members) {
  return {members.at.index, ReplayRules::allow_envelopes(members), members.value.versions.state_machine};
}

void ApplyHistory::begin_after(LogIndex last, const ConfigurationAt& members) {
  const std::lock_guard lock(mutex_);
  start_ = last_ = last;
  rules_ = {rules_of(members)};
  rules_.front().after = {};
  skipped_.clear();
  floors_.clear();
}

void ApplyHistory::on_members(const ConfigurationAt& members) {
  const Rules next = rules_of(members);
  const std::lock_guard lock(mutex_);
  const Rules now = rules_.empty() ? Rules{} : rules_.back();
  const bool rises =
      (next.has_envelopes && !now.has_envelopes) || next.state_machine_version > now.state_machine_version;
  if (rises && next.after >= now.after) rules_.push_back(next);
}

void ApplyHistory::on_skipped(LogIndex index) {
  const std::lock_guard lock(mutex_);
  if (!skipped_.empty() && next(skipped_.back().last) == index) {
    skipped_.back().last = index;
  } else {
    skipped_.push_back({index, index});
  }
}

void ApplyHistory::on_time_corrected(LogIndex index, WallTime time) {
  const std::lock_guard lock(mutex_);
  if (floors_.empty() || floors_.back().time != time) floors_.push_back({index, time});
}

void ApplyHistory::write(codec::Writer& out) const {
  const std::lock_guard lock(mutex_);
  out.varint(start_.value);
  out.varint(rules_.size());
  for (const Rules& rules : rules_) {
    out.varint(rules.after.value);
    out.boolean(rules.has_envelopes);
    out.varint(rules.state_machine_version);
  }
  out.varint(skipped_.size());
  LogIndex before;
  for (const Skipped& run : skipped_) {
    out.varint(run.first.value - before.value);
    out.varint(run.last.value - run.first.value);
    before = run.last;
  }
  if (!floors_.empty()) out.varint(floors_.size());
  for (const Floor& floor : floors_) {
    out.varint(floor.first.value);
    write_time(out, floor.time);
  }
}

void ApplyHistory::read(codec::Reader& in, LogIndex last) {
  constexpr std::size_t kAny = std::numeric_limits<std::size_t>::max();  // the size of the input bounds it
  const LogIndex start{in.varint("the start of the history")};
  std::vector<Rules> rules(in.count("the number of versions", kAny, 3));
  for (Rules& each : rules) {
    each.after.value = in.varint("the entry of a version");
    each.has_envelopes = in.boolean("the presence of sessions");
    each.state_machine_version = static_cast<std::uint32_t>(in.varint("a version of the state machine"));
  }
  std::vector<Skipped> skipped(in.count("the number of skipped runs", kAny, 2));
  LogIndex before;
  for (Skipped& run : skipped) {
    run.first.value = before.value + in.varint("the beginning of a skipped run");
    run.last.value = run.first.value + in.varint("the length of a skipped run");
    if (run.first <= before || run.last < run.first) in.fail(errc::malformed, "skipped runs that do not ascend");
    before = run.last;
  }
  if (in.failed()) return;
  const std::lock_guard lock(mutex_);
  last_ = last;
  start_ = start;
  rules_ = std::move(rules);
  skipped_ = std::move(skipped);
}

void ApplyHistory::read_times(codec::Reader& in) {
  std::vector<Floor> floors(in.count("the number of corrected times", std::numeric_limits<std::size_t>::max(), 2));
  for (Floor& floor : floors) floor = {{in.varint("the entry of a corrected time")}, read_time(in)};
  const std::lock_guard lock(mutex_);
  floors_ = std::move(floors);
}

/// The rules stay, because they change only a few times in the life of a cluster.
void ApplyHistory::forget_upto(LogIndex start) {
  const std::lock_guard lock(mutex_);
  start_ = std::max(start_, start);
  std::erase_if(skipped_, [start](const Skipped& run) { return run.last <= start; });
  while (floors_.size() > 1 && floors_[1].first <= start) floors_.erase(floors_.begin());
}

bool ApplyHistory::covers(LogIndex index) const {
  const std::lock_guard lock(mutex_);
  return index > start_;
}

bool ApplyHistory::append_commands(std::span<const Entry> entries, std::vector<CommittedCommand>& commands) const {
  const LogIndex first = entries.front().id.index;
  commands.reserve(commands.size() + entries.size());
  const std::lock_guard lock(mutex_);
  if (first <= start_) return false;
  auto skipped =
      std::partition_point(skipped_.begin(), skipped_.end(), [first](const Skipped& run) { return run.last < first; });
  auto later_rules = rules_.begin();
  Rules rules;
  auto later_floor = floors_.begin();
  WallTime floor;
  const auto unless_zero = [](WallTime time) { return time == WallTime{} ? std::nullopt : std::optional(time); };
  for (const Entry& entry : entries) {
    const LogIndex index = entry.id.index;
    while (later_floor != floors_.end() && later_floor->first <= index) floor = (later_floor++)->time;
    while (later_rules != rules_.end() && later_rules->after < index) rules = *later_rules++;
    if (skipped != skipped_.end() && skipped->last < index) ++skipped;
    if (entry.kind != EntryKind::command || (skipped != skipped_.end() && skipped->first <= index)) continue;
    if (!rules.has_envelopes || !protocol::has_envelope(entry.data.view())) {
      commands.push_back({entry.id, entry.data, rules.state_machine_version, unless_zero(floor)});
    } else if (auto envelope = protocol::open_envelope(entry.data); envelope && envelope->stamp.has_command()) {
      const WallTime time = std::max(floor, envelope->time);
      commands.push_back({entry.id, std::move(envelope->command), rules.state_machine_version, unless_zero(time)});
    }
  }
  return true;
}

}  // namespace libraft::node
