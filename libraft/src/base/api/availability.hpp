// How many voters a leader can count on. core/availability.hpp judges each one.
#pragma once

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <cstddef>
#include <vector>

namespace libraft::base {

/// Returns how many of `voters` must be available, so that the cluster can serve requests.
[[nodiscard]] inline std::size_t majority_of(const std::vector<Peer>& voters) {
  return voters.size() / 2 + 1;
}
/// Returns how many of `voters` are available, including the leader. `leader` is its status.
[[nodiscard]] LIBRAFT_EXPORT std::size_t count_available(const Status& leader, const std::vector<Peer>& voters);

}  // namespace libraft::base
