// How the protocol of a node makes and steps its core.
#pragma once

#include "base/limits.hpp"
#include "core/tombstone.hpp"

#include <libraft/core.hpp>
#include <libraft/detail/one_of.hpp>
#include <libraft/export.hpp>

#include <cstdint>
#include <variant>

namespace libraft::core {

/// No cluster reaches higher terms or indexes. Larger numbers from the network are refused, so that no sum can
/// overflow.
inline constexpr std::uint64_t kNumberMax = std::uint64_t{1} << 62;

/// See <libraft/core.hpp>. Of CoreStatus, such an event can change only `health`.
template <class Kind>
concept PassiveEvent =
    libraft::detail::OneOf<Kind, HealthChanged, PeerRepairing, LossAccepted, CommitAwaited, SnapshotOffered,
                           SnapshotCostChanged, SnapshotPermitted, CampaignPermitted, VotersAnswered, RoundEnded,
                           PreferenceChanged, LiveOptionsChanged, LogHeld, LogMeasured, Detour, Closing>;

[[nodiscard]] inline bool is_rpc(const MessageBody& body) {
  return std::holds_alternative<RpcRequest>(body) || std::holds_alternative<RpcReply>(body);
}

[[nodiscard]] inline bool is_passive(const Event& event) {
  if (const auto* received = std::get_if<MessageReceived>(&event)) return is_rpc(received->message.body);
  return std::visit([]<class Kind>(const Kind&) { return PassiveEvent<Kind>; }, event);
}

/// If `tombstone` binds the node, `start` has at least its term.
[[nodiscard]] LIBRAFT_EXPORT Core make_core(const base::CoreSettings& settings, const CoreStart& start,
                                            const Tombstone& tombstone = {});

/// Like Core::step, for a driver that translates messages itself; see codec/previous_wire.hpp. `now` and
/// Core::next_deadline() are on the clock of the driver, also across quiescence.
LIBRAFT_EXPORT void step(Core& core, TimePoint now, const Event& event, Effects& effects);

}  // namespace libraft::core
