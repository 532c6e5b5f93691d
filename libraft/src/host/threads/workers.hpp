// Workers: the loops of a host, and which of them runs each group.
#pragma once

#include "threads/backlog.hpp"
#include "threads/worker.hpp"

#include <libraft/group_host.hpp>

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

namespace libraft::hosting {

/// Each worker has threads of its own. Thread-safe.
class Workers {
 public:
  /// Throws std::system_error if a thread cannot be created.
  Workers(const HostBudget& budget, const std::shared_ptr<Logger>& logger);

  [[nodiscard]] const std::vector<std::shared_ptr<threads::Worker>>& all() const { return workers_; }
  [[nodiscard]] const std::shared_ptr<threads::Backlog>& backlog() const { return backlog_; }

  /// Returns the number of the worker for a group that starts. A leader has more work than a follower, so the groups
  /// that this host is meant to lead are spread by themselves.
  [[nodiscard]] std::size_t assign(GroupId group, bool is_meant_to_lead);
  /// The group has stopped.
  void release(GroupId group);

 private:
  struct Load {
    std::size_t groups = 0;
    std::size_t leaders = 0;  ///< among them
  };
  struct Assignment {
    std::size_t worker = 0;
    bool is_meant_to_lead = false;
  };

  const std::shared_ptr<threads::Backlog> backlog_ = std::make_shared<threads::Backlog>();
  std::vector<std::shared_ptr<threads::Worker>> workers_;
  std::mutex mutex_;
  // By mutex_:
  std::vector<Load> loads_;
  std::map<GroupId, Assignment> assignments_;
};

}  // namespace libraft::hosting
