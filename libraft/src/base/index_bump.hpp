// Where a restored or recovered cluster begins: above each index and term of the old one, because clients may use both
// as fencing tokens. etcd has `--bump-revision` for this. docs/decisions/0038 gives the reasons for the numbers.
#pragma once

#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <ratio>

namespace libraft::base {

/// A new cluster begins at its term times 2^14.
inline constexpr unsigned kBumpIndexBits = 14;
/// The lowest term of a new cluster, and the distance to the old one if the clock is of no use: 2^40 indexes.
inline constexpr std::uint64_t kBumpTerms = std::uint64_t{1} << 26;

/// Returns true if only a restored or recovered cluster reaches this index.
[[nodiscard]] constexpr bool is_bumped(LogIndex index) {
  return index.value >= kBumpTerms << kBumpIndexBits;
}

/// Returns the start of a cluster whose predecessor is known to have reached the index and the term of `known`.
///
/// The data cannot tell how often they were restored before, so the start follows the clock: 256 terms and 2^22 indexes
/// for each second. No cluster keeps up with that.
[[nodiscard]] inline LogId bumped_start(LogId known, std::optional<std::chrono::system_clock::time_point> now) {
  using Ticks = std::chrono::duration<std::int64_t, std::ratio<1, 256>>;
  constexpr std::chrono::sys_days kEpoch = std::chrono::year(2025) / 1 / 1;
  constexpr std::uint64_t kExactInJson = std::uint64_t{1} << (53 - kBumpIndexBits);

  const auto time =
      std::max<std::chrono::system_clock::time_point>(now ? *now : std::chrono::system_clock::now(), kEpoch);
  const auto ticks = static_cast<std::uint64_t>(std::chrono::floor<Ticks>(time - kEpoch).count());
  const std::uint64_t by_clock = 2 * kBumpTerms + ticks;
  const std::uint64_t reached = std::max(known.term.value, known.index.value >> kBumpIndexBits);
  const bool is_clock_usable = ticks > 0 && by_clock > reached && by_clock < kExactInJson;
  const std::uint64_t term = is_clock_usable ? by_clock : reached + kBumpTerms;
  return {{term << kBumpIndexBits}, {term}};
}

/// Returns the start that a recovered cluster has yet to reach, or nullopt for all other data.
///
/// recover_cluster() ends the log with a configuration of one voter, in a term of its own and without a vote. No leader
/// leaves that behind, because it has voted for itself.
[[nodiscard]] inline std::optional<LogId> pending_bump(const RecoveredState& state) {
  const Term term = state.last.term;
  if (term.value < kBumpTerms || state.hard_state != HardState{term, std::nullopt}) return std::nullopt;
  if (state.configurations.empty() || state.configurations.back().at != state.last) return std::nullopt;
  const LogId before = state.term_runs.size() > 1 ? state.term_runs[state.term_runs.size() - 2] : state.start;
  const Configuration& members = state.configurations.back().value;
  const bool is_alone = members.voters.size() == 1 && members.voters.front().id == state.identity.node &&
                        members.outgoing_voters.empty() && members.learners.empty();
  const LogId start{{term.value << kBumpIndexBits}, term};
  const bool begins_term = next(before.index) == state.last.index && before.term < term;
  return is_alone && begins_term && start.index > state.last.index ? std::optional(start) : std::nullopt;
}

}  // namespace libraft::base
