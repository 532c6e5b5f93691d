// The settings of a run whose machines are hosts of several groups.
#pragma once

#include "run/settings.hpp"

#include <string>

namespace libraft::testkit {

/// Returns false for the faults that only runs of one group have.
[[nodiscard]] bool can_strike_hosts(Fault fault);
/// Makes the machines hosts. Slows timers and clients down, so that all groups together cost about as much as one.
void draw_hosts(Settings& settings);
/// Returns the settings of a further group, which is busy or idle, and sleeps.
[[nodiscard]] Settings guest_settings(const Settings& first, GroupId group);
/// Returns `service` on the shared log of a host.
[[nodiscard]] Service hosted(Service service, GroupId group);
[[nodiscard]] std::string to_string(const HostOptions& hosts);

}  // namespace libraft::testkit
