// Versions: what a cluster may send and store, and what each of its members supports.
#pragma once

#include <libraft/export.hpp>

#include <cstdint>
#include <string>

namespace libraft {

/// @addtogroup common_types
/// @{

/// The oldest cluster version at which this release serves clients. It is that of release 0.13.0. A leader raises older
/// data to it before the first command.
inline constexpr std::uint32_t kOldestClusterVersion = 9;
/// The newest cluster version that this release supports.
inline constexpr std::uint32_t kNewestClusterVersion = 10;
/// Stands where no version is set, as in NodeOptions::bootstrap. Stored data contain this number.
inline constexpr std::uint32_t kUnsetClusterVersion = 2;

/// The two versions of a cluster. Neither ever falls.
///
/// The leader raises them with a log entry once all members, learners included, support the new ones. So nodes of
/// different releases work together during a rolling upgrade. The guide is docs/operating/upgrading.md.
struct Versions {
  /// Decides which messages, entries and records libraft uses.
  std::uint32_t cluster = kUnsetClusterVersion;
  /// Decides which commands your service uses; see NodeOptions::state_machine_version.
  std::uint32_t state_machine = 0;

  friend bool operator==(const Versions&, const Versions&) = default;
};

/// The versions that one member announces to its leader.
struct MemberVersions {
  Versions newest;  ///< the newest versions that the member supports
  /// The member lets the cluster version rise up to this one. If it is unset, the member holds both versions back.
  std::uint32_t allowed = kUnsetClusterVersion;

  /// Returns true if the member keeps both versions from rising; see NodeOptions::hold_versions.
  [[nodiscard]] bool holds() const { return allowed == kUnsetClusterVersion; }
  /// Returns true if the member can belong to a cluster with these versions.
  [[nodiscard]] bool supports(const Versions& versions) const {
    return newest.cluster >= kOldestClusterVersion && newest.cluster >= versions.cluster &&
           newest.state_machine >= versions.state_machine;
  }

  friend bool operator==(const MemberVersions&, const MemberVersions&) = default;
};

/// Says why a member is too old for a cluster: "supports only version 9, and the cluster has version 10". Returns an
/// empty string if the member supports `cluster`.
[[nodiscard]] LIBRAFT_EXPORT std::string why_too_old(const MemberVersions& member, const Versions& cluster);

/// Says why a member keeps a cluster from rising to `wanted`: "supports only version 9". Returns an empty string if it
/// does not.
[[nodiscard]] LIBRAFT_EXPORT std::string why_held_back(const MemberVersions& member, const Versions& wanted);

/// @}

}  // namespace libraft
