// The commands and the snapshots of the placement group. docs/internals/formats.md has the grammar.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <libraft/bytes.hpp>
#include <libraft/export.hpp>
#include <libraft/result.hpp>

#include <span>
#include <vector>

namespace libraft::placement {

[[nodiscard]] LIBRAFT_EXPORT Bytes encode_commands(std::span<const Command> commands);
[[nodiscard]] LIBRAFT_EXPORT Result<std::vector<Command>> decode_commands(const Bytes& bytes);
[[nodiscard]] LIBRAFT_EXPORT Bytes encode_map(const ClusterMap& map);
[[nodiscard]] LIBRAFT_EXPORT Result<ClusterMap> decode_map(const Bytes& bytes);
[[nodiscard]] Bytes encode_ranges(const GroupRanges& groups);
[[nodiscard]] Result<GroupRanges> decode_ranges(const Bytes& bytes);

}  // namespace libraft::placement
