// Faults: the errors of a shared log that outlast the call which found them.
#pragma once

#include <libraft/error.hpp>

#include <atomic>
#include <map>
#include <mutex>
#include <string>
#include <system_error>

#include "storage/shared/records.hpp"

namespace libraft::shared {

/// An error, and a sentence about it.
struct Fault {
  std::error_code error;
  std::string detail;

  explicit operator bool() const { return static_cast<bool>(error); }
};

/// Invariant: the first final error stays. Thread-safe, and without a lock as long as there is no fault.
class Faults {
 public:
  /// Ends the log for all groups.
  void fail(const Fault& fault) {
    const std::lock_guard lock(mutex_);
    if (!final_) final_ = fault;
    has_any_ = true;
  }
  /// Stops one group, whose data cannot be read, until forget().
  void report_damage(const Owner& owner, const std::string& detail) {
    const std::lock_guard lock(mutex_);
    damage_.try_emplace(owner, detail);
    has_any_ = true;
  }
  void forget(const Owner& owner) {
    const std::lock_guard lock(mutex_);
    damage_.erase(owner);
    has_any_ = final_ || !damage_.empty();
  }

  /// Returns the final error of the log, or else the damage of `owner`.
  [[nodiscard]] Fault of(const Owner& owner) const {
    if (!has_any_) return {};
    const std::lock_guard lock(mutex_);
    const auto damaged = damage_.find(owner);
    return final_ || damaged == damage_.end() ? final_ : Fault{errc::corrupt_data, damaged->second};
  }
  [[nodiscard]] Fault of_log() const { return of({}); }

 private:
  std::atomic<bool> has_any_{false};
  mutable std::mutex mutex_;  // guards the members below
  Fault final_;
  std::map<Owner, std::string> damage_;
};

}  // namespace libraft::shared
