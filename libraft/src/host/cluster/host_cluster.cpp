#include "host/cluster/host_cluster.hpp"

#include "base/overloaded.hpp"
#include "base/peer_address.hpp"
#include "host/cluster/newcomer.hpp"
#include "host/cluster/survey.hpp"
#include "host/group_options.hpp"
#include "host/host_summary.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

namespace libraft::hosting {
namespace {

/// If the placement has shown no quorum for this many of its election timeouts after the start, a replica in quarantine
/// takes routed requests. If it turns out to be an old copy, it is set aside with them.
constexpr int kQuarantineTimeouts = 3;
/// Of the calls on their way to one host. With default options, the transport has room for half as much again.
constexpr std::size_t kLinkBytesMax = 16u << 20;

/// The placement group never quiesces, so its heartbeats tell the planner which hosts are up.
NodeOptions placement_options_of(const HostSetup& setup, bool is_on_lost_disk) {
  NodeOptions options;
  options.cluster = setup.cluster;
  options.group = routing::kPlacementGroup;
  options.id = setup.id;
  options.bootstrap.emplace().voters = setup.members;
  options.cluster_exists = is_on_lost_disk;
  options.state_machine_version = placement::kPlacementVersion;
  options.core.heartbeat_interval = std::chrono::milliseconds(250);
  options.core.election_timeout = std::chrono::seconds(2);
  options.core.snapshot_after_bytes = 1u << 20;
  options.core.trailing_entries = 100;
  options.compare_interval = Duration::max();  // its commands have no replies
  options.scrub_pause = std::chrono::minutes(10);
  return options;
}

}  // namespace

// The start and the end.

HostCluster::~HostCluster() {
  local_.table->watch({});
  if (channel_) channel_->stop();
}

Task<Expected<>> HostCluster::start() {
  Expected<> done = local_.open();
  if (!done) co_return done;
  Incarnation founder;
  const Expected<bool> has_data = host_.has_data(founder);
  if (!has_data) co_return failure_of(has_data.error(), "the data of the placement group could not be opened");
  if (*has_data || !local_.records.set_aside().items_of(routing::kPlacementGroup).empty()) local_.note_placement();
  is_on_lost_disk_ = local_.setup.cluster_exists || local_.records.set_aside().has_lost_log();
  done = join(*has_data, founder);
  if (done) done = co_await local_.start_stored();
  if (!done) co_return done;
  if (*has_data) work_.measure();
  is_serving_ = true;
  placer_->on_groups_opened();
  // Otherwise a recovery could take this host for one without a copy of the placement.
  if (*has_data) co_await host_.opened().within(local_.setup.start_timeout);
  co_return {};
}

Expected<> HostCluster::join(bool has_placement_data, Incarnation founder) {
  const HostSetup& setup = local_.setup;
  Process& process = local_.process;
  channel_ = std::make_shared<routing::Channel>(
      process.transport(), Identity{setup.cluster, routing::kPlacementGroup, setup.id, {}}, host_.first_hosts());
  channel_->set_founder(founder);  // so that not even the first call of a stranger is served
  host_.use(channel_);
  NodeOptions options = placement_options_of(setup, is_on_lost_disk_);
  options.hold_versions = local_.holds_versions();
  process.adjust_placement(options);
  const Duration timeout = options.core.election_timeout;
  quarantine_serves_at_ = process.now() + kQuarantineTimeouts * timeout;
  tasks_ = std::make_unique<task::TaskGroup>(process.add_runtime());
  const bool has_groups = !local_.stored_groups().empty();
  // A cluster from before the placement has `cluster_exists`, and yet no placement group.
  placement::Life::Start start{.has_data = has_placement_data, .may_found = !is_on_lost_disk_ || has_groups};
  for (const SetAside::Item& item : local_.records.set_aside().items_of(routing::kPlacementGroup)) {
    start.has_left = true;
    if (item.record.is_forked) {
      start.given_up = item.record.founder;
      start.left = {};
    } else if (item.record.founder != Incarnation{}) {
      start.left = item.record.founder;
    }
  }
  placer_ = std::make_unique<placement::Placer>(
      placement::Placer::Setup{
          std::move(options), {setup.id, setup.zone, setup.budget.groups_max}, start, has_groups, setup.replace_after},
      process.add_runtime(), *tasks_, host_, *channel_);
  work_.use(*placer_);
  local_.table->watch([this] { placer_->wake(); });
  local_.known_cluster_version = std::bind_front(&placement::Placer::known_cluster_version, placer_.get());
  const auto on_failure = [this](const Failure& cause) {
    local_.log(LogLevel::error, "a router has failed, and takes no more requests. Restart this host: " + cause.reason);
  };
  routing::Replicas& serving = *this;
  for (std::size_t worker = 0; worker < process.workers(); ++worker) {
    // The patience is longer than a commit on a busy cluster, and a small part of the timeout of a request.
    routers_.push_back(std::make_unique<routing::Router>(
        routing::Router::Setup{setup.id, static_cast<std::uint32_t>(worker), process.draw(), timeout / 2,
                               setup.budget.request_bytes / process.workers(), kLinkBytesMax / process.workers(),
                               [this](GroupId group) { return placer_->whereabouts(group); },
                               [&process, worker](std::size_t groups) { return process.linger(worker, groups); },
                               on_failure},
        process.router_runtime(worker), serving, *channel_));
  }
  if (const std::error_code error = channel_->start(*this))
    return failure_of(error, "the transport could not be started");
  placer_->start();
  return {};
}

Task<Expected<>> HostCluster::stop(StopOptions options) {
  const TimePoint drained_at =
      node::deadline_after(local_.process.now(), std::max(options.drain_timeout, Duration::zero()));
  // The groups still run, because the requests of this host may need them.
  const std::vector<task::Future<std::error_code>> drains(options.drain_timeout > Duration::zero() ? routers_.size()
                                                                                                   : 0);
  for (std::size_t i = 0; i < drains.size(); ++i) routers_[i]->drain(task::completion_of(drains[i]));
  for (const auto& drain : drains) co_await drain.within(time_left(drained_at, local_.process.now()));
  options.drain_timeout = std::max(time_left(drained_at, local_.process.now()), Duration::zero());
  if (placer_) placer_->close();
  local_.table->watch({});
  co_await host_.stop(options);
  removals_.close();
  co_await local_.close();
  co_await work_.close();
  if (tasks_) co_await tasks_->join();
  Expected<> outcome = co_await local_.stop(options);
  if (placer_) co_await placer_->join();
  for (const auto& router : routers_) router->close();
  local_.process.drain();
  if (channel_) channel_->stop();
  co_return outcome;
}

// Calls of users.

Task<Expected<>> HostCluster::run(placement::Operation operation, Duration timeout) {
  return placer_->call(std::move(operation), timeout);
}

Task<Expected<>> HostCluster::create(std::vector<GroupId> groups, PlacementOptions options) {
  const TimePoint deadline = node::deadline_after(local_.process.now(), options.timeout);
  std::vector<GroupId> unknown = groups;
  const std::shared_ptr<const placement::ClusterMap> map = placer_->map().copy();
  std::erase_if(unknown, [&map](GroupId group) { return map->find(group) != nullptr; });
  // On that lane, HostSetup::adjust runs one call at a time. If it throws or the lane is held up, the start checks
  // later.
  const task::Future<Expected<>> checked;
  const auto on_checked = [checked](Expected<> outcome) { checked.set(std::move(outcome)); };
  if (!work_.lane().spawn(local_.check_options(std::move(unknown)), on_checked, [checked] { checked.set({}); }))
    co_return stop_failure();
  const Duration patience = work_.is_stuck() ? Duration() : ReplicaWork::kStuckTimeouts * placer_->timeout();
  const std::optional<Expected<>> verdict = co_await checked.within(std::min(options.timeout / 2, patience));
  const Expected<> done = verdict.value_or(Expected<>());
  placement::Operation creation = placement::Create{std::move(groups), options.replicas};
  if (!done) co_return done;
  co_return co_await run(std::move(creation), time_left(deadline, local_.process.now()));
}

Task<Expected<>> HostCluster::add(Peer host, Duration timeout) {
  const TimePoint deadline = node::deadline_after(local_.process.now(), timeout);
  const task::Future<Expected<>> probed;
  if (host.id == local_.setup.id) {
    probed.set(failed(errc::timeout));
  } else {
    local_.process.probe(host, [probed](Expected<> outcome) { probed.set(std::move(outcome)); });
  }
  const std::optional<Expected<>> found = co_await probed.within(std::min(timeout / 2, placer_->timeout()));
  const Expected<> reached = found.value_or(failed(errc::timeout));
  if (!reached && reached.error().error == errc::identity_mismatch) {
    co_return failed(errc::invalid_argument,
                     fmt::format("host {} is not at {}: {}", host.id.value, host.address, reached.error().reason));
  }
  Expected<> done;
  if (reached) done = co_await refuse_stranger(*this, host, deadline);
  if (!reached) done = co_await refuse_if_elsewhere(*this, host, deadline);
  placement::Operation addition = placement::Add{std::move(host), reached.has_value(), first_hosts_of(local_.setup)};
  if (done) done = co_await run(std::move(addition), time_left(deadline, local_.process.now()));
  if (!done && done.error().error == errc::timeout && !reached && !reached.error().reason.empty())
    done.error().reason += ". The first connection to it has failed: " + reached.error().reason;
  co_return done;
}

Task<Expected<>> HostCluster::remove(placement::Remove removal, Duration timeout) {
  const TimePoint deadline = node::deadline_after(local_.process.now(), timeout);
  const NodeId host = removal.host;
  const placement::HostEntry entry = placer_->map().read([host](const placement::ClusterMap& map) {
    return map.find(host) != nullptr ? *map.find(host) : placement::HostEntry();
  });
  const bool has_begun = removal.has_begun || entry.state != placement::HostEntry::State::active;
  const bool is_silent = entry.health == placement::HostEntry::Health::silent;  // or it has only just returned
  channel_->connect();
  const routing::Hosts hosts = channel_->hosts();
  const bool may_answer = host == local_.setup.id || (hosts.contains(host) && hosts.at(host));
  std::optional<GroupId> next;  // the first group of the next part of its survey
  if (may_answer && !has_begun && !local_.is_closed()) next.emplace();
  while (next) {
    Exchange exchange(*this);
    exchange.send(host, host_rpc::SurveyWanted{exchange.id, *next, {}});
    const Duration patience = 2 * placer_->timeout();  // the reads of a host take up to one timeout
    const Duration left = time_left(deadline, local_.process.now());
    const Answer answer = co_await exchange.answer.within(std::min(patience, is_silent ? left / 2 : left));
    const auto* const shown = answer ? std::get_if<host_rpc::Survey>(&*answer) : nullptr;
    if (shown == nullptr && left < patience && !is_silent && !local_.is_closed())
      co_return failed(errc::timeout, fmt::format("waiting for host {} to show what it has set aside", host.value));
    if (shown == nullptr) break;
    for (const host_rpc::Surveyed& replica : shown->replicas) {
      if (replica.group == routing::kPlacementGroup || replica.condition < host_rpc::Surveyed::Condition::set_aside)
        continue;
      co_return failed(errc::invalid_argument,
                       fmt::format("host {0} has set a replica of group {1} aside, which may have the only copy of "
                                   "writes. First run `raftctl save-set-aside {0} all FOLDER`, and `raftctl "
                                   "discard-set-aside {0} all`",
                                   host.value, replica.group.value));
    }
    next = shown->next != GroupId{} ? std::optional(shown->next) : std::nullopt;
  }
  co_return co_await run(removal, time_left(deadline, local_.process.now()));
}

void HostCluster::describe(HostSummary& summary) const {
  const bool has_placement = placer_->map().read([&summary](const placement::ClusterMap& map) {
    for (const auto& [id, host] : map.hosts) {
      if (host.state != placement::HostEntry::State::removed && !base::has_place(summary.hosts[id]))
        summary.hosts[id] = host.address;
    }
    return !map.hosts.empty();
  });
  summary.lacks_groups =
      placer_->lacks_groups() || placer_->is_removed() || (is_on_lost_disk_ && summary.groups == 0 && !has_placement);
  if (const std::optional<Status> own = placer_->status_of(routing::kPlacementGroup)) {
    summary.placement_voters = placement::replica_set_of(own->configuration.voters, {}).voters;
    if (placement::knows_leader(*own)) summary.placement_leader = own->leader;
    add_placement(*own, summary);
    if (!own->address_mismatch.empty()) {
      // A tool must not find the original of a copy either.
      for (auto& [id, address] : summary.hosts) address.clear();
      for (const Peer& host : own->moved) summary.hosts[host.id] = host.address;
    }
  }
  summary.placement = channel_->founder();
  summary.placement_problem = work_.problem();
  summary.is_held_up = work_.is_stuck();
  if (const std::vector<placement::Placer::Met> met = placer_->strangers(); !met.empty()) {
    summary.stranger = {met.front().host, met.front().placement};
    summary.rival = placement::advice_on_stranger(met.front().host, met.front().reaction);
  }
  summary.is_contradicted = placer_->is_stopped() || !local_.records.foreign().is_empty();
}

std::vector<SetAsideReplica> HostCluster::set_aside() const {
  std::vector<SetAsideReplica> replicas;
  const std::vector<SetAside::Item> items = local_.records.set_aside().listed();
  if (items.empty()) return replicas;
  const std::shared_ptr<const placement::ClusterMap> map = placer_->map().copy();
  for (const SetAside::Item& item : items) {
    const SetAsideRecord& record = item.record;
    replicas.push_back({item.id, record.group, record.reason, item.bytes,
                        record.group != GroupId{} ? item.last() : LogId{}, item.is_in_the_way,
                        !placer_->is_stopped() && is_redundant(item, *map)});
  }
  return replicas;
}

bool HostCluster::visit(GroupId group, const std::function<void(node::Node&)>& use) {
  // Each attempt of a router begins here. It must name the placement to other hosts, even if no round has seen that.
  if (channel_->founder() == Incarnation{} && placer_->is_in_use())
    host_.visit(routing::kPlacementGroup, [this](node::Node& node) { channel_->set_first_founder(node.founder()); });
  if (placer_->is_stopped() || placer_->is_founding(group) || local_.records.foreign().contains(group)) return false;
  bool serves = false;
  local_.table->visit(group, [&](const Replica& replica) {
    serves = !replica.node->is_quarantined() || local_.process.now() >= quarantine_serves_at_;
    if (serves) use(*replica.node);
  });
  return serves;
}

// RPCs.

void HostCluster::on_rpc(const Routing& route, bool is_request, host_rpc::Body&& body) {
  const bool is_of_stranger = placement::are_strangers(route.founder, channel_->founder_for(body));
  std::visit(base::Overloaded{
                 [&](host_rpc::Calls& calls) {
                   // A host that does not know its own placement yet cannot tell whether the sender is a stranger.
                   const bool is_new = channel_->founder() == Incarnation{} && route.founder != Incarnation{};
                   if (is_of_stranger || is_new || !is_serving_) return serve(route, refuse(std::move(calls)));
                   // The routers of different hosts are spread over the workers too.
                   routers_[(calls.router + route.from.value) % routers_.size()]->take(route, std::move(calls));
                 },
                 [&](host_rpc::Answers& answers) {
                   if (answers.router < routers_.size()) routers_[answers.router]->take(route, std::move(answers));
                 },
                 [&](host_rpc::Poll& poll) {
                   if (!is_of_stranger && is_serving_)
                     routers_[(poll.router + route.from.value) % routers_.size()]->take(route, std::move(poll));
                 },
                 [&](host_rpc::PollResult& result) {
                   if (result.router < routers_.size()) routers_[result.router]->take(route, std::move(result));
                 },
                 [&](host_rpc::Hello& hello) { placer_->take(route, is_request, std::move(hello)); },
                 [&](host_rpc::Standing& standing) { placer_->take(route, is_request, std::move(standing)); },
                 [&](host_rpc::Address& told) { placer_->take(route, is_request, std::move(told)); },
                 [&](host_rpc::SurveyWanted& wanted) {
                   // A stranger learns only about the placement of this host.
                   if (is_of_stranger) wanted = {wanted.id, {}, {routing::kPlacementGroup}};
                   if (is_serving_) serve(route, survey(*this, std::move(wanted)));
                 },
                 [&](host_rpc::RecoveryWanted& wanted) {
                   if (!is_of_stranger && is_serving_) serve(route, recover_here(*this, std::move(wanted)));
                 },
                 [&](host_rpc::Survey& answer) { on_answer(answer.id, answer, is_of_stranger); },
                 // It answers an own request, which may have given the sender another placement.
                 [&](host_rpc::RecoveryResult& answer) { on_answer(answer.id, answer, false); },
             },
             body);
}

void HostCluster::on_hosts(const routing::Hosts& hosts) {
  for (const auto& router : routers_) router->take(hosts);
  placer_->take(hosts);
}

Task<Answer> HostCluster::refuse(host_rpc::Calls calls) {
  host_rpc::Answers answers{calls.router, {}};
  for (const host_rpc::Call& call : calls.calls)
    answers.answers.push_back({call.id, call.attempt, call.kind, true, false, {}, errc::no_leader, {}});
  co_return host_rpc::Body(std::move(answers));
}

void HostCluster::serve(const Routing& request, Task<Answer> task) {
  const auto send = [this, request](Answer answer) {
    if (!answer) return;
    request.from == local_.setup.id ? on_rpc(request, false, *std::move(answer)) : channel_->reply(request, *answer);
  };
  tasks_->spawn(std::move(task), send, [] {});
}

void HostCluster::on_answer(std::uint64_t id, host_rpc::Body answer, bool is_of_stranger) {
  const std::lock_guard lock(exchanges_mutex_);
  const auto found = exchanges_.find(id);
  if (found == exchanges_.end() || (is_of_stranger && found->second->from != Exchange::From::anybody)) return;
  found->second->answer.set(std::move(answer));
}

HostCluster::Exchange::Exchange(HostCluster& cluster, From whom)
    : id(cluster.local_.process.draw()), from(whom), cluster_(cluster) {
  const std::lock_guard lock(cluster_.exchanges_mutex_);
  cluster_.exchanges_.emplace(id, this);
}

HostCluster::Exchange::~Exchange() {
  const std::lock_guard lock(cluster_.exchanges_mutex_);
  cluster_.exchanges_.erase(id);
}

void HostCluster::Exchange::send(NodeId host, host_rpc::Body request) {
  Routing route;
  route.from = host;
  host == cluster_.local_.setup.id ? cluster_.on_rpc(route, true, std::move(request))
                                   : cluster_.channel_->request(host, request);
}

}  // namespace libraft::hosting
