// What a change of members in progress still does to the voters.
#pragma once

#include "admin/labels.hpp"

#include <libraft/configuration.hpp>

#include <string>
#include <vector>

namespace libraft::admin {

/// Returns the nodes that are to become voters.
[[nodiscard]] std::vector<NodeId> new_voters(const Configuration& members);
/// Returns the voters that are to be removed or to become learners. In joint consensus, this is decided already, so the
/// outgoing voters do not count.
[[nodiscard]] std::vector<NodeId> leaving_voters(const Configuration& members);
/// Returns true if `goal` keeps a voter leaving that waits for its replacement, but drops a new voter or changes the
/// number of voters. The voter would then leave for another node, or for none. A further replacement does neither.
[[nodiscard]] bool alters_replacement(const Configuration& members, const Membership& goal);
/// Returns "n1, n2".
[[nodiscard]] std::string in_words(const std::vector<NodeId>& nodes, const Labels& labels);

}  // namespace libraft::admin
