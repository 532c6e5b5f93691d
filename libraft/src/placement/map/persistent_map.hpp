// PersistentMap: a sorted map by GroupId whose copies share all that they have in common.
//
// It is a treap (Seidel and Aragon, 1996) whose priorities are hashes of the keys. So its shape depends on the keys
// alone, and two versions differ only along the paths to the keys that have changed.
#pragma once

#include <libraft/types.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

namespace libraft::placement {

/// A copy takes constant time, and a change logarithmic time. No node ever changes, so threads may use different copies
/// at the same time. A change ends the life of all iterators, and of the references to the value that it replaces.
template <class Value>
class PersistentMap {
  struct Node;
  using Tree = std::shared_ptr<const Node>;

 public:
  using Item = std::pair<GroupId, Value>;

  class Iterator {
   public:
    using iterator_category = std::forward_iterator_tag;
    using value_type = Item;
    using difference_type = std::ptrdiff_t;
    using pointer = const Item*;
    using reference = const Item&;

    explicit Iterator(const Node* root = nullptr) { descend(root); }
    reference operator*() const { return *path_.back()->item; }
    pointer operator->() const { return path_.back()->item.get(); }
    Iterator& operator++() {
      const Node* const done = path_.back();
      path_.pop_back();
      descend(done->right.get());
      return *this;
    }
    friend bool operator==(const Iterator& a, const Iterator& b) {
      return a.path_.empty() || b.path_.empty() ? a.path_.empty() == b.path_.empty() : a.path_.back() == b.path_.back();
    }

   private:
    void descend(const Node* node) {
      for (; node != nullptr; node = node->left.get()) path_.push_back(node);
    }

    std::vector<const Node*> path_;  // the nodes that are still to come, without their right subtrees
  };

  [[nodiscard]] Iterator begin() const { return Iterator(root_.get()); }
  [[nodiscard]] Iterator end() const { return Iterator(); }
  [[nodiscard]] std::size_t size() const { return size_; }

  /// Returns the item with the highest key up to `key`, or null.
  [[nodiscard]] const Item* floor(GroupId key) const {
    const Item* found = nullptr;
    for (const Node* node = root_.get(); node != nullptr;) {
      if (node->key == key) return node->item.get();
      if (node->key < key) found = node->item.get();
      node = (node->key < key ? node->right : node->left).get();
    }
    return found;
  }
  /// Returns null if there is none.
  [[nodiscard]] const Value* find(GroupId key) const {
    const Item* const item = floor(key);
    return item != nullptr && item->first == key ? &item->second : nullptr;
  }

  void put(GroupId key, Value value) {
    const bool is_new = find(key) == nullptr;
    root_ = with(root_, std::make_shared<const Item>(key, std::move(value)));
    if (is_new) ++size_;
  }
  void erase(GroupId key) {
    if (find(key) == nullptr) return;
    root_ = without(root_, key);
    --size_;
  }

  /// Returns the keys that were put or erased since `other` was a copy of this map, in ascending order. That takes
  /// logarithmic time for each of them.
  [[nodiscard]] std::vector<GroupId> changes_since(const PersistentMap& other) const {
    std::vector<GroupId> keys;
    compare(root_, other.root_, keys);
    return keys;
  }

  friend bool operator==(const PersistentMap& a, const PersistentMap& b) {
    return std::ranges::all_of(a.changes_since(b), [&](GroupId key) {
      return a.find(key) != nullptr && b.find(key) != nullptr && *a.find(key) == *b.find(key);
    });
  }

 private:
  struct Node {
    GroupId key;
    std::shared_ptr<const Item> item;
    Tree left;
    Tree right;
  };

  /// The finalizer of splitmix64 is a bijection, so no two keys have the same priority.
  [[nodiscard]] static std::uint64_t priority_of(GroupId key) {
    std::uint64_t mixed = (key.value ^ (key.value >> 30)) * 0xbf58476d1ce4e5b9u;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebu;
    return mixed ^ (mixed >> 31);
  }
  [[nodiscard]] static bool is_above(GroupId a, GroupId b) { return priority_of(a) > priority_of(b); }
  [[nodiscard]] static Tree node_of(const std::shared_ptr<const Item>& item, Tree left, Tree right) {
    return std::make_shared<const Node>(Node{item->first, item, std::move(left), std::move(right)});
  }

  // NOLINTBEGIN(misc-no-recursion): the depth is logarithmic

  /// Returns the parts below and above a key that the tree lacks.
  [[nodiscard]] static std::pair<Tree, Tree> split(const Tree& tree, GroupId key) {
    if (!tree) return {};
    auto [below, above] = split(tree->key < key ? tree->right : tree->left, key);
    if (tree->key < key) return {node_of(tree->item, tree->left, std::move(below)), std::move(above)};
    return {std::move(below), node_of(tree->item, std::move(above), tree->right)};
  }
  [[nodiscard]] static Tree join(const Tree& below, const Tree& above) {
    if (!below || !above) return below ? below : above;
    if (is_above(below->key, above->key)) return node_of(below->item, below->left, join(below->right, above));
    return node_of(above->item, join(below, above->left), above->right);
  }
  [[nodiscard]] static Tree with(const Tree& tree, const std::shared_ptr<const Item>& item) {
    const GroupId key = item->first;
    if (!tree || is_above(key, tree->key)) {
      auto [below, above] = split(tree, key);
      return node_of(item, std::move(below), std::move(above));
    }
    if (key == tree->key) return node_of(item, tree->left, tree->right);
    if (key < tree->key) return node_of(tree->item, with(tree->left, item), tree->right);
    return node_of(tree->item, tree->left, with(tree->right, item));
  }
  [[nodiscard]] static Tree without(const Tree& tree, GroupId key) {
    if (key == tree->key) return join(tree->left, tree->right);
    if (key < tree->key) return node_of(tree->item, without(tree->left, key), tree->right);
    return node_of(tree->item, tree->left, without(tree->right, key));
  }
  /// If the roots have different keys, the other tree lacks the one with the higher priority.
  static void compare(const Tree& a, const Tree& b, std::vector<GroupId>& keys) {
    if (a == b) return;
    if (!a || (b && is_above(b->key, a->key))) return compare(b, a, keys);
    const bool is_in_both = b && b->key == a->key;
    const std::pair<Tree, Tree> parts = is_in_both ? std::pair(b->left, b->right) : split(b, a->key);
    compare(a->left, parts.first, keys);
    if (!is_in_both || a->item != b->item) keys.push_back(a->key);
    compare(a->right, parts.second, keys);
  }

  // NOLINTEND(misc-no-recursion)

  Tree root_;
  std::size_t size_ = 0;
};

}  // namespace libraft::placement
