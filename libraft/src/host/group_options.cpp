#include "host/group_options.hpp"

#include "base/api/live_options.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

namespace libraft::hosting {
namespace {

constexpr std::size_t kHostThreadsMax = 1024;
constexpr std::size_t kZoneBytesMax = 256;

/// The shared log copies the entries behind a snapshot forward, so all groups together keep only about this many.
constexpr std::uint64_t kTrailingEntriesOfHost = 1u << 18;

/// A dead process closes its connections, which begins the elections at once. So long timeouts cost little, and they
/// keep thousands of simultaneous elections from timing out.
void slow_timers_down(NodeOptions& options) {
  options.core.heartbeat_interval = std::chrono::seconds(1);
  options.core.election_timeout = std::chrono::seconds(4);
  options.sleep_interval = std::chrono::seconds(60);
  options.compare_interval = std::chrono::seconds(60);
  options.scrub_pause = std::chrono::minutes(10);
}

/// Two eighths of `cache_bytes` remain: one for the sessions, and one as the pool of SessionShare.
void take_share(const HostBudget& budget, NodeOptions& options) {
  const std::size_t eighth = budget.cache_bytes / budget.groups_max / 8;
  options.core.entry_cache_bytes = std::min(options.core.entry_cache_bytes, 5 * eighth);
  options.session_replies_bytes_max = std::min(options.session_replies_bytes_max, eighth);
  options.core.trailing_entries = std::min(options.core.trailing_entries, kTrailingEntriesOfHost / budget.groups_max);
}

/// All hosts must choose the same voter, in whatever order they list them.
NodeId voter_in_turn(GroupId group, const std::vector<Peer>& voters) {
  std::vector<NodeId> ids(voters.size());
  std::transform(voters.begin(), voters.end(), ids.begin(), [](const Peer& voter) { return voter.id; });
  std::sort(ids.begin(), ids.end());
  return ids[(group.value - 1) % ids.size()];
}

bool lists(const Configuration& first, NodeId id) {
  const auto is_it = [id](const Peer& peer) { return peer.id == id; };
  return std::any_of(first.voters.begin(), first.voters.end(), is_it) ||
         std::any_of(first.learners.begin(), first.learners.end(), is_it);
}

}  // namespace

std::string problem_of(const HostSetup& setup) {
  const auto is_self = [&setup](const Peer& peer) { return peer.id == setup.id; };
  if (std::none_of(setup.members.begin(), setup.members.end(), is_self)) {
    return fmt::format("`members` does not list this node, whose id is {}", setup.id.value);
  }
  if (setup.folder.empty()) return "`folder` is empty. Give each host a folder of its own";
  std::set<std::string> folders{setup.folder};
  for (const std::string& folder : setup.more_folders) {
    if (folder.empty()) return "one of `more_folders` is empty";
    if (!folders.insert(folder).second) return fmt::format("`more_folders` repeats the folder {}", folder);
  }
  if (!setup.make_state_machine) return "`make_state_machine` is empty";
  if (setup.zone.size() > kZoneBytesMax) return fmt::format("`zone` must have at most {} bytes", kZoneBytesMax);
  if (setup.start_timeout <= Duration::zero()) return "`start_timeout` must be positive";
  if (setup.replace_after && *setup.replace_after <= Duration::zero()) return "`replace_after` must be positive";
  const HostBudget& budget = setup.budget;
  if (budget.groups_max == 0 || budget.elections_max == 0) {
    return "`groups_max` and `elections_max` of the budget must be positive";
  }
  if (budget.request_bytes == 0 || budget.transfers_max == 0 || budget.restores_max == 0) {
    return "`request_bytes`, `transfers_max` and `restores_max` of the budget must be positive";
  }
  if (budget.snapshots_max == 0 || budget.snapshots_max > kHostThreadsMax)
    return fmt::format("`snapshots_max` of the budget must be from 1 to {}", kHostThreadsMax);
  if (budget.workers > kHostThreadsMax)
    return fmt::format("`workers` of the budget must be at most {}", kHostThreadsMax);
  if (budget.cache_bytes / budget.groups_max < 4096) {
    return "`cache_bytes` of the budget must be at least 4 KiB for each of `groups_max`";
  }
  NodeOptions options;
  options.id = setup.id;
  options.bootstrap.emplace().voters = setup.members;
  const std::string invalid = validate(options);
  return invalid.empty() ? invalid : "`id` or `members` is invalid: " + invalid;
}

std::string objection_without_groups(const LiveOptions& changed) {
  NodeOptions options;
  options.id = {1};
  slow_timers_down(options);
  base::overlay(changed, options);
  return validate(options);
}

GroupOptions options_of(GroupId group, const HostSetup& setup, const GroupStart& start) {
  NodeOptions options;
  options.cluster = setup.cluster;
  options.group = group;
  options.id = setup.id;
  options.bootstrap.emplace().voters = setup.members;
  options.cluster_exists = setup.cluster_exists && !start.is_trusted;
  slow_timers_down(options);
  take_share(setup.budget, options);
  if (setup.adjust) setup.adjust(options);
  const bool has_own_preference = options.preferred_leader || !setup.spreads_leaders;
  if (start.placed != nullptr && !start.placed->founders.empty()) {
    options.bootstrap.emplace().voters = start.placed->founders;
    options.cluster_exists = false;
  }
  if (start.placed != nullptr && start.placed->leader != NodeId{} && !has_own_preference) {
    options.preferred_leader = start.placed->leader;
  }
  if (start.is_founded) options.cluster_exists = true;
  const bool has_voters = options.bootstrap && !options.bootstrap->voters.empty();
  if (setup.spreads_leaders && has_voters && !options.preferred_leader) {
    options.preferred_leader = voter_in_turn(group, options.bootstrap->voters);
  }
  // A host that was added later has the same `adjust` as the first voters.
  if (options.cluster_exists && options.bootstrap && !lists(*options.bootstrap, setup.id)) options.bootstrap.reset();
  return {std::move(options), has_own_preference};
}

}  // namespace libraft::hosting
