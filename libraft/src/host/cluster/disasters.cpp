#include "host/cluster/disasters.hpp"

#include "host/cluster/backup_set.hpp"
#include "host/cluster/replacement.hpp"
#include "runtime/lane_timer.hpp"

#include <fmt/format.h>
#include <asio/use_future.hpp>

#include <algorithm>
#include <chrono>
#include <future>
#include <span>
#include <thread>
#include <utility>

namespace libraft::hosting {
namespace {

/// The groups that this host restores before it waits until the others have taken them.
constexpr std::size_t kRestoreWaveMax = 64;
/// Longer than an election.
constexpr int kQuorumTimeouts = 3;

Duration time_until(TimePoint deadline) {
  return deadline == kNever ? Duration::max() : deadline - runtime::steady_now();
}

/// After a crash, the group may have a part of the data. It has no log then, and has never served.
Outcome restore_part(HostCluster& cluster, File& backup, const BackupPart& part) {
  LocalGroups& local = cluster.local();
  const GroupId group = part.info.source.group;
  const bool is_due = cluster.placer().map().read([&](const placement::ClusterMap& map) {
    const placement::GroupEntry* const entry = map.find(group);
    return entry != nullptr && entry->state == placement::GroupEntry::State::restoring &&
           entry->members.has(local.setup.id);
  });
  if (!is_due) return {};
  return local.rewrite(group, [&]() -> Outcome {
    {
      const auto state = local.log().storage(group)->open();
      if (state && *state && (*state)->last != LogId{}) return {};
    }
    if (Outcome failure = delete_storage(local, group)) return failure;
    std::string reason;
    const RestoredNode node{{local.setup.cluster, group, local.setup.id, random_incarnation()},
                            own_address(local.setup)};
    const std::error_code error =
        restore_backup(*open_part(backup, part), *local.log().storage(group), node, &reason).error();
    return error ? Outcome(failure_of(error, fmt::format("group {} could not be restored", group.value), reason))
                 : Outcome();
  });
}

/// Takes those out of `groups` that confirm a read before the end of their wait.
void drop_those_with_quorum(LocalGroups& local, std::vector<GroupId>& groups) {
  constexpr std::chrono::milliseconds kPause{100};
  const TimePoint begin = runtime::steady_now();
  for (bool is_late = false; !groups.empty() && !is_late; std::this_thread::sleep_for(kPause)) {
    is_late = true;
    std::vector<std::pair<GroupId, std::future<LogIndex>>> reads;
    for (const GroupId group : groups) {
      const Replica replica = local.table->find(group);
      if (!replica.node) continue;
      const Duration timeout = replica.node->status().options.election_timeout.value_or(Duration{});
      is_late = is_late && runtime::steady_now() >= begin + kQuorumTimeouts * timeout;
      ReadOptions options;
      options.timeout = timeout;
      reads.emplace_back(group, replica.node->async_read_index(options, asio::use_future));
    }
    for (auto& [group, read] : reads) {
      try {
        read.get();
        std::erase(groups, group);
      } catch (const std::system_error& failed) {
        if (failed.code() == errc::overloaded) std::erase(groups, group);  // it has clients, and perhaps a quorum
      }
    }
  }
}

}  // namespace

Outcome restore_groups(HostCluster& cluster, File& backup, const PlacementOptions& options) {
  const TimePoint deadline = node::deadline_after(runtime::steady_now(), options.timeout);
  if (!backup.size())
    return Failure{errc::invalid_argument, "a restore reads the backup twice, so it needs a regular file"};
  std::string reason;
  const Result<BackupContents> contents = verify_backups(backup, reason);
  if (!contents) return Failure{contents.error(), reason};
  placement::Reserve reserve{{}, options.replicas, cluster.local().setup.id};
  for (const BackupPart& part : contents->parts)
    reserve.sources[part.info.source.group] = part.info.snapshot.digest[0] | 1;
  if (reserve.sources.contains(routing::kPlacementGroup)) {
    return Failure{errc::invalid_argument, "the backup is that of a single node, and not of a group of a host"};
  }
  if (Outcome failure = cluster.run(std::move(reserve), time_until(deadline))) return failure;

  const std::size_t wave_max = std::clamp<std::size_t>(cluster.local().setup.budget.groups_max / 8, 1, kRestoreWaveMax);
  for (std::span<const BackupPart> parts = contents->parts; !parts.empty();) {
    const std::span<const BackupPart> wave = parts.first(std::min(parts.size(), wave_max));
    parts = parts.subspan(wave.size());
    placement::AwaitVoters await;
    for (const BackupPart& part : wave) {
      if (Outcome failure = restore_part(cluster, backup, part)) return failure;
      await.groups.push_back(part.info.source.group);
    }
    if (Outcome failure = cluster.run(std::move(await), time_until(deadline))) return failure;
  }
  return cluster.run(placement::Rebalance{}, time_until(deadline));
}

Outcome recover_groups(HostCluster& cluster, const std::vector<GroupId>& groups, const PlacementOptions& options) {
  LocalGroups& local = cluster.local();
  const TimePoint deadline = node::deadline_after(runtime::steady_now(), options.timeout);
  if (cluster.placer().is_removed()) return Failure{errc::invalid_argument, "the cluster has removed this host"};
  for (const GroupId group : groups) {
    const Replica replica = local.table->find(group);
    const Status status = replica.node ? replica.node->status() : Status();
    // A node that has failed or repairs its data shows no log. One that a recovery has stopped must not supersede it.
    const bool is_superseded = status.failure && status.failure->error == errc::identity_mismatch;
    const bool has_data = status.log_last != LogId{} || status.failure || !status.repair.empty();
    if ((replica.node && has_data && !is_superseded) || is_unfinished(local, group)) continue;
    return Failure{errc::invalid_argument, fmt::format("this host has no usable data of group {}", group.value)};
  }
  const auto promise = std::make_shared<std::promise<Outcome>>();
  cluster.placer().recover(options.timeout, [promise](Outcome outcome) { promise->set_value(std::move(outcome)); });
  std::vector<GroupId> lost = groups;
  drop_those_with_quorum(local, lost);
  Outcome outcome;
  for (const GroupId group : lost) {
    const Outcome failure = local.rewrite(group, [&] { return replace_by_recovery(local, group); });
    if (failure) {
      outcome =
          failure_of(failure->error, fmt::format("group {} could not be recovered", group.value), failure->reason);
      break;
    }
  }
  if (!outcome && !lost.empty()) {
    local.log(LogLevel::warning,
              fmt::format("recovered {} groups from this host alone. Writes that it lacked are lost", lost.size()));
  }
  keep_first(outcome, promise->get_future().get());
  for (const GroupId group : lost) {
    const std::shared_ptr<RaftNode> node = outcome ? nullptr : local.table->find(group).node;
    if (node && node->wait_leader(time_until(deadline)).error() == errc::timeout) {
      outcome = Failure{errc::timeout, fmt::format("waiting for a leader of the recovered group {}", group.value)};
    }
  }
  return outcome;
}

}  // namespace libraft::hosting
