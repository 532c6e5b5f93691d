// The options that a host gives to its groups.
#pragma once

#include "placement/agent.hpp"

#include <libraft/group_host.hpp>
#include <libraft/options.hpp>

#include <string>

namespace libraft::hosting {

/// Returns a sentence that describes the first invalid field, or an empty string.
[[nodiscard]] std::string problem_of(const HostSetup& setup);

/// What a host knows about a group that it starts.
struct GroupStart {
  bool is_founded = false;  ///< this host must not found it
  bool is_trusted = false;  ///< HostSetup::cluster_exists does not hold for it
  const placement::NewReplica* placed = nullptr;
};

struct GroupOptions {
  NodeOptions node;
  bool has_own_preference = false;  ///< the user decides about the preferred leader, and not the placement
};

/// Returns the options of `group`, after HostSetup::adjust.
[[nodiscard]] GroupOptions options_of(GroupId group, const HostSetup& setup, const GroupStart& start);

/// Says why a group with the default options of a host could not start with these changes. Empty if it could.
[[nodiscard]] std::string objection_without_groups(const LiveOptions& changed);
/// Returns the number of empty hosts that would bootstrap a placement with this setup, or zero if none would.
[[nodiscard]] inline std::size_t first_hosts_of(const HostSetup& setup) {
  return setup.cluster_exists ? 0 : setup.members.size();
}

}  // namespace libraft::hosting
