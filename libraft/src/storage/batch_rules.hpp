// The rules of WriteBatch, which all storages check.
#pragma once

#include <libraft/codec.hpp>
#include <libraft/storage.hpp>

#include <algorithm>
#include <string_view>

namespace libraft::storage {

/// Returns the rule that `batch` breaks for a log with the entries after `start` up to `last`, or an empty string.
/// `snapshot` is the last entry that the newest snapshot covers.
inline std::string_view broken_rule(const WriteBatch& batch, LogIndex start, LogIndex last, LogIndex snapshot) {
  if (batch.truncate_from) {
    if (*batch.truncate_from <= start) return "truncate_from is at or below the start of the log";
    if (*batch.truncate_from > next(last)) return "truncate_from is beyond the end of the log";
    last = previous(*batch.truncate_from);
  }
  if (batch.new_start) {
    if (batch.new_start->index < start) return "new_start is below the start of the log";
    if (batch.new_start->index > snapshot) return "new_start is above the newest snapshot";
    last = std::max(last, batch.new_start->index);
  }
  for (const Entry& entry : batch.entries) {
    if (entry.id.index != next(last)) return "the entries do not continue the log";
    last = entry.id.index;
    if (entry.kind == EntryKind::configuration && !decode_configuration(entry.data)) {
      return "an entry of the kind configuration cannot be decoded";
    }
  }
  return {};
}

/// Returns true if the batch has a joint configuration (§4.3). Like a vote, it counts only with a superblock that names
/// it: a node that loses it in a torn write would ask only the old voters, and a sole voter nobody.
inline bool changes_voters(const WriteBatch& batch) {
  return std::any_of(batch.entries.begin(), batch.entries.end(), [](const Entry& entry) {
    if (entry.kind != EntryKind::configuration) return false;
    const auto configuration = decode_configuration(entry.data);
    return configuration && !configuration->outgoing_voters.empty();
  });
}

}  // namespace libraft::storage
