// OptionsWorkload: changes the LiveOptions of running nodes, and restores them when the faults end.
//
//   iO1  a valid change is in force as a whole, in the status and in the core, and an invalid one changes nothing
//   iO2  no timer of a core runs longer than the options in force allow
#pragma once

#include "run/workloads/workload.hpp"

#include <libraft/options.hpp>

#include <map>

namespace libraft::testkit {

class OptionsWorkload final : public Workload {
 public:
  explicit OptionsWorkload(Parts parts) : Workload(std::move(parts), Purpose::live_options) {}

  void begin() override;
  void stop() override;

  // Watcher.
  void on_started(NodeId id, std::uint64_t) override { nodes_.erase(id); }
  void on_stepped(NodeId id, const Core& core) override;

 private:
  struct Known {
    NodeOptions first;     ///< at the start of the node
    NodeOptions expected;  ///< after the changes that have completed
  };

  [[nodiscard]] LiveOptions draw_change(const NodeOptions& first);
  void send(NodeId id, const LiveOptions& change);
  void judge(NodeId id, const LiveOptions& change, std::error_code error);

  const Duration pause_ = random_.log_between(std::chrono::milliseconds(300), std::chrono::seconds(10));
  std::map<NodeId, Known> nodes_;  // those that have got a change in this life
};

}  // namespace libraft::testkit
