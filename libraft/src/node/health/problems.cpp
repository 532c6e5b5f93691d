// The one diagnosis: turns the facts of a Status into problems.
#include <libraft/problem.hpp>

#include "core/members.hpp"
#include "node/advice.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

namespace libraft {
namespace {

/// In the order of ProblemKind.
constexpr auto kProblemGuides = std::to_array<ProblemGuide>({
    {"stuck", Severity::critical, "Find the observer or handler that blocks, and restart the process."},
    {"failed", Severity::critical, "Remove the cause, and restart the process. Keep its data."},
    {"not_running", Severity::warning, "Wait, or start it again if it has stopped."},
    {"repairing", Severity::critical,
     "Start the members that are down, and keep all data. If no member has an intact copy, restore a backup."},
    {"removed", Severity::warning, "Stop it. On a host, remove only this group, unless the placement does."},
    {"no_space", Severity::critical, "Enlarge the volume, or free bytes and inodes on it. The node resumes by itself."},
    {"stalled_disk", Severity::critical, "Check its disk."},
    {"stalled_state_machine", Severity::critical,
     "If a call hangs, restart it. If a call or the wait for a restore needs this long, raise apply_stall_max."},
    {"stalled_replication", Severity::critical, "Check the MTU, and whether a proxy or firewall drops large packets."},
    {"diverged", Severity::critical, "Find the cause in the state machine before you replace any data."},
    {"awaits_voter", Severity::critical, "Start that voter. If it is lost for good, see `raftctl accept-loss`."},
    {"abstains", Severity::warning, "Start the members that are down, and keep all data. Check that it is mounted."},
    {"no_leader", Severity::critical, "Start the members that are down. If all run, check the network between them."},
    {"mismatch", Severity::critical, "Correct the cluster id (KV_CLUSTER), id or address of the one that differs."},
    {"unreachable", Severity::warning, "If it is down, start it with its data. If it is lost for good, replace it."},
    {"too_old", Severity::critical, "Upgrade it, remove it, or cancel the change that adds it."},
    {"behind", Severity::warning, "If it receives a snapshot, wait. Otherwise, check its disk and its network."},
    {"applying", Severity::warning, "Wait, or make its slow commands faster."},
    {"relayed", Severity::warning, "Repair the network between it and the leader. Keep the other member running."},
    {"catching_up", Severity::notice, "Wait."},
    {"few_voters", Severity::warning, "Add a host, or make room on one. `raftctl placement` shows the moves."},
    {"stranger", Severity::critical, "One side must give way: see `kvserver --give-way` or `raftctl give-way`."},
    {"moved", Severity::warning, "Until then, keep the data of all members."},
    {"founding_risk", Severity::warning, "A kvserver needs KV_CLUSTER_STATE=existing at its next start."},
    {"clock_off", Severity::warning, "Check the clocks of all members."},
    {"options_differ", Severity::warning, "Give all members the same value, also for their next start."},
    {"version_held", Severity::notice, "The version rises when all members support and allow it."},
    {"loopback", Severity::critical, "Map the name to the real address in /etc/hosts, or set `listen`. Restart it."},
    {"no_inodes", Severity::critical, "Remove other files from the volume, or give it more inodes. See `df -i`."},
    {"space_low", Severity::warning, "Enlarge the volume, or remove other files from it."},
    {"certificate_expired", Severity::critical, "Renew its files. No restart is needed."},
    {"possible_loss", Severity::critical, "Keep all data, and check the writes from the time in its log."},
    {"damage_found", Severity::notice, "Its log names the damage. Replace the disk if this repeats."},
    {"filter_filling", Severity::warning, "Let clients keep their ids, or read about `raftctl forget-clients`."},
    {"stalled_log", Severity::critical, "Check its disk."},
    {"lacks_groups", Severity::warning, "Wait while it starts. If it is new, add it. If it was removed, stop it."},
    {"contradicted", Severity::critical, "Keep its data, and start the hosts that are down."},
    {"no_placement_leader", Severity::warning, "Start the hosts that are down. If all run, check the network."},
    {"placement_blocked", Severity::warning, "Remove the cause. The host then goes on by itself."},
    {"set_aside", Severity::warning, "`raftctl set-aside` says why. Save what you need, and then discard them."},
});
static_assert(kProblemGuides.size() == kProblemKinds);

struct ProblemFinder {
  using enum ProblemKind;

