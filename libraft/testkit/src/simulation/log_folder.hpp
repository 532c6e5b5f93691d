// The folder of the shared log on the disk of a simulated host: what its files are, and where its records lie.
#pragma once

#include <libraft/identity.hpp>
#include <libraft/testkit/simulation.hpp>

#include <cstdint>
#include <optional>
#include <string_view>

namespace libraft::testkit {

inline constexpr std::string_view kLogFolder = "/data/log";
/// The smallest size, so that the cleaner copies and deletes all the time.
inline constexpr std::uint64_t kLogSegmentBytes = 4096;

enum class LogFile {
  segment,
  spare,  ///< an old segment that waits for its next use
  mark,
  roster,
  snapshot,
  other,  ///< the log reads nothing from it
};

[[nodiscard]] LogFile kind_of_log_file(std::string_view path);
/// `path` must be that of a segment.
[[nodiscard]] std::uint64_t number_of_segment(std::string_view path);
/// Returns whether damage of the file may reach `group`. Only its own snapshots do.
[[nodiscard]] bool is_used_by(std::string_view path, GroupId group);

/// Returns storages of `group` that open the log of a host by themselves, for looking at a copy of its disk.
[[nodiscard]] DiskStorage shared_log_storages(GroupId group);

}  // namespace libraft::testkit
