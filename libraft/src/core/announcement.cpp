#include "core/announcement.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace libraft::core {
namespace {

// From the lowest bit on: the newest and the allowed cluster version, as their distances from the unset one, the
// version of the state machine, the impairment and the readiness. Readers ignore the bits above. 53 bits stay exact in
// JSON.
constexpr int kAllowedShift = 8;
constexpr int kStateMachineShift = 16;
constexpr int kImpairmentShift = 48;
constexpr std::uint64_t kImpairmentMask = 3;  // a follower never announces Impairment::stalled_replication
constexpr std::uint64_t kApplyingBit = std::uint64_t{1} << 50;
constexpr std::uint64_t kStoppingBit = std::uint64_t{1} << 51;
constexpr std::uint64_t kLoadingBit = std::uint64_t{1} << 52;
constexpr std::uint64_t kAnnouncedMicrosMax = std::uint64_t{1} << 50;

std::uint64_t to_micros(Duration duration) {
  const auto micros = std::chrono::ceil<std::chrono::microseconds>(duration).count();
  return std::min(static_cast<std::uint64_t>(micros), kAnnouncedMicrosMax);
}

Duration from_micros(std::uint64_t micros) {
  return std::chrono::microseconds(static_cast<std::int64_t>(std::min(micros, kAnnouncedMicrosMax)));
}

}  // namespace

void announce(const MemberVersions& versions, AppendEntriesReply& reply) {
  const std::uint64_t newest = static_cast<std::uint8_t>(versions.newest.cluster - kUnsetClusterVersion);
  const std::uint64_t allowed = static_cast<std::uint8_t>(versions.allowed - kUnsetClusterVersion);
  const std::uint64_t state_machine = versions.newest.state_machine;
  LogIndex& unused = reply.accepted ? reply.rejected : reply.match;
  unused.value = newest | allowed << kAllowedShift | state_machine << kStateMachineShift;
}

MemberVersions announcement_in(const AppendEntriesReply& reply) {
  const std::uint64_t bits = (reply.accepted ? reply.rejected : reply.match).value;
  MemberVersions versions;
  versions.newest.cluster += static_cast<std::uint8_t>(bits);
  versions.allowed += static_cast<std::uint8_t>(bits >> kAllowedShift);
  versions.newest.state_machine = static_cast<std::uint32_t>(bits >> kStateMachineShift);
  return versions;
}

void announce(Impairment impairment, AppendEntriesReply& reply) {
  LogIndex& unused = reply.accepted ? reply.rejected : reply.match;
  unused.value |= (static_cast<std::uint64_t>(impairment) & kImpairmentMask) << kImpairmentShift;
}

Impairment impairment_in(const AppendEntriesReply& reply) {
  return static_cast<Impairment>((reply.accepted ? reply.rejected : reply.match).value >> kImpairmentShift &
                                 kImpairmentMask);
}

void announce(const Readiness& readiness, AppendEntriesReply& reply) {
  LogIndex& unused = reply.accepted ? reply.rejected : reply.match;
  unused.value |= (readiness.is_applying ? kApplyingBit : 0) | (readiness.is_stopping ? kStoppingBit : 0) |
                  (readiness.is_loading ? kLoadingBit : 0);
}

Readiness readiness_in(const AppendEntriesReply& reply) {
  const std::uint64_t bits = (reply.accepted ? reply.rejected : reply.match).value;
  return {(bits & kApplyingBit) != 0, (bits & kStoppingBit) != 0, (bits & kLoadingBit) != 0};
}

void announce(const FollowerTimers& timers, AppendEntriesReply& acceptance) {
  acceptance.hint.index.value = to_micros(timers.heartbeat_interval) << 1 | (timers.may_quiesce ? 0 : 1);
  acceptance.hint.term.value = to_micros(timers.election_timeout);
}

FollowerTimers timers_in(const AppendEntriesReply& acceptance) {
  const LogId& bits = acceptance.hint;
  return {from_micros(bits.term.value), from_micros(bits.index.value >> 1), (bits.index.value & 1) == 0};
}

}  // namespace libraft::core
