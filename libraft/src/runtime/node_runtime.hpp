// NodeRuntime: what RaftNode needs of its threads, beyond the Runtime of its node.
#pragma once

#include "base/runtime.hpp"
#include "platform/clock.hpp"
#include "runtime/client_gate.hpp"

#include <libraft/detail/handler_operation.hpp>
#include <libraft/logger.hpp>

#include <memory>

namespace libraft::node {
class Node;
}

namespace libraft::runtime {

/// Its destructor waits as shut_down() does, unless abandon() was called.
struct NodeRuntime : Runtime, detail::HandlerQueue {
  [[nodiscard]] TimePoint boot_time() const noexcept final { return platform::boot_time(); }
  [[nodiscard]] asio::any_io_executor executor_for_token() final { return gate->executor_on(*this); }
  [[nodiscard]] std::shared_ptr<void> keep_timers() final { return gate ? gate->keep_timers() : nullptr; }
  /// Returns executor(), on which the user may then run functions, timers and sockets.
  [[nodiscard]] virtual const asio::any_io_executor& executor_for_user() { return executor(); }
  /// Names the node, before any work.
  virtual void attach(node::Node& /*node*/) {}
  /// On the background lane. Rests for at most `time`.
  virtual void pause(Duration time) = 0;
  /// From now on until unwatch(), logs it if the protocol lane no longer runs. The node exists for that long.
  virtual void watch(const node::Node& /*node*/, const std::shared_ptr<Logger>& /*logger*/) {}
  virtual void unwatch() {}
  /// See Status::is_stuck.
  [[nodiscard]] virtual bool is_stuck() const = 0;
  /// True if the calling thread must not wait for the node, because the node may need it: it runs one of the lanes at
  /// the moment, or the protocol of another node.
  [[nodiscard]] virtual bool is_needed_here() const = 0;
  /// Waits until the protocol lane is idle. Returns false if it runs on an executor that is not done after `limit`.
  [[nodiscard]] virtual bool wait_for_protocol(Duration limit) = 0;
  /// The node has stopped. Returns false if work still waits after `limit`, because an executor of the user does not
  /// run. Otherwise, shut_down() needs no such executor.
  [[nodiscard]] virtual bool come_to_rest(Duration /*limit*/) { return true; }
  /// Waits until all submitted work is done. Submit nothing more, and do not call it on a thread that is needed.
  virtual void shut_down() = 0;
  /// Ends the protocol lane while another lane is busy. Call it instead of shut_down(), and then wait_for_lanes().
  virtual void abandon() = 0;
  /// Waits until the lanes that may block are idle.
  virtual void wait_for_lanes() = 0;

  std::shared_ptr<detail::ClientGate> gate;  ///< of the node or host, which sets it before the first call of a user
};

}  // namespace libraft::runtime
