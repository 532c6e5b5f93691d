// HostDisk: all data of one machine: its folders, and the durable states of its groups.
#pragma once

#include "placed/checks/recorded_machine.hpp"
#include "simulation/corruption.hpp"
#include "simulation/simulated_disk.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::testkit::placed {

inline constexpr std::string_view kFirstFolder = "/data";
inline constexpr std::string_view kSecondFolder = "/more";
/// What a host writes to the second folder while that is not mounted.
inline constexpr std::string_view kMountPoint = "/mount_point";

struct HostImage {
  DiskImage files = FaultFileSystem().image();
  std::map<GroupId, std::pair<DiskImage, StatesByIndex>> states = {};
};

class HostDisk {
 public:
  HostDisk(std::uint64_t seed, NodeId host) : disk(seed, host), random_(seed + host.value) {}

  /// Returns the files as a process sees them that starts now.
  [[nodiscard]] std::shared_ptr<FileSystem> mount();
  [[nodiscard]] StateDisk& state_of(GroupId group) { return states_[group]; }
  void delete_state(GroupId group);

  /// The destructors of a process that crashes run between these two calls.
  void power_off();
  void power_on(Unsynced unsynced);

  [[nodiscard]] HostImage image() const;
  // Faults. Only damage() may strike while the host runs.
  void restore(const HostImage& image);
  void lose_folder(std::string_view folder);
  /// Damages a file of a log, and returns how. The path is empty if there is none.
  Corruption damage();

  SimulatedDisk disk;
  bool is_second_folder_mounted = true;

 private:
  RandomStream random_;
  std::map<GroupId, StateDisk> states_;
};

}  // namespace libraft::testkit::placed
