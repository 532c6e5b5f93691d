// Entries of the log.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <span>
#include <utility>
#include <vector>

namespace libraft {

/// @addtogroup common_types
/// @{

/// The kind of a log entry. The numbers appear on disk and on the network.
///
/// A node that reads an unknown number reports `errc::unknown_kind`. It never skips an entry.
enum class EntryKind : std::uint8_t {
  noop = 1,           ///< an entry without a command, which a new leader appends first (Ongaro's thesis, §6.4)
  command = 2,        ///< a command for the state machine
  configuration = 3,  ///< the members from this entry on, encoded by encode(const Configuration&, std::string&)
};

/// One entry of the log.
struct Entry {
  LogId id;                          ///< the position in the log
  EntryKind kind = EntryKind::noop;  ///< the kind
  Bytes data;                        ///< the command or the configuration; empty for a no-op

  friend bool operator==(const Entry&, const Entry&) = default;
};

/// In limits such as `append_bytes_max`, an entry counts as the size of its data plus this number.
inline constexpr std::size_t kEntryOverheadBytes = 32;
/// Returns how many bytes `entry` counts toward limits such as `append_bytes_max`.
inline std::size_t charged_bytes(const Entry& entry) {
  return entry.data.size() + kEntryOverheadBytes;
}

/// Immutable, contiguous log entries in shared memory. A copy shares the memory.
///
/// The messages between nodes contain entries in this form. So do the events and effects of Core.
class Entries {
 public:
  Entries() = default;
  /// Takes over `entries`, whose indexes must be contiguous.
  explicit Entries(std::vector<Entry> entries)
      : count_(entries.size()), block_(std::make_shared<const std::vector<Entry>>(std::move(entries))) {}

  /// Returns the entries. The span is valid as long as this object or a copy of it exists.
  [[nodiscard]] std::span<const Entry> view() const {
    return block_ ? std::span<const Entry>(*block_).subspan(first_, count_) : std::span<const Entry>{};
  }
  /// Returns an iterator to the first entry.
  [[nodiscard]] auto begin() const { return view().begin(); }
  /// Returns the end of the entries.
  [[nodiscard]] auto end() const { return view().end(); }
  [[nodiscard]] std::size_t size() const { return count_; }            ///< returns the number of entries
  [[nodiscard]] bool empty() const { return count_ == 0; }             ///< returns true if there are no entries
  [[nodiscard]] const Entry& front() const { return view().front(); }  ///< returns the first entry; there must be one
  [[nodiscard]] const Entry& back() const { return view().back(); }    ///< returns the last entry; there must be one

  /// Returns up to `count` entries from position `offset` on. They share this memory.
  [[nodiscard]] Entries slice(std::size_t offset, std::size_t count) const {
    Entries part = *this;
    const std::size_t skipped = offset < count_ ? offset : count_;
    part.first_ = first_ + skipped;
    part.count_ = count < count_ - skipped ? count : count_ - skipped;
    return part;
  }

  /// Compares the entries.
  friend bool operator==(const Entries& a, const Entries& b) {
    return a.count_ == b.count_ && std::equal(a.begin(), a.end(), b.begin());
  }

 private:
  std::size_t first_ = 0;
  std::size_t count_ = 0;
  std::shared_ptr<const std::vector<Entry>> block_;
};

/// Returns how many bytes `entries` count toward limits such as `append_bytes_max`.
inline std::size_t charged_bytes(const Entries& entries) {
  std::size_t bytes = 0;
  for (const Entry& entry : entries) bytes += charged_bytes(entry);
  return bytes;
}

/// A view of consecutive log entries, which may lie in several blocks of memory. Like a span, it owns nothing.
///
/// Storage::write gets its entries in this form, so that the node can merge writes without copying their entries.
class EntryRange {
 public:
  /// Visits the entries in the order of their indexes.
  class Iterator {
   public:
    using iterator_category = std::forward_iterator_tag;  ///< for the standard library
    using value_type = Entry;                             ///< for the standard library
    using difference_type = std::ptrdiff_t;               ///< for the standard library
    using pointer = const Entry*;                         ///< for the standard library
    using reference = const Entry&;                       ///< for the standard library

    Iterator() = default;
    const Entry& operator*() const { return block_.front(); }  ///< returns the current entry
    const Entry* operator->() const { return block_.data(); }  ///< returns the current entry
    /// Moves to the next entry.
    Iterator& operator++() {
      *this = Iterator(block_.subspan(1), later_);
      return *this;
    }
    /// Moves to the next entry, and returns the previous position.
    Iterator operator++(int) { return std::exchange(*this, Iterator(block_.subspan(1), later_)); }
    /// Compares two positions in the same range.
    friend bool operator==(const Iterator& a, const Iterator& b) {
      return a.block_.size() == b.block_.size() && a.later_.size() == b.later_.size();
    }

   private:
    friend EntryRange;
    Iterator(std::span<const Entry> block, std::span<const Entries> later) : block_(block), later_(later) {
      for (; block_.empty() && !later_.empty(); later_ = later_.subspan(1)) block_ = later_.front().view();
    }

    std::span<const Entry> block_;  // from the current entry on; empty only at the end
    std::span<const Entries> later_;
  };

  EntryRange() = default;
  /// Views one block of entries.
  EntryRange(std::span<const Entry> entries) : begin_(entries, {}), size_(entries.size()) {
    if (!entries.empty()) back_ = &entries.back();
  }
  /// Views the entries of a vector.
  EntryRange(const std::vector<Entry>& entries) : EntryRange(std::span(entries)) {}
  /// Views the entries of all `blocks`, one block after the other.
  explicit EntryRange(std::span<const Entries> blocks) : begin_({}, blocks) {
    for (const Entries& block : blocks) {
      size_ += block.size();
      if (!block.empty()) back_ = &block.back();
    }
  }

  [[nodiscard]] Iterator begin() const { return begin_; }       ///< returns an iterator to the first entry
  [[nodiscard]] Iterator end() const { return {}; }             ///< returns the end of the entries
  [[nodiscard]] std::size_t size() const { return size_; }      ///< returns the number of entries
  [[nodiscard]] bool empty() const { return size_ == 0; }       ///< returns true if there are no entries
  [[nodiscard]] const Entry& front() const { return *begin_; }  ///< returns the first entry; there must be one
  [[nodiscard]] const Entry& back() const { return *back_; }    ///< returns the last entry; there must be one
  /// Returns the entry at `position`, which must be less than size(). An iterator is faster if there are many blocks.
  [[nodiscard]] const Entry& operator[](std::size_t position) const {
    std::span<const Entry> block = begin_.block_;
    for (auto later = begin_.later_.begin(); position >= block.size(); block = (later++)->view()) {
      position -= block.size();
    }
    return block[position];
  }

 private:
  Iterator begin_;
  const Entry* back_ = nullptr;
  std::size_t size_ = 0;
};

/// @}

}  // namespace libraft
