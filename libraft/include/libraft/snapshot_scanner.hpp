// SnapshotScanner: reads a snapshot field by field, without holding all of it in memory.
#pragma once

#include <libraft/export.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <system_error>
#include <vector>

namespace libraft {

/// @addtogroup write_a_state_machine
/// @{

/// Reads a snapshot from its start to its end through a buffer. Use it in StateMachine::restore for a large state.
///
/// The buffer has 64 KiB, and grows only for a longer field. Each size is checked against the rest of the snapshot
/// before memory is allocated for it. docs/using/state_machine.md has an example.
///
/// **Errors.** If the snapshot does not have the requested field, a function returns `errc::corrupt_data`. It returns
/// the errors of the SnapshotReader unchanged, such as `errc::cancelled`.
///
/// **Thread safety.** Not thread-safe.
///
/// **Ownership.** The SnapshotReader must outlive the scanner. A returned view is valid until the next field is read.
class LIBRAFT_EXPORT SnapshotScanner {
 public:
  /// Begins at the first byte of `snapshot`.
  explicit SnapshotScanner(SnapshotReader& snapshot) : snapshot_(&snapshot) {}

  /// Reads exactly `count` bytes.
  [[nodiscard]] Result<std::string_view> bytes(std::uint64_t count);
  /// Reads the bytes before the next `end`, and skips `end`. Fails if there are more than `bytes_max` of them.
  [[nodiscard]] Result<std::string_view> word(char end, std::size_t bytes_max);
  /// Reads a decimal number as std::to_string writes it, without a sign or leading zeros, and skips the `end` after it.
  [[nodiscard]] Result<std::uint64_t> number(char end);

  /// Returns the number of bytes that are still to be read. It is zero at the end of the snapshot.
  [[nodiscard]] std::uint64_t remaining() const { return snapshot_->meta().size - fetched_ + unread().size(); }

 private:
  [[nodiscard]] std::string_view unread() const { return {buffer_.data() + begin_, end_ - begin_}; }
  [[nodiscard]] std::error_code fetch(std::uint64_t count);

  SnapshotReader* snapshot_;
  std::uint64_t fetched_ = 0;  // the offset in the snapshot that corresponds to end_
  std::vector<char> buffer_;
  std::size_t begin_ = 0;  // the unread part of buffer_
  std::size_t end_ = 0;
};

/// @}

}  // namespace libraft
