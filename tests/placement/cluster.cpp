#include "placement/cluster.hpp"

#include <fmt/format.h>

#include <chrono>
#include <string>
#include <utility>

namespace placement_test {

Cluster::Cluster(std::uint64_t seed, std::uint64_t founders, bool traces)
    : stage{seed, traces}, network(stage.heap, watchers, seed, kHosts, {}) {
  std::vector<const kit::SimulatedRuntime*> machines;
  for (NodeId id{1}; id.value <= kHosts; ++id.value) {
    stage.addresses[id] = fmt::format("host-{}:7000", id.value);
    machines.push_back(&hosts.emplace_back(stage, id).machine());
  }
  for (SimulatedHost& each : hosts) {
    for (const auto& [id, address] : stage.addresses) {
      if (id.value <= founders || id == each.setup.id) each.setup.members.push_back({id, address});
    }
    each.setup.cluster_exists = each.setup.id.value > founders;
  }
  stage.endpoints = &endpoints.emplace(stage.heap, network, machines, std::chrono::milliseconds(100));
}

Cluster::~Cluster() {
  stage.traces = false;
  for (SimulatedHost& each : hosts) each.crash(kit::Unsynced::lost);
}

bool Cluster::run_until(const std::function<bool()>& condition, Duration limit) {
  const libraft::TimePoint end = stage.heap.now() + limit;
  while (stage.ledger.violation().empty()) {
    if (condition()) return true;
    if (stage.heap.next_time() > end) break;
    stage.heap.run_next();
    for (SimulatedHost& each : hosts) {
      if (each.folder().disk.has_lost_power()) each.crash();
    }
  }
  stage.heap.move_to(end);
  return false;
}

void Cluster::ask(SimulatedHost& through, GroupId group, bool is_query,
                  std::function<void(std::optional<std::uint64_t>)> done) {
  const Ledger::Request request = stage.ledger.begin(group, is_query);
  auto completion = libraft::detail::make_completion<std::error_code, libraft::Applied>(
      [this, request, done = std::move(done)](std::error_code error, const libraft::Applied& result) {
        stage.ledger.end(request, error, result);
        if (error) stage.trace(fmt::format("request for group {}: {}", request.group.value, error.message()));
        done(error ? std::nullopt : std::optional<std::uint64_t>(std::stoull(std::string(result.reply.view()))));
      });
  if (is_query) return through.router()->query(group, "", {}, std::move(completion));
  through.router()->submit(group, libraft::Bytes(std::to_string(request.command)), {}, std::move(completion));
}

void Cluster::relocate(SimulatedHost& host) {
  const std::string& address = stage.addresses[host.setup.id].insert(0, "new-");
  for (libraft::Peer& member : host.setup.members) {
    if (member.id == host.setup.id) member.address = address;
  }
}

}  // namespace placement_test
