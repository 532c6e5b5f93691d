// The options that must be equal on all members, and the words for a difference.
#pragma once

#include <libraft/options.hpp>
#include <libraft/status.hpp>

#include <cstdint>
#include <span>
#include <vector>

namespace libraft::protocol {

/// Returns the values for rpc::Profile::options. A host sets the preferred leader of its groups by itself, at other
/// times than its peers, so that option does not count there.
[[nodiscard]] std::vector<std::uint64_t> shared_values(const NodeOptions& options, bool is_on_host);

/// Adds the options in which `follower` differs from its leader, whose options are `own`. `values` are those that the
/// follower has told, and may be empty. The timers can change at any time, so they come with each acceptance instead.
void add_differences(const PeerProgress& follower, std::span<const std::uint64_t> values, const NodeOptions& own,
                     bool is_on_host, std::vector<OptionDifference>& differences);

}  // namespace libraft::protocol