  /// Returns false if the node takes no part in its cluster, so that the rest of its status is out of date.
  bool look_at_life() {
    if (status.failure) return add(failed, self, "has failed: " + status.failure->reason);
    if (status.is_stuck) return add(stuck, self, "is stuck: its protocol thread does not run");
    const bool has_core = status.state != NodeState::starting && status.repair.empty();
    if (!has_core && status.impairment == Impairment::no_space) add(no_space, self, "waits: its volume is full");
    if (status.state != NodeState::running)
      return add(not_running, self, fmt::format("is {}", to_string(status.state)));
    if (!status.repair.empty()) return add(repairing, self, "repairs its data: " + status.repair);
    return !status.is_removed || add(removed, self, "is no member, because the cluster has removed it");
  }

  void look_at_node() {
    add_impairment(self, status.impairment);
    for (const Divergence& each : status.divergences) add(diverged, each.node, "has diverged: " + to_string(each));
    if (!status.awaited_voters.empty())
      add(awaits_voter, self, "has found a torn write, and needs the log of " + node::names_of(status.awaited_voters));
    const bool is_new_replica = status.identity.group != GroupId{} && !votes(self);
    if (!status.abstention.empty())
      add(is_new_replica ? catching_up : abstains, self, "abstains: " + status.abstention);
    if (!status.leader) add(no_leader, self, "knows no leader");
    if (status.stranger) add(stranger, *status.stranger, "belongs to another cluster with the same id");
    if (!status.address_mismatch.empty()) add(moved, self, "has another address: " + status.address_mismatch);
    if (!status.founding_risk.empty()) add(founding_risk, self, "has risky settings: " + status.founding_risk);
    if (const auto error = status.clock_error.count(); error != 0)
      add(clock_off, self, fmt::format("has a clock that is {} s {}", std::abs(error), error > 0 ? "ahead" : "behind"));
    if (!status.version_hold.empty()) add_hold(self, "holds it back, because " + status.version_hold);
  }

  void look_at_process(const Metrics& metrics, std::chrono::system_clock::time_point now) {
    constexpr std::uint64_t kFillPpmMax = 200'000;  // one new client in 78,000 is refused
    if (const auto own = status.link_errors.find(self); own != status.link_errors.end())
      add(loopback, self, own->second.reason);
    if (status.space && status.space->lacks_inodes) add(no_inodes, self, "has no free inodes on its volume");
    if (status.space && status.space->is_low) add(space_low, self, "has little room on its volume", free_space());
    if (status.certificate_expiry.value_or(now) < now) add(certificate_expired, self, "has an expired certificate");
    if (metrics.possible_losses != 0) add(possible_loss, self, "has gone on without entries that may be committed");
    if (metrics.damage_found != 0) add(damage_found, self, "has found damaged, lost or outdated data since its start");
    if (metrics.session_filter_fill_ppm > kFillPpmMax) add(filter_filling, self, "has seen too many clients expire");
  }

  /// A follower of a known leader waits for no other member.
  void look_at_peers() {
    if (status.leader && status.role != Role::leader) return;
    for (const NodeId peer : status.silent) add_silence(peer);
    for (const auto& [peer, error] : status.link_errors) {
      if (!status.leader && peer != self) add_silence(peer);
    }
    for (const PeerProgress& follower : status.progress) look_at_follower(follower);
    for (const OptionDifference& each : status.option_differences) add(options_differ, each.follower, to_string(each));
  }

