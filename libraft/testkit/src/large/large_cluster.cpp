#include "large/large_cluster.hpp"

#include "large/large_host.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace libraft::testkit {

LargeCluster::LargeCluster(std::size_t hosts, std::uint64_t seed, const std::function<void(HostSetup&)>& adjust)
    : network_(heap_, nobody_, seed, hosts, {}) {
  HostSetup common;
  common.folder = "/data";
  for (std::uint64_t id = 1; id <= hosts; ++id) common.members.push_back({{id}, fmt::format("host-{}:7000", id)});
  std::vector<const SimulatedRuntime*> machines;
  for (const Peer& member : common.members) {
    HostSetup setup = common;
    setup.id = member.id;
    adjust(setup);
    machines.push_back(&hosts_.emplace_back(std::make_unique<LargeHost>(heap_, seed, std::move(setup)))->machine);
  }
  // As with the default of TcpOptions::silence_max.
  endpoints_.emplace(heap_, network_, machines, std::chrono::milliseconds(500));
}

LargeCluster::~LargeCluster() {
  for (const auto& host : hosts_) host->kill();
}

void LargeCluster::start(NodeId host) {
  hosts_.at(host.value - 1)->start(endpoints_.value());
}

void LargeCluster::kill(NodeId host) {
  hosts_.at(host.value - 1)->kill();
}

void LargeCluster::create(NodeId host, std::vector<GroupId> groups) {
  hosts_.at(host.value - 1)->spawn(cluster(host)->local().create(std::move(groups), {}));
}

hosting::HostCluster* LargeCluster::cluster(NodeId host) const {
  return hosts_.at(host.value - 1)->cluster();
}

LargeCluster::Sent LargeCluster::sent(NodeId host) const {
  return hosts_.at(host.value - 1)->sent;
}

bool LargeCluster::run_until(const std::function<bool()>& condition, Duration limit) {
  for (const TimePoint end = now() + limit; !condition(); run_for(std::chrono::milliseconds(100))) {
    if (now() >= end) return false;
  }
  return true;
}

void LargeCluster::run_for(Duration time) {
  const TimePoint end = now() + time;
  while (heap_.next_time() <= end) heap_.run_next();
  heap_.move_to(end);
}

}  // namespace libraft::testkit
