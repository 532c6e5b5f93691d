// Waivers: the places where a run helps the cluster, or leaves out a check, because of what its faults have caused.
// A bug could hide behind each of them, so a search counts the runs that use one, and bounds their share.
//
//   iT3  no waiver exceeds its share of the runs of a search. Runs with an operator and without count apart
#pragma once

#include <libraft/testkit/simulate.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string_view>
#include <vector>

// A row has the name, the maximum share of the runs in percent, and the description.
// clang-format off
#define LIBRAFT_WAIVERS(ROW) \
  ROW(all_healed, 10, "The recovery of a part heals all nodes, because a repair may wait for each.") \
  ROW(applied_entries_lost, 3, "A node without snapshots may fail, because its log has lost applied entries.") \
  ROW(backup_unread, 2, "A backup may fail to be read, because the disk of its node had a fault.") \
  ROW(bootstrap_blocked, 1, "A new group is recovered, because its voters know of another history of it.") \
  ROW(clients_stopped, 1, "The clients stop, because a change of members needs snapshot after snapshot.") \
  ROW(damage_undone, 1, "A flipped bit is restored, because no node has repaired it.") \
  ROW(deleted_group_returned, 1, "A deleted group lacks writes, because an older placement has brought it back.") \
  ROW(divergence_unchecked, 1, "A diverged node may go unnoticed, because no quorum runs any more.") \
  ROW(elections_excused, 1, "There are more elections, because a broken node with a higher priority takes over.") \
  ROW(group_given_up, 3, "The operator deletes a group, because it has no replica to recover from and no backup.") \
  ROW(history_unchecked, 4, "Only the rules iM apply to a history, because an old copy or a fork takes part in it.") \
  ROW(last_copy_spared, 1, "No write is reduced to its last copy, because a bare majority did not store it.") \
  ROW(leader_unreachable, 1, "The clients turn to the leader itself, because its stored address is wrong.") \
  ROW(old_copy_prevailed, 1, "A recovered placement chooses an old copy of an only voter over the real one.") \
  ROW(outsider_stopped, 1, "A broken node is stopped, because a repair waits for its newer log.") \
  ROW(placement_lost, 1, "An earlier placement may prevail, because the only disk with the recovered one was struck.") \
  ROW(refused_recovery_unused, 1, "A recovery lacks a write that an earlier one has, because that is set aside.") \
  ROW(removed_node_stopped, 1, "A removed node is stopped, because nobody would tell it the new addresses.") \
  ROW(restarted_to_find_damage, 7, "A node without a scrub is restarted, so that it finds its damage.") \
  ROW(slow_leader_stopped, 1, "A leader with a slow disk is stopped, because the clients make no progress.") \
  ROW(small_log_kept, 1, "A group on a full volume keeps covered entries, because they are few for its host.") \
  ROW(state_deleted, 4, "A durable state is deleted, because it is ahead of its damaged log.") \
  ROW(state_unchecked, 10, "A state is not compared at a snapshot, because its disk has a fault.") \
  ROW(superblocks_lost, 1, "The run ends early, because the cluster needs a voter without superblocks.") \
  ROW(survivor_passed_over, 3, "A recovery tries the next disk, because a damaged one is of no use.")
// clang-format on

namespace libraft::testkit {

#define LIBRAFT_WAIVER_ENUMERATOR(name, percent_max, description) name,
enum class Waiver : std::uint8_t { LIBRAFT_WAIVERS(LIBRAFT_WAIVER_ENUMERATOR) };
#undef LIBRAFT_WAIVER_ENUMERATOR

/// The kinds that a run has used.
using Waivers = std::set<Waiver>;

struct WaiverKind {
  std::string_view name;
  std::uint64_t percent_max = 0;  ///< of the runs of a search
  std::string_view description;
};

#define LIBRAFT_WAIVER_KIND(name, percent_max, description) WaiverKind{#name, (percent_max), (description)},
inline constexpr std::array kWaiverKinds{LIBRAFT_WAIVERS(LIBRAFT_WAIVER_KIND)};
#undef LIBRAFT_WAIVER_KIND

[[nodiscard]] constexpr const WaiverKind& kind_of(Waiver waiver) {
  return kWaiverKinds.at(static_cast<std::size_t>(waiver));
}

inline constexpr std::string_view kWaiverRule = "iT3";
/// A smaller search says too little about a share.
inline constexpr std::uint64_t kWaiverRunsMin = 200;
/// A waiver may exceed its share by this many runs, so that a rare one fails no search by chance.
inline constexpr std::uint64_t kWaiverMarginRuns = 5;

/// Returns a violation for each waiver that exceeds its share. The shares hold only for a service that asks for them,
/// and only if the seeds decide the runs. `report` has the runs of one kind, out of a search of `seeds`.
[[nodiscard]] std::vector<FailedRun> judge_waivers(const Service& service, const SimulateOptions& options,
                                                   const SimulateReport& report, std::uint64_t seeds);
/// Returns a violation for each pair of features that has never met. It applies to the same searches, without hosts.
[[nodiscard]] std::vector<FailedRun> judge_pairs(const Service& service, const SimulateOptions& options,
                                                 const SimulateReport& report);

}  // namespace libraft::testkit
