// The options that a host gives to its groups.
#pragma once

#include <libraft/group_host.hpp>
#include <libraft/options.hpp>

#include <string>

namespace libraft::hosting {

/// Returns a sentence that describes the first invalid field, or an empty string.
[[nodiscard]] std::string problem_of(const HostSetup& setup);

/// Returns the options of `group`, after HostSetup::adjust. `is_founded` says that this host must not found the group.
[[nodiscard]] NodeOptions options_of(GroupId group, const HostSetup& setup, bool is_founded);

}  // namespace libraft::hosting
