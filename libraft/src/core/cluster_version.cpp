#include "core/cluster_version.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace libraft::core {
namespace {

/// All releases since 0.6.0 support it, and it has every function of RaftNode.
constexpr std::uint32_t kPresumedClusterVersion = kComparisonsClusterVersion;

bool holds(const MemberVersions& member) {
  return member.allowed == kBaseClusterVersion;
}

/// Releases 0.5.0 to 0.10.0 begin with the state machine version of their own, even if the log has a lower one.
bool begins_with_own_version(const MemberVersions& member) {
  return member.allowed == member.newest.cluster && member.allowed >= kSessionsClusterVersion &&
         member.allowed < kAlignedWritesClusterVersion;
}

/// `founders` are the members that have answered. A silent one may run an older release, and one with a hold may
/// return to it. Each of them limits the cluster to versions that such a release has.
Versions first_versions(const State& state, const std::vector<MemberVersions>& founders, bool is_any_silent) {
  Versions common{state.founding_version_max, state.versions.newest.state_machine};
  for (const MemberVersions& founder : founders) {
    common.cluster = std::min(common.cluster, holds(founder) ? founder.newest.cluster : founder.allowed);
    common.state_machine = std::min(common.state_machine, founder.newest.state_machine);
  }
  if (common.cluster == kBaseClusterVersion) return {};
  if (is_any_silent) common.cluster = std::min(common.cluster, state.presumed_version);
  if (std::any_of(founders.begin(), founders.end(), holds)) {
    common.cluster = std::min(common.cluster, kPresumedClusterVersion);
  }
  if (std::any_of(founders.begin(), founders.end(), begins_with_own_version)) return common;
  // A hold leads back to the release of an older founder. Without such a founder, that release is unknown.
  const bool ends_a_hold = std::any_of(founders.begin(), founders.end(), [&](const MemberVersions& founder) {
    return holds(founder) && founder.newest.state_machine == common.state_machine;
  });
  if (is_any_silent || ends_a_hold) common.state_machine = 0;
  return common;
}

}  // namespace

void begin_founding(Context& context, Configuration first) {
  // Members that run answer within a round trip and a write. Commands wait meanwhile.
  context.leader()->founding = Founding{std::move(first), context.now + context.state.options.election_timeout / 4};
}

void advance_founding(Context& context) {
  const State& state = context.state;
  Leader& leader = *context.leader();
  std::optional<TimePoint>& wait_until = leader.founding->wait_until;
  if (wait_until && context.now >= *wait_until) wait_until.reset();
  std::vector<MemberVersions> founders{state.versions};
  bool is_any_silent = false;
  for (const auto& [id, progress] : leader.followers) {
    if (progress.versions()) founders.push_back(*progress.versions());
    is_any_silent = is_any_silent || !progress.versions();
  }
  const auto answers = [](const Progress& progress) { return progress.versions() ? 1 : 0; };
  if (is_any_silent && (wait_until || leader.followers.quorum(state.configuration(), state.disk(), 1, answers) == 0)) {
    return;
  }
  Configuration first = std::move(leader.founding->first);
  leader.founding.reset();
  first.versions = first_versions(state, founders, is_any_silent);
  append_configuration(context, std::move(first));
}

Versions agreed_versions(Context& context) {
  const State& state = context.state;
  const Versions& now = state.configuration().versions;
  Versions common{state.versions.allowed, state.versions.newest.state_machine};
  for (const auto& [id, progress] : context.leader()->followers) {
    // A silent member may be on its way back to the old release.
    const bool is_silent = context.now - progress.heard_at() >= state.options.election_timeout;
    if (!progress.versions() || is_silent) return now;
    common.cluster = std::min(common.cluster, progress.versions()->allowed);
    common.state_machine = std::min(common.state_machine, progress.versions()->newest.state_machine);
  }
  // A member that is too old for one of the present versions holds the other one back too.
  const bool is_too_old = common.cluster < now.cluster || common.state_machine < now.state_machine;
  return common.cluster == kBaseClusterVersion || is_too_old ? now : common;
}

bool cannot_read_log(const State& state, const Progress& progress) {
  return progress.versions() && progress.versions()->newest.cluster < state.configuration().versions.cluster;
}

}  // namespace libraft::core
