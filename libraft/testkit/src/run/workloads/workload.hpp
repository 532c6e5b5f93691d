// Workload: requests beside those of the clients, which use one feature of the nodes and check its promises.
#pragma once

#include "run/agenda.hpp"
#include "run/cluster.hpp"
#include "run/settings.hpp"
#include "simulation/watcher.hpp"

#include <functional>
#include <string>
#include <utility>

namespace libraft::testkit {

class Workload : public Watcher {
 public:
  struct Parts {
    Cluster& cluster;
    Agenda& agenda;
    const Settings& settings;
    std::function<void(std::string invariant, std::string sentence)> find;
  };

  /// Changes the options with which a node starts.
  virtual void adjust(NodeOptions&) const {}
  virtual void begin() = 0;
  /// The faults end. Requests that are open may still complete.
  virtual void stop() { is_stopped_ = true; }

 protected:
  Workload(Parts parts, Purpose purpose) : run_(std::move(parts)), random_(stream(run_.settings.seed, purpose)) {}

  /// Calls `action` after about `pause`, unless the workload has stopped by then.
  void after(Duration pause, std::function<void()> action) {
    run_.agenda.in(random_.between(pause / 2, pause * 3 / 2), [this, action = std::move(action)] {
      if (!is_stopped_) action();
    });
  }
  [[nodiscard]] NodeId any_node() { return run_.cluster.ids()[random_.below(run_.cluster.ids().size())]; }
  [[nodiscard]] Simulation& simulation() const { return run_.cluster.simulation(); }

  const Parts run_;
  Random random_;

 private:
  bool is_stopped_ = false;
};

}  // namespace libraft::testkit
