// SessionMisuse: requests beside those of the clients, which test the limits of sessions. It reuses sequence numbers,
// gives a `since` that cannot be true, and clears the filter of expired clients. None of these requests may execute a
// command, so no watcher hears of them.
//
//   iU4  a request with a true `since` never gets invalid_since
//   iU5  a sequence number that is reused for another command never succeeds, and a repeat never gets sequence_reused
#pragma once

#include "run/agenda.hpp"
#include "run/cluster.hpp"
#include "simulation/watcher.hpp"

#include <functional>
#include <string>
#include <system_error>

namespace libraft::testkit {

/// Returns whether the run clears the filter although clients expire, so that their requests can run again.
[[nodiscard]] bool forgets_expired_clients(const Service& service, const Settings& settings);

class SessionMisuse {
 public:
  SessionMisuse(const Service& service, Cluster& cluster, Agenda& agenda, const Settings& settings);

  /// Checks that the request of a correct client is not refused as a misuse.
  void check(const Operation& operation, std::error_code error) const;
  /// Sometimes sends a request after `operation`, which has succeeded as the entry `index`.
  void follow(const Operation& operation, LogIndex index);

  /// Called with the rule and a description.
  std::function<void(const char*, std::string)> on_violation;

 private:
  void send(const Operation& operation, LogIndex index);

  Cluster& cluster_;
  Agenda& agenda_;
  const ClientSettings& settings_;
  Random random_;
  /// The filter is cleared although clients expire. Their requests can then run again, and so could a reused number.
  const bool forgets_expired_;
};

}  // namespace libraft::testkit
