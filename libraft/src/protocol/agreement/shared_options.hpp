// The options that must be equal on all members, and the words for a difference.
#pragma once

#include <libraft/options.hpp>
#include <libraft/status.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace libraft::protocol {

/// What counts besides NodeOptions.
struct Surroundings {
  /// A host sets the preferred leader of its groups by itself, at other times than its peers, so that does not count.
  bool is_on_host = false;
  std::size_t message_bytes_max = 0;           ///< of the transport
  std::optional<Duration> replace_after = {};  ///< of the host; only in the placement group
  std::size_t first_voters = 0;                ///< see first_voters_of(); it may differ between members
};

/// Returns the number of empty nodes that would bootstrap a cluster with these options, or zero if none would.
[[nodiscard]] std::size_t first_voters_of(const NodeOptions& options);
/// Returns Surroundings::first_voters from the values of a follower, or zero.
[[nodiscard]] std::size_t first_voters_in(std::span<const std::uint64_t> values);

/// Returns the values for rpc::Profile::options.
[[nodiscard]] std::vector<std::uint64_t> shared_values(const NodeOptions& options, const Surroundings& around);

/// Adds the options in which `follower` differs from its leader, whose options are `own`. `values` are those that the
/// follower has told, and may be empty. The timers can change at any time, so they come with each acceptance instead.
void add_differences(const PeerProgress& follower, std::span<const std::uint64_t> values, const NodeOptions& own,
                     const Surroundings& around, std::vector<OptionDifference>& differences);

}  // namespace libraft::protocol
