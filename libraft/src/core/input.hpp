// The interface between a node and its core, beyond the public Event and Effects.
#pragma once

#include "base/limits.hpp"
#include "core/tombstone.hpp"

#include <libraft/core.hpp>
#include <libraft/export.hpp>

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

namespace libraft::core {

/// No cluster reaches higher terms or indexes. Larger numbers from the network are refused, so that no sum can
/// overflow.
inline constexpr std::uint64_t kNumberMax = std::uint64_t{1} << 62;

/// Enables the rules that need more from a driver than the public events. Raft is safe without them.
struct Policy {
  Duration quiescence_interval = {};            ///< see NodeOptions::sleep_interval; needs RoundEnded
  std::optional<NodeId> preferred_leader = {};  ///< see NodeOptions::preferred_leader; needs VotersAnswered
  bool gates_campaigns = false;                 ///< needs CampaignPermitted
  /// Announces the timers and the lag of the state machine, and takes over only without such a lag. It needs each
  /// EntriesApplied in time.
  bool reports_readiness = false;
  bool omits_replies = false;  ///< the transport waits for none; see is_reply_needless()
  bool shares_log = false;     ///< with many groups, so the entries behind a snapshot are bounded in bytes too
  /// An entry that the node knew to be committed before its start, or zero. No leader may replace it; see
  /// Output::lost_commit.
  LogId stored_commit = {};
  friend bool operator==(const Policy&, const Policy&) = default;
};

/// See Core::set_health.
struct HealthChanged {
  Health health;
};
/// See Core::note_repair.
struct PeerRepairing {
  NodeId node;
  Incarnation incarnation;
  LogId entry;
};
/// See Core::hurry_commit.
struct CommitAwaited {
  NodeId follower;
  LogIndex index;
};
/// See Core::send_snapshot.
struct SnapshotOffered {
  NodeId follower;
  SnapshotMeta snapshot;
};
/// See Core::set_snapshot_cost.
struct SnapshotCostChanged {
  std::uint64_t bytes = 0;
};
/// The driver no longer drops the chunks for `follower`, so the transfer begins again without a pause.
struct SnapshotPermitted {
  NodeId follower;
};
/// The permit that Output::permit asked for is granted.
struct CampaignPermitted {};
/// All voters have answered the handshake. It matters only while awaits_voters() is true.
struct VotersAnswered {};
/// An auxiliary RPC has arrived in a message that the core does not get.
struct RpcReceived {
  NodeId from;
  bool is_reply = false;
};
/// The driver has no more input. Only this notice makes a core quiescent.
struct RoundEnded {
  bool is_busy = false;  ///< another part of the node waits for a peer or for the timers of the core
};
/// Replaces Policy::preferred_leader. A quiescent leader follows it when it next wakes.
struct PreferenceChanged {
  NodeId leader;
};
/// See RaftNode::set_options. The result is valid.
struct OptionsChanged {
  LiveOptions change;
};
/// See RaftNode::hold_log.
struct LogHeld {
  LogIndex from;
};
/// The data of the committed entries in (after, last] have this size.
struct LogMeasured {
  LogIndex after;
  LogIndex last;
  std::uint64_t data_bytes = 0;
};
/// The requests to `peer` now pass through another member, or no longer.
struct Detour {
  NodeId peer;
  NodeId via;  ///< zero: they take the direct way
  friend bool operator==(const Detour&, const Detour&) = default;
};
/// See RaftNode::accept_loss.
struct LossAccepted {};
/// The node gives this core up. Its transport may go on, so the peers get no other sign of that.
struct Closing {};

/// An input without Effects. Of CoreStatus, it can change only `health`.
using Notice = std::variant<HealthChanged, PeerRepairing, CommitAwaited, SnapshotOffered, SnapshotCostChanged,
                            SnapshotPermitted, CampaignPermitted, VotersAnswered, RpcReceived, RoundEnded,
                            PreferenceChanged, OptionsChanged, LogHeld, LogMeasured, Detour, LossAccepted, Closing>;
using Input = std::variant<Event, Notice>;

/// What a step wants beyond its Effects.
struct Output {
  /// Each value but `keep` first releases the permit for a campaign, or leaves the queue for it.
  enum class Permit { keep, release, request, request_urgently };

  Permit permit = Permit::keep;
  std::vector<NodeId> probes;  ///< send each a PreVote of term zero, which wakes it
  /// Pass a TransferRequested for this node, which has a higher rank, after the proposals that wait.
  std::optional<NodeId> handover;
  bool is_by_priority = false;  ///< otherwise, that node is the preferred leader
  bool needs_time = false;      ///< pass a TimeAdvanced, because a notice has made something due
  bool is_dropped = false;      ///< the core has treated the message as lost
  LogId lost_commit = {};       ///< the leader lacks this committed entry, so the node must stop; mostly zero
};

/// If `tombstone` binds the node, `start` has at least its term.
[[nodiscard]] LIBRAFT_EXPORT Core make_core(const base::CoreSettings& settings, const CoreStart& start,
                                            const Policy& policy, const Tombstone& tombstone = {});

/// Handles one input. An event replaces the contents of `effects`, and a notice leaves them as they are. `now` and
/// Core::next_deadline() are on the clock of the driver, also across quiescence.
[[nodiscard]] LIBRAFT_EXPORT Output step(Core& core, TimePoint now, const Input& input, Effects& effects);

}  // namespace libraft::core
