// HostDisk: all data of one machine: its folders, and the durable states of its groups.
#pragma once

#include "placed/checks/recorded_machine.hpp"
#include "run/faults/kinds.hpp"
#include "simulation/corruption.hpp"
#include "simulation/simulated_disk.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {

inline constexpr std::string_view kFirstFolder = "/data";
inline constexpr std::string_view kLogFolder = "/data/log";
inline constexpr std::string_view kSecondFolder = "/more";
/// What a host writes to the second folder while that is not mounted.
inline constexpr std::string_view kMountPoint = "/mount_point";
/// The smallest size, so that the cleaner copies and deletes all the time.
inline constexpr std::uint64_t kLogSegmentBytes = 4096;

struct HostImage {
  DiskImage files = FaultFileSystem().image();
  std::map<GroupId, std::pair<DiskImage, StatesByIndex>> states = {};
};

class HostDisk {
 public:
  HostDisk(std::uint64_t seed, NodeId host) : disk(seed, host), random_(seed, host.value), host_(host) {}

  /// Returns the files as a process sees them that starts now.
  [[nodiscard]] std::shared_ptr<FileSystem> mount();
  [[nodiscard]] StateDisk& state_of(GroupId group) {
    return states_.try_emplace(group, random_.draw(), host_).first->second;
  }
  [[nodiscard]] std::map<GroupId, StateDisk>& states() { return states_; }
  void delete_state(GroupId group);

  /// The destructors of a process that crashes run between these two calls.
  void power_off();
  void power_on(Unsynced unsynced);

  [[nodiscard]] HostImage image() const;
  // Faults. Only damage() may strike while the host runs.
  void restore(const HostImage& image);
  void lose_folder(std::string_view folder);
  /// Damages files of the logs, and returns how. A log that `is_marked` must survive the damage of any one file.
  std::vector<Corruption> damage(Fault kind, bool is_marked, bool may_be_garbled);
  /// Garbles a sector of a log that the last crash has interrupted. Returns false if it has not.
  [[nodiscard]] bool garble();
  /// Returns the files whose paths have this part, in ascending order.
  [[nodiscard]] std::vector<std::string> files_with(std::string_view part) const;

  SimulatedDisk disk;
  bool is_second_folder_mounted = true;
  bool was_damaged = false;
  bool may_need_salvage = false;  ///< the damage has reached a segment, or a torn write may have added to it

 private:
  Random random_;
  const NodeId host_;
  std::map<GroupId, StateDisk> states_;
};

}  // namespace libraft::testkit::placed
