// HostFolder: the data of a simulated host on its disk, with the real shared log and a WAL for the placement group.
#pragma once

#include "host/group_set.hpp"
#include "simulation/simulated_disk.hpp"
#include "simulation/simulated_log.hpp"

#include <libraft/status.hpp>
#include <libraft/storage.hpp>
#include <libraft/storage/recover_cluster.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace placement_test {

namespace kit = libraft::testkit;
using libraft::GroupId;
using Outcome = std::optional<libraft::Failure>;

/// Exists as long as the simulation. Between open() and crash(), a process uses it.
class HostFolder {
 public:
  HostFolder(kit::SimulatedRuntime& machine, std::uint64_t seed, libraft::NodeId host,
             std::function<void(GroupId)> on_snapshot_wanted);

  [[nodiscard]] Outcome open();
  /// Destroy the storages first.
  void crash(kit::Unsynced unsynced);

  /// Returns the groups of the shared log.
  [[nodiscard]] std::vector<GroupId> groups() { return log.log().groups(); }
  [[nodiscard]] bool has_placement();
  [[nodiscard]] std::unique_ptr<libraft::Storage> storage(GroupId group);
  [[nodiscard]] std::error_code erase(GroupId group);
  /// Replaces the log of a group by a recovery from it. It is not safe against a crash.
  [[nodiscard]] Outcome recover(GroupId group, libraft::RecoveredCluster cluster);

  // Faults.

  /// Damages a segment, a snapshot or the first copy of a superblock. Returns an empty path if there is none.
  kit::Corruption damage(kit::RandomStream& random);
  /// Deletes the shared log, as a host does that sets it aside. The folder must not be open.
  void lose_shared_log();
  /// Removes the last commands of a group without a trace, if its log ends before `committed`. No node may use it.
  void lose_entries(GroupId group, libraft::LogIndex committed);

  kit::SimulatedDisk disk;
  kit::SimulatedLog log;
  const libraft::hosting::GroupSet founded;

 private:
  void erase_files(std::string_view folder);
};

}  // namespace placement_test
