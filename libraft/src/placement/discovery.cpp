#include "placement/discovery.hpp"

#include "base/index_bump.hpp"
#include "base/peer_address.hpp"
#include "core/members.hpp"
#include "core/strangers.hpp"
#include "placement/planner/planner.hpp"

#include <algorithm>
#include <utility>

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

bool lacks_address(const ClusterMap& map, NodeId id) {
  const HostEntry* const host = map.find(id);
  return host != nullptr && host->state != HostEntry::State::removed && !base::has_place(host->address);
}

}  // namespace

bool Discovery::on_asked(const LifeStep* step) {
  const Incarnation own = context_.channel.founder();
  if (step != nullptr && step->founder == own && !life_.is_leaving()) return false;
  if (step != nullptr && step->kind == LifeStep::Kind::give_way) life_.give_way(own, step->founder);
  life_.on_asked();
  stage_ = life_.stage();
  return true;
}

std::optional<LifeStep> Discovery::next_step(std::optional<LifeStep> recovery) {
  publish();
  if (recovery && life_.serves()) return recovery;
  const std::optional<Status> own = context_.status_of();
  // Release 0.11.0 let the node judge other placements, and has stored that it gives way.
  if (own && own->failure && own->failure->error == errc::identity_mismatch && !life_.is_leaving())
    life_.give_way({}, {});
  if (own && own->log_last != LogId{}) life_.on_entry();
  stage_ = life_.stage();
  const bool runs = own && own->state <= NodeState::running;
  const std::optional<LifeStep> step = life_.next_step(runs ? Life::Node::running : Life::Node::absent);
  return step && step->kind == LifeStep::Kind::open && context_.runtime.now() < open_at_ ? std::nullopt : step;
}

void Discovery::begin_round(std::optional<LifeStep> step) {
  step_ = step;
  if (step && step->kind != LifeStep::Kind::open) has_read_ = false;
  if (life_.stage() != Life::Stage::removed) greet();
}

void Discovery::end_step(const LifeStep& step, bool has_succeeded) {
  using Kind = LifeStep::Kind;
  step_.reset();
  life_.on_step_ended(step, has_succeeded);
  const bool opens = step.kind != Kind::stop_groups && step.kind != Kind::retire;
  if (opens) open_at_ = context_.runtime.now() + kReopenTimeouts * context_.timeout;
  if (opens && step.kind != Kind::open && has_succeeded) {
    context_.channel.set_founder(step.founder);
    const std::lock_guard lock(strangers_mutex_);
    strangers_.clear();
  }
  publish();
}

void Discovery::on_read() {
  has_read_ = true;
  life_.on_read();
  stage_ = life_.stage();
}

void Discovery::publish() {
  stage_ = life_.stage();
  Incarnation founder;
  bool is_empty = false;
  Versions versions;
  context_.host.visit(routing::kPlacementGroup, [&](node::Node& node) {
    founder = node.founder();
    const Status own = node.status();
    is_empty = own.state == NodeState::running && own.log_last == LogId{} && own.repair.empty();
    versions = own.versions;
  });
  context_.channel.set_cluster_version(versions.cluster);
  if (founder != Incarnation{}) context_.channel.set_founder(founder);
  // A removed host has nothing to offer to the recovery of any cluster, and must not hold one up by its silence.
  context_.channel.set_has_history(!is_empty && life_.stage() != Life::Stage::removed);
}

NodeOptions Discovery::own_options() const {
  NodeOptions options = context_.setup.options;
  options.cluster_exists = life_.stage() != Life::Stage::founding;
  std::vector<Peer>& voters = options.bootstrap->voters;
  std::ranges::sort(voters, {}, &Peer::id);
  if (voters.size() <= kPlacementVotersMax) return options;
  options.bootstrap->learners.assign(voters.begin() + kPlacementVotersMax, voters.end());
  voters.resize(kPlacementVotersMax);
  return options;
}

std::set<NodeId> Discovery::unreachable() const {
  std::set<NodeId> hosts;
  for (const auto& [host, is_reachable] : hosts_) {
    if (!is_reachable) hosts.insert(host);
  }
  return hosts;
}

