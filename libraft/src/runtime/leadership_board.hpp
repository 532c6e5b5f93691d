// LeadershipBoard: tells the jobs of RaftNode::while_leading in which term their node leads.
#pragma once

#include <libraft/leader_job.hpp>
#include <libraft/types.hpp>

#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>

namespace libraft::runtime {

/// Thread-safe. The node and its jobs share it, so either may end first.
class LeadershipBoard {
 public:
  /// `term` is zero while the node does not lead.
  void show(Term term);
  /// `fail` fails the node. It is empty once the node is gone.
  void attach(std::function<void(std::string reason)> fail);

 private:
  friend class libraft::LeaderJob;

  std::mutex mutex_;
  std::condition_variable changed_;
  Term term_;
  std::function<void(std::string)> fail_;
};

}  // namespace libraft::runtime
