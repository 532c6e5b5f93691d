// The sentences of Status that tell an operator why a node holds back, and what its options put at risk.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/core.hpp>
#include <libraft/transport.hpp>

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::node {

/// Returns true if the configuration has recorded another incarnation for this voter.
[[nodiscard]] bool is_replacing(const Configuration& members, const Identity& self);
/// What to do about Status::awaited_voters.
inline constexpr std::string_view kLossAdvice =
    "Start each voter that is down. If one is lost for good, `raftctl accept-loss` gives up the writes that only it "
    "has";
/// Returns a text such as "node 1 and node 3".
[[nodiscard]] std::string names_of(const std::vector<NodeId>& nodes);
/// Returns Status::abstention. See core::awaited_voters() for `awaited`.
[[nodiscard]] std::string abstention_of(const CoreStatus& status, const Configuration& members, const Identity& self,
                                        const std::vector<NodeId>& awaited);
/// Returns Status::abstention while the bootstrap waits for these voters, or an empty string if there are none.
[[nodiscard]] std::string bootstrap_wait(const std::vector<NodeId>& missing);
/// Returns Status::founding_risk.
[[nodiscard]] std::string founding_risk_of(std::size_t first_voters, const Configuration& members);

}  // namespace libraft::node
