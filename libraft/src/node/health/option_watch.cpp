#include "node/health/option_watch.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

namespace libraft::node {

void OptionWatch::update(TimePoint now, std::vector<OptionDifference> present) {
  constexpr Duration kChangeTimeMax = std::chrono::seconds(5);
  std::vector<TimePoint> times;
  for (const OptionDifference& difference : present) {
    const auto known = std::find(differences_.begin(), differences_.end(), difference);
    TimePoint log_at = known == differences_.end() ? now + kChangeTimeMax
                                                   : log_at_[static_cast<std::size_t>(known - differences_.begin())];
    if (now >= log_at) {
      reporter_.log(LogLevel::warning, "node {} {}. Give all members the same value, also for their next start",
                    difference.follower.value, to_string(difference));
      log_at = kNever;
    }
    times.push_back(log_at);
  }
  differences_ = std::move(present);
  log_at_ = std::move(times);
}

}  // namespace libraft::node
