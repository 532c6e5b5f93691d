// OutgoingSnapshot: reads the parts of a snapshot for another node, and never returns the end of a damaged one.
#pragma once

#include "base/digest.hpp"

#include <libraft/bytes.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace libraft::node {

/// The digest grows with the blocks that are read in order, so a usual transfer needs no pass of its own. A block that
/// is read again, for a retry or for another node, is compared with the checksum of its first reading.
class OutgoingSnapshot {
 public:
  /// `chunk_bytes` is the size of the largest parts.
  OutgoingSnapshot(std::shared_ptr<SnapshotReader> reader, std::size_t chunk_bytes);

  [[nodiscard]] const SnapshotMeta& meta() const { return reader_->meta(); }
  /// Returns up to `bytes_max` bytes from `offset` on. At the latest for the last part, returns errc::corrupt_data if
  /// the snapshot does not match its digest, and errc::no_snapshot if it is a placeholder. After an error, open the
  /// snapshot again.
  [[nodiscard]] Result<Bytes> part(std::uint64_t offset, std::size_t bytes_max);

 private:
  [[nodiscard]] Result<std::string> read_blocks(std::uint64_t begin, std::uint64_t end);

  std::shared_ptr<SnapshotReader> reader_;
  std::size_t block_bytes_;
  base::Digest digest_;
  std::uint64_t hashed_ = 0;
  std::string head_;                      // the first bytes, as many as a placeholder is known by
  std::vector<std::uint64_t> checksums_;  // of the hashed blocks
};

}  // namespace libraft::node
