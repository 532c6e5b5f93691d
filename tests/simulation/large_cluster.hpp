// LargeCluster: any number of simulated hosts with their default options. It checks nothing, and counts messages.
#pragma once

#include "placed/fleet.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

namespace libraft::testkit {

class LargeCluster : private Watcher {
 public:
  struct Sent {
    std::uint64_t of_placement = 0;  ///< the messages of its group, and the greetings of the hosts
    std::uint64_t of_groups = 0;
  };

  /// No host runs yet. Each lists all others, and `adjust` completes its setup.
  LargeCluster(std::size_t hosts, std::uint64_t seed, const std::function<void(HostSetup&)>& adjust)
      : stage_{.service = {}, .seed = seed, .is_checked = false, .hosts = hosts}, fleet_(stage_, hosts) {
    fleet_.faults_of_network.add(*this);
    for (placed::SimulatedHost& host : fleet_.hosts) adjust(host.setup);
  }

  void start(NodeId host) { fleet_.host(host).start(); }
  /// Ends the process, and keeps its disk.
  void kill(NodeId host) { fleet_.host(host).crash(Unsynced::kept); }
  /// Begins GroupHost::create on a host that runs.
  void create(NodeId host, std::vector<GroupId> groups) {
    fleet_.host(host).call(cluster(host)->local().create(std::move(groups), {}), [](const Expected<>& /*done*/) {});
  }
  /// Returns null unless start_host would have returned.
  [[nodiscard]] hosting::HostCluster* cluster(NodeId host) const { return fleet_.hosts.at(host.value - 1).cluster(); }
  [[nodiscard]] Sent sent(NodeId host) const { return sent_.contains(host) ? sent_.at(host) : Sent(); }
  [[nodiscard]] TimePoint now() const { return stage_.now(); }

  /// Returns false if `condition` does not hold within `limit`. It is checked ten times a second.
  bool run_until(const std::function<bool()>& condition, Duration limit) { return fleet_.poll(condition, limit); }
  void run_for(Duration time) { fleet_.run_for(time); }

 private:
  void on_sent(const Message& message) override {
    Sent& counts = sent_[message.route.from];
    ++(message.route.group == GroupId{} ? counts.of_placement : counts.of_groups);
  }

  std::map<NodeId, Sent> sent_;
  placed::Stage stage_;
  placed::Fleet fleet_;
};

}  // namespace libraft::testkit
