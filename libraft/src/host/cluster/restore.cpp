#include "host/cluster/restore.hpp"

#include "base/descent.hpp"
#include "host/cluster/assessment.hpp"
#include "host/cluster/backup_set.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <span>
#include <string_view>
#include <utility>

namespace libraft::hosting {
namespace {

using placement::Choice;
using placement::GroupEntry;

/// The groups that this host restores before it waits until the others have taken them.
constexpr std::size_t kRestoreWaveMax = 64;
/// How long a restore in place waits for silent hosts and unknown logs, in election timeouts of the placement.
constexpr int kSilenceTimeouts = 15;
constexpr std::string_view kRestoredAlready = "It was restored from this file, and may have taken writes since.";
constexpr std::string_view kWayBack =
    " To go back to the backup, name the group, and add `--replace` or `replaces_groups`.";

GroupId group_of(const BackupPart& part) {
  return part.info.source.group;
}

std::uint64_t source_of(const BackupPart& part) {
  return part.info.snapshot.digest[0] | 1;
}

class Restore {
 public:
  Restore(HostCluster& cluster, File& backup, PlacementOptions options)
      : cluster_(cluster), local_(cluster.local()), backup_(backup), options_(std::move(options)) {}

  Task<Expected<RestorePlan>> plan() {
    if (const Expected<> done = co_await check(); !done) co_return std::unexpected(done.error());
    RestorePlan found;
    for (const placement::ReplaceGroup& each : replace_.groups) found.replaced.push_back(each.group);
    placement::Reserve reserve = reservation();
    for (const BackupPart& part : parts_) found.groups.push_back(group_of(part));
    for (const GroupId group : found.replaced) reserve.sources.erase(group);
    placement::Operation trial = std::move(reserve);
    const std::optional<Failure> refusal = placement::advance(trial, *cluster_.placer().map().copy()).failure;
    if (refusal) co_return std::unexpected(*refusal);
    found.bytes = bytes_of_parts();
    co_return found;
  }

  Task<Expected<>> run() {
    Expected<> done = co_await check();
    if (!done) co_return done;
    // With `replaces_groups`, a group may run with an earlier restore of this file, which a repeat must not accept.
    for (const placement::ReplaceGroup& each : replace_.groups) {
      if (!options_.replaces_groups) cluster_.open_restores().begin(each.group, each.source);
    }
    if (!replace_.groups.empty()) done = co_await step(std::move(replace_));
    if (!done) co_return done;
    for (const BackupPart& part : parts_) cluster_.open_restores().begin(group_of(part), source_of(part));
    progress_ = {false, {0, bytes_of_parts()}};
    advance_to(0);
    done = co_await step(reservation());

    const std::size_t wave_max = std::clamp<std::size_t>(local_.setup.budget.groups_max / 8, 1, kRestoreWaveMax);
    for (std::span<const BackupPart> parts = parts_; done && !parts.empty();) {
      const std::span<const BackupPart> wave = parts.first(std::min(parts.size(), wave_max));
      parts = parts.subspan(wave.size());
      placement::AwaitVoters await{{}, options_.replaces_groups};
      for (const BackupPart& part : wave) {
        const std::uint64_t end = progress_.bytes.done + part.info.size;
        if (done) done = co_await restore_part(part);
        if (done) advance_to(end);
        await.groups.push_back(group_of(part));
      }
      if (done) done = co_await step(std::move(await));
    }
    // The other groups of a running cluster stay where they are.
    const placement::Operation rebalance = placement::Rebalance();
    if (done && !is_in_place_) done = co_await step(rebalance);
    // A refusal is not repeated either.
    if (!done && done.error().error != errc::invalid_argument) co_return done;
    for (const BackupPart& part : parts_) cluster_.open_restores().end(group_of(part));
    co_return done;
  }

 private:
  /// Each step has the whole timeout, because the size of a backup has no bound.
  Task<Expected<>> step(placement::Operation operation) { return cluster_.run(std::move(operation), options_.timeout); }

  /// Finds the groups to restore and those to replace, or a reason to refuse. It changes no group.
  Task<Expected<>> check() {
    if (options_.replaces_groups && options_.groups.empty())
      co_return failed(errc::invalid_argument, "name the groups that go back to the backup");
    Expected<> done = read_parts();
    const placement::Operation refresh = placement::Refresh();
    if (done) done = co_await step(refresh);
    if (!done) co_return done;
    is_repeat_ = is_repeat();
    if (options_.groups.empty() && is_set_) co_return refuse_second_restore();
    if (!options_.replaces_groups) co_return co_await find_lost_groups();
    is_in_place_ = true;
    // This reserves nothing. It refuses a host that could not go on, while the groups still run.
    placement::Reserve nothing{{}, 0, local_.setup.id};
    done = co_await step(std::move(nothing));
    if (done) replace_ = replacement_of_all();
    co_return done;
  }

