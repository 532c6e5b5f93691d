// SessionMisuse: requests beside those of the clients, which test the limits of sessions. It reuses sequence numbers,
// gives a `since` that cannot be true, and clears the filter of expired clients. None of these requests may execute a
// command, so no watcher hears of them.
//
//   iU4  a request with a true `since` never gets invalid_since
//   iU5  a sequence number that is reused for another command never succeeds, and a repeat never gets sequence_reused
#pragma once

#include "run/cluster.hpp"
#include "simulation/watcher.hpp"

#include <system_error>

namespace libraft::testkit {

/// Returns whether the run clears the filter although clients expire, so that their requests can run again.
[[nodiscard]] bool forgets_expired_clients(const Service& service, const Settings& settings);

class SessionMisuse : private Part {
 public:
  explicit SessionMisuse(Cluster& cluster) : Part(cluster) {}

  /// Checks that the request of a correct client is not refused as a misuse.
  void check(const Operation& operation, std::error_code error) const;
  /// Sometimes sends a request after `operation`, which has succeeded as the entry `index`.
  void follow(const Operation& operation, LogIndex index);

 private:
  void send(const Operation& operation, LogIndex index);

  Random random_ = stream(settings_.seed, Purpose::sessions, 1);
  /// The filter is cleared although clients expire. Their requests can then run again, and so could a reused number.
  const bool forgets_expired_ = forgets_expired_clients(service_, settings_);
};

}  // namespace libraft::testkit
