// ClockWatch: warns if the time of new commands is far from the wall clock of this node.
#pragma once

#include "node/reporter.hpp"

#include <libraft/types.hpp>

#include <chrono>
#include <cstdint>

namespace libraft::node {

/// A late entry looks like a slow clock of its leader. So a difference counts only if it lasts.
class ClockWatch {
 public:
  /// Far more than the error of NTP and the way of an entry.
  static constexpr std::chrono::seconds kDifferenceMax{2};
  static constexpr std::chrono::seconds kLastsMin{5};
  static constexpr std::uint32_t kSamplesMin = 3;

  /// A new command has a stamp that is `ahead` of the own clock.
  void on_stamp(TimePoint now, std::chrono::duration<double> ahead, NodeId leader, Reporter& reporter) {
    if (std::chrono::abs(ahead) <= (has_warned_ ? kDifferenceMax / 2 : kDifferenceMax)) {
      if (has_warned_) reporter.log(LogLevel::info, "the time of commands agrees with the clock of this node again");
      *this = {};
      return;
    }
    if (has_warned_) return;
    if (samples_++ == 0) since_ = now;
    if (samples_ < kSamplesMin || now - since_ < kLastsMin) return;
    has_warned_ = true;
    reporter.log(LogLevel::warning,
                 "the time of the commands of leader {} is {:.0f} s {} the clock of this node. Check the clocks of all "
                 "members; see docs/using/time.md",
                 leader.value, std::chrono::abs(ahead).count(), ahead.count() > 0 ? "ahead of" : "behind");
  }

 private:
  TimePoint since_;
  std::uint32_t samples_ = 0;
  bool has_warned_ = false;
};

}  // namespace libraft::node
