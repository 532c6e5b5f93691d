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

void MajorityClock::note(NodeId member, WallTime shown, TimePoint boot, Duration round_trip) {
  forget(member);
  readings_.push_back({member, shown, boot, round_trip});
}

bool MajorityClock::forget(NodeId member) {
  return std::erase_if(readings_, [member](const Reading& each) { return each.member == member; }) != 0;
}

void MajorityClock::adjust(const Configuration& members, const Clocks& clocks, Duration patience) {
  const std::optional<Limits> range = limits(members, clocks);
  if (!range) return;
  has_quorum_since_ = std::min(has_quorum_since_, clocks.boot);
  if (!at_boot_ && range->upper - range->lower > kErrorMax && clocks.boot - has_quorum_since_ <= patience) {
    const auto is_missing = [&](const Peer& voter) { return !estimate(voter.id, clocks); };
    if (std::any_of(members.voters.begin(), members.voters.end(), is_missing)) return;
  }
  const Micros boot = since_boot(clocks.boot);
  const WallTime running = at_boot_ ? std::max(*at_boot_ + boot, clocks.commands) : clocks.commands;
  at_boot_ = std::clamp(running, range->lower, range->upper) - boot;
}

std::optional<WallTime> MajorityClock::time(const Configuration& members, const Clocks& clocks,
                                            Duration lag_max) const {
  if (!at_boot_) return std::nullopt;
  WallTime running = *at_boot_ + since_boot(clocks.boot);
  if (const auto range = limits(members, clocks)) running = std::clamp(running, range->lower, range->upper);
  // An estimate rests on the monotonic clock of this node alone. It counts only as far as some clock has confirmed it.
  WallTime latest = clocks.wall;
  for (const Reading& reading : readings_) latest = std::max(latest, reading.shown);
  if (running - latest > std::chrono::floor<Micros>(lag_max)) return std::nullopt;
  return std::min(running, latest);
}

std::optional<std::chrono::seconds> MajorityClock::error_of(NodeId member, const Configuration& members,
                                                            const Clocks& clocks, bool was_off) const {
  const std::optional<Limits> range = limits(members, clocks);
  const std::optional<WallTime> clock = estimate(member, clocks);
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
std::optional<WallTime> MajorityClock::estimate(NodeId member, const Clocks& clocks) const {
  if (member == self_) return clocks.wall;
  for (const Reading& reading : readings_) {
    if (reading.member == member) return reading.shown + (since_boot(clocks.boot) - since_boot(reading.boot));
  }
  return std::nullopt;
}

std::optional<MajorityClock::Limits> MajorityClock::limits(const Configuration& members, const Clocks& clocks) const {
  constexpr Micros kUnknown = Micros::min();
  const auto reached = [&](int sign) {
    return core::quorum_value(members, kUnknown, [&](const Peer& voter) {
      const std::optional<WallTime> clock = estimate(voter.id, clocks);
      return clock ? sign * clock->time_since_epoch() : kUnknown;
    });
  };
  const Micros lower = reached(1);
  if (lower == kUnknown) return std::nullopt;
  return Limits{WallTime(lower), WallTime(-reached(-1))};
}

}  // namespace libraft::protocol
