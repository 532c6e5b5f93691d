// CopyOnWriteMap: a sorted map for a large state in memory, which a snapshot captures in constant time.
#pragma once

#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <system_error>

namespace libraft {

/// @addtogroup write_a_state_machine
/// @{

/// A map of byte strings to byte strings, sorted by the bytes of the keys.
///
/// Call capture() in StateMachine::begin_snapshot, and write the View in SnapshotTask::save. The map is a B+ tree that
/// shares its pages with its views. A change copies at most a few small pages for each level of the tree, and never
/// another value. So find(), put() and erase() take logarithmic time in the worst case. docs/using/large_states.md has
/// an example.
///
/// **Thread safety.** The map is not thread-safe. Any thread may read, copy or destroy a View while the map changes.
///
/// **Ownership.** The map copies keys and values. A View keeps its pairs in memory, and may outlive the map.
class LIBRAFT_EXPORT CopyOnWriteMap {
  struct Page;

 public:
  /// An immutable key with its value. Copies share the bytes.
  class LIBRAFT_EXPORT Pair {
   public:
    /// Copies `key` and `value`.
    Pair(std::string_view key, std::string_view value);

    /// Returns the key, which is valid as long as a copy of this pair exists.
    [[nodiscard]] std::string_view key() const { return {bytes_.get(), key_size_}; }
    /// Returns the value, which is valid as long as a copy of this pair exists.
    [[nodiscard]] std::string_view value() const { return {bytes_.get() + key_size_, value_size_}; }

   private:
    std::shared_ptr<const char> bytes_;  // the key, then the value
    std::size_t key_size_;
    std::size_t value_size_;
  };

  /// The pairs that a map had when capture() was called.
  class LIBRAFT_EXPORT View {
   public:
    /// Returns the number of pairs.
    [[nodiscard]] std::size_t size() const { return size_; }
    /// Calls `visit` for each pair in ascending order of the keys. Stops at the first error, and returns it.
    [[nodiscard]] std::error_code for_each(const std::function<std::error_code(const Pair&)>& visit) const;
    /// Works like for_each(), but releases each pair soon after its visit. The view is empty afterwards.
    ///
    /// Prefer it in SnapshotTask::save. Otherwise the end of the view frees all replaced pairs at once, which can delay
    /// the commands of a busy node.
    [[nodiscard]] std::error_code consume(const std::function<std::error_code(const Pair&)>& visit);

   private:
    friend CopyOnWriteMap;

    std::shared_ptr<const Page> root_;
    std::size_t size_ = 0;
  };

  /// Creates an empty map.
  CopyOnWriteMap() = default;
  /// Takes the pairs of `other`, which is then empty.
  CopyOnWriteMap(CopyOnWriteMap&& other) noexcept;
  /// Takes the pairs of `other`, which is then empty.
  CopyOnWriteMap& operator=(CopyOnWriteMap&& other) noexcept;
  CopyOnWriteMap(const CopyOnWriteMap&) = delete;
  CopyOnWriteMap& operator=(const CopyOnWriteMap&) = delete;
  ~CopyOnWriteMap() = default;

  /// Returns the number of pairs.
  [[nodiscard]] std::size_t size() const { return size_; }
  /// Returns the value of `key`, or nullopt if there is none. The value is valid until its key is replaced or removed.
  [[nodiscard]] std::optional<std::string_view> find(std::string_view key) const;

  /// Adds `pair`. If its key exists, replaces the old pair and returns it.
  std::optional<Pair> put(Pair pair);
  /// Removes the pair with `key` and returns it. Returns nullopt if there is none.
  std::optional<Pair> erase(std::string_view key);
  /// Removes all pairs, and frees those that no View holds. This takes linear time.
  void clear();

  /// Returns the current pairs in constant time. Later changes of the map do not affect the result.
  [[nodiscard]] View capture();

 private:
  std::shared_ptr<Page> root_;  // may be null if the map is empty
  std::size_t size_ = 0;
  std::uint64_t generation_ = 0;  // counts the captures; a page of an earlier generation never changes again
};

/// @}

}  // namespace libraft
