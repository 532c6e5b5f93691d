#include "placed/operator/recoveries.hpp"

#include "routing/replicas.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

namespace libraft::testkit::placed {
namespace {

using routing::kPlacementGroup;

/// Leaves out those in a folder that is not mounted.
std::vector<StoredReplica> readable_replicas(Fleet& fleet, NodeId host) {
  std::vector<StoredReplica> replicas = fleet.replicas(host);
  if (!fleet.host(host).machine.disk.is_second_folder_mounted)
    std::erase_if(replicas, [](const StoredReplica& each) { return each.is_in_second_folder; });
  return replicas;
}

}  // namespace

/// The execution of a plan. A crash of its host ends it too.
class Recoveries::Attempt {
 public:
  Attempt(Recoveries& owner, std::vector<NodeId> sources, Replacement replacement)
      : owner_(owner),
        sources_(std::move(sources)),
        replacement_(owner.fleet_.site.ledger.add(std::move(replacement))),
        has_placement_(replacement_.survivors.contains(kPlacementGroup)) {
    owner_.have_begun_ = true;
    replacement_.kept = writes_of_sources();
    for (const auto& [group, survivor] : replacement_.survivors) owner_.fleet_.expect_histories(group);
    if (!has_placement_) return;
    owner_.fleet_.expect_histories_everywhere();
    owner_.fleet_.site.meetings.allow_leaving(replacement_.survivors.at(kPlacementGroup));
    owner_.decided_placement_ = {};
    number_ = ++owner_.placement_attempts_;
    is_alone_ = ++owner_.placement_attempts_open_ == 1;
  }
  ~Attempt() {
    const std::set<std::uint64_t> still = writes_of_sources();
    std::erase_if(replacement_.kept, [&still](std::uint64_t write) { return !still.contains(write); });
    replacement_.ended_at = owner_.fleet_.stage.now();
    if (has_placement_) --owner_.placement_attempts_open_;
  }
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;

  void on_success(const RecoveryPlan& done, Incarnation placement) const {
    const bool has_recovered = !done.groups.empty() && done.groups.front().group == kPlacementGroup;
    if (has_recovered && is_alone_ && number_ == owner_.placement_attempts_) owner_.decided_placement_ = placement;
  }

 private:
  [[nodiscard]] std::set<std::uint64_t> writes_of_sources() const {
    std::set<std::uint64_t> writes;
    for (const NodeId host : sources_)
      writes.merge(owner_.fleet_.site.ledger.writes_in(readable_replicas(owner_.fleet_, host), replacement_.begun_at));
    return writes;
  }

