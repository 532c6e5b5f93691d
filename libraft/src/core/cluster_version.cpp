#include "core/cluster_version.hpp"

#include "codec/old_versions.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace libraft::core {
namespace {

Versions at_least(const Versions& versions, const Versions& least) {
  return {std::max(versions.cluster, least.cluster), std::max(versions.state_machine, least.state_machine)};
}

Versions floor_of(const State& state) {
  return {kOldestClusterVersion, state.known_versions.state_machine};
}

/// A member with a hold may return to the previous release, so only the known cluster version is certain for it.
Versions first_versions(const State& state, const std::vector<MemberVersions>& founders) {
  Versions common = state.versions.newest;
  for (const MemberVersions& founder : founders) {
    common.cluster = std::min(common.cluster, founder.allowed);
    common.state_machine = std::min(common.state_machine, founder.newest.state_machine);
  }
  // A hold leads back to the state machine of an older founder. Without such a founder, that version is unknown.
  const bool ends_a_hold = std::ranges::any_of(founders, [&](const MemberVersions& founder) {
    return founder.holds() && founder.newest.state_machine == common.state_machine;
  });
  if (ends_a_hold) common.state_machine = 0;
  return at_least(common, state.known_versions);
}

/// Returns the versions in force unless all members allow higher ones.
Versions common_versions(Context& context) {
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
  // A member that holds or is too old for one of the versions holds the other one back too.
  const bool is_too_old = common != at_least(common, at_least(now, floor_of(state)));
  return is_too_old ? now : common;
}

}  // namespace

bool reaches_floor(const State& state, const Configuration& configuration) {
  return configuration.versions == at_least(configuration.versions, floor_of(state));
}

Configuration with_versions(const State& state, Configuration next, const Versions& versions) {
  if (next.versions.cluster < codec::kAttributesVersion) next.attributes = state.first_attributes;
  next.versions = versions;
  return next;
}

void begin_founding(Context& context, Configuration first) {
  // Members that run answer within a round trip and a write. Commands wait meanwhile.
  context.leader()->founding = Founding{std::move(first), context.now + context.state.options.election_timeout / 4};
  advance_founding(context);
}

void advance_founding(Context& context) {
  const State& state = context.state;
  Leader& leader = *context.leader();
  std::vector<MemberVersions> founders{state.versions};
  bool is_any_silent = false;
  for (const auto& [id, progress] : leader.followers) {
    if (progress.versions()) founders.push_back(*progress.versions());
    is_any_silent = is_any_silent || !progress.versions();
  }
  const Versions best{state.versions.allowed, state.versions.newest.state_machine};
  const bool could_gain = at_least(best, state.known_versions) != state.known_versions;
  if (is_any_silent && could_gain && context.now < leader.founding->wait_until) return;
  Configuration first = std::move(leader.founding->first);
  leader.founding.reset();
  const Versions versions = is_any_silent ? state.known_versions : first_versions(state, founders);
  append_configuration(context, with_versions(state, std::move(first), versions));
}

Versions agreed_versions(Context& context) {
  return at_least(common_versions(context), floor_of(context.state));
}

bool cannot_read_log(const State& state, const Progress& progress) {
  return progress.versions() && !progress.versions()->supports({state.configuration().versions.cluster, 0});
}

}  // namespace libraft::core