  [[nodiscard]] placement::Reserve reservation() const {
    placement::Reserve reserve{{}, options_.replicas, local_.setup.id};
    for (const BackupPart& part : parts_) reserve.sources[group_of(part)] = source_of(part);
    return reserve;
  }

  [[nodiscard]] std::uint64_t bytes_of_parts() const {
    std::uint64_t bytes = 0;
    for (const BackupPart& part : parts_) bytes += part.info.size;
    return bytes;
  }

  void advance_to(std::uint64_t bytes) {
    progress_.bytes.done = std::min(bytes, progress_.bytes.total);
    cluster_.open_restores().show(progress_);
  }
  /// restore_backup() reads each byte twice.
  [[nodiscard]] OnRead counter() {
    return [this](std::uint64_t bytes) { advance_to(progress_.bytes.done + bytes / (progress_.is_verifying ? 1 : 2)); };
  }

  [[nodiscard]] Expected<> read_parts() {
    const Result<std::uint64_t> size = backup_.size();
    if (!size) return failed(errc::invalid_argument, "a restore reads the backup twice, so it needs a regular file");
    progress_ = {true, {0, *size}};
    Expected<BackupContents> contents = verify_backups(backup_, counter());
    if (!contents) return std::unexpected(contents.error());
    is_set_ = contents->is_set;
    parts_ = std::move(contents->parts);
    if (!parts_.empty() && group_of(parts_.front()) == routing::kPlacementGroup)
      return failed(errc::invalid_argument, "the backup is that of a single node, and not of a group of a host");
    const std::vector<GroupId>& named = options_.groups;
    if (named.empty()) return {};
    std::erase_if(parts_, [&](const BackupPart& part) {
      return !std::binary_search(named.begin(), named.end(), group_of(part));
    });
    for (std::size_t i = 0; i < named.size(); ++i) {
      if (i < parts_.size() && group_of(parts_[i]) == named[i]) continue;
      return failed(errc::invalid_argument, fmt::format("the backup has no group {}", named[i].value));
    }
    return {};
  }

  /// After a restart of this host, only a group that still waits for its data shows that.
  [[nodiscard]] bool is_repeat() const {
    const std::shared_ptr<const placement::ClusterMap> map = cluster_.placer().map().copy();
    const auto is_open = [this](const BackupPart& part) {
      return cluster_.open_restores().has(group_of(part), source_of(part));
    };
    const auto waits = [&map](const BackupPart& part) {
      const GroupEntry* const entry = map->find(group_of(part));
      return entry != nullptr && entry->state == GroupEntry::State::restoring && entry->source == source_of(part);
    };
    return std::all_of(parts_.begin(), parts_.end(), is_open) || std::any_of(parts_.begin(), parts_.end(), waits);
  }

  /// The reservation refuses the groups that have come from elsewhere.
  [[nodiscard]] Expected<> refuse_second_restore() const {
    const std::shared_ptr<const placement::ClusterMap> map = cluster_.placer().map().copy();
    for (const BackupPart& part : parts_) {
      const GroupEntry* const entry = map->find(group_of(part));
      if (!is_repeat_ && entry != nullptr && !entry->is_gone() && entry->source == source_of(part))
        return refusal_of(part, fmt::format("{}{}", kRestoredAlready, kWayBack));
    }
    return {};
  }

  /// Returns the groups that the map has, unless they wait for this restore.
  [[nodiscard]] std::vector<GroupId> existing_groups() const {
    const std::shared_ptr<const placement::ClusterMap> map = cluster_.placer().map().copy();
    std::vector<GroupId> groups;
    for (const BackupPart& part : parts_) {
      const GroupEntry* const entry = map->find(group_of(part));
      if (entry == nullptr || entry->state == GroupEntry::State::wanted) continue;
      const bool waits = entry->state == GroupEntry::State::restoring && entry->source == source_of(part) &&
                         (entry->members.has(local_.setup.id) || entry->ancestors.empty());
      if (!waits && (entry->state != GroupEntry::State::deleted || !options_.groups.empty()))
        groups.push_back(group_of(part));
    }
    return groups;
  }

