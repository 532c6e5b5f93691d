// Chooses the subsets of pending changes for which a crash is tested.
#pragma once

#include <libraft/testkit/fault_file_system.hpp>

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

namespace libraft::testkit {

struct SubsetBounds {
  std::size_t all_max = 10;  ///< up to this many changes: all subsets
  std::size_t drawn = 200;   ///< beyond it: this many random subsets, in addition to the regular ones
};

/// Calls `visit` with a flag for each of `count` changes. If there are at most `all_max` changes, it visits all subsets
/// and returns true. Otherwise, it visits the prefixes, the subsets with one or two changes, those without one or two
/// changes, and random ones.
bool for_each_subset(std::size_t count, const SubsetBounds& bounds,
                     const std::function<void(const std::vector<bool>& kept)>& visit);

/// Describes a subset, such as "2 of 3 (sector of a, growth of a)".
std::string subset_text(const std::vector<PendingChange>& pending, const std::vector<bool>& kept);

/// The pending changes of a disk with larger sectors than those of FaultFileSystem.
class SectorChanges {
 public:
  /// If `sector_bytes` is zero, each change stays on its own.
  SectorChanges(const std::vector<PendingChange>& pending, std::size_t sector_bytes);

  [[nodiscard]] const std::vector<PendingChange>& changes() const { return changes_; }
  /// Turns a flag for each of changes() into the flags for FaultFileSystem::crash_keeping.
  [[nodiscard]] std::vector<bool> spread(const std::vector<bool>& kept) const;
  /// Replaces the whole sector of one of changes() with garbage.
  void garble(FaultFileSystem& disk, const PendingChange& sector) const;

 private:
  std::size_t sector_bytes_;
  std::vector<PendingChange> changes_;
  std::vector<std::size_t> owners_;  // for each pending change, its position in changes_
};

}  // namespace libraft::testkit
