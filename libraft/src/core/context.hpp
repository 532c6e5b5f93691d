// The state, effects and time of a step, and the functions that add writes and messages to the effects. Here each
// message is tied to the write that must be durable before the message leaves.
#pragma once

#include "core/state.hpp"

#include <libraft/core.hpp>
#include <libraft/types.hpp>

#include <vector>

namespace libraft::core {

struct Context {
  State& state;
  Effects& effects;
  TimePoint real_now;                      ///< on the clock of the driver
  TimePoint now;                           ///< the time of the protocol, which stands still during quiescence
  std::optional<LogIndex> first_new = {};  ///< the first entry that this step appended

  void mark(Mark mark) const { state.marks.hit(mark); }
  [[nodiscard]] Leader* leader() { return std::get_if<Leader>(&state.role); }
  /// Returns null unless this node leads and `id` is another member.
  [[nodiscard]] Progress* follower(NodeId id) { return leader() == nullptr ? nullptr : leader()->followers.find(id); }
};

/// Returns the write of this step, and begins it if necessary.
PersistBatch& batch(Context& context);
/// Writes the current term and vote.
void write_hard_state(Context& context);
/// Appends entries to the log and to the write of this step.
void append_entries(Context& context, Entries entries);
/// Appends a configuration, which is in force at once (§4.3).
void append_configuration(Context& context, Configuration configuration);
/// Completes the write of this step. Call it last.
void finish_batch(Context& context);

/// Returns the founder that this node knows to be committed, or zero.
[[nodiscard]] Incarnation committed_founder(const State& state);
/// Returns true if this node has yet to restore a snapshot. A node without a vote must also apply its newest
/// configuration, and all that was committed when it began to receive entries.
[[nodiscard]] LIBRAFT_EXPORT bool is_loading(const State& state);

/// Which write must be durable before a message leaves.
enum class Rests {
  on_nothing,      ///< none: a pre-vote request promises nothing
  on_term_write,   ///< the one with the current term; everything else in the message is durable already
  on_newest_write  ///< the newest one
};
/// Sends a message to `to`.
void send(Context& context, NodeId to, MessageBody body, Rests rests);
/// Replies to the request with the route `request`. Each request gets exactly one reply.
void reply(Context& context, const Routing& request, MessageBody body, Rests rests);
/// Returns the write that `rests` stands for now.
[[nodiscard]] PersistId resting_on(const Context& context, Rests rests);

}  // namespace libraft::core
