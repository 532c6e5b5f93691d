// When a Placer starts the node of the placement group, how it tells other hosts to start theirs, and
// what it does when it meets another placement.
#include "placement/placer.hpp"

#include "base/index_bump.hpp"
#include "base/peer_address.hpp"
#include "core/members.hpp"
#include "placement/planner/planner.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace libraft::placement {
namespace {

/// A rival that stays silent for this many election timeouts has gone.
constexpr int kRivalTimeouts = 3;

bool is_of_other_placement(const Routing& route, Incarnation own) {
  return own != Incarnation{} && route.founder != Incarnation{} && route.founder != own;
}

}  // namespace

std::optional<Opening> Placer::opening_for(const std::optional<Status>& own) {
  const auto recovery = std::find_if(asked_.begin(), asked_.end(), [](const Asked& asked) { return !asked.operation; });
  if (recovery != asked_.end()) return Opening{Opening::Kind::recover, recovery->founder};
  if (own && own->failure && own->failure->error == errc::identity_mismatch)
    yield_ = {Opening::Kind::abandon, {}, "another placement is older, or was recovered from it"};
  if (yield_) {
    may_found_ = false;
    is_known_to_exist_ = true;
    return yield_;
  }
  if (own && own->state <= NodeState::running) return std::nullopt;
  if ((!may_found_ && !is_known_to_exist_) || runtime_.now() < open_at_) return std::nullopt;
  return Opening{Opening::Kind::keep, awaited_};
}

void Placer::on_opened(const Opening& opening, const Outcome& failure) {
  if (opening.kind != Opening::Kind::keep && !failure) {
    yield_.reset();
    awaited_ = opening.founder;
    channel_.set_founder(awaited_);
  }
  publish_founder();
  // A change that was meant for a copy, such as a deletion, must not reach the original.
  if (opening.kind == Opening::Kind::abandon) {
    end_operations([](const Asked& asked) -> Outcome {
      if (!asked.operation || std::holds_alternative<Refresh>(*asked.operation)) return std::nullopt;
      return Failure{errc::cancelled, "this host has left its placement for that of another cluster"};
    });
  }
  if (opening.kind != Opening::Kind::recover) return;
  may_found_ = false;
  // Each other request was made for the history that has just been replaced.
  const Outcome crossed = Failure{errc::cancelled, "another recovery of the placement has come first"};
  for (auto asked = asked_.begin(); asked != asked_.end();) {
    if (asked->operation) {
      ++asked;
      continue;
    }
    const Asked ended = std::move(*asked);
    asked = asked_.erase(asked);
    --operations_open_;
    ended.done(ended.founder == opening.founder ? failure : crossed);
  }
}

void Placer::publish_founder() {
  Incarnation founder;
  host_.visit(routing::kPlacementGroup, [&founder](node::Node& node) { founder = node.founder(); });
  if (founder != Incarnation{}) channel_.set_founder(founder);
}

NodeOptions Placer::own_options() const {
  NodeOptions options = setup_.options;
  options.cluster_exists = !may_found_;
  std::vector<Peer>& voters = options.bootstrap->voters;
  std::sort(voters.begin(), voters.end(), [](const Peer& a, const Peer& b) { return a.id < b.id; });
  if (voters.size() <= kPlacementVotersMax) return options;
  options.bootstrap->learners.assign(voters.begin() + kPlacementVotersMax, voters.end());
  voters.resize(kPlacementVotersMax);
  return options;
}

host_rpc::Hello Placer::hello_for(NodeId host, const std::optional<Status>& own) const {
  host_rpc::Hello hello{.founders = {}, .commit = own ? own->commit : LogIndex{}};
  if (own && may_found_ && hello.commit == LogIndex{})
    hello.founders = replica_set_of(setup_.options.bootstrap->voters, {}).voters;
  // A removed host that has recovered the placement is its only voter, and must not stop before it has handed over.
  const bool votes = own && (core::find(own->configuration.voters, host) != nullptr ||
                             core::find(own->configuration.outgoing_voters, host) != nullptr);
  // Until the first read, the map may be that of a placement which this host has left.
  hello.is_removed = !votes && read_at_ != TimePoint::min() && map_->read([host](const ClusterMap& map) {
    return map.find(host) != nullptr && map.find(host)->state == HostEntry::State::removed;
  });
  hello.is_missed = hosts_.contains(host) && !hosts_.at(host);
  return hello;
}

/// The leader greets all hosts, because any of them may have lost its disk. So does a host without a leader.
void Placer::greet(const std::optional<Status>& own) {
  const TimePoint now = runtime_.now();
  if (now < greet_at_) return;
  greet_at_ = now + timeout_ / 4;
  if (!own) channel_.connect();
  if (own && own->leader && own->role != Role::leader && !own->is_removed) return;
  for (const auto& [host, is_reachable] : hosts_) {
    if (is_reachable) channel_.request(host, hello_for(host, own));
  }
}

