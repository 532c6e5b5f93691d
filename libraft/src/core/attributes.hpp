// The priorities and the metadata of the members in a configuration.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <cstdint>

namespace libraft::core {

[[nodiscard]] std::uint32_t priority_of(const Configuration& configuration, NodeId id);
/// The order in which voters campaign after the loss of a leader: by falling priority, and then by id.
[[nodiscard]] bool campaigns_before(const Configuration& configuration, NodeId first, NodeId second);

void update_attributes(Configuration& configuration, const MemberUpdate& update);
/// Returns true if the member has the values of `update`.
[[nodiscard]] LIBRAFT_EXPORT bool has_attributes(const Configuration& configuration, const MemberUpdate& update);
/// Sorts the attributes, and drops the default ones and those of nodes that are no members.
void normalize_attributes(Configuration& configuration);

}  // namespace libraft::core
