#include "protocol/agreement/majority_clock.hpp"

#include "core/quorum.hpp"

#include <algorithm>

namespace libraft::protocol {
namespace {

using Micros = WallTime::duration;

Micros since_boot(TimePoint boot) {
  return std::chrono::floor<Micros>(boot.time_since_epoch());
}

}  // namespace

void MajorityClock::note(NodeId member, WallTime shown, const Clocks& clocks, Duration round_trip) {
  forget(member);
  readings_.push_back({member, shown, clocks.wall, clocks.boot, round_trip});
}

bool MajorityClock::forget(NodeId member) {
  return std::erase_if(readings_, [member](const Reading& each) { return each.member == member; }) != 0;
}

bool MajorityClock::forget_before_step(const Clocks& clocks) {
  return std::erase_if(readings_, [&clocks](const Reading& each) { return each.precedes_step(clocks); }) != 0;
}

bool MajorityClock::Reading::precedes_step(const Clocks& clocks) const {
  return std::chrono::abs(clocks.wall - own - (since_boot(clocks.boot) - since_boot(boot))) > kErrorMax;
}

void MajorityClock::adjust(const Configuration& members, const Clocks& clocks, Duration age_max, Duration patience) {
  const std::optional<Limits> range = limits(members, clocks, age_max);
  has_quorum_since_ = range ? std::min(has_quorum_since_, clocks.boot) : kNever;
  const auto is_missing = [&](const Peer& voter) { return !estimate(voter.id, clocks, age_max); };
  is_running_ =
      range && (is_running_ || range->upper - range->lower <= patience || clocks.boot - has_quorum_since_ > patience ||
                std::ranges::none_of(members.voters, is_missing));
  if (!range || !is_running_) return;
  const Micros boot = since_boot(clocks.boot);
  const WallTime running = at_boot_ ? std::max(*at_boot_ + boot, clocks.commands) : clocks.commands;
  at_boot_ = std::clamp(running, range->lower, range->upper) - boot;
}

std::optional<WallTime> MajorityClock::time(const Configuration& members, const Clocks& clocks,
                                            Duration age_max) const {
  const std::optional<Limits> range = limits(members, clocks, age_max);
  if (!range || !is_running_ || !at_boot_) return std::nullopt;
  const WallTime running = std::clamp(*at_boot_ + since_boot(clocks.boot), range->lower, range->upper);
  // An estimate rests on the monotonic clock of this node alone. It counts only as far as some clock has confirmed it.
  WallTime latest = clocks.wall;
  for (const Reading& reading : readings_) latest = std::max(latest, reading.shown);
  return std::min(running, latest);
}

std::optional<std::chrono::seconds> MajorityClock::error_of(NodeId member, const Configuration& members,
                                                            const Clocks& clocks, bool was_off) const {
  // A quiescent group has only the readings of its last heartbeat.
  const std::optional<Limits> range = limits(members, clocks, Duration::max());
  const std::optional<WallTime> clock = estimate(member, clocks, Duration::max());
  if (!range || !clock) return std::nullopt;
  // A late answer looks like a slow clock.
  Duration delay{};
  for (const Reading& reading : readings_) delay = std::max(delay, reading.round_trip);
  const Micros tolerance = (was_off ? kErrorMax / 2 : kErrorMax) + std::chrono::ceil<Micros>(delay);
  const Micros ahead = *clock - range->lower;
  const Micros behind = std::max(range->upper, clocks.commands) - *clock;
  return std::chrono::round<std::chrono::seconds>(ahead > tolerance ? ahead : behind > tolerance ? -behind : Micros{});
}

/// The way of the answer is not added, so an estimate is never ahead of its clock.
std::optional<WallTime> MajorityClock::estimate(NodeId member, const Clocks& clocks, Duration age_max) const {
  if (member == self_) return clocks.wall;
  for (const Reading& reading : readings_) {
    if (reading.member == member && clocks.boot - reading.boot <= age_max && !reading.precedes_step(clocks))
      return reading.shown + (since_boot(clocks.boot) - since_boot(reading.boot));
  }
  return std::nullopt;
}

std::optional<MajorityClock::Limits> MajorityClock::limits(const Configuration& members, const Clocks& clocks,
                                                           Duration age_max) const {
  constexpr Micros kUnknown = Micros::min();
  const auto reached = [&](int sign) {
    return core::quorum_value(members, kUnknown, [&](const Peer& voter) {
      const std::optional<WallTime> clock = estimate(voter.id, clocks, age_max);
      return clock ? sign * clock->time_since_epoch() : kUnknown;
    });
  };
  const Micros lower = reached(1);
  if (lower == kUnknown) return std::nullopt;
  return Limits{WallTime(lower), WallTime(-reached(-1))};
}

}  // namespace libraft::protocol
