#include "transfer.hpp"

#include "cluster.hpp"
#include "load.hpp"
#include "processes.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <new>
#include <stdexcept>
#include <system_error>

namespace libraft::bench {
namespace {

using Clock = std::chrono::steady_clock;

/// Takes a snapshot that removes the beginning of the log, so that a new node needs it. Returns its last entry.
LogIndex compact(Cluster& cluster, RaftNode& leader, const Settings& settings) {
  Settings fill;
  fill.command_bytes = 16;
  fill.window = 4096;
  // The leader keeps entries for followers that are behind, so one attempt may not be enough.
  while (leader.status().log_start == LogId{}) {
    const std::uint64_t goal = leader.status().applied.value + 2 * CoreOptions().trailing_entries;
    Load(leader, fill).run_until([&] { return leader.status().applied.value >= goal; });
    cluster.await_applied(leader.status().applied, settings.nodes);
    if (const auto done = leader.snapshot(std::chrono::hours(1)); !done) {
      throw std::system_error(done.error(), "the leader took no snapshot");
    }
  }
  return leader.status().snapshot.index;
}

double time_transfer(Cluster& cluster, RaftNode& leader, const Settings& settings) {
  const LogIndex last = compact(cluster, leader, settings);
  cluster.end_warm_up();
  const Peer& learner = cluster.peers().back();
  const Term term = leader.status().term;
  Clock::time_point begin = Clock::now();
  // A failure shows below, as a new term or as a learner that never appears.
  leader.async_change_membership({leader.status().configuration.voters, {learner}}, ChangeOptions(),
                                 [](std::error_code) {});
  const Clock::time_point deadline = begin + ChangeOptions().timeout;
  for (bool has_begun = false;; cluster.pause()) {
    const Clock::time_point now = Clock::now();
    const Status status = leader.status();
    if (status.term != term || status.role != Role::leader)
      throw std::runtime_error("the leader changed during the transfer");
    const auto progress = std::find_if(status.progress.begin(), status.progress.end(),
                                       [&](const PeerProgress& peer) { return peer.id == learner.id; });
    const bool is_member = progress != status.progress.end();
    if (is_member && progress->match >= last) break;
    has_begun = has_begun || (is_member && progress->state == ProgressState::snapshot);
    if (has_begun) continue;
    if (now > deadline) throw std::runtime_error("the leader sends no snapshot to the new node");
    begin = now;
  }
  const std::chrono::duration<double> took = Clock::now() - begin;
  cluster.await_applied(last, cluster.peers().size());  // the restore checks the data
  return took.count();
}

}  // namespace

double measure_transfer(const Settings& settings) {
  double& seconds = *new (shared_memory(sizeof(double))) double{};
  Cluster cluster(settings);
  cluster.run([&](RaftNode& leader) { seconds = time_transfer(cluster, leader, settings); });
  return seconds;
}

}  // namespace libraft::bench
