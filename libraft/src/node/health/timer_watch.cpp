#include "node/health/timer_watch.hpp"

#include "base/api/availability.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::node {

void TimerWatch::on_time(TimePoint now, const CoreOptions& own, std::span<const PeerProgress> followers) {
  constexpr Duration kChangeTimeMax = std::chrono::seconds(5);
  std::vector<Difference> present;
  for (const PeerProgress& follower : followers) {
    std::string words = base::timers_that_differ(follower, own.election_timeout, own.heartbeat_interval);
    if (words.empty()) continue;
    const auto known = std::find_if(differences_.begin(), differences_.end(), [&](const Difference& each) {
      return each.follower == follower.id && each.words == words;
    });
    TimePoint log_at = known == differences_.end() ? now + kChangeTimeMax : known->log_at;
    if (now >= log_at) {
      reporter_.log(LogLevel::warning, "node {} {}. Give all members the same values, also for their next start",
                    follower.id.value, words);
      log_at = kNever;
    }
    present.push_back({follower.id, std::move(words), log_at});
  }
  differences_ = std::move(present);
}

}  // namespace libraft::node
