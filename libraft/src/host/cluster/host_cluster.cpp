#include "host/cluster/host_cluster.hpp"

#include "base/overloaded.hpp"
#include "host/worker_runtime.hpp"

#include <chrono>
#include <future>
#include <random>
#include <utility>

namespace libraft::hosting {
namespace {

/// Longer than a commit on a busy cluster, and a small part of the timeout of a request.
constexpr std::chrono::seconds kRouterPatience{1};

/// The placement group never quiesces, so its heartbeats tell the planner which hosts are up.
NodeOptions placement_options_of(const HostSetup& setup, bool is_on_lost_disk) {
  NodeOptions options;
  options.cluster = setup.cluster;
  options.group = routing::kPlacementGroup;
  options.id = setup.id;
  options.bootstrap.emplace().voters = setup.members;
  options.cluster_exists = is_on_lost_disk;
  options.founds_with_newest_versions = true;
  options.core.heartbeat_interval = std::chrono::milliseconds(250);
  options.core.election_timeout = std::chrono::seconds(2);
  options.core.snapshot_after_bytes = 1u << 20;
  options.core.trailing_entries = 100;
  options.compare_interval = Duration::max();  // its commands have no replies
  options.scrub_pause = std::chrono::minutes(10);
  return options;
}

}  // namespace

Outcome HostCluster::open() {
  const Result<bool> has_data = host_.has_data();
  if (!has_data) {
    return failure_of(has_data.error(), "the data of the placement group could not be opened", host_.error_detail());
  }
  has_placement_data_ = *has_data;
  if (has_placement_data_) local_.note_placement();
  is_on_lost_disk_ = local_.setup.cluster_exists || local_.log().has_lost_log();
  return {};
}

Outcome HostCluster::start() {
  const HostSetup& setup = local_.setup;
  channel_ = std::make_shared<routing::Channel>(
      local_.transport(), Identity{setup.cluster, routing::kPlacementGroup, setup.id, {}}, setup.members);
  host_.use(channel_);
  placer_runtime_ = local_.runtime_on(0);
  placer_ =
      std::make_unique<placement::Placer>(placement::Placer::Setup{placement_options_of(setup, is_on_lost_disk_),
                                                                   {setup.id, setup.zone, setup.budget.groups_max},
                                                                   has_placement_data_,
                                                                   !local_.table->groups().empty()},
                                          *placer_runtime_, host_, *channel_);
  std::random_device device;
  lanes_.reserve(local_.workers());
  while (lanes_.size() < local_.workers()) {
    Lane lane{nullptr, local_.runtime_on(lanes_.size())};
    lane.router = std::make_unique<routing::Router>(
        routing::Router::Setup{setup.id, static_cast<std::uint32_t>(lanes_.size()),
                               std::uniform_int_distribution<std::uint64_t>()(device), kRouterPatience,
                               setup.budget.request_bytes / local_.workers(),
                               [this](GroupId group) { return placer_->whereabouts(group); }},
        *lane.runtime, host_, *channel_);
    lanes_.push_back(std::move(lane));
  }
  if (const std::error_code error = channel_->start(*this))
    return failure_of(error, "the transport could not be started");
  placer_->start();
  // Otherwise a recovery could take this host for one without a copy of the placement.
  if (has_placement_data_) host_.wait_opened(setup.start_timeout);
  return {};
}

void HostCluster::stop_placement(const StopOptions& options) {
  if (placer_) placer_->close();
  host_.stop(options);
}

void HostCluster::stop() {
  const std::lock_guard lock(stop_mutex_);
  for (const Lane& lane : lanes_) lane.router->close();
  for (const Lane& lane : lanes_) lane.runtime->shut_down();
  if (placer_runtime_) placer_runtime_->shut_down();
  if (channel_) channel_->stop();
}

Outcome HostCluster::run(placement::Operation operation, Duration timeout) {
  if (WorkerRuntime::is_any_needed_here()) return deadlock_failure();
  const auto promise = std::make_shared<std::promise<Outcome>>();
  placer_->run(std::move(operation), timeout, [promise](Outcome outcome) { promise->set_value(std::move(outcome)); });
  return promise->get_future().get();
}

void HostCluster::describe(HostSummary& summary) const {
  const bool has_placement = placer_->map().read([&summary](const placement::ClusterMap& map) {
    for (const auto& [id, host] : map.hosts) {
      if (host.state != placement::HostEntry::State::removed) summary.hosts.try_emplace(id, host.address);
    }
    return !map.hosts.empty();
  });
  summary.lacks_groups =
      placer_->lacks_groups() || placer_->is_removed() || (is_on_lost_disk_ && summary.groups == 0 && !has_placement);
}

void HostCluster::on_rpc(const Routing& route, bool is_request, host_rpc::Body&& body) {
  std::visit(base::Overloaded{
                 [&](host_rpc::Calls& calls) {
                   // The routers of different hosts are spread over the workers too.
                   lanes_[(calls.router + route.from.value) % lanes_.size()].router->take(route, std::move(calls));
                 },
                 [&](host_rpc::Answers& answers) {
                   if (answers.router < lanes_.size()) lanes_[answers.router].router->take(route, std::move(answers));
                 },
                 [&](host_rpc::Hello& hello) { placer_->take(route, is_request, std::move(hello)); },
             },
             body);
}

void HostCluster::on_hosts(const routing::Hosts& hosts) {
  for (const Lane& lane : lanes_) lane.router->take(hosts);
  placer_->take(hosts);
}

}  // namespace libraft::hosting
