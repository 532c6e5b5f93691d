// How a Placer tells its Life what happens, and how it tells other hosts of its placement.
#include "placement/placer.hpp"

#include "base/index_bump.hpp"
#include "base/peer_address.hpp"
#include "core/members.hpp"
#include "core/strangers.hpp"
#include "placement/planner/planner.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace libraft::placement {
namespace {

// In election timeouts of the placement group.
/// A stranger that stays silent for so long has gone. An idle leader greets it after every two.
constexpr int kStrangerTimeouts = 5;
/// A node that has failed starts again after this pause.
constexpr int kReopenTimeouts = 10;
/// With the voters, these are all hosts of a small cluster.
constexpr std::size_t kGreetedInTurn = 5;
/// Anybody can send, so the host remembers only so many strangers that it does not list.
constexpr std::size_t kStrangersMax = 16;

}  // namespace

std::optional<LifeStep> Placer::step_for(const std::optional<Status>& own) {
  const auto is_recovery = [](const Asked& asked) { return asked.step.kind == LifeStep::Kind::recover; };
  const auto recovery = std::find_if(asked_.begin(), asked_.end(), is_recovery);
  if (recovery != asked_.end() && life_.serves()) return recovery->step;
  // Release 0.11.0 let the node judge other placements, and has stored that it gives way.
  if (own && own->failure && own->failure->error == errc::identity_mismatch && !life_.is_leaving())
    life_.give_way({}, {});
  if (own && own->log_last != LogId{}) life_.on_entry();
  const bool runs = own && own->state <= NodeState::running;
  const std::optional<LifeStep> step = life_.next_step(runs ? Life::Node::running : Life::Node::absent);
  return step && step->kind == LifeStep::Kind::open && runtime_.now() < open_at_ ? std::nullopt : step;
}

void Placer::on_step_ended(const LifeStep& step, const Expected<>& outcome) {
  using Kind = LifeStep::Kind;
  life_.on_step_ended(step, outcome.has_value());
  stage_ = life_.stage();
  hurry(outcome ? Duration() : timeout_);
  if (step.kind == Kind::retire) publish_founder();
  if (step.kind == Kind::stop_groups || step.kind == Kind::retire) return refuse_calls();
  open_at_ = runtime_.now() + kReopenTimeouts * timeout_;
  if (step.kind != Kind::open && outcome.has_value()) {
    is_placement_new_ = true;
    channel_.set_founder(step.founder);
    const std::lock_guard lock(strangers_mutex_);
    strangers_.clear();
  }
  publish_founder();
  if (step.kind != Kind::give_way && step.kind != Kind::recover) return;
  // Each other call was made for the history that has just been replaced. A deletion that was meant for a copy must not
  // reach the original.
  end_calls([&](const Asked& asked) -> std::optional<Expected<>> {
    if (!asked.operation && asked.step == step) return outcome;
    if (asked.step.kind == Kind::give_way) return std::nullopt;
    if (step.kind == Kind::recover) {
      if (asked.operation) return std::nullopt;
      return failed(errc::cancelled, "another recovery of the placement has come first");
    }
    if (asked.operation && std::holds_alternative<Refresh>(*asked.operation)) return std::nullopt;
    return failed(errc::cancelled, "this host has left its placement for that of another cluster");
  });
}

void Placer::publish_founder() {
  Incarnation founder;
  bool is_empty = false;
  Versions versions;
  host_.visit(routing::kPlacementGroup, [&](node::Node& node) {
    founder = node.founder();
    const Status own = node.status();
    is_empty = own.state == NodeState::running && own.log_last == LogId{} && own.repair.empty();
    versions = own.versions;
  });
  channel_.set_cluster_version(versions.cluster);
  if (founder != Incarnation{}) channel_.set_founder(founder);
  // A removed host has nothing to offer to the recovery of any cluster, and must not hold one up by its silence.
  channel_.set_has_history(!is_empty && life_.stage() != Life::Stage::removed);
}

NodeOptions Placer::own_options() const {
  NodeOptions options = setup_.options;
  options.cluster_exists = life_.stage() != Life::Stage::founding;
  std::vector<Peer>& voters = options.bootstrap->voters;
  std::sort(voters.begin(), voters.end(), [](const Peer& a, const Peer& b) { return a.id < b.id; });
  if (voters.size() <= kPlacementVotersMax) return options;
  options.bootstrap->learners.assign(voters.begin() + kPlacementVotersMax, voters.end());
  voters.resize(kPlacementVotersMax);
  return options;
}

