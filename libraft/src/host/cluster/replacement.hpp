// Replaces the data of one replica by those of a recovery, so that a crash leaves the old or the new ones.
//
// recover_cluster() needs an empty storage, so the data pass through the subdirectory `recovery`. From when that has
// them whole until the replica has them again, the file `recovery.ID` exists, and the next start finishes the copy.
#pragma once

#include "host/local_groups.hpp"

#include <libraft/storage.hpp>

#include <memory>
#include <string>

namespace libraft::hosting {

[[nodiscard]] std::string placement_folder(const LocalGroups& local);
/// These take the placement group too. The node of `group` must not run.
[[nodiscard]] std::unique_ptr<Storage> storage_of(LocalGroups& local, GroupId group);
[[nodiscard]] Outcome delete_storage(LocalGroups& local, GroupId group);
/// Makes this host the only voter.
[[nodiscard]] Outcome replace_by_recovery(LocalGroups& local, GroupId group);
/// Returns true if a replacement has failed after it began to delete the old data.
[[nodiscard]] bool is_unfinished(LocalGroups& local, GroupId group);
/// Completes the replacements that a crash has interrupted. Call it before any group starts.
[[nodiscard]] Outcome finish_replacement(LocalGroups& local);

/// Returns the address of this host in HostSetup::members.
[[nodiscard]] std::string own_address(const HostSetup& setup);
[[nodiscard]] Incarnation random_incarnation();

}  // namespace libraft::hosting