std::string Discovery::obstacle(std::error_code error) const {
  if (error == errc::stopped)
    return "waiting for another host to tell of the placement group, because `cluster_exists` is set";
  const Status own = context_.status_of().value_or(Status());
  const bool abstains = own.log_last == LogId{} && life_.stage() == Life::Stage::founding && !own.abstention.empty();
  return "waiting for " + (abstains ? "the placement group: " + own.abstention : "a majority of the placement group") +
         ". If this host is new, add it on another one";
}

Failure Discovery::refusal() const {
  if (life_.stage() == Life::Stage::removed) return {errc::stopped, "the cluster has removed this host"};
  return {errc::invalid_argument, advice_on_stranger(strangers().at(0).host, Reaction::stop)};
}

// Greetings.

void Discovery::take(const routing::Hosts& hosts) {
  hosts_ = hosts;
  greet_at_ = TimePoint::min();  // a host that has just started may be empty
  context_.changed->notify();
}

void Discovery::take(const Routing& route, bool is_request, const Message& message) {
  publish();
  const Life before = life_;
  std::visit([&](const auto& body) { on_message(route, is_request, body); }, message);
  stage_ = life_.stage();
  if (life_ != before) context_.changed->notify();
}

/// The leader greets the hosts that do not answer it, because any of them may have lost its disk. A host without a
/// leader greets the voters. Both also greet some others in turn: if each host greeted all, a large cluster that has
/// lost its leader would be too busy to elect one.
void Discovery::greet() {
  const TimePoint now = context_.runtime.now();
  if (now < greet_at_) return;
  greet_at_ = now + context_.timeout / 4;
  const std::optional<Status> own = context_.status_of();
  if (!own) context_.channel.connect();
  if (own && own->leader && own->role != Role::leader && !own->is_removed) return;
  std::set<NodeId> chosen;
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
    if (hosts_.contains(host) && hosts_.at(host)) context_.channel.request(host, hello_for(host, own));
  }
}

host_rpc::Hello Discovery::hello_for(NodeId host, const std::optional<Status>& own) const {
  host_rpc::Hello hello{.founders = {}, .commit = own ? own->commit : LogIndex{}};
  if (own && life_.stage() == Life::Stage::founding && hello.commit == LogIndex{})
    hello.founders = replica_set_of(context_.setup.options.bootstrap->voters, {}).voters;
  // A removed host that has recovered the placement is its only voter, and must not stop before it has handed over.
  const bool votes = own && (core::find(own->configuration.voters, host) != nullptr ||
                             core::find(own->configuration.outgoing_voters, host) != nullptr);
  // Until the first read, the map may be that of a placement which this host has left.
  hello.is_removed = !votes && has_read_ && context_.map->read([host](const ClusterMap& map) {
    return map.find(host) != nullptr && map.find(host)->state == HostEntry::State::removed;
  });
  hello.is_missed = hosts_.contains(host) && !hosts_.at(host);
  return hello;
}

void Discovery::on_message(const Routing& route, bool is_request, const host_rpc::Hello& hello) {
  routing::Channel& channel = context_.channel;
  if (core::is_of_other_cluster(route, channel.founder())) {
    if (const auto standing = standing_for(route.from); standing && is_request) channel.reply(route, *standing);
    return;
  }
  const std::optional<Status> own = context_.status_of();
  const std::vector<Peer>& first_hosts = context_.setup.options.bootstrap->voters;
  if (life_.stage() == Life::Stage::removed) return;
  if (is_request && own) channel.reply(route, hello_for(route.from, own));
  if (is_request && own && own->versions.cluster > kOldestClusterVersion &&
      lacks_address(*context_.map->copy(), route.from))
    channel.reply(route, host_rpc::Address());
  // The old side of a recovery may have removed this host too, but at a lower index.
  if (hello.is_removed && (!own || hello.commit >= own->commit)) return life_.on_removed();
  if (own) {
    // A host at a new address reaches the others, so it can win an election. But they cannot read the map through it,
    // and so could never record that address.
    const Peer* const stored = core::find(own->configuration, context_.self);
    if (hello.is_missed && own->role == Role::leader && stored != nullptr &&
        !base::is_same_place(stored->address, core::find(first_hosts, context_.self)->address))
      context_.hand_over();
  } else if (hello.commit != LogIndex{}) {
    life_.on_told_of(route.founder);
  } else if (hello.founders == replica_set_of(first_hosts, {}).voters) {
    life_.on_founding_seen();  // hosts with different lists could found two groups
  }
}

