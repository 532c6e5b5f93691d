// CopyOnWriteMap: a sorted map for a large state in memory, which a snapshot captures in constant time.
#pragma once

#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>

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
/// The map and its views are bidirectional ranges of constant pairs:
///
/// ```cpp
/// for (const auto& [key, value] : std::ranges::subrange(map.lower_bound("a"), map.lower_bound("b"))) use(key, value);
/// ```
///
/// **Iterators.** put(), erase(), clear() and an assignment invalidate all iterators of the map, including end(). To
/// change the map in a loop, iterate over a View. Its iterators are valid until it is consumed, assigned to or
/// destroyed.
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
    /// Returns the key for 0 and the value for 1, so that `const auto& [key, value] = pair` works.
    template <std::size_t kIndex>
    [[nodiscard]] std::string_view get() const {
      return kIndex == 0 ? key() : value();
    }

   private:
    std::shared_ptr<const char> bytes_;  // the key, then the value
    std::size_t key_size_;
    std::size_t value_size_;
  };

  class View;

  /// Visits the pairs in the order of their keys. Most steps take constant time, and the others logarithmic time.
  class LIBRAFT_EXPORT Iterator {
   public:
    using iterator_category = std::bidirectional_iterator_tag;  ///< for the standard library
    using value_type = Pair;                                    ///< for the standard library
    using difference_type = std::ptrdiff_t;                     ///< for the standard library
    using pointer = const Pair*;                                ///< for the standard library
    using reference = const Pair&;                              ///< for the standard library

    Iterator() = default;
    const Pair& operator*() const { return *pair_; }  ///< returns the current pair
    const Pair* operator->() const { return pair_; }  ///< returns the current pair
    /// Moves to the next pair.
    Iterator& operator++();
    /// Moves to the previous pair.
    Iterator& operator--();
    /// Moves to the next pair, and returns the old position.
    Iterator operator++(int) { return std::exchange(*this, ++Iterator(*this)); }
    /// Moves to the previous pair, and returns the old position.
    Iterator operator--(int) { return std::exchange(*this, --Iterator(*this)); }
    /// Compares two positions in the same map or view.
    friend bool operator==(const Iterator& a, const Iterator& b) { return a.pair_ == b.pair_; }

   private:
    friend CopyOnWriteMap;
    friend View;
    enum class Bound { lower, upper };

    explicit Iterator(const Page* root, const Page* leaf = nullptr, const Pair* pair = nullptr)
        : root_(root), leaf_(leaf), pair_(pair) {}
    [[nodiscard]] Iterator seek(std::string_view key, Bound bound) const;

    // Pages are shared between trees, so they cannot link to their neighbours. A step out of a leaf starts at the root.
    const Page* root_ = nullptr;
    const Page* leaf_ = nullptr;
    const Pair* pair_ = nullptr;  // null at the end
  };
  using iterator = Iterator;        ///< for the standard library
  using const_iterator = Iterator;  ///< for the standard library
  using value_type = Pair;          ///< for the standard library

  /// The pairs that a map had when capture() was called.
  class LIBRAFT_EXPORT View {
   public:
    /// Returns the number of pairs.
    [[nodiscard]] std::size_t size() const { return size_; }
    /// Returns true if there are no pairs.
    [[nodiscard]] bool empty() const { return size_ == 0; }
    /// Returns an iterator to the pair with the lowest key.
    [[nodiscard]] Iterator begin() const { return lower_bound({}); }
    /// Returns the end of the pairs.
    [[nodiscard]] Iterator end() const { return Iterator(root_.get()); }
    /// Returns an iterator to the first pair whose key is not less than `key`, or end().
    [[nodiscard]] Iterator lower_bound(std::string_view key) const { return end().seek(key, Iterator::Bound::lower); }
    /// Returns an iterator to the first pair whose key is greater than `key`, or end().
    [[nodiscard]] Iterator upper_bound(std::string_view key) const { return end().seek(key, Iterator::Bound::upper); }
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
  /// Returns true if there are no pairs.
  [[nodiscard]] bool empty() const { return size_ == 0; }
  /// Returns an iterator to the pair with the lowest key.
  [[nodiscard]] Iterator begin() const { return lower_bound({}); }
  /// Returns the end of the pairs.
  [[nodiscard]] Iterator end() const { return Iterator(root_.get()); }
  /// Returns an iterator to the first pair whose key is not less than `key`, or end().
  [[nodiscard]] Iterator lower_bound(std::string_view key) const { return end().seek(key, Iterator::Bound::lower); }
  /// Returns an iterator to the first pair whose key is greater than `key`, or end().
  [[nodiscard]] Iterator upper_bound(std::string_view key) const { return end().seek(key, Iterator::Bound::upper); }
  /// Returns the value of `key`, or nullopt if there is none. The value is valid until its key is replaced or removed.
  [[nodiscard]] std::optional<std::string_view> find(std::string_view key) const;
  /// Returns true if there is a pair with `key`.
  [[nodiscard]] bool contains(std::string_view key) const { return find(key).has_value(); }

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

/// @cond
template <>
struct std::tuple_size<libraft::CopyOnWriteMap::Pair> : std::integral_constant<std::size_t, 2> {};
template <std::size_t kIndex>
struct std::tuple_element<kIndex, libraft::CopyOnWriteMap::Pair> : std::type_identity<std::string_view> {};
/// @endcond
