// Alarm: wakes a resting thread at once, when a socket has input, or after a delay.
#pragma once

#include "platform/sockets.hpp"

#include <chrono>
#include <memory>

namespace libraft::platform {

/// Thread-safe. If no thread waits when the alarm rings, the next wait() returns at once. Several rings may count as
/// one, and the alarm may ring early. On systems other than Linux, it always rings at once.
class Alarm {
 public:
  /// Throws std::system_error if the process has too many open files.
  Alarm();
  ~Alarm();

  /// Blocks until the alarm rings. A ring wakes one thread.
  void wait();

  void ring();
  /// Rings once, between half of `delay` and `delay` after the latest call. Always pass the same positive delay, and
  /// call this function from one thread at a time.
  void ring_within(std::chrono::nanoseconds delay);
  /// Rings once if a watched socket has unread input, now or before ignore_input() is called.
  void ring_on_input();
  void ignore_input();
  /// Watches `socket` until it is closed. This is best effort.
  void watch(SocketHandle socket);

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace libraft::platform
