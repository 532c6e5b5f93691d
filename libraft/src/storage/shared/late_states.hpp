// LateStates: carries the states of the roster through the intact records behind the mark. It reads no files.
//
// A gap between these records has no vote, no truncation and no rebuild, because the log writes its mark before it
// acknowledges those. But a gap can hide entries of any group. By Log Matching (§3.5), two entries of one term have
// only entries of this term between them. So the next intact record of a group mostly tells what the group has lost.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/shared/records.hpp"

namespace libraft::shared {

/// Invariant: the log of each group is a prefix of its real log. If it is shorter, its loss says so.
class LateStates {
 public:
  explicit LateStates(ListedGroups at_mark) : groups_(std::move(at_mark)) {}

  /// Notes that records may be missing here.
  void add_gap() { ++gaps_; }
  /// Applies the next intact record. Returns what is wrong with it, or an empty string.
  [[nodiscard]] std::string_view apply(wal::RecordType type, const Owner& owner, std::string_view data);
  [[nodiscard]] ListedGroups finish() &&;

 private:
  struct Evidence {
    std::uint64_t gaps = 0;  ///< before the last record that has shown where the log of the group ends
    std::vector<StoredConfiguration> configurations;  ///< of all intact entries, also of those without a known place
  };

  [[nodiscard]] std::string_view apply_state(const Owner& owner, std::string_view data);
  [[nodiscard]] std::string_view apply_change(GroupState& state, Evidence& evidence);

  ListedGroups groups_;
  std::map<GroupId, Evidence> evidence_;
  std::uint64_t gaps_ = 0;
  Change change_;  // of the current record
};

}  // namespace libraft::shared
