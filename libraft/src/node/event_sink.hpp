// EventSink: the way from the parts of a node back to its core.
#pragma once

#include "core/input.hpp"

#include <libraft/event.hpp>

#include <string>
#include <system_error>

namespace libraft::node {

/// The driver, as its parts see it. Protocol lane only.
struct EventSink {
  /// Hands `event` to the core. If a round is in progress, the core gets it in that round or the next one.
  virtual void deliver(Event event) = 0;
  /// Hands `notice` to the core at once, also during a round.
  virtual void notify(core::Notice notice) = 0;
  /// Starts a round without an event, because messages or requests wait. Does nothing if a round is in progress.
  virtual void wake() = 0;
  /// Looks at the deadlines again, without a round.
  virtual void settle() = 0;
  /// Fails the node. `reason` is a sentence for its operator.
  virtual void fail(std::error_code error, std::string reason) = 0;

 protected:
  ~EventSink() = default;
};

}  // namespace libraft::node
