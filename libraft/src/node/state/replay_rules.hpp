// ReplayRules: what the entries of a log mean for the sessions. Only old data have entries before one of these rises.
#pragma once

#include "codec/old_versions.hpp"

#include <libraft/configuration.hpp>

#include <optional>

namespace libraft::node {

/// Each rule begins behind the entry that has raised the version, so all replicas change it at the same index.
class ReplayRules {
 public:
  /// Returns true if a command behind `members` that begins with the magic number has an envelope.
  [[nodiscard]] static bool allow_envelopes(const ConfigurationAt& members) {
    return members.at != LogId{} && members.value.versions.cluster >= codec::kEnvelopesVersion;
  }

  /// Takes each configuration that is applied or restored.
  void on_members(const ConfigurationAt& members) {
    const std::uint32_t version = members.value.versions.cluster;
    if (!envelopes_after_ && allow_envelopes(members)) envelopes_after_ = members.at.index;
    if (!digests_after_ && version >= codec::kSessionDigestsVersion) digests_after_ = members.at.index;
    if (!owners_after_ && version >= codec::kSessionOwnersVersion) owners_after_ = members.at.index;
  }

  // Without an index, these answer for the next entry.

  [[nodiscard]] bool have_envelopes(LogIndex at = kNext) const { return at > envelopes_after_.value_or(kNext); }
  /// A snapshot has the digests of the commands whose replies it keeps.
  [[nodiscard]] bool have_digests(LogIndex at = kNext) const { return at > digests_after_.value_or(kNext); }
  /// The library releases its sessions, and an idle caller acknowledges its replies.
  [[nodiscard]] bool have_owners(LogIndex at = kNext) const { return at > owners_after_.value_or(kNext); }

 private:
  static constexpr LogIndex kNext{UINT64_MAX};

  std::optional<LogIndex> envelopes_after_;
  std::optional<LogIndex> digests_after_;
  std::optional<LogIndex> owners_after_;
};

}  // namespace libraft::node
