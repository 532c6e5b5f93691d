// Members: three nodes, or four hosts with three replicas of each group, which a test stops, destroys and starts.
#pragma once

#include "calls/ledger.hpp"
#include "support/host_cluster.hpp"

#include <libraft/group_host.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

namespace libraft::test::calls {

/// One of the two is set, unless the member is down. The last copy destroys it, on whichever thread that is.
struct Member {
  std::shared_ptr<RaftNode> node = {};
  std::shared_ptr<GroupHost> host = {};

  [[nodiscard]] bool is_up() const { return node || host; }
  /// Returns null if there is no replica.
  [[nodiscard]] std::shared_ptr<RaftNode> replica(GroupId group) const { return host ? host->group(group) : node; }
  [[nodiscard]] std::error_code stop(const StopOptions& options) const {
    return host ? host->stop(options) : node->stop(options);
  }
};

/// Any thread may call get(), and one thread the rest.
class Members {
 public:
  struct Setup {
    bool are_hosts = false;
    bool has_small_queues = false;
    bool takes_snapshots = false;
  };

  /// Starts all of them, and creates the groups.
  Members(Setup setup, std::shared_ptr<Ledger> ledger);

  [[nodiscard]] std::uint64_t size() const { return setup_.are_hosts ? 4 : 3; }
  [[nodiscard]] std::vector<GroupId> groups() const {
    return setup_.are_hosts ? hosts::range(1, 2) : std::vector<GroupId>(1);
  }
  [[nodiscard]] Member get(std::uint64_t id);
  /// The member gets no new calls, except those of its ordered clients.
  [[nodiscard]] Member take(std::uint64_t id);
  /// Waits until the member is destroyed with all its threads.
  [[nodiscard]] bool await_end(std::uint64_t id);
  void start(std::uint64_t id);
  /// Returns the replicas of the members that are up, by member.
  [[nodiscard]] std::map<std::uint64_t, std::shared_ptr<RaftNode>> replicas(GroupId group);
  /// Waits until each group has a leader on which all its voters agree.
  [[nodiscard]] bool await_health();

 private:
  void adjust(NodeOptions& options) const;

  const Setup setup_;
  const std::shared_ptr<Ledger> ledger_;
  hosts::HostCluster site_;
  LocalNetwork network_;
  std::map<std::uint64_t, std::shared_ptr<MemoryDisk>> disks_;
  std::map<std::uint64_t, std::weak_ptr<Logger>> loggers_;  // each part of a member keeps its logger
  std::mutex mutex_;
  std::map<std::uint64_t, Member> running_;  // by mutex_
};

}  // namespace libraft::test::calls
