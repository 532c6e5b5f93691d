// DiskWorkers: the threads on which the groups of a host run their lanes that block on the disk.
//
// The library's own pool adds a thread for each job that blocks, which is too much with thousands of groups.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/execution_context.hpp>

#include <cstddef>
#include <memory>
#include <thread>
#include <vector>

namespace libraft::hosting {

/// Invariant: at most `limited_max` jobs of limited clients run, so the other threads stay free for all other jobs.
///
/// Each executor keeps the workers alive, because a node may outlive its host, and may end on any thread.
class DiskWorkers : public std::enable_shared_from_this<DiskWorkers> {
 public:
  struct Options {
    std::size_t threads = 0;
    std::size_t limited_max = 0;
  };
  /// A source of jobs.
  struct Client;

  /// Throws std::system_error if a thread cannot be created.
  explicit DiskWorkers(const Options& options);
  ~DiskWorkers();
  DiskWorkers(const DiskWorkers&) = delete;
  DiskWorkers& operator=(const DiskWorkers&) = delete;

  [[nodiscard]] std::shared_ptr<Client> client();
  [[nodiscard]] std::shared_ptr<Client> limited_client();
  /// Returns an executor for jobs that do not throw.
  [[nodiscard]] static asio::any_io_executor executor_of(std::shared_ptr<Client> client);
  /// Ends the limit for the waiting and the future jobs of `client`.
  static void lift_limit(Client& client);

 private:
  class Executor;
  class Queues;

  void end();

  asio::execution_context context_;       // has the strands of the lanes
  const std::shared_ptr<Queues> queues_;  // shared with the threads, because one of them may destroy this object
  std::vector<std::thread> threads_;
};

}  // namespace libraft::hosting