/// A recovery on a moved host keeps no address that may be that of the original of a copy (decision 70). But no host of
/// an original ever calls the copy, so one that calls may tell its own.
void Discovery::on_message(const Routing& route, bool is_request, const host_rpc::Address& told) {
  if (core::is_of_other_cluster(route, context_.channel.founder())) return;
  if (!is_request) {
    const Peer* const self = core::find(context_.setup.options.bootstrap->voters, context_.self);
    context_.channel.request(route.from, host_rpc::Address{self->address});
  } else if (base::has_place(told.address) && lacks_address(*context_.map->copy(), route.from)) {
    addresses_[route.from] = told.address;
    context_.changed->notify();
  }
}

void Discovery::add_addresses(const ClusterMap& map, std::vector<Command>& commands) {
  for (const auto& [host, address] : std::exchange(addresses_, {})) {
    if (!lacks_address(map, host)) continue;
    commands.emplace_back(AddHost{host, address});
    if (!map.is_active(host)) commands.emplace_back(DrainHost{host});  // its removal goes on
  }
}

// Other placements.

/// Returns nullopt while the node shows no log, or is about to be replaced.
std::optional<host_rpc::Standing> Discovery::standing_for(NodeId host) const {
  const std::optional<Status> own = context_.status_of();
  if (!own || own->state != NodeState::running || life_.is_leaving()) return std::nullopt;
  if (step_ && step_->kind != LifeStep::Kind::stop_groups) return std::nullopt;
  const Peer* const member = core::find(own->configuration, host);
  return host_rpc::Standing{.ancestors = context_.map->copy()->lineage.ancestors,
                            .is_live = knows_leader(*own),
                            .is_empty = own->log_last == LogId{} && own->repair.empty(),
                            .lists_receiver = member != nullptr,
                            .recorded = member != nullptr ? member->incarnation : Incarnation{},
                            .disk = own->identity.incarnation};
}

void Discovery::on_message(const Routing& route, bool is_request, const host_rpc::Standing& other) {
  const Incarnation founder = context_.channel.founder();
  const std::optional<host_rpc::Standing> standing = standing_for(route.from);
  if (!standing || !core::is_of_other_cluster(route, founder)) return;
  // The answer has come from the address that this host lists. The other side needs a request from here.
  if (!is_request) context_.channel.request(route.from, *standing);
  const LogId last = context_.status_of().value_or(Status()).log_last;
  const bool has_served = life_.serves();
  const Reaction reaction = life_.on_meeting({.host = route.from,
                                              .own = {founder, *standing},
                                              .other = {route.founder, other},
                                              .is_bootstrapped = last != LogId{} && !base::is_bumped(last.index),
                                              .is_request = is_request});
  if (reaction == Reaction::none || reaction == Reaction::follow) return;
  const bool stops = reaction == Reaction::stop && has_served;
  // A stranger that only uses the id of a member says nothing about that member.
  note_stranger({route.from, route.founder, has_served ? reaction : Reaction::refuse,
                 standing->lists_receiver && !is_request,
                 stops ? kNever : context_.runtime.now() + kStrangerTimeouts * context_.timeout});
}

void Discovery::note_stranger(Met met) {
  const NodeId host = met.host;
  std::unique_lock lock(strangers_mutex_);
  std::erase_if(strangers_, [now = context_.runtime.now()](const auto& each) { return each.second.until <= now; });
  const auto known = strangers_.find(host);
  const bool is_new = known == strangers_.end();
  if (!is_new && known->second.reaction == Reaction::stop) return;
  if (is_new && !met.is_listed && met.reaction != Reaction::stop && strangers_.size() >= kStrangersMax) return;
  met.is_listed = met.is_listed || (!is_new && known->second.is_listed);
  strangers_[host] = met;
  lock.unlock();
  if (is_new || met.reaction == Reaction::stop)
    context_.host.log(LogLevel::error, advice_on_stranger(host, met.reaction));
}

std::vector<Discovery::Met> Discovery::strangers() const {
  std::vector<Met> present;
  const std::lock_guard lock(strangers_mutex_);
  for (const auto& [host, met] : strangers_) {
    if (context_.runtime.now() < met.until)
      present.insert(met.reaction == Reaction::stop ? present.begin() : present.end(), met);
  }
  return present;
}

}  // namespace libraft::placement
