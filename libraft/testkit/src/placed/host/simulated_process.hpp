// SimulatedProcess: gives the code of a host virtual time, a simulated disk and simulated links instead of threads.
#pragma once

#include "host/process.hpp"
#include "placed/host/machine.hpp"
#include "simulation/simulated_budget.hpp"

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::testkit::placed {

/// Makes the times of a node so short, and its snapshots so frequent, that a run of seconds has many of each.
void shorten_times(NodeOptions& options);

/// What a host runs during a rolling upgrade.
enum class Software {
  newest,
  held,      ///< the newest release with NodeOptions::hold_versions
  previous,  ///< the release of kOldestClusterVersion
};

class SimulatedProcess final : public hosting::Process, private Job {
 public:
  struct Hooks {
    std::function<void(GroupId)> before_node;  ///< the replica in the place of that group is about to get a node
    std::function<void(GroupId, Incarnation)> on_stored;  ///< that node has data
    std::function<void(GroupId)> on_stopped;              ///< the host has let go of the node of a group of the user
  };

  SimulatedProcess(Machine& machine, Software software, Hooks hooks);
  ~SimulatedProcess() = default;
  SimulatedProcess(const SimulatedProcess&) = delete;
  SimulatedProcess& operator=(const SimulatedProcess&) = delete;

  /// Lets the logs take a turn soon if they have work. Call it after each job.
  void poll();
  /// Keeps the logs until the end of this object, so that they outlive their storages.
  void hold_logs() { held_logs_ = logs(); }
  [[nodiscard]] std::vector<std::shared_ptr<storage::shared::DrivenLog>> logs() const;
  /// Is empty until a replica of the user has started.
  std::optional<SimulatedBudget> budget;

  [[nodiscard]] TimePoint now() const override { return machine_.runtime.now(); }
  [[nodiscard]] std::chrono::system_clock::time_point wall_time() const override;
  [[nodiscard]] std::uint64_t draw() override { return machine_.draw(); }
  [[nodiscard]] SharedLogOptions log_options() override;
  [[nodiscard]] std::shared_ptr<storage::shared::HostedLog> make_log(std::string folder,
                                                                     const SharedLogOptions& options) override;
  void call_log(std::function<void()> call) override { call(); }
  void watch(std::shared_ptr<hosting::GroupTable> /*table*/,
             std::shared_ptr<const hosting::LogFolders> /*logs*/) override {}
  [[nodiscard]] Expected<> listen() override { return {}; }
  [[nodiscard]] std::unique_ptr<Transport> transport() override { return machine_.transport({}); }
  void probe(const Peer& host, std::function<void(Expected<>)> done) override;
  [[nodiscard]] Expected<hosting::Replica> make_node(Parts parts) override;
  void on_stopping(GroupId /*group*/) override {}
  void on_stopped(GroupId group) override { hooks_.on_stopped(group); }
  void adjust_placement(NodeOptions& options) override;
  [[nodiscard]] std::size_t starts_max() const override { return machine_.starts_max.value_or(hosting::kStartsMax); }
  [[nodiscard]] std::size_t workers() const override { return routers_.size(); }
  [[nodiscard]] Runtime& router_runtime(std::size_t worker) override { return *routers_.at(worker); }
  [[nodiscard]] Runtime& add_runtime() override { return machine_.take_lanes().runtime; }
  /// The last worker counts as busy.
  [[nodiscard]] Duration linger(std::size_t worker, std::size_t /*groups*/) const override {
    return std::chrono::milliseconds(worker + 1 == workers() && machine_.site.stage.is_checked ? 2 : 0);
  }
  void close() override {}
  void drain() override {}

 private:
  class WatchedNode;

  /// The turn of the logs.
  void run() noexcept override;

  Machine& machine_;
  const Software software_;
  const Hooks hooks_;
  const std::shared_ptr<FileSystem> files_ = machine_.disk.mount();
  Runtime& writer_ = machine_.take_lanes().runtime;
  std::vector<Runtime*> routers_;
  std::vector<std::weak_ptr<storage::shared::DrivenLog>> logs_;
  std::vector<std::shared_ptr<storage::shared::DrivenLog>> held_logs_;
  bool is_turn_due_ = false;
};

}  // namespace libraft::testkit::placed
