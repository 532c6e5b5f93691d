// SpaceRetry: decides when to repeat a restore, a start or a repair that has found no space, and logs the pause.
#pragma once

#include "base/limits.hpp"
#include "node/reporter.hpp"
#include "node/request.hpp"

#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace libraft::node {

/// Protocol lane only.
class SpaceRetry {
 public:
  SpaceRetry(const base::NodeSettings& options, Reporter& reporter) : options_(options), reporter_(reporter) {}

  /// A restore that began at `begun` has found no space. Returns a failure if NodeOptions::no_space_max is over.
  [[nodiscard]] std::optional<Failure> on_restore_without_space(TimePoint begun, TimePoint now) {
    if (std::exchange(cause_, Cause::restore) != Cause::restore) {
      reporter_.log(LogLevel::error,
                    "there is no space to restore a snapshot. Enlarge the volume of the state machine or remove other "
                    "files from it. The node retries, and applies nothing meanwhile");
    }
    // Each attempt may write gigabytes and fill the volume of the log, so attempts take at most half of the time.
    if (pause(now, now - begun)) return std::nullopt;
    return Failure{errc::no_space, "the disk stayed full, so the state machine could not restore a snapshot"};
  }
  /// Does the same for a node without a core. The next attempt comes `extra` later than that of a write would.
  [[nodiscard]] std::optional<Failure> on_no_space(const std::string& problem, TimePoint now, Duration extra) {
    if (std::exchange(cause_, Cause::storage) != Cause::storage) {
      reporter_.log(LogLevel::error,
                    "the disk is full. Enlarge the volume or remove other files from it. The node waits for space, and "
                    "neither votes nor serves meanwhile ({})",
                    problem);
    }
    if (pause(now, extra)) return std::nullopt;
    return Failure{errc::no_space, "the disk stayed full: " + problem};
  }
  void on_space() {
    if (cause_ == Cause::restore) reporter_.log(LogLevel::info, "there was space to restore the snapshot");
    if (cause_ == Cause::storage) reporter_.log(LogLevel::info, "the disk has space again");
    cause_ = Cause::none;
    gives_up_at_.reset();
  }

  /// Returns true from the first attempt that finds no space until one succeeds.
  [[nodiscard]] bool is_waiting() const { return cause_ != Cause::none; }
  [[nodiscard]] TimePoint next_deadline() const { return at_; }
  /// Returns true once for each pause that is over. kNever ends any pause.
  [[nodiscard]] bool take_due(TimePoint now) {
    if (at_ == kNever || now < at_) return false;
    at_ = kNever;
    return true;
  }

 private:
  enum class Cause { none, restore, storage };

  /// Returns false if the node has waited long enough.
  [[nodiscard]] bool pause(TimePoint now, Duration extra) {
    if (gives_up_at_ && now >= *gives_up_at_) return false;
    if (!gives_up_at_) gives_up_at_ = deadline_after(now, options_.no_space_max);
    at_ = std::min(deadline_after(deadline_after(now, extra), options_.no_space_retry_interval), kNever - Duration(1));
    return true;
  }

  const base::NodeSettings& options_;
  Reporter& reporter_;
  Cause cause_ = Cause::none;
  std::optional<TimePoint> gives_up_at_;
  TimePoint at_ = kNever;
};

}  // namespace libraft::node
