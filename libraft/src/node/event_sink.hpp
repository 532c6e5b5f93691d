// EventSink: the driver, as its subsystems see it. It is their only way to the protocol and to each other.
#pragma once

#include "base/exception_text.hpp"
#include "node/notice.hpp"
#include "protocol/input.hpp"

#include <libraft/error.hpp>
#include <libraft/status.hpp>

#include <cstdint>
#include <string>
#include <system_error>
#include <utility>

namespace libraft::node {

/// What the subsystems are doing. Each time is when the current job was submitted, or kNever.
struct Activity {
  TimePoint write = kNever;
  TimePoint read = kNever;
  TimePoint apply = kNever;
  bool is_disk_full = false;              ///< a write waits for space
  bool is_restore_waiting = false;        ///< `apply` is when it began to wait for a permit
  bool is_restore_without_space = false;  ///< the volume of the state machine is full
  bool is_snapshot_oversized = false;     ///< see Captures::is_oversized()
  std::uint64_t unwritten_bytes = 0;
};

/// Returns the failure for an exception in the node's own code. Call it only in a catch block.
[[nodiscard]] inline Failure failure_by_exception() noexcept {
  try {
    throw;
  } catch (const std::bad_alloc&) {
    return {std::make_error_code(std::errc::not_enough_memory), base::exception_text()};
  } catch (const InvariantViolation&) {
    return {errc::invariant_violated, base::exception_text()};
  } catch (...) {
    return {errc::invariant_violated, base::exception_text("an unexpected exception was thrown: ")};
  }
}

/// Protocol lane only. No call reaches another subsystem while a round is in progress.
struct EventSink {
  /// Queues `input` for the protocol, and calls wake().
  virtual void deliver(protocol::Input&& input) = 0;
  /// Queues `notice`, ahead of what deliver() has queued. Outside a round, call wake() or deliver() afterwards.
  virtual void post(Notice&& notice) = 0;
  /// Starts a round. Does nothing if one is in progress.
  virtual void wake() = 0;
  /// Like wake(), for a caller that has only posted notices, and has no new deadline. The round may then be short.
  virtual void wake_for_notices() { wake(); }
  /// Looks at the deadlines again, without a round.
  virtual void settle() = 0;
  /// Fails the node. `reason` is a sentence for its operator.
  virtual void fail(std::error_code error, std::string reason) = 0;
  [[nodiscard]] virtual Activity activity() const = 0;

  /// Call it only in a catch block.
  void fail_by_exception() {
    Failure failure = failure_by_exception();
    fail(failure.error, std::move(failure.reason));
  }
  /// Calls post() and wake().
  void notify(Notice&& notice) {
    post(std::move(notice));
    wake();
  }

 protected:
  ~EventSink() = default;
};

}  // namespace libraft::node