  /// Refuses the groups that have a quorum, unless the call that this one repeats has restored them.
  Task<Expected<>> find_lost_groups() {
    const std::shared_ptr<const placement::ClusterMap> map = cluster_.placer().map().copy();
    const auto is_replaced = [](const auto& each) { return !each.second.ancestors.empty(); };
    is_in_place_ = !options_.groups.empty() || std::any_of(map->groups.begin(), map->groups.end(), is_replaced);
    Inquiry inquiry{
        {existing_groups(), {}, std::min(options_.timeout, kSilenceTimeouts * cluster_.placer().timeout())}};
    if (inquiry.options.groups.empty()) co_return {};
    const Assessment found = co_await assess(cluster_, inquiry);
    if (!found.outcome) co_return found.outcome;
    for (const BackupPart& part : parts_) {
      const auto is_it = [&part](const Choice& each) { return each.group == group_of(part); };
      const auto choice = std::find_if(found.choices.begin(), found.choices.end(), is_it);
      const GroupEntry* const entry = map->find(group_of(part));
      if (choice == found.choices.end()) {
        if (entry == nullptr || (is_repeat_ && entry->source == source_of(part))) continue;
        const std::string_view why = entry->source == source_of(part) ? kRestoredAlready : "It has a quorum.";
        co_return refusal_of(part, fmt::format("{}{}", why, kWayBack));
      }
      if (choice->kind == Choice::Kind::leader) co_return refusal_of(part, choice->reason);
      if (choice->kind != Choice::Kind::no_data && options_.groups.empty())
        co_return refusal_of(part, "It has a replica that may be newer. Recover it, or name it for the restore.");
      replace_.groups.push_back(replacement_of(part, choice->replaces));
    }
    is_in_place_ = is_in_place_ || !replace_.groups.empty();
    co_return {};
  }

  /// Deletes nothing: each host sets its replica aside, as after a recovery.
  [[nodiscard]] placement::Replace replacement_of_all() const {
    const std::vector<GroupId> existing = existing_groups();
    const std::shared_ptr<const placement::ClusterMap> map = cluster_.placer().map().copy();
    placement::Replace replace;
    for (const BackupPart& part : parts_) {
      if (!std::ranges::binary_search(existing, group_of(part))) continue;
      const GroupEntry& entry = *map->find(group_of(part));
      const bool is_done = is_repeat_ && entry.state == GroupEntry::State::running && entry.source == source_of(part);
      if (!is_done) replace.groups.push_back(replacement_of(part, entry.founder));
    }
    return replace;
  }

  [[nodiscard]] placement::ReplaceGroup replacement_of(const BackupPart& part, Incarnation replaced) const {
    const Incarnation founder =
        base::child_of(part.info.snapshot.configuration.value.founder, base::Descent::restore, {local_.process.draw()});
    return {group_of(part), replaced, founder, local_.setup.id, source_of(part), options_.replicas};
  }

  [[nodiscard]] static std::unexpected<Failure> refusal_of(const BackupPart& part, const std::string& sentence) {
    return failed(errc::invalid_argument, fmt::format("the cluster has a group {} already. {}", group_of(part).value,
                                                      sentence.substr(0, sentence.size() - 1)));
  }

  Task<Expected<>> restore_part(const BackupPart& part) {
    const GroupId group = group_of(part);
    const HostSetup& setup = local_.setup;
    const std::optional<Incarnation> decided = cluster_.placer().map().read([&](const placement::ClusterMap& map) {
      const GroupEntry* const entry = map.find(group);
      const bool is_due = entry != nullptr && entry->state == GroupEntry::State::restoring &&
                          entry->members.has(setup.id) && entry->source == source_of(part);
      return is_due ? std::optional(entry->founder) : std::nullopt;
    });
    if (!decided) co_return {};
    const bool has_founder = *decided != Incarnation{};
    const std::function<bool(Incarnation)> is_restored = [&](Incarnation founder) {
      return !has_founder || founder == *decided;
    };
    const std::function<Expected<>(Storage&)> write = [&](Storage& storage) {
      std::string reason;
      const Incarnation incarnation = has_founder ? *decided : Incarnation{local_.process.draw()};
      const RestoredNode node{
          {setup.cluster, group, setup.id, incarnation}, own_address(setup), local_.process.wall_time()};
      const std::error_code error =
          restore_backup(*open_part(backup_, part, counter()), storage, node, &reason).error();
      return error ? failure_of(error, fmt::format("group {} could not be restored", group.value), reason)
                   : Expected<>();
    };
    co_return co_await cluster_.removals().restore(group, is_restored, write);
  }

  HostCluster& cluster_;
  LocalGroups& local_;
  File& backup_;
  const PlacementOptions options_;
  std::vector<BackupPart> parts_;
  placement::Replace replace_;
  RestoreProgress progress_;
  bool is_set_ = false;
  bool is_repeat_ = false;    // of a call that has not succeeded
  bool is_in_place_ = false;  // it goes into a cluster that has been running
};

}  // namespace

Task<Expected<>> restore_groups(HostCluster& cluster, File& backup, PlacementOptions options) {
  Restore restore(cluster, backup, std::move(options));
  const Expected<> done = co_await restore.run();
  cluster.open_restores().show(std::nullopt);
  co_return done;
}

Task<Expected<RestorePlan>> plan_restore(HostCluster& cluster, File& backup, PlacementOptions options) {
  Restore restore(cluster, backup, std::move(options));
  const Expected<RestorePlan> plan = co_await restore.plan();
  cluster.open_restores().show(std::nullopt);
  co_return plan;
}

}  // namespace libraft::hosting
