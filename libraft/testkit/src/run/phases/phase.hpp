// Phase: what follows in some runs when the cluster is healed and idle. The source files say what each one checks.
#pragma once

#include "checks/ledger.hpp"
#include "run/clients.hpp"
#include "run/cluster.hpp"
#include "run/faults/fault_limits.hpp"

#include <cstdint>
#include <functional>

namespace libraft::testkit {

struct Healed {
  Cluster& cluster;
  Clients& clients;
  const Ledger& ledger;  ///< it stays as it is while the checks do not watch
  const FaultLimits& limits;
  Duration timeout;                    ///< the longest election timeout
  std::function<Duration()> transfer;  ///< returns the time that a node may need to catch up
  std::function<void()> heal;          ///< heals the cluster again
  std::function<void()> unwatch;       ///< ends the other checks for good
};

class Phase : protected Part {
 protected:
  Phase(const Healed& healed, Purpose purpose)
      : Part(healed.cluster), healed_(healed), random_(stream(settings_.seed, purpose)) {}

  [[nodiscard]] const Configuration& committed() const { return ledger_.history.committed_configuration().value; }
  /// Returns the time for a cluster that must also elect a leader and serve its clients.
  [[nodiscard]] Duration service_time() const {
    return 40 * timeout_ + 2 * settings_.clients.wait_max() + 2 * healed_.transfer();
  }
  /// A new disk gets the whole log, one message at a time at worst.
  [[nodiscard]] Duration whole_log_time() const {
    return static_cast<Duration::rep>(ledger_.history.committed().value) * latency_of(settings_);
  }

  const Healed& healed_;
  Clients& clients_ = healed_.clients;
  const Ledger& ledger_ = healed_.ledger;
  const Duration timeout_ = healed_.timeout;
  const Duration election_timeout_ = settings_.simulation.core.election_timeout;  // the shortest one
  Random random_;
};

// Each returns how often it has struck: never if the cluster does not suit it.
std::uint64_t maintain(const Healed& healed);
std::uint64_t leave_last_copy(const Healed& healed);
std::uint64_t relocate(const Healed& healed);
std::uint64_t refound(const Healed& healed);
std::uint64_t diverge(const Healed& healed);

}  // namespace libraft::testkit