  Recoveries& owner_;
  const std::vector<NodeId> sources_;
  Replacement& replacement_;
  const bool has_placement_;
  std::uint64_t number_ = 0;
  bool is_alone_ = false;
};

void Recoveries::begin(SimulatedHost& host, Call call) {
  if (host.cluster() == nullptr) return;
  fleet_.stage.strike("operator.recover", host.id());
  auto report = [&stage = fleet_.stage, done = call.done](const Expected<RecoveryPlan>& planned) {
    stage.trace("the recovery ends: " + reason_or_done(planned));
    if (done) done(planned);
  };
  host.call(run(host, *host.cluster(), std::move(call)), std::move(report));
}

void Recoveries::on_disk_struck(NodeId victim) {
  const auto has_copy = [&](const SimulatedHost& each) {
    return each.id() != victim && each.placement() == decided_placement_;
  };
  if (decided_placement_ == Incarnation{} || std::any_of(fleet_.hosts.begin(), fleet_.hosts.end(), has_copy)) return;
  decided_placement_ = {};
  fleet_.stage.waivers.insert(Waiver::placement_lost);
}

task::Task<Expected<RecoveryPlan>> Recoveries::run(SimulatedHost& host, hosting::HostCluster& cluster, Call call) {
  Stage& stage = fleet_.stage;
  const NodeId only_survivor = call.is_on_own_host ? host.id() : NodeId{};
  const Leaderships before = leaderships();
  const std::vector<StoredReplica> stored = call.is_on_own_host ? std::vector<StoredReplica>() : fleet_.replicas();
  Replacement replacement{stage.now(), {}};
  Expected<RecoveryPlan> planned = co_await hosting::plan_recovery(cluster, call.options, only_survivor);
  if (!planned) co_return planned;
  judge(*planned, before);
  for (const GroupRecovery& each : planned->groups) {
    stage.trace(fmt::format("plan of host {} for group {}: host {}. {}", host.id().value, each.group.value,
                            each.survivor.value, each.reason));
    if (each.survivor == NodeId{}) continue;
    judge_survivor(*planned, each, stored);
    replacement.survivors[each.group] = each.survivor;
  }
  std::optional<Attempt> attempt;
  if (!replacement.survivors.empty())
    attempt.emplace(*this, call.is_on_own_host ? std::vector{host.id()} : planned->answering, replacement);
  co_await task::pause_for(call.pause);
  if (call.on_plan) call.on_plan(*planned);
  planned = co_await hosting::recover(cluster, *planned, only_survivor, call.timeout);
  if (attempt && planned) attempt->on_success(*planned, host.placement());
  co_return planned;
}

Recoveries::Leaderships Recoveries::leaderships() {
  Leaderships found;
  for (const SimulatedHost& host : fleet_.hosts) {
    for (GroupId group; host.is_member() && group.value <= kGroups; ++group.value) {
      const Status status = host.status(group);
      if (status.role == Role::leader && status.state == NodeState::running &&
          !host.local()->records.foreign().contains(group))
        found[{host.id(), group}] = {host.lives(), status.term};
    }
  }
  return found;
}

void Recoveries::judge(const RecoveryPlan& plan, const Leaderships& before) {
  for (const auto& [place, leadership] : leaderships()) {
    const auto [host, group] = place;
    const auto replaces = [led = group](const GroupRecovery& each) {
      return each.group == led && each.survivor != NodeId{};
    };
    const bool is_known = placement::contains(plan.answering, host) || placement::contains(plan.options.alive, host);
    if (!is_known || !before.contains(place) || before.at(place) != leadership ||
        std::none_of(plan.groups.begin(), plan.groups.end(), replaces)) {
      continue;
    }
    fleet_.stage.fail("iM8", fmt::format("a plan recovers group {}, which host {} leads", group.value, host.value));
  }
}

void Recoveries::judge_survivor(const RecoveryPlan& plan, const GroupRecovery& choice,
                                const std::vector<StoredReplica>& before) {
  const SimulatedHost& survivor = fleet_.host(choice.survivor);
  const Status chosen = survivor.status(choice.group);
  if (survivor.local() == nullptr || chosen.log_last == LogId{}) return;
  if (!survivor.local()->records.set_aside().items_of(choice.group).empty())
    return;  // it may have been chosen for one of them
  for (const StoredReplica& had : before) {
    if (had.group != choice.group || !had.set_aside_as.empty() || had.founder != chosen.configuration.founder) continue;
    if (had.writes.empty() || had.writes.rbegin()->first <= chosen.log_last) continue;
    const SimulatedHost& host = fleet_.host(had.host);
    if (!placement::contains(plan.answering, had.host) || !host.is_member()) continue;
    if (host.status(had.group).failure || host.local()->records.foreign().contains(had.group)) continue;
    for (const StoredReplica& has : readable_replicas(fleet_, had.host)) {
      if (has.group != had.group || !has.set_aside_as.empty() || has.writes != had.writes) continue;
      fleet_.stage.fail("iM8", fmt::format("a plan recovers group {} from host {}, although host {} has a newer log",
                                           had.group.value, choice.survivor.value, had.host.value));
    }
  }
}

}  // namespace libraft::testkit::placed