  void look_at_follower(const PeerProgress& follower) {
    const NodeId id = follower.id;
    // The leader needs an election timeout to see what the transport knows at once.
    const bool is_cut_off = follower.availability == Availability::catching_up && status.link_errors.contains(id);
    const Availability state =
        is_cut_off && follower.relayed_by == NodeId{} ? Availability::silent : follower.availability;
    if (state == Availability::silent) add_silence(id);
    if (state == Availability::stopping) add(not_running, id, "is stopping");
    if (state == Availability::impaired) add_impairment(id, follower.impairment);
    if (state == Availability::applying) add(applying, id, "has yet to apply its log");
    if (state == Availability::catching_up)
      add(follower.is_behind && votes(id) ? behind : catching_up, id, "lags", lag_of(follower));
    if (follower.relayed_by != NodeId{})
      add(relayed, id, fmt::format("answers only through node {}", follower.relayed_by.value), link_error(id).reason);
    const MemberVersions versions = follower.versions.value_or(status.own_versions);
    if (follower.versions && !versions.supports(status.configuration.versions)) {
      add(too_old, id, "is refused: it " + why_too_old(versions, status.configuration.versions));
    } else {
      add_hold(id, follower.is_active ? why_held_back(versions, status.own_versions.newest) : "is silent");
    }
  }

  void add_impairment(NodeId id, Impairment impairment) {
    if (impairment == Impairment::no_space)
      add(no_space, id, "has no room for more commands on its volume", id == self ? free_space() : "");
    if (impairment == Impairment::stalled_disk) add(stalled_disk, id, "waits for a call of its storage");
    if (impairment == Impairment::stalled_state_machine) add(stalled_state_machine, id, "waits for its state machine");
    if (impairment == Impairment::stalled_replication)
      add(stalled_replication, id, "gets heartbeats through, but no entries");
  }

  void add_silence(NodeId id) {
    const Failure link = link_error(id);
    const bool is_other = link.error == errc::identity_mismatch;
    Problem problem{is_other ? mismatch : unreachable, id,
                    is_other ? "has another cluster id or node id than expected" : "does not answer", link.reason};
    if (std::ranges::find(found, problem) == found.end()) found.push_back(std::move(problem));
  }

  void add_hold(NodeId id, const std::string& reason) {
    const Versions& newest = status.own_versions.newest;
    const bool is_library = status.versions.cluster < newest.cluster;
    if (reason.empty() || (!is_library && status.versions.state_machine >= newest.state_machine)) return;
    add(version_held, id,
        fmt::format("keeps the cluster at {}version {}: it {}", is_library ? "" : "state machine ",
                    is_library ? status.versions.cluster : status.versions.state_machine, reason));
  }

  /// Returns false, for look_at_life().
  bool add(ProblemKind kind, NodeId member, std::string cause, std::string detail = {}) {
    found.push_back({kind, member, std::move(cause), std::move(detail)});
    return false;
  }

  [[nodiscard]] bool votes(NodeId id) const { return core::find(status.configuration.voters, id) != nullptr; }
  [[nodiscard]] Failure link_error(NodeId id) const {
    return status.link_errors.contains(id) ? status.link_errors.at(id) : Failure{};
  }
  [[nodiscard]] std::string free_space() const {
    if (!status.space) return {};
    return fmt::format("{} bytes are free, and its reserve is {}", status.space->free_bytes,
                       status.space->reserve_bytes);
  }
  [[nodiscard]] std::string lag_of(const PeerProgress& follower) const {
    if (follower.state == ProgressState::probe) return "the leader does not know yet how much of the log it has";
    if (follower.state == ProgressState::snapshot) return "it receives a snapshot";
    return fmt::format("it lacks {} committed entries, and takes {} ms to acknowledge some",
                       status.commit.value - std::min(status.commit, follower.match).value,
                       follower.round_trip / std::chrono::milliseconds(1));
  }

  const Status& status;
  NodeId self = status.identity.node;
  std::vector<Problem> found = {};
};

}  // namespace

const ProblemGuide& guide_to(ProblemKind kind) {
  return kProblemGuides.at(static_cast<std::size_t>(kind));
}

std::vector<Problem> problems_of(const Status& status, const Metrics& metrics,
                                 std::chrono::system_clock::time_point now) {
  ProblemFinder finder{status};
  const bool takes_part = finder.look_at_life();
  if (takes_part) finder.look_at_node();
  finder.look_at_process(metrics, now);
  if (takes_part) finder.look_at_peers();
  return std::move(finder.found);
}

}  // namespace libraft
