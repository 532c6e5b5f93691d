// Versions: what a cluster may send and store, and what each of its members supports.
#pragma once

#include <libraft/export.hpp>

#include <cstdint>
#include <string>

namespace libraft {

/// @addtogroup common_types
/// @{

/// The cluster version with which each cluster begins. It is the version of release 0.1.0.
inline constexpr std::uint32_t kBaseClusterVersion = 2;
/// The cluster version from which on nodes exchange notes; see Message::note.
inline constexpr std::uint32_t kNotesClusterVersion = 4;
/// The cluster version from which on RaftNode::submit works.
inline constexpr std::uint32_t kSessionsClusterVersion = 5;
/// The cluster version from which on the members compare their replicas.
inline constexpr std::uint32_t kComparisonsClusterVersion = 6;
/// The cluster version from which on no write of a log touches a sector that holds an earlier one.
inline constexpr std::uint32_t kAlignedWritesClusterVersion = 7;
/// The cluster version from which on a change of members records the nodes that it adds; see Configuration::joiners.
inline constexpr std::uint32_t kJoinersClusterVersion = 7;
/// The cluster version from which on members have a priority and metadata; see MemberAttributes.
inline constexpr std::uint32_t kAttributesClusterVersion = 7;
/// The cluster version from which on OrderedClient works.
inline constexpr std::uint32_t kOrderClusterVersion = 8;
/// The cluster version from which on commands can have a time; see NodeOptions::stamps_commands.
inline constexpr std::uint32_t kCommandTimeClusterVersion = 8;
/// The cluster version from which on the session of a destroyed OrderedClient, or of an earlier start, is released.
inline constexpr std::uint32_t kReleaseClusterVersion = 9;
/// The newest cluster version that this release supports.
inline constexpr std::uint32_t kNewestClusterVersion = 9;

/// The two versions of a cluster. Neither ever falls.
///
/// The leader raises them with a log entry once all members, learners included, support the new ones. So nodes of
/// different releases work together during a rolling upgrade. The guide is docs/operating/upgrading.md.
struct Versions {
  /// Decides which messages, entries and records libraft uses.
  std::uint32_t cluster = kBaseClusterVersion;
  /// Decides which commands your service uses; see NodeOptions::state_machine_version. It needs cluster version 3.
  std::uint32_t state_machine = 0;

  friend bool operator==(const Versions&, const Versions&) = default;
};

/// The versions that one member announces to its leader. The default describes a node of release 0.1.0.
struct MemberVersions {
  Versions newest;  ///< the newest versions that the member supports
  /// The member lets the cluster version rise up to this one. With kBaseClusterVersion, it holds both versions back.
  std::uint32_t allowed = kBaseClusterVersion;

  /// Returns true if the member can belong to a cluster with these versions.
  [[nodiscard]] bool supports(const Versions& versions) const {
    return newest.cluster >= versions.cluster && newest.state_machine >= versions.state_machine;
  }

  friend bool operator==(const MemberVersions&, const MemberVersions&) = default;
};

/// Says why a member is too old for a cluster: "supports only version 2, and the cluster has version 3". Returns an
/// empty string if the member supports `cluster`.
[[nodiscard]] LIBRAFT_EXPORT std::string why_too_old(const MemberVersions& member, const Versions& cluster);

/// Says why a member keeps a cluster from rising to `wanted`: "supports only version 2". Returns an empty string if it
/// does not.
[[nodiscard]] LIBRAFT_EXPORT std::string why_held_back(const MemberVersions& member, const Versions& wanted);

/// @}

}  // namespace libraft
