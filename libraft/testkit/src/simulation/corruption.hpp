// Corruption: damage to one place of a file on a simulated disk.
#pragma once

#include <libraft/testkit/fault_file_system.hpp>
#include <libraft/types.hpp>

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace libraft::testkit {

class Simulation;

struct Corruption {
  enum class Kind { overwrite, removal, cut, bad_sector };

  Kind kind = Kind::overwrite;
  std::string path;
  std::uint64_t offset = 0;  ///< for a cut: the new size
  std::string bytes = {};    ///< only for an overwrite
  /// True for a part of a power failure that must cost no acknowledged data. The checks then excuse nothing.
  bool is_harmless = false;

  /// Returns its name in SimulateReport::effects.
  [[nodiscard]] std::string_view effect() const {
    constexpr std::array kEffects{"disk.overwritten", "disk.file_removed", "disk.file_shortened", "disk.bad_sector"};
    return kEffects.at(static_cast<std::size_t>(kind));
  }
  [[nodiscard]] std::string place() const {
    if (kind == Kind::removal) return path;
    return path + (bytes.empty() ? " at byte " : ", " + std::to_string(bytes.size()) + " bytes at ") +
           std::to_string(offset);
  }
  /// Returns false if the file or the place does not exist.
  bool apply_to(FaultFileSystem& files) const {
    switch (kind) {
      case Kind::overwrite:
        return files.overwrite(path, offset, bytes);
      case Kind::removal:
        return files.erase(path);
      case Kind::cut:
        return files.shorten(path, offset);
      case Kind::bad_sector:
        return files.spoil_sector(path, offset);
    }
    return false;
  }
};

/// Damages the disk of a machine, and tells the watchers.
bool corrupt_file(Simulation& simulation, NodeId id, const Corruption& corruption);

}  // namespace libraft::testkit