host_rpc::Hello Placer::hello_for(NodeId host, const std::optional<Status>& own) const {
  host_rpc::Hello hello{.founders = {}, .commit = own ? own->commit : LogIndex{}};
  if (own && life_.stage() == Life::Stage::founding && hello.commit == LogIndex{})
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

/// The leader greets the hosts that do not answer it, because any of them may have lost its disk. A host without a
/// leader greets the voters. Both also greet some others in turn: if each host greeted all, a large cluster that has
/// lost its leader would be too busy to elect one.
void Placer::greet(const std::optional<Status>& own) {
  const TimePoint now = runtime_.now();
  if (now < greet_at_) return;
  greet_at_ = now + timeout_ / 4;
  if (!own) channel_.connect();
  std::set<NodeId> chosen;
  const bool follows = own && own->leader && own->role != Role::leader && !own->is_removed;
  if (follows) return;
  if (own) {
    for (const Peer& voter : own->configuration.voters) chosen.insert(voter.id);
    for (const PeerProgress& follower : own->progress) {
      if (!follower.is_active || !follower.versions) chosen.insert(follower.id);
    }
  }
  auto next = hosts_.upper_bound(greeted_);
  for (std::size_t tried = 0, left = kGreetedInTurn; tried < hosts_.size() && left > 0; ++tried, ++next) {
    if (next == hosts_.end()) next = hosts_.begin();
    greeted_ = next->first;
    if (next->second && chosen.insert(greeted_).second) --left;
  }
  for (const NodeId host : chosen) {
    if (hosts_.contains(host) && hosts_.at(host)) channel_.request(host, hello_for(host, own));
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
  if (core::is_of_other_cluster(greeted.route, channel_.founder())) {
    const std::optional<host_rpc::Standing> standing = standing_for(greeted.route.from);
    if (standing && greeted.is_request) channel_.reply(greeted.route, *standing);
    return;
  }
  const std::optional<Status> own = status_of(routing::kPlacementGroup);
  if (life_.stage() == Life::Stage::removed) return;
  if (greeted.is_request && own) channel_.reply(greeted.route, hello_for(greeted.route.from, own));
  // The old side of a recovery may have removed this host too, but at a lower index.
  if (hello.is_removed && (!own || hello.commit >= own->commit)) {
    life_.on_removed();
    return hurry();
  }
  if (own && hello.is_missed) hand_over_if_moved(*own);
  if (own) return;
  if (hello.commit != LogIndex{}) {
    life_.on_told_of(greeted.route.founder);
  } else if (hello.founders == replica_set_of(setup_.options.bootstrap->voters, {}).voters) {
    life_.on_founding_seen();
  } else {
    return;  // hosts with different lists could found two groups
  }
  hurry();
}

// Other placements.

/// Returns nullopt while the node shows no log, or is about to be replaced.
std::optional<host_rpc::Standing> Placer::standing_for(NodeId host) const {
  const std::optional<Status> own = status_of(routing::kPlacementGroup);
  if (!own || own->state != NodeState::running || life_.is_leaving()) return std::nullopt;
  if (round_ && round_->step && round_->step->kind != LifeStep::Kind::stop_groups) return std::nullopt;
  const Peer* const member = core::find(own->configuration, host);
  return host_rpc::Standing{.ancestors = map_->read([](const ClusterMap& map) { return map.lineage.ancestors; }),
                            .is_live = knows_leader(*own),
                            .is_empty = own->log_last == LogId{} && own->repair.empty(),
                            .lists_receiver = member != nullptr,
                            .recorded = member != nullptr ? member->incarnation : Incarnation{},
                            .disk = own->identity.incarnation};
}

void Placer::on_confronted(const Confronted& confronted) {
  const NodeId host = confronted.route.from;
  publish_founder();
  const std::optional<host_rpc::Standing> standing = standing_for(host);
  if (!standing || !core::is_of_other_cluster(confronted.route, channel_.founder())) return;
  // The answer has come from the address that this host lists. The other side needs a request from here.
  if (!confronted.is_request) channel_.request(host, *standing);
  const Status own = status_of(routing::kPlacementGroup).value_or(Status());
  const Meeting meeting{.host = host,
                        .own = {channel_.founder(), *standing},
                        .other = {confronted.route.founder, confronted.standing},
                        .is_bootstrapped = own.log_last != LogId{} && !base::is_bumped(own.log_last.index),
                        .is_request = confronted.is_request};
  const bool has_served = life_.serves();
  const Reaction reaction = life_.on_meeting(meeting);
  if (reaction == Reaction::none) return;
  if (reaction == Reaction::follow) return hurry();
  // A stranger that only uses the id of a member says nothing about that member.
  note_stranger({host, meeting.other.founder, has_served ? reaction : Reaction::refuse,
                 standing->lists_receiver && !confronted.is_request,
                 reaction == Reaction::stop && has_served ? kNever : runtime_.now() + kStrangerTimeouts * timeout_});
  if (has_served && reaction == Reaction::stop) hurry();
}

void Placer::note_stranger(Met met) {
  const NodeId host = met.host;
  std::unique_lock lock(strangers_mutex_);
  std::erase_if(strangers_, [now = runtime_.now()](const auto& each) { return each.second.until <= now; });
  const auto known = strangers_.find(host);
  const bool is_new = known == strangers_.end();
  if (!is_new && known->second.reaction == Reaction::stop) return;
  if (is_new && !met.is_listed && met.reaction != Reaction::stop && strangers_.size() >= kStrangersMax) return;
  met.is_listed = met.is_listed || (!is_new && known->second.is_listed);
  strangers_[host] = met;
  lock.unlock();
  if (is_new || met.reaction == Reaction::stop) host_.log(LogLevel::error, advice_on_stranger(host, met.reaction));
}

std::vector<Placer::Met> Placer::strangers() const {
  std::vector<Met> present;
  const std::lock_guard lock(strangers_mutex_);
  for (const auto& [host, met] : strangers_) {
    if (runtime_.now() < met.until)
      present.insert(met.reaction == Reaction::stop ? present.begin() : present.end(), met);
  }
  return present;
}

}  // namespace libraft::placement
