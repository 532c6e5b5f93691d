// Which of two placements that meet gives way (docs/decisions/0053). Both hosts apply the same rule to the same facts.
//
// A host that gives way sets its replica of the placement group aside, and joins the other one. If neither does, they
// are rivals, and an operator must choose.
#pragma once

#include "routing/host_rpc.hpp"

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <string>

namespace libraft::placement {

/// A node that is no member yet never forgets its leader, so that one does not count.
[[nodiscard]] bool knows_leader(const Status& status);
/// Returns true if a full disk holds the start of the node up. Its status then says nothing about its data.
[[nodiscard]] inline bool waits_for_space(const Status& status) {
  return status.state == NodeState::starting && status.impairment == Impairment::no_space;
}

struct Side {
  Incarnation founder;
  host_rpc::Standing standing;  ///< as told to the other side
};

enum class Yield {
  no,
  to_descendant,  ///< the other placement goes on with the same groups
  to_stranger,    ///< it may know none of the replicas of this host
};

[[nodiscard]] LIBRAFT_EXPORT Yield yield_of(const Side& own, const Side& other);
/// Returns a sentence for the operator.
[[nodiscard]] std::string advice_on_rival(NodeId host);

}  // namespace libraft::placement