/// A host at a new address reaches the others, so it can win an election. But they cannot read the map through it, and
/// so could never record that address.
void Placer::hand_over_if_moved(const Status& own) {
  const Peer* const stored = core::find(own.configuration, setup_.self.host);
  const Peer* const given = core::find(setup_.options.bootstrap->voters, setup_.self.host);
  if (own.role != Role::leader || stored == nullptr || base::is_same_place(stored->address, given->address)) return;
  host_.visit(routing::kPlacementGroup, [this](node::Node& node) {
    node.transfer_leadership({}, timeout_, detail::make_completion<std::error_code>([](std::error_code) {}));
  });
}

void Placer::on_greeted(const Greeted& greeted) {
  const host_rpc::Hello& hello = greeted.hello;
  publish_founder();
  if (is_of_other_placement(greeted.route, channel_.founder())) {
    const std::optional<host_rpc::Standing> standing = standing_for(greeted.route.from);
    if (standing && greeted.is_request) channel_.reply(greeted.route, *standing);
    return;
  }
  const std::optional<Status> own = status_of(routing::kPlacementGroup);
  if (greeted.is_request && own && !is_removed_) channel_.reply(greeted.route, hello_for(greeted.route.from, own));
  // Release 0.11.0 names no founder. The old side of a recovery may have removed this host too, but at a lower index.
  if (hello.is_removed && !is_removed_ && (!own || hello.commit >= own->commit)) {
    host_.log(LogLevel::warning,
              "the cluster has removed this host, so it stops its groups. Keep its folder if the cluster was recovered "
              "or restored without this host, because it may have the only copies of writes");
    is_removed_ = true;
    is_in_use_ = true;
    return hurry();
  }
  if (own && hello.is_missed) hand_over_if_moved(*own);
  if (own || is_removed_) return;
  if (hello.commit != LogIndex{}) {
    may_found_ = false;
    is_known_to_exist_ = true;
    awaited_ = greeted.route.founder;
  } else if (!may_found_ || hello.founders != replica_set_of(setup_.options.bootstrap->voters, {}).voters) {
    return;  // hosts with different lists could found two groups
  }
  is_in_use_ = true;
  hurry();
}

// Other placements.

/// Returns nullopt while the node shows no log, or is about to be replaced.
std::optional<host_rpc::Standing> Placer::standing_for(NodeId host) const {
  const std::optional<Status> own = status_of(routing::kPlacementGroup);
  if (!own || own->state != NodeState::running || yield_ || (round_ && round_->opening)) return std::nullopt;
  host_rpc::Standing standing;
  standing.is_live = knows_leader(*own);
  standing.is_empty = own->log_last == LogId{} && own->repair.empty();
  standing.is_recovered = base::is_bumped(own->log_last.index);
  const Peer* const member = core::find(own->configuration, host);
  standing.lists_receiver = member != nullptr;
  if (member != nullptr) standing.recorded = member->incarnation;
  standing.disk = own->identity.incarnation;
  const bool knows_map = map_->read([&](const ClusterMap& map) {
    standing.ancestors = map.lineage.ancestors;
    standing.is_complete = map.lineage.founder == channel_.founder() && map.lineage.is_complete;
    standing.is_alone = map.hosts.size() == 1 && core::members(own->configuration).size() == 1;
    standing.is_restored = std::any_of(map.groups.begin(), map.groups.end(), [](const auto& each) {
      return each.second.source != 0 && each.second.ancestors.empty();
    });
    return read_at_ != TimePoint::min();
  });
  if (knows_map || standing.is_restored) return standing;
  // Without a quorum since its start, the node may not have applied its log.
  for (const GroupId group : host_.groups())
    standing.is_restored = standing.is_restored || base::is_bumped(status_of(group).value_or(Status()).log_last.index);
  return standing;
}

void Placer::on_confronted(const Confronted& confronted) {
  const NodeId host = confronted.route.from;
  publish_founder();
  const std::optional<host_rpc::Standing> standing = standing_for(host);
  if (!standing || !is_of_other_placement(confronted.route, channel_.founder())) return;
  if (!confronted.is_request) channel_.request(host, *standing);
  const Side own{channel_.founder(), *standing};
  const Side other{confronted.route.founder, confronted.standing};
  // Only the map says that a recovery has ended. Without a quorum since its start, the node may not have applied that.
  Side at_best = own;
  at_best.standing.is_complete = standing->is_complete || read_at_ == TimePoint::min();
  if (const Yield yield = yield_of(at_best, other); yield != Yield::no) {
    const bool keeps_groups = yield == Yield::to_descendant || standing->is_empty;
    yield_ = {
        keeps_groups ? Opening::Kind::supersede : Opening::Kind::abandon, other.founder,
        fmt::format(fmt::runtime(yield == Yield::to_descendant
                                     ? "a recovery has replaced it by the placement of host {}"
                                     : "this host has left it for the placement of host {}, which is another one"),
                    host.value)};
    return hurry();
  }
  const bool has_quarrel = standing->lists_receiver || other.standing.lists_receiver;
  if (!has_quarrel || other.standing.is_empty || yield_of(other, own) != Yield::no) return;
  if (!rival()) host_.log(LogLevel::error, advice_on_rival(host));
  const std::lock_guard lock(rival_mutex_);
  rival_ = {host, other.standing.is_live && other.standing.lists_receiver && !standing->is_live,
            runtime_.now() + kRivalTimeouts * timeout_};
  has_had_rival_ = true;
}

}  // namespace libraft::placement
