// LeadershipBoard: tells the jobs of RaftNode::while_leading in which term their node leads.
#pragma once

#include "platform/condition.hpp"

#include <libraft/leader_job.hpp>
#include <libraft/logger.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

namespace libraft::runtime {

/// Thread-safe. The node and its jobs share it, so either may end first.
class LeadershipBoard {
 public:
  /// What the jobs need of their node.
  struct Node {
    std::function<void(std::string reason)> fail = {};
    std::function<bool()> is_needed_here = {};  ///< see NodeRuntime
    std::shared_ptr<Logger> logger = {};
  };

  /// `term` is zero while the node does not lead.
  void show(Term term);
  /// `node` is empty once the node is gone.
  void attach(Node node);
  /// Waits for the work of the jobs whose destructors could not, but no longer than `limit`.
  void wait_for_orphans(Duration limit);

 private:
  friend class libraft::LeaderJob;

  std::mutex mutex_;
  platform::Condition changed_;
  Term term_;
  Node node_;
  std::size_t orphans_ = 0;
  std::vector<std::stop_source> stops_;  // of the tokens that work has taken in `term_`
};

}  // namespace libraft::runtime
