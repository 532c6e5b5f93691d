// ThreadedProcess: the workers, the disk threads and the TCP port of a real host.
#pragma once

#include "host/process.hpp"
#include "host/threads/disk_workers.hpp"
#include "host/threads/log_watch.hpp"
#include "host/threads/workers.hpp"
#include "runtime/node_runtime.hpp"
#include "task/task_group.hpp"
#include "transport/tcp/shared/shared_tcp.hpp"

#include <libraft/group_host.hpp>

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

namespace libraft::hosting {

class ThreadedProcess final : public Process {
 public:
  /// Throws std::system_error if a thread cannot be created.
  ThreadedProcess(const HostSetup& setup, const std::shared_ptr<detail::ClientGate>& gate);
  ~ThreadedProcess() = default;
  ThreadedProcess(const ThreadedProcess&) = delete;
  ThreadedProcess& operator=(const ThreadedProcess&) = delete;

  [[nodiscard]] TimePoint now() const override;
  [[nodiscard]] std::chrono::system_clock::time_point wall_time() const override {
    return std::chrono::system_clock::now();
  }
  [[nodiscard]] std::uint64_t draw() override;
  [[nodiscard]] SharedLogOptions log_options() override;
  [[nodiscard]] std::shared_ptr<storage::shared::HostedLog> make_log(std::string folder,
                                                                     const SharedLogOptions& options) override {
    return storage::shared::hosted_log(std::move(folder), options);
  }
  void call_log(std::function<void()> call) override { DiskWorkers::post(disk_, std::move(call)); }
  void watch(std::shared_ptr<GroupTable> table, std::shared_ptr<const LogFolders> logs) override {
    log_watch_.start(std::move(table), std::move(logs));
  }
  [[nodiscard]] Expected<> listen() override;
  [[nodiscard]] std::unique_ptr<Transport> transport() override { return tcp_->transport_on(0); }
  void probe(const Peer& host, std::function<void(Expected<>)> done) override;
  [[nodiscard]] Expected<Replica> make_node(Parts parts) override;
  void on_stopping(GroupId group) override;
  void on_stopped(GroupId group) override;
  [[nodiscard]] std::size_t workers() const override { return workers_.all().size(); }
  [[nodiscard]] runtime::NodeRuntime& router_runtime(std::size_t worker) override { return *runtimes_[worker]; }
  [[nodiscard]] Runtime& add_runtime() override { return *runtimes_.emplace_back(runtime_on(0, disk_)); }
  [[nodiscard]] Duration linger(std::size_t worker, std::size_t groups) const override;
  void close() override;
  void drain() override;

  [[nodiscard]] std::vector<std::string> stalled_logs() const { return log_watch_.stalled(); }
  [[nodiscard]] bool is_stuck() const;
  [[nodiscard]] std::map<NodeId, Failure> link_errors();
  /// Returns the space of each folder that has groups.
  [[nodiscard]] std::vector<DiskSpace> spaces();
  /// These run the asynchronous calls of Placement. A restore reads its file, and must not hold the other calls up.
  [[nodiscard]] task::TaskGroup& calls() { return *calls_; }
  [[nodiscard]] task::TaskGroup& restores() { return *restores_; }

 private:
  [[nodiscard]] std::unique_ptr<runtime::NodeRuntime> runtime_on(std::size_t worker,
                                                                 std::shared_ptr<DiskWorkers::Client> background) const;

  const HostSetup setup_;
  Workers workers_;
  const std::shared_ptr<DiskWorkers> disk_workers_;
  const std::shared_ptr<DiskWorkers::Client> disk_ = disk_workers_->client();
  const std::shared_ptr<FileSystem> files_;
  LogWatch log_watch_;
  std::unique_ptr<transport::ShardedTcp> tcp_;                   // close() takes it under mutex_
  std::size_t message_bytes_ = TcpOptions().message_bytes_max;   // of a group whose commands are no larger
  std::vector<std::unique_ptr<runtime::NodeRuntime>> runtimes_;  // first those of the routers
  std::optional<task::TaskGroup> calls_;
  std::optional<task::TaskGroup> restores_;
  std::mutex mutex_;
  // By mutex_:
  std::random_device device_;
  std::map<GroupId, std::shared_ptr<DiskWorkers::Client>> backgrounds_;  // each runs that lane of a replica
  std::set<std::shared_ptr<node::SharedSpace>> spaces_;
};

}  // namespace libraft::hosting
