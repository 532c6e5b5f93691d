// To which cluster a node and a message belong.
//
// Raft assumes that no majority loses its disks (thesis §3.8). If all first voters do, they can found a second cluster
// with the same id, and equal ids of entries do not mean equal entries any more (§3.5). The founder tells them apart.
#pragma once

#include "core/context.hpp"

namespace libraft::core {

/// Returns true if an election of this node would bootstrap the cluster, and needs the votes of all voters, as with
/// Consul's bootstrap_expect. A voter with an entry refuses an empty candidate (§3.6.1), so one intact disk is a veto.
/// Only a vote will do: any other answer could be older than a bootstrap in which its sender has taken part since.
[[nodiscard]] bool needs_all_votes(const State& state);
/// Returns true if the log is empty and the cluster is known to exist.
[[nodiscard]] bool awaits_cluster(const State& state);
/// Returns true if the log lacks the beginning of a cluster that is known to exist. It would lead a second one.
[[nodiscard]] bool lacks_founding(const State& state);
/// Returns true if the log names a founder, and `other` is another one.
[[nodiscard]] bool has_other_founder(const State& state, Incarnation other);

/// Returns true if the message is certainly from another cluster. It must then change nothing.
[[nodiscard]] bool is_of_another_cluster(const State& state, const Message& message);
/// Returns the same for a snapshot.
[[nodiscard]] bool is_of_another_cluster(const State& state, const SnapshotMeta& meta);
/// Notes on an empty node that the cluster exists, if the message proves it.
void learn_of_cluster(State& state, const Message& message);

}  // namespace libraft::core
