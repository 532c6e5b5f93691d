// Work that only the leader does; see RaftNode::while_leading.
#pragma once

#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <functional>
#include <memory>
#include <stop_token>

namespace libraft {

namespace runtime {
class LeadershipBoard;
}

/// @addtogroup run_a_node
/// @{

/// One term in which this node leads. Thread-safe, and valid until the work that received it returns.
///
/// A node learns only after a while that it is deposed, so the work of two leaders can overlap. Fence it with term():
/// pass the term as ProposeOptions::only_in_term, and let other systems refuse a term below one that they have seen.
struct Leadership {
  /// Returns the term, which is higher than that of each earlier leader.
  [[nodiscard]] virtual Term term() const = 0;
  /// Waits for `duration` and returns true. Returns false as soon as the work must stop.
  [[nodiscard]] virtual bool wait(Duration duration) const = 0;
  /// Returns true if the work must stop: the node no longer leads in this term, it stops, or the job is destroyed.
  [[nodiscard]] bool stop_requested() const { return !wait(Duration::zero()); }
  /// Returns a token that is stopped when the work of this term must stop. It may outlive the work.
  ///
  /// Its callbacks run on a thread of their own, so they may block, and may call the node.
  [[nodiscard]] virtual std::stop_token stop_token() const = 0;

 protected:
  ~Leadership() = default;
};

/// Owns the thread of RaftNode::while_leading.
class LIBRAFT_EXPORT LeaderJob {
 public:
  LeaderJob(LeaderJob&&) noexcept;             ///< takes over the other job
  LeaderJob& operator=(LeaderJob&&) noexcept;  ///< ends this job, and takes over the other one
  /// Asks the work to stop, and waits until it has returned.
  ///
  /// Do not destroy a job in an observer, a state machine or a handler without an executor, because its work may be
  /// waiting for that thread. There the destructor waits for half a second, logs an error, and lets the work end later.
  /// In the work itself, it returns at once.
  ~LeaderJob();

 private:
  friend class RaftNode;
  class Worker;
  LeaderJob(std::shared_ptr<runtime::LeadershipBoard> board, std::function<void(const Leadership&)> work);

  std::unique_ptr<Worker> worker_;
};

/// @}

}  // namespace libraft
