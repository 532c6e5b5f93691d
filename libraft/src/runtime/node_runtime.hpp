// NodeRuntime: what RaftNode needs of its threads, beyond the Runtime of its node.
#pragma once

#include "platform/clock.hpp"

#include <libraft/detail/handler_operation.hpp>
#include <libraft/runtime.hpp>

#include <asio/any_io_executor.hpp>

namespace libraft::node {
class Node;
}

namespace libraft::runtime {

/// Its destructor waits as shut_down() does, unless abandon() was called.
struct NodeRuntime : Runtime, detail::HandlerQueue {
  [[nodiscard]] TimePoint boot_time() const noexcept final { return platform::boot_time(); }
  /// Names the node, before any work.
  virtual void attach(node::Node& /*node*/) {}
  /// On the background lane. Rests for at most `time`.
  virtual void pause(Duration time) = 0;
  /// Returns executor(), on which the user may then run functions, timers and sockets.
  [[nodiscard]] virtual const asio::any_io_executor& executor_for_user() = 0;
  /// True if the calling thread must not wait for the node, because the node may need it: it runs one of the lanes at
  /// the moment, or the protocol of another node.
  [[nodiscard]] virtual bool is_needed_here() const = 0;
  /// Waits until all submitted work is done. Submit nothing more, and do not call it on a thread that is needed.
  virtual void shut_down() = 0;
  /// Ends the protocol lane while another lane is busy. Call it instead of shut_down(), and then wait_for_lanes().
  virtual void abandon() = 0;
  /// Waits until the lanes that may block are idle.
  virtual void wait_for_lanes() = 0;
};

}  // namespace libraft::runtime
