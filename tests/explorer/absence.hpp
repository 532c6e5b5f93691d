// Absence: measures the one excuse that docs/guarantees.md has for a write that a torn write takes away: "all voters
// with an intact copy stay away while a quorum answers for torn_write_patience".
//
// It sees only the messages that reach the node with the torn write, and shares no code with core/grace_period.cpp.
#pragma once

#include "codec/rpc_codec.hpp"
#include "core/input.hpp"

#include <algorithm>
#include <array>
#include <cstdint>

namespace libraft::testkit::explore {

/// The time of a node that suspects a loss passes in ticks of two election timeouts.
inline constexpr int kPatienceTicks = 2;

/// For three voters: each other voter completes a quorum.
struct Absence {
  int silence = -1;           ///< ticks since the last message of Raft; negative before the first one
  std::array<int, 3> away{};  ///< of each voter: for how many ticks a quorum has answered since it showed a copy

  void tick() {
    if (silence >= 0) silence = std::min(silence + 1, kPatienceTicks);
  }

  /// `lost` is the last entry before the torn write.
  void on_message(const Message& message, LogId lost) {
    if (!core::is_rpc(message.body)) {
      for (int& ticks : away) ticks = std::min(ticks + std::max(silence, 0), kPatienceTicks);
      silence = 0;
    }
    LogId shown;
    if (const auto* request = std::get_if<PreVote>(&message.body)) shown = request->last;
    if (const auto* request = std::get_if<RequestVote>(&message.body)) shown = request->last;
    const rpc::Body note = codec::unpack(message).rpc.body;
    if (const auto* wanted = std::get_if<rpc::EntriesWanted>(&note)) shown = wanted->anchor;
    if (shown >= lost) away.at(message.route.from.value - 1) = 0;
  }

  /// Returns a bit for each voter that has stayed away for the whole patience.
  [[nodiscard]] std::uint8_t absent() const {
    unsigned voters = 0;
    for (std::size_t i = 0; i < away.size(); ++i) voters |= (away.at(i) == kPatienceTicks ? 1U : 0U) << i;
    return static_cast<std::uint8_t>(voters);
  }
};

}  // namespace libraft::testkit::explore
