// SimulatedDisk: the disk of one machine. It wraps a FaultFileSystem, can flip a bit in its files, and finds this bit
// again.
#pragma once

#include "simulation/simulated_events.hpp"

#include <libraft/testkit/fault_file_system.hpp>
#include <libraft/testkit/simulation.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::testkit {

/// Exists as long as the simulation. Durable data survives the crash of the node.
class SimulatedDisk {
 public:
  SimulatedDisk(std::uint64_t seed, NodeId node);

  [[nodiscard]] FaultFileSystem& files() { return files_; }
  [[nodiscard]] const FaultFileSystem& files() const { return files_; }

  /// The changes that a crash lost.
  struct Loss {
    std::size_t pending = 0;  ///< changes that were not synced
    std::size_t lost = 0;     ///< the lost ones among them
    bool write = false;       ///< a whole write is lost
    bool torn = false;        ///< a part of a write is lost
    bool name = false;        ///< a creation, rename or removal is lost
  };
  /// Call this when a node starts to use the disk.
  void begin_life() {
    is_flip_older_ = is_damaged();
    has_had_fault_ = is_full_ || may_fail_;
  }
  /// Returns whether fail_next() or fill() has been in force since begin_life().
  [[nodiscard]] bool has_had_fault() const { return has_had_fault_; }
  /// Cancels the crashes and failures that have not happened yet.
  void forget_faults();
  /// Call this when the node crashes. `unsynced` decides what happens to unsynced changes.
  Loss crash(Unsynced unsynced);
  /// The sectors that were pending at the last crash().
  [[nodiscard]] const std::vector<DiskRange>& interrupted_sectors() const { return interrupted_; }
  /// Makes a file call fail, see Simulation::fail_file_call.
  void fail_next(FileCall kind, std::error_code error, std::uint64_t skip);
  /// Returns whether a fault may keep writes of this life from the disk.
  [[nodiscard]] bool may_refuse_writes() const { return is_full_ || may_fail_ || files_.power_is_off(); }
  /// Cuts the power at one of the next file calls, see Simulation::crash_at_file_call.
  void power_off_at(std::uint64_t calls);
  /// Cuts the power soon after the next file call of `kind`, see Simulation::crash_after_file_call.
  void power_off_after(FileCall kind, std::uint64_t calls);
  /// Returns whether one of these two functions has cut the power since the last crash().
  [[nodiscard]] bool has_lost_power() const { return may_lose_power_ && files_.power_is_off(); }

  /// Leaves space for `bytes_left` more bytes.
  void fill(std::uint64_t bytes_left);
  /// Does the same with a quota, which the free space does not show.
  void fill_quota(std::uint64_t bytes_left);
  /// Ends fill(). Returns false if fill() was not called before.
  bool free();

  /// Flips a bit in `range`, which must be durable, and returns a description of the place. At most one bit is flipped
  /// at a time. Returns an empty string and changes nothing if mend() could not find the bit again, for example in
  /// padding.
  std::string damage(const DiskRange& range);
  /// Flips the bit back if it still exists.
  void mend();
  /// Call this when the storage has rebuilt itself. It may keep the flipped bit aside.
  void forget_flip() { flip_.clear(); }
  /// Returns whether a bit is flipped.
  [[nodiscard]] bool is_damaged() const { return !flip_.empty(); }
  /// Call this after a storage was opened without an error. Returns true if it should have noticed a flipped bit.
  [[nodiscard]] bool has_overlooked_damage();

 private:
  /// A piece of a file around the flipped bit, long enough to be unique.
  struct Window {
    std::string was;
    std::string is;
  };
  struct Place {
    std::string path;
    std::uint64_t offset = 0;
    std::string was;
    bool is_copy = false;
  };
  [[nodiscard]] std::optional<Place> find_flip() const;
  [[nodiscard]] std::vector<bool> draw_kept(const std::vector<PendingChange>& pending, Unsynced unsynced);

  FaultFileSystem files_;
  bool may_lose_power_ = false;
  bool may_fail_ = false;
  bool is_full_ = false;
  bool has_had_fault_ = false;
  std::vector<DiskRange> interrupted_;
  std::vector<Window> flip_;      // [0] surrounds the bit, [1] (if any) begins at it; empty if no bit is flipped
  std::uint64_t flip_begin_ = 0;  // the offset of flip_[0] in the damaged file
  std::size_t flip_stays_ = 0;    // the storage may replace the bytes of flip_[0] behind this many
  bool is_flip_older_ = false;    // the bit was flipped before the node started
  RandomStream crash_;
  RandomStream damage_;
};

/// Returns `files` with the knowledge of quotas that posix_file_system() has, scaled to the small simulated disks.
[[nodiscard]] std::shared_ptr<FileSystem> with_quota_tracker(FileSystem& files);

/// Works like Simulation::fill_disk, with a quota.
void fill_quota(Simulation& simulation, NodeId id, std::uint64_t bytes_left);

/// Returns the disk behind Simulation::disk, which must exist.
[[nodiscard]] SimulatedDisk& disk_of(Simulation& simulation, NodeId id);
/// Returns the disk behind Simulation::state_machine_disk.
[[nodiscard]] SimulatedDisk& state_disk_of(Simulation& simulation, NodeId id);

}  // namespace libraft::testkit
