// What the parts of a router know about their host.
#pragma once

#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

namespace libraft::routing {

/// What the placement says about a group.
struct Whereabouts {
  std::vector<NodeId> hosts = {};
  bool is_expected = false;  ///< it may exist soon, even if no host has it now
};

struct RouterSetup {
  NodeId self;
  std::uint32_t number = 0;        ///< among the routers of the host
  std::uint64_t origin = 0;        ///< a random number that no other router has used
  Duration patience{};             ///< how long the first host may take before the next one is asked too
  std::size_t bytes_max = 0;       ///< of the open calls
  std::size_t link_bytes_max = 0;  ///< of the calls that may be on their way to one host
  std::function<Whereabouts(GroupId)> whereabouts;
  /// Returns how long a command waits for others of its group, while that many groups have some.
  std::function<Duration(std::size_t)> linger;
  std::function<void(const Failure&)> on_failure;  ///< an exception has closed the router

  /// That of a group. For so long, a silent host or a slow follower may just be busy, and another host would only pass
  /// a copy on to the same leader.
  [[nodiscard]] Duration election_timeout() const { return 4 * patience; }
  /// A read of the feed goes on for this long after its wait.
  [[nodiscard]] Duration feed_patience() const { return 4 * election_timeout(); }
};

}  // namespace libraft::routing
