#include "host/cluster/placement_host.hpp"

#include "base/peer_address.hpp"
#include "base/printable.hpp"
#include "core/members.hpp"
#include "host/group_options.hpp"
#include "protocol/addresses.hpp"
#include "protocol/metadata.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

namespace libraft::hosting {

using placement::LifeStep;
using placement::ReplicaFacts;
using routing::kPlacementGroup;

Expected<bool> PlacementHost::has_data(Incarnation& founder) {
  if (local_.store.replicas_of(kPlacementGroup).empty()) return false;
  if (placement::contains(local_.records.set_aside().unsettled(), kPlacementGroup)) return false;
  const std::unique_ptr<Storage> storage = local_.store.storage(kPlacementGroup);
  const auto state = storage->open();
  if (state.error() == errc::corrupt_data || state.error() == errc::no_space) return true;  // the node repairs or waits
  if (!state) return failed(state.error(), storage->error_detail());
  if (!*state) return false;
  const Result<protocol::Metadata> metadata = protocol::decode_metadata((*state)->memo);
  if (metadata) founder = metadata->founder;
  // A crash may have come before the metadata. The founder of an only voter is committed all the same.
  const std::vector<ConfigurationAt>& members = (*state)->configurations;
  if (founder == Incarnation{} && !members.empty() && members.back().value.voters.size() == 1)
    founder = members.back().value.founder;
  const Identity& owner = (*state)->identity;
  const HostSetup& setup = local_.setup;
  if (metadata && !members.empty()) {
    protocol::Addresses addresses({.id = setup.id, .bootstrap = Configuration{setup.members}}, metadata->address);
    addresses.update(members.back().value, {});
    for (const NodeId id : core::members(addresses.in_use())) {
      if (!base::has_place(core::find(addresses.in_use(), id)->address)) withheld_.push_back(id);
    }
  }
  if (owner.cluster == setup.cluster && owner.node == setup.id) return true;
  return failed(errc::identity_mismatch,
                fmt::format("{} belongs to host {} of cluster {:016x}. Check `id`, `cluster` and `folder`",
                            setup.folder, owner.node.value, owner.cluster.value));
}

std::vector<Peer> PlacementHost::first_hosts() const {
  std::vector<Peer> hosts = local_.setup.members;
  std::erase_if(hosts, [this](const Peer& host) { return placement::contains(withheld_, host.id); });
  return hosts;
}

bool PlacementHost::visit(GroupId group, const std::function<void(node::Node&)>& use) {
  if (group != kPlacementGroup)
    return local_.table->visit(group, [&use](const Replica& replica) { use(*replica.node); });
  const std::lock_guard lock(node_mutex_);
  if (node_) use(*node_);
  return node_ != nullptr;
}

void PlacementHost::change_replicas(placement::Steps& steps) {
  for (const GroupId group : steps.admissions) visit(group, &node::Node::end_quarantine);
  for (const std::pair<GroupId, Incarnation>& history : steps.histories)
    visit(history.first, [&history](node::Node& node) { node.allow_history(history.second); });
  for (const auto& [group, leader] : steps.preferences) local_.prefer(group, leader, steps.in_maintenance);
  for (const std::pair<GroupId, LogIndex>& hold : steps.holds)
    visit(hold.first, [&hold](node::Node& node) { node.hold_log(hold.second); });
  for (const std::pair<GroupId, Peer>& moved : steps.addresses)
    visit(moved.first, [&moved](node::Node& node) { node.give_address(moved.second); });
  work_.begin(steps);
}

Task<Expected<>> PlacementHost::stop_groups() {
  co_await work_.drain();
  co_return co_await local_.stop_groups();
}

// The node of the placement group.

Task<Expected<>> PlacementHost::open_placement(LifeStep step, NodeOptions options,
                                               std::unique_ptr<StateMachine> machine) {
  if (step.kind == LifeStep::Kind::give_way) co_await work_.drain();  // no replica may miss its mark
  const Result<GroupTable::Claim> claim = co_await local_.table->claim(kPlacementGroup);
  if (!claim || is_stopped_) co_return stop_failure();
  std::shared_ptr<const node::Node> before = node_;
  const Incarnation founder = co_await end_node(stop_at_once());
  const bool is_outdated = step.needs_empty_log && before && before->status().log_last != LogId{};
  before.reset();
  if (is_outdated) step = {};
  local_.note_placement();
  Expected<> done = prepare_data(step, founder);
  if (done) {
    if (step.kind == LifeStep::Kind::recover) options.preferred_leader = options.id;  // so that it campaigns at once
    Process::Parts parts{std::move(options), {}};
    parts.components = {routing::Channel::placement_transport(channel_), local_.store.storage(kPlacementGroup),
                        std::move(machine), nullptr, local_.logger_of(kPlacementGroup)};
    done = co_await start_node(std::move(parts), step.founder);
  }
  work_.measure();
  opened_.set({});
  if (done && is_outdated) done = failed(errc::cancelled, "this host has joined another placement meanwhile");
  if (!done || step.kind == LifeStep::Kind::open) co_return done;
  // Only a node shows the history of its replica. One that does not start is judged as such.
  const Expected<> resumed = co_await local_.resume_groups();
  if (!resumed) log(LogLevel::warning, resumed.error().reason);
  co_return {};
}

Expected<> PlacementHost::prepare_data(const LifeStep& step, Incarnation founder) {
  ReplicaRecords& records = local_.records;
  SetAsideRecord record{.group = kPlacementGroup, .founder = founder};
  if (step.kind == LifeStep::Kind::open) return records.settle(kPlacementGroup);
  if (step.kind == LifeStep::Kind::recover) {
    placement::Branch unused;
    if (auto done = records.set_aside().recover(std::move(record), step.founder, unused); !done) return done;
    log(LogLevel::warning, "recovered the placement group from this host alone");
    return {};
  }
  if (step.kind == LifeStep::Kind::follow) {
    // An empty replica has only waited for its history. That must not bind the host after a restart.
    if (step.needs_empty_log) record.founder = {};
    placement::Verdict verdict = placement::verdict_on({ReplicaFacts::kPlacementReplaced});
    verdict.reason += fmt::format(" of host {}", step.host.value);
    return records.set_aside().add(std::move(record), verdict);
  }
  // The marks come first, because nothing tells afterwards that the host has had another placement. A replica that is
  // still starting is not in the log yet, and would bootstrap its group in the other cluster.
  for (const std::vector<GroupId>& groups : {local_.table->groups(), local_.store.logs()->groups()}) {
    if (auto done = records.foreign().add(groups); !done) return done;
  }
  return records.set_aside().add(std::move(record), placement::verdict_on({ReplicaFacts::kGivenWay}));
}

Task<Expected<>> PlacementHost::start_node(Process::Parts parts, Incarnation founder) {
  // placement/standing.hpp judges instead of the node.
  parts.setup.provenance = {.founder = founder,
                            .judging = protocol::Judging::none,
                            .replace_after = local_.setup.replace_after,
                            .state_machine_floor = placement::kPlacementFloor,
                            .first_voters = first_hosts_of(local_.setup)};
  parts.setup.is_placed = true;
  parts.setup.on_change = local_.watcher_of(kPlacementGroup);
  const Expected<Replica> replica = local_.process.make_node(std::move(parts));
  if (!replica) co_return failure_of(replica.error(), "the placement group did not start");
  const std::shared_ptr<node::Node>& node = replica->node;
  const task::Future<std::error_code> started;
  node->start(task::completion_of(started));
  const std::error_code error = co_await started.get();
  const Status status = node->status();
  {
    const std::lock_guard lock(node_mutex_);
    node_ = node;
  }
  if (error == errc::no_space && !status.failure) co_return {};
  if (!error || error == errc::identity_mismatch) co_return {};  // the placer sets such a log aside
  co_return failure_of(error, "the placement group did not start", status.failure ? status.failure->reason : "");
}

Task<Expected<>> PlacementHost::retire() {
  co_await work_.drain();
  std::set<GroupId> groups;
  for (const std::vector<GroupId>& some : {local_.table->groups(), local_.store.logs()->groups()})
    groups.insert(some.begin(), some.end());
  std::vector<placement::Removal> removals;
  for (const GroupId group : groups) {
    Status status;
    visit(group, [&status](const node::Node& node) { status = node.status(); });
    const auto facts =
        ReplicaFacts{ReplicaFacts::kHostRemoved}.with(ReplicaFacts::kEmpty, placement::has_no_entry(status));
    removals.push_back({group, placement::verdict_on(facts), status.identity.incarnation});
  }
  Expected<> outcome = co_await removals_.remove_placed(removals);
  keep_first(outcome, co_await local_.stop_groups());
  const Result<GroupTable::Claim> claim = co_await local_.table->claim(kPlacementGroup);
  if (claim) co_await end_node(stop_at_once());
  if (outcome && !local_.store.logs()->groups().empty())
    outcome = failed(errc::cancelled, "a replica has changed while this host was setting it aside");
  if (!outcome) co_return outcome;
  std::vector<SetAside::Item> kept = local_.records.set_aside().items();
  std::erase_if(kept, [](const SetAside::Item& item) { return item.is_placement(); });
  log(LogLevel::warning,
      kept.empty() ? "the cluster has removed this host, which has no replica left. You may delete its folder"
                   : fmt::format("the cluster has removed this host. Keep its folder: it has set {} aside, which may "
                                 "have the only copies of writes. See `raftctl set-aside`",
                                 base::counted(kept.size(), "replica")));
  co_return {};
}

Task<task::Done> PlacementHost::stop(StopOptions options) {
  const Result<GroupTable::Claim> claim = co_await local_.table->claim(kPlacementGroup);
  if (!claim) co_return task::Done();
  is_stopped_ = true;
  co_await end_node(options);
  co_return task::Done();
}

Task<Incarnation> PlacementHost::end_node(StopOptions options) {
  std::shared_ptr<node::Node> ended = node_;
  if (!ended) co_return Incarnation();
  const task::Future<std::error_code> stopped;
  ended->stop(options, task::completion_of(stopped));
  co_await stopped.get();  // after a timeout, the destructor leaves the rest to another thread
  const Incarnation founder = ended->founder();
  {
    const std::lock_guard lock(node_mutex_);
    node_.reset();
  }
  ended.reset();
  co_return founder;
}

}  // namespace libraft::hosting
