// SharedBudget: the part of a HostBudget that the nodes of a host draw on while they run.
#pragma once

#include "base/places.hpp"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace libraft::base {

/// Thread-safe. node::RequestShare and the turns in node/ have the rules.
struct SharedBudget {
  /// See HostBudget.
  struct Limits {
    std::size_t groups_max = 1;
    std::size_t request_bytes = 0;
    std::size_t transfers_max = 0;
    std::size_t elections_max = 0;
    std::size_t restores_max = 0;
  };

  explicit SharedBudget(const Limits& limits)
      : pool_bytes(static_cast<std::int64_t>(std::min<std::uint64_t>(limits.request_bytes / 2, kPoolBytesMax))),
        own_bytes(static_cast<std::int64_t>(static_cast<std::uint64_t>(pool_bytes) / limits.groups_max)),
        transfers(limits.transfers_max),
        elections(limits.elections_max),
        restores(limits.restores_max) {}

  /// Keeps sums from overflowing.
  static constexpr std::uint64_t kPoolBytesMax = std::uint64_t{1} << 60;

  const std::int64_t pool_bytes;  ///< for the requests of all groups
  const std::int64_t own_bytes;   ///< for the requests of each group, besides the pool
  Places transfers;
  Places elections;
  Places restores;
  /// Of the pool. It is signed, because one thread may return bytes that another has not added yet.
  std::atomic<std::int64_t> borrowed_bytes = 0;
};

}  // namespace libraft::base
