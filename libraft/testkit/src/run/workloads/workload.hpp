// Workload: requests beside those of the clients, which use one feature of the nodes and check its promises.
#pragma once

#include "run/clients.hpp"
#include "run/cluster.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

namespace libraft::testkit {

class Workload : public Watcher, protected Part {
 public:
  /// Changes the options with which a node starts.
  virtual void adjust(NodeOptions&) const {}
  virtual void begin() = 0;
  /// The faults end. Requests that are open may still complete.
  virtual void stop() { is_stopped_ = true; }

 protected:
  Workload(Cluster& cluster, Purpose purpose) : Part(cluster), random_(stream(settings_.seed, purpose)) {}

  /// Calls `action` after about `pause`, unless the workload has stopped by then.
  void after(Duration pause, std::function<void()> action) {
    agenda_.in(random_.between(pause / 2, pause * 3 / 2), [this, action = std::move(action)] {
      if (!is_stopped_) action();
    });
  }

  Random random_;

 private:
  bool is_stopped_ = false;
};

// Their source files say what they check.
[[nodiscard]] std::unique_ptr<Workload> priority_workload(Cluster& cluster);
[[nodiscard]] std::unique_ptr<Workload> options_workload(Cluster& cluster);
[[nodiscard]] std::unique_ptr<Workload> feed_workload(Cluster& cluster);
[[nodiscard]] std::unique_ptr<Workload> bounded_read_workload(Cluster& cluster);
[[nodiscard]] std::unique_ptr<Workload> order_workload(Cluster& cluster, Clients& clients);

/// Returns the CoreOptions::held_bytes_max of the run.
[[nodiscard]] std::uint64_t held_bytes_of(const Settings& settings);

}  // namespace libraft::testkit
