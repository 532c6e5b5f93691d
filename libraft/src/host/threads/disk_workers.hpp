// DiskWorkers: the threads on which the groups of a host run their lanes that block on the disk.
//
// The library's own pool adds a thread for each job that blocks, which is too much with thousands of groups.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

namespace libraft::hosting {

/// Invariant: at most `limited_max` jobs of limited clients run, so the other threads stay free for all other jobs.
///
/// Each client keeps the workers alive, because a node may outlive its host, and may end on any thread.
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
  /// Runs a job that does not throw.
  static void post(const std::shared_ptr<Client>& client, std::function<void()> job);
  /// Lets a job of `client` rest, unless other jobs wait for its place.
  static void pause(Client& client, std::chrono::nanoseconds time);
  /// Ends the limit for the waiting and the future jobs of `client`.
  static void lift_limit(Client& client);

 private:
  class Queues;

  void end();

  const std::shared_ptr<Queues> queues_;  // shared with the threads, because one of them may destroy this object
  std::vector<std::thread> threads_;
};

}  // namespace libraft::hosting
