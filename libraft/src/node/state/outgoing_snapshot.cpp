#include "node/state/outgoing_snapshot.hpp"

#include "base/to_size.hpp"
#include "node/state/snapshot_trailer.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <span>
#include <string>
#include <utility>

namespace libraft::node {
namespace {

/// A part rarely begins at a block, so larger ones would be read twice too often.
constexpr std::size_t kBlockBytesMax = 32u << 10;
/// Keeps the checksums within 8 MiB. Beyond 32 GiB, the blocks grow instead.
constexpr std::uint64_t kOutgoingBlocksMax = 1u << 20;

}  // namespace

OutgoingSnapshot::OutgoingSnapshot(std::shared_ptr<SnapshotReader> reader, std::size_t chunk_bytes)
    : reader_(std::move(reader)),
      block_bytes_(base::to_size(
          std::max<std::uint64_t>(std::min(chunk_bytes, kBlockBytesMax), meta().size / kOutgoingBlocksMax))) {}

Result<Bytes> OutgoingSnapshot::part(std::uint64_t offset, std::size_t bytes_max) {
  if (offset > meta().size) return errc::invalid_argument;
  // A receiver that starts over may have refused the snapshot, so it is verified again.
  if (offset == 0 && hashed_ == meta().size) {
    digest_ = {};
    hashed_ = 0;
    checksums_.clear();
  }
  const std::uint64_t end = offset + std::min<std::uint64_t>(bytes_max, meta().size - offset);
  const std::uint64_t begin = offset - offset % block_bytes_;
  auto data = read_blocks(begin, end);
  if (!data) return data.error();
  if (end == meta().size) {
    while (hashed_ < meta().size) {
      if (const auto rest = read_blocks(hashed_, hashed_ + 1); !rest) return rest.error();
    }
    if (digest_.value() != meta().digest) return errc::corrupt_data;
  }
  if (end == meta().size && head_ == kPlaceholderHead) {
    const Result<bool> lacks_state = is_placeholder(*reader_);
    if (!lacks_state || *lacks_state) return lacks_state ? errc::no_snapshot : lacks_state.error();
  }
  return Bytes(*std::move(data)).slice(base::to_size(offset - begin), base::to_size(end - offset));
}

/// Reads from the block at `begin` up to the first end of a block at or after `end`.
Result<std::string> OutgoingSnapshot::read_blocks(std::uint64_t begin, std::uint64_t end) {
  end = std::min(meta().size, (end + block_bytes_ - 1) / block_bytes_ * block_bytes_);
  std::string data(base::to_size(end - begin), '\0');
  for (std::size_t filled = 0; filled < data.size();) {
    const auto count = reader_->read_at(begin + filled, std::span<char>(data).subspan(filled));
    if (!count) return count.error();
    if (*count == 0) return errc::corrupt_data;  // the file ends too early
    filled += *count;
  }
  for (std::uint64_t at = begin; at < end && at <= hashed_; at += block_bytes_) {
    const std::string_view block = std::string_view(data).substr(base::to_size(at - begin), block_bytes_);
    if (at == hashed_) {
      if (at == head_.size()) head_ += block.substr(0, kPlaceholderHead.size() - head_.size());
      digest_.update(block);
      hashed_ += block.size();
      checksums_.push_back(base::digest64(block));
    } else if (checksums_[base::to_size(at / block_bytes_)] != base::digest64(block)) {
      return errc::corrupt_data;
    }
  }
  return data;
}

}  // namespace libraft::node
