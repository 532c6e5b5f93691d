// What a node concludes at its start from the stored state, the metadata and a revelation. The functions are in the
// order of a start. Each changes `state` to what the core begins with, once the write that it returns is durable.
#pragma once

#include "core/tombstone.hpp"
#include "protocol/metadata.hpp"
#include "protocol/recovery/actions.hpp"

#include <libraft/storage.hpp>

#include <optional>
#include <span>

namespace libraft::protocol {

/// Reads the metadata, and takes its incarnation. Takes its suspicion too, unless a repair has just refuted it.
[[nodiscard]] Result<Metadata> adopt_metadata(RecoveredState& state, bool is_suspicion_refuted);

/// Makes the log, the term and the members agree with the snapshot.
[[nodiscard]] std::optional<WriteBatch> follow_snapshot(RecoveredState& state);

/// Ends the log with these committed entries. The log must have the entry before them, and lack the first one. The
/// write refers to `entries`.
[[nodiscard]] WriteBatch append_committed(RecoveredState& state, std::span<const Entry> entries);

/// Joins the older side of a split brain. The log must have no command: the node has then promised nothing.
[[nodiscard]] WriteBatch join_older_cluster(RecoveredState& state, Metadata& metadata, const Revelation& revelation);

/// Takes the term of the replica that the host had before, with the vote given.
[[nodiscard]] std::optional<WriteBatch> follow_tombstone(RecoveredState& state, const core::Tombstone& tombstone);

/// Returns the metadata with this start. The node goes on with `stored` if it cannot write them, because a peer must
/// not see a start that the disk lacks. After a rollback it must not go on then. `random` is not zero.
[[nodiscard]] Metadata record_start(RecoveredState& state, Metadata& stored, bool is_rolled_back, std::uint64_t random);

}  // namespace libraft::protocol
