// Old data: lets a run begin where a cluster of an old release has stopped, below kOldestClusterVersion.
#pragma once

#include "checks/checks.hpp"
#include "run/clients.hpp"
#include "run/cluster.hpp"

#include <libraft/testkit/simulate.hpp>
#include <libraft/types.hpp>

namespace libraft::testkit {

/// The term of all old entries.
inline constexpr Term kOldTerm{1};

/// Writes a log with configurations and commands to the first voters, and tells the checks. No node may have started.
///
/// The nodes are not level: a majority has the committed entries, each node has a tail of its own length, and one voter
/// may never have run.
void write_old_data(const Service& service, Cluster& cluster, Clients& clients, Checks& checks, Random random);

}  // namespace libraft::testkit
