// Derives the AddressHistory of a cluster from its configurations.
//
// Each configuration carries the history. Old data lack it, and a node then knows only what it has seen since the
// oldest configuration in its storage.
#pragma once

#include <libraft/configuration.hpp>

namespace libraft::core {

/// Adds to `history` what happened between two configurations that follow each other in a log.
void note_successor(AddressHistory& history, const Configuration& before, const Configuration& after);
/// Adds to `history` what is certain if a snapshot with `after` has replaced a log with `before`.
void note_gap(AddressHistory& history, const Configuration& before, const Configuration& after);

}  // namespace libraft::core
