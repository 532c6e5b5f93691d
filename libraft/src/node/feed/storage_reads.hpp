// How the feed reads the storage: how far at a time, and what an error means.
#pragma once

#include "core/queries.hpp"
#include "node/subsystem.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::node {

/// Returns the end of a read from `first` on, which is at most `last`. Reads for followers wait behind it, and the
/// bound of Storage::read counts neither padding nor the records of other groups: 1 MiB of small entries that were
/// written one by one takes 100 MiB of the files. So this bounds the size in the files too, and the entries as for a
/// follower.
[[nodiscard]] inline LogIndex end_of_read(const Services& node, LogIndex first, LogIndex last, std::size_t bytes_max) {
  const std::uint64_t stored_bytes_max = std::max<std::uint64_t>(bytes_max, 1u << 20);
  std::uint64_t count = std::min<std::uint64_t>(last.value - first.value + 1, node.options.core.append_entries_max);
  const auto end = [&] { return LogIndex{first.value + count - 1}; };
  while (count > 1 && core::log_bytes(node.core, previous(first), end()) > stored_bytes_max) count = count * 3 / 4;
  return end();
}

/// Returns no error if the read has entries, errc::compacted if they are gone, and errc::overloaded if a later attempt
/// may work. For any other error, it fails the node and returns errc::node_failed.
[[nodiscard]] inline std::error_code judge_read(const Services& node, const Result<std::vector<Entry>>& entries) {
  const std::error_code error = entries.error();
  if (!error && !entries->empty()) return {};
  // An installed snapshot removes the whole log.
  if (!error || error == errc::compacted || error == errc::unavailable) return errc::compacted;
  if (error == std::errc::too_many_files_open || error == std::errc::too_many_files_open_in_system) {
    return errc::overloaded;
  }
  const std::string detail = node.storage.error_detail();
  node.events.fail(error, "the storage could not read: " + (detail.empty() ? error.message() : detail));
  return errc::node_failed;
}

}  // namespace libraft::node
