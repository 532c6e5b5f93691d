// When a Placer starts the node of the placement group, and how it tells other hosts to start theirs.
#include "placement/placer.hpp"

#include "base/peer_address.hpp"
#include "core/members.hpp"
#include "placement/planner.hpp"

#include <algorithm>

namespace libraft::placement {
namespace {

/// Longer than an election, in election timeouts.
constexpr int kRecoveryTimeouts = 3;

}  // namespace

std::optional<Opening> Placer::opening_for(const std::optional<Status>& own) {
  const TimePoint now = runtime_.now();
  if (own && own->failure && own->failure->error == errc::identity_mismatch) {
    // Another host has the group since a recovery, or from before a second founding.
    may_found_ = false;
    is_known_to_exist_ = true;
    return Opening::discard;
  }
  if (!own || own->state > NodeState::running) {
    return (may_found_ || is_known_to_exist_) && now >= open_at_ ? std::optional(Opening::keep) : std::nullopt;
  }
  const auto is_due = [&](const Asked& asked) {
    return !asked.operation && now - kRecoveryTimeouts * timeout_ >= std::max(asked.begun_at, read_at_);
  };
  if (!std::any_of(asked_.begin(), asked_.end(), is_due)) return std::nullopt;
  // An empty map would replace that of another survivor.
  if (own->log_last == LogId{}) {
    end_operations([](const Asked& asked) -> std::optional<Failure> {
      if (asked.operation) return std::nullopt;
      return Failure{errc::no_majority,
                     "the placement has no quorum, and this host has no copy of it. Use another host"};
    });
    return std::nullopt;
  }
  for (Asked& asked : asked_) asked.begun_at = now;
  return Opening::recover;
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
  hello.is_removed = map_->read([host](const ClusterMap& map) {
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
  const std::optional<Status> own = status_of(routing::kPlacementGroup);
  if (greeted.is_request && own && !is_removed_) channel_.reply(greeted.route, hello_for(greeted.route.from, own));
  // The old side of a recovery may have removed this host too, but at a lower index.
  if (hello.is_removed && !is_removed_ && (!own || hello.commit >= own->commit)) {
    host_.log(LogLevel::warning,
              "the cluster has removed this host, so it stops its groups. You may delete its folder");
    is_removed_ = true;
    is_in_use_ = true;
    return hurry();
  }
  if (own && hello.is_missed) hand_over_if_moved(*own);
  if (own || is_removed_) return;
  if (hello.commit != LogIndex{}) {
    may_found_ = false;
    is_known_to_exist_ = true;
  } else if (!may_found_ || hello.founders != replica_set_of(setup_.options.bootstrap->voters, {}).voters) {
    return;  // hosts with different lists could found two groups
  }
  is_in_use_ = true;
  hurry();
}

}  // namespace libraft::placement
