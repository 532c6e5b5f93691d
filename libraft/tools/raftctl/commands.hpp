// The commands of raftctl.
#pragma once

#include "cluster.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace raftctl {

/// An option of the nodes that can change while they run.
struct LiveOption {
  const char* flag;
  const char* field;  ///< of the page /raft/options
  const char* help;
};
inline constexpr std::array kLiveOptions{
    LiveOption{"--election-timeout-ms", "electionTimeoutMs", "how long a follower waits for its leader"},
    LiveOption{"--heartbeat-interval-ms", "heartbeatIntervalMs", "the longest pause between two messages of a leader"},
    LiveOption{"--snapshot-after-entries", "snapshotAfterEntries", "take a snapshot after N entries; 0 disables this"},
    LiveOption{"--snapshot-after-bytes", "snapshotAfterBytes", "take a snapshot after N bytes; 0 disables this"},
    LiveOption{"--snapshot-growth-factor", "snapshotGrowthFactor", "wait until the log is N times the last snapshot"},
    LiveOption{"--trailing-entries", "trailingEntries", "keep N entries behind a snapshot"},
    LiveOption{"--trailing-bytes-max", "trailingBytesMax", "keep at most N bytes behind a snapshot"},
    LiveOption{"--snapshot-bytes-per-second-max", "snapshotBytesPerSecondMax", "limit transfers; 0 means no limit"},
    LiveOption{"--scrub-bytes-per-second", "scrubBytesPerSecond", "the speed of the scrub; 0 disables it"},
};

/// The arguments and options of all commands.
struct Arguments {
  std::string node;      ///< a member
  std::string new_node;  ///< a node that becomes a member
  std::string url;       ///< of the new node
  std::string role;      ///< of the new node; empty for the default
  std::string file;      ///< of a backup
  std::optional<std::uint64_t> entry;
  bool is_watching = false;
  bool waits_not = false;
  std::uint64_t limit = 20;  ///< of the unhealthy groups of each host
  bool is_local = false;     ///< a backup needs no quorum
  std::string groups = {};   ///< a list such as 1-64,70
  std::uint64_t replicas = 0;
  std::optional<std::uint64_t> priority = {};
  std::optional<std::string> metadata = {};
  std::array<std::optional<std::uint64_t>, kLiveOptions.size()> options = {};
  std::optional<std::string> chosen_groups = {};  ///< of a backup
  std::string set_aside = {};                     ///< the ids of replicas that are set aside
  std::optional<std::string> placement = {};      ///< of another cluster
  bool is_dry_run = false;                        ///< the command only shows what it would do
  bool is_confirmed = false;                      ///< the command asks no question
  bool is_forced = false;                         ///< the command also destroys what may be the last copy of data
  bool replaces_groups = false;                   ///< a restore also takes groups with a quorum back
};

/// The output of a command.
struct Report {
  std::string text;
  std::string json;
  ExitCode exit_code = kDone;
};

// Each function throws Failure if its command cannot be carried out.
[[nodiscard]] Report show_status(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report show_members(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report explain(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report debug(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report add(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report remove(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report replace(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report cancel(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report transfer(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report set_member(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report show_options(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report set_options(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report take_snapshots(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report back_up(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report check_backup(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report verify(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report forget_clients(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report accept_loss(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report show_groups(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report wait_until_safe(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report show_placement(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report create_groups(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report delete_groups(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report move_replica(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report add_host(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report remove_host(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report rebalance(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report set_replicas(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report cancel_moves(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report begin_maintenance(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report end_maintenance(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report restore(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report recover(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report give_way(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report show_set_aside(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report save_set_aside(const Cluster& cluster, const Arguments& given);
[[nodiscard]] Report discard_set_aside(const Cluster& cluster, const Arguments& given);

/// Returns true if a backup with this path leaves no room for a report on the standard output.
[[nodiscard]] bool is_standard_output(const std::string& path);
/// Returns the names of all members.
[[nodiscard]] std::vector<std::string> member_names(const Cluster& cluster);

}  // namespace raftctl
