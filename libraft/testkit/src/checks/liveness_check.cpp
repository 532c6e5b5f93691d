#include "checks/liveness_check.hpp"

#include "checks/text.hpp"
#include "core/state.hpp"

#include <algorithm>
#include <iterator>

namespace libraft::testkit {
namespace {

constexpr int kLeaderTimeouts = 10;
constexpr int kOperationTimeouts = 20;
constexpr int kEvenTimeouts = 30;
constexpr int kMembersTimeouts = 30;
constexpr int kRemovedTimeouts = 10;
constexpr int kQuietTimeouts = 3;  // a node that still campaigns does so after each timeout
constexpr std::size_t kElections = 5;
// An attempt fails if the votes are split. This is rare, because election timeouts are random. More than four attempts
// for each election cannot be bad luck.
constexpr std::size_t kAttemptsPerElection = 4;
// A broken voter with a higher priority may look healthy as a follower, and lose each leadership. Each node tries it
// this often before its wait becomes long (core/preferred_leader.cpp), and each try costs two elections.
constexpr std::size_t kQuickHandovers = 2;
constexpr int kSteadyTimeouts = 6;  // more than kElections, so an election in each timeout is noticed

}  // namespace

void LivenessCheck::begin(std::vector<NodeId> healed, Duration timeout_max) {
  healed_ = std::move(healed);
  timeout_max_ = timeout_max;
  begun_ = ledger_.verdicts.now();
  elected_.clear();
  handed_to_broken_.clear();
  campaigned_.clear();
  crashes_ = 0;
  highest_ = {};
  for (const auto& [id, memory] : ledger_.memories) highest_ = std::max(highest_, memory.term);
}

bool LivenessCheck::knows_member(NodeId id) const {
  const auto memory = ledger_.memories.find(id);
  if (memory == ledger_.memories.end()) return false;
  const Configuration& own = ledger_.history.configuration_of(memory->second.log.last()).value;
  const auto is_there = [this](const Peer& peer) { return ledger_.is_member(peer.id); };
  return std::any_of(own.voters.begin(), own.voters.end(), is_there) ||
         std::any_of(own.outgoing_voters.begin(), own.outgoing_voters.end(), is_there);
}

std::vector<NodeId> LivenessCheck::members() const {
  std::vector<NodeId> ids;
  std::copy_if(healed_.begin(), healed_.end(), std::back_inserter(ids),
               [this](NodeId id) { return ledger_.is_member(id); });
  return ids;
}

void LivenessCheck::on_stepped(NodeId node, const Core& core) {
  const core::State& state = core::state_of(core);
  const bool campaigns =
      std::holds_alternative<core::PreCandidate>(state.role) || std::holds_alternative<core::Candidate>(state.role);
  if (campaigns) last_campaign_[node] = ledger_.verdicts.now();
  if (core.status().loss.is_suspected) {
    withholding_.insert(node);
  } else {
    withholding_.erase(node);
  }
  if (healed_.empty() || state.term <= highest_) return;
  const bool is_healed = std::find(healed_.begin(), healed_.end(), node) != healed_.end() && ledger_.is_member(node);
  if (is_healed && std::holds_alternative<core::Candidate>(state.role)) campaigned_.insert(state.term);
  if (!std::holds_alternative<core::Leader>(state.role)) return;
  elected_.insert(state.term);
  if (!is_healed && state.preference.taken_over_in == state.term) handed_to_broken_.insert(state.term);
}

void LivenessCheck::on_crashed(NodeId node) {
  if (std::find(healed_.begin(), healed_.end(), node) != healed_.end()) ++crashes_;
}

/// Returns whether there is a leader, and all healed nodes are in its term. The leader need not be a healed node.
bool LivenessCheck::has_leader() const {
  Term led;
  for (const auto& [id, memory] : ledger_.memories) {
    if (memory.is_leader) led = std::max(led, memory.term);
  }
  const std::vector<NodeId> ids = members();
  return led != Term{} && std::all_of(ids.begin(), ids.end(), [&](NodeId id) {
           const auto memory = ledger_.memories.find(id);
           return memory != ledger_.memories.end() && memory->second.term == led;
         });
}

bool LivenessCheck::is_even() const {
  const MemoryShadow* first = nullptr;
  for (const NodeId id : members()) {
    const auto memory = ledger_.memories.find(id);
    if (memory == ledger_.memories.end() || !memory->second.is_known || failed_.contains(id)) return false;
    const MemoryShadow& now = memory->second;
    if (first == nullptr) first = &now;
    const bool is_whole = now.applied == now.commit && now.commit == now.log.last().index;
    if (!is_whole || now.log.last() != first->log.last()) return false;
  }
  return first != nullptr;
}

bool LivenessCheck::is_absent(NodeId node) const {
  const auto memory = ledger_.memories.find(node);
  return memory == ledger_.memories.end() || !memory->second.is_known || withholding_.contains(node);
}

bool LivenessCheck::is_late(int timeouts, Duration allowance) const {
  return ledger_.verdicts.now() - begun_ > timeouts * timeout_max_ + allowance;
}

bool LivenessCheck::is_leader_overdue() const {
  return is_late(kLeaderTimeouts) && !has_leader();
}

bool LivenessCheck::judge_leader() {
  if (has_leader()) return true;
  if (is_late(kLeaderTimeouts)) report("iL1", {}, "the healed nodes did not elect a leader in time");
  return false;
}

bool LivenessCheck::judge_operations(TimePoint oldest, Duration allowance) {
  if (oldest > begun_) return true;
  if (is_late(kOperationTimeouts, allowance)) report("iL2", {}, "a waiting operation did not complete in time");
  return false;
}

bool LivenessCheck::judge_even(Duration allowance) {
  if (is_even()) return true;
  if (is_late(kEvenTimeouts, allowance)) report("iL3", {}, "the healed nodes did not reach the same state in time");
  return false;
}

bool LivenessCheck::judge_members(Duration allowance) {
  return judge_change(true, allowance);
}

bool LivenessCheck::judge_members(const Membership& goal, Duration allowance) {
  return judge_change(has_reached(ledger_.history.committed_configuration().value, goal), allowance);
}

bool LivenessCheck::judge_change(bool is_done, Duration allowance) {
  const Configuration& members = ledger_.history.committed_configuration().value;
  const auto is_recorded = [&](const Peer& voter) {
    return voter.incarnation != Incarnation{} && ledger_.is_intact(voter);
  };
  const bool have_disks = std::all_of(members.voters.begin(), members.voters.end(), is_recorded);
  if (is_done && have_disks && !members.goal && members.outgoing_voters.empty()) return true;
  if (is_late(kMembersTimeouts, allowance)) {
    report("iL4", {},
           have_disks ? "a change of members did not complete in time"
                      : "a new disk did not take the place of a lost one in time");
  }
  return false;
}

bool LivenessCheck::judge_floor(Duration allowance) {
  const std::uint32_t version = ledger_.history.committed_configuration().value.versions.cluster;
  if (version >= kOldestClusterVersion) return true;
  if (is_late(kMembersTimeouts, allowance))
    report("iL19", {}, fmt::format("a quorum is healed, and the cluster stays at version {}", version));
  return false;
}

bool LivenessCheck::judge_versions(const Versions& newest, Duration allowance) {
  if (ledger_.history.committed_configuration().value.versions == newest) return true;
  if (is_late(kMembersTimeouts, allowance))
    report("iL10", {}, "all members have the newest release, and the versions did not rise in time");
  return false;
}

bool LivenessCheck::judge_removed() {
  const TimePoint now = ledger_.verdicts.now();
  const auto found = std::find_if(last_campaign_.begin(), last_campaign_.end(), [&](const auto& campaign) {
    const bool is_recent = now - campaign.second < kQuietTimeouts * timeout_max_;
    return is_recent && !ledger_.is_member(campaign.first) && knows_member(campaign.first);
  });
  if (found == last_campaign_.end()) return true;
  if (is_late(kRemovedTimeouts))
    report("iL9", found->first, "the node still campaigns, although the cluster has removed it");
  return false;
}

bool LivenessCheck::has_excused_elections() const {
  return elected_.size() > kElections + crashes_;
}

bool LivenessCheck::judge_elections() {
  const std::size_t handovers = std::min(handed_to_broken_.size(), kQuickHandovers * healed_.size());
  const std::size_t elections_max = kElections + crashes_ + 2 * handovers;
  const std::string healed = fmt::format("among {} healed nodes with {} crashes", healed_.size(), crashes_);
  if (elected_.size() > elections_max) {
    report("iL6", {}, fmt::format("{} leaders were elected {}", elected_.size(), healed));
  } else if (campaigned_.size() > elections_max * kAttemptsPerElection) {
    report("iL6", {}, fmt::format("candidates asked for votes in {} terms {}", campaigned_.size(), healed));
  } else {
    return true;
  }
  return false;
}

bool LivenessCheck::judge_steadiness() {
  if (is_late(kSteadyTimeouts)) return true;
  return !judge_elections();
}

}  // namespace libraft::testkit
