// CheckedSnapshot: reads a snapshot and notices damage, so that no state machine is restored from wrong data.
#pragma once

#include "base/digest.hpp"
#include "base/to_size.hpp"

#include <libraft/error.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

namespace libraft::node {

/// Storages check their snapshots when they open. This also finds damage since then. The last read fails if the data do
/// not match their digest. Reads that skip data or go back are not checked.
class CheckedSnapshot final : public SnapshotReader {
 public:
  CheckedSnapshot(SnapshotReader& reader, const StopFlag& stop) : reader_(reader), stop_(stop) {}

  [[nodiscard]] const SnapshotMeta& meta() const override { return reader_.meta(); }
  [[nodiscard]] Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (stop_.requested()) return errc::cancelled;
    const auto size = reader_.read_at(offset, into);
    if (!size || *size == 0) return size;
    const std::lock_guard lock(mutex_);
    if (offset != next_) return size;
    next_ += *size;
    digest_.update({into.data(), *size});
    if (next_ < meta().size || digest_.value() == meta().digest) return size;
    is_damaged_ = true;
    return errc::corrupt_data;
  }
  [[nodiscard]] bool stop_requested() const override { return stop_.requested(); }
  [[nodiscard]] bool is_damaged() const { return is_damaged_; }

 private:
  SnapshotReader& reader_;
  const StopFlag& stop_;
  std::mutex mutex_;
  std::uint64_t next_ = 0;  ///< all data before it were read, in order
  base::Digest digest_;
  bool is_damaged_ = false;
};

/// Reads the whole snapshot. Returns true only if that shows damage.
[[nodiscard]] inline bool is_damaged(SnapshotReader& reader, const StopFlag& stop) {
  constexpr std::uint64_t kPieceBytes = 256u << 10;
  CheckedSnapshot checked(reader, stop);
  std::vector<char> piece(base::to_size(std::min(kPieceBytes, reader.meta().size)));
  for (std::uint64_t offset = 0; offset < reader.meta().size;) {
    const auto size = checked.read_at(offset, piece);
    if (!size || *size == 0) return size.error() == errc::corrupt_data;
    offset += *size;
  }
  return false;
}

}  // namespace libraft::node
