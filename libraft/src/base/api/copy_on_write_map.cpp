// The B+ tree of CopyOnWriteMap.
//
// A page is copied before its first change after a capture, even if the view is gone by then. The use count of the
// page could spare that copy, but reading it does not synchronize with the thread that has destroyed the view.
#include <libraft/copy_on_write_map.hpp>

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

namespace libraft {
namespace {

/// A copy of a page touches the use count of each item, which is a cache miss each. Small pages keep that short.
constexpr std::size_t kSplitAtItems = 32;
/// Far below half a page, so that alternating puts and erases do not split and merge each time.
constexpr std::size_t kMergeBelowItems = 8;

template <class Item>
void move_upper_half(std::vector<Item>& from, std::vector<Item>& to) {
  const auto middle = from.begin() + std::ssize(from) / 2;
  to.assign(std::make_move_iterator(middle), std::make_move_iterator(from.end()));
  from.erase(middle, from.end());
  from.shrink_to_fit();  // if keys arrive in order, as in a restore, the lower half never grows again
}

}  // namespace

/// A leaf has only pairs, and any other page has only children. Both are sorted. All leaves have the same depth, and
/// each page but the root has at least kMergeBelowItems items. Only a page of the map's generation may change.
struct CopyOnWriteMap::Page {
  struct Child {
    /// The keys of the child are at least this, and less than that of the next child. The first child has the same
    /// bound as its parent, so that children can move between neighbours.
    std::string lower_bound;
    std::shared_ptr<Page> page;
  };
  using Children = std::vector<Child>;

  std::uint64_t generation = 0;
  std::vector<Pair> pairs;
  Children children;

  /// Replaces `page` with a copy, unless it was made in `generation`.
  static Page& writable(std::shared_ptr<Page>& page, std::uint64_t generation) {
    if (page->generation != generation) {
      page = std::make_shared<Page>(*page);
      page->generation = generation;
    }
    return *page;
  }

  [[nodiscard]] bool is_leaf() const { return children.empty(); }
  [[nodiscard]] std::size_t items() const { return pairs.size() + children.size(); }

  /// Returns the position of the first pair whose key is not less than `key`.
  [[nodiscard]] std::ptrdiff_t pair_for(std::string_view key) const {
    const auto is_before = [key](const Pair& pair) { return pair.key() < key; };
    return std::partition_point(pairs.begin(), pairs.end(), is_before) - pairs.begin();
  }

  /// Returns the position of the child whose range contains `key`.
  [[nodiscard]] std::ptrdiff_t child_for(std::string_view key) const {
    const auto may_contain = [key](const Child& child) { return child.lower_bound <= key; };
    return std::partition_point(children.begin() + 1, children.end(), may_contain) - children.begin() - 1;
  }

  [[nodiscard]] std::optional<std::string_view> find(std::string_view key) const {
    if (!is_leaf()) return children.begin()[child_for(key)].page->find(key);
    const auto at = pairs.begin() + pair_for(key);
    if (at == pairs.end() || at->key() != key) return std::nullopt;
    return at->value();
  }

  [[nodiscard]] std::error_code for_each(const std::function<std::error_code(const Pair&)>& visit) const {
    for (const Pair& pair : pairs) {
      if (const std::error_code error = visit(pair)) return error;
    }
    for (const Child& child : children) {
      if (const std::error_code error = child.page->for_each(visit)) return error;
    }
    return {};
  }

  std::optional<Pair> put(Pair&& pair) {
    if (is_leaf()) {
      const auto at = pairs.begin() + pair_for(pair.key());
      if (at != pairs.end() && at->key() == pair.key()) return std::exchange(*at, std::move(pair));
      pairs.insert(at, std::move(pair));
      return std::nullopt;
    }
    const auto child = children.begin() + child_for(pair.key());
    auto replaced = writable(child->page, generation).put(std::move(pair));
    if (child->page->items() >= kSplitAtItems) split(child);
    return replaced;
  }

  /// `key` must exist.
  Pair erase(std::string_view key) {
    if (is_leaf()) {
      const auto at = pairs.begin() + pair_for(key);
      Pair erased = std::move(*at);
      pairs.erase(at);
      return erased;
    }
    const auto child = children.begin() + child_for(key);
    Pair erased = writable(child->page, generation).erase(key);
    if (child->page->items() < kMergeBelowItems) merge_with_next(child == children.begin() ? child : child - 1);
    return erased;
  }

  /// The page of `child` must be writable.
  void split(Children::iterator child) {
    auto upper = std::make_shared<Page>();
    upper->generation = generation;
    move_upper_half(child->page->pairs, upper->pairs);
    move_upper_half(child->page->children, upper->children);
    std::string bound(upper->is_leaf() ? upper->pairs.front().key() : upper->children.front().lower_bound);
    children.insert(child + 1, {std::move(bound), std::move(upper)});
  }

  void merge_with_next(Children::iterator child) {
    Page& merged = writable(child->page, generation);
    const Page& next = *child[1].page;
    merged.pairs.insert(merged.pairs.end(), next.pairs.begin(), next.pairs.end());
    merged.children.insert(merged.children.end(), next.children.begin(), next.children.end());
    children.erase(child + 1);
    if (merged.items() >= kSplitAtItems) split(child);
  }
};

CopyOnWriteMap::Pair::Pair(std::string_view key, std::string_view value)
    : key_size_(key.size()), value_size_(value.size()) {
  // One allocation holds the use count, the key and the value.
  const auto bytes = std::make_shared<char[]>(key.size() + value.size());  // NOLINT(*-avoid-c-arrays)
  std::copy(value.begin(), value.end(), std::copy(key.begin(), key.end(), bytes.get()));
  bytes_ = {bytes, bytes.get()};
}

CopyOnWriteMap::Iterator CopyOnWriteMap::Iterator::seek(std::string_view key, Bound bound) const {
  if (root_ == nullptr) return {};
  const Page* page = root_;
  const Page* after = nullptr;  // the subtree that follows `page`
  while (!page->is_leaf()) {
    const auto child = page->children.begin() + page->child_for(key);
    if (child + 1 != page->children.end()) after = child[1].page.get();
    page = child->page.get();
  }
  auto at = page->pairs.begin() + page->pair_for(key);
  if (bound == Bound::upper && at != page->pairs.end() && at->key() == key) ++at;
  if (at != page->pairs.end()) return Iterator(root_, page, &*at);
  if (after == nullptr) return Iterator(root_);
  while (!after->is_leaf()) after = after->children.front().page.get();
  return Iterator(root_, after, &after->pairs.front());
}

CopyOnWriteMap::Iterator& CopyOnWriteMap::Iterator::operator++() {
  if (pair_ == &leaf_->pairs.back()) return *this = seek(pair_->key(), Bound::upper);
  ++pair_;
  return *this;
}

CopyOnWriteMap::Iterator& CopyOnWriteMap::Iterator::operator--() {
  if (pair_ != nullptr && pair_ != &leaf_->pairs.front()) {
    --pair_;
    return *this;
  }
  const Page* before = root_;  // the subtree that precedes the leaf, or the end
  for (const Page* page = root_; pair_ != nullptr && !page->is_leaf();) {
    const auto child = page->children.begin() + page->child_for(pair_->key());
    if (child != page->children.begin()) before = child[-1].page.get();
    page = child->page.get();
  }
  while (!before->is_leaf()) before = before->children.back().page.get();
  return *this = Iterator(root_, before, &before->pairs.back());
}

std::error_code CopyOnWriteMap::View::for_each(const std::function<std::error_code(const Pair&)>& visit) const {
  return root_ ? root_->for_each(visit) : std::error_code{};
}

std::error_code CopyOnWriteMap::View::consume(const std::function<std::error_code(const Pair&)>& visit) {
  std::vector<std::shared_ptr<const Page>> unvisited;  // the next one is last
  if (root_) unvisited.push_back(std::move(root_));
  size_ = 0;
  while (!unvisited.empty()) {
    const std::shared_ptr<const Page> page = std::move(unvisited.back());
    unvisited.pop_back();
    for (auto child = page->children.rbegin(); child != page->children.rend(); ++child)
      unvisited.push_back(child->page);
    if (const std::error_code error = page->is_leaf() ? page->for_each(visit) : std::error_code{}) return error;
  }
  return {};
}

CopyOnWriteMap::CopyOnWriteMap(CopyOnWriteMap&& other) noexcept
    : root_(std::move(other.root_)), size_(std::exchange(other.size_, 0)), generation_(other.generation_) {}

CopyOnWriteMap& CopyOnWriteMap::operator=(CopyOnWriteMap&& other) noexcept {
  root_ = std::exchange(other.root_, nullptr);
  size_ = std::exchange(other.size_, 0);
  generation_ = other.generation_;
  return *this;
}

std::optional<std::string_view> CopyOnWriteMap::find(std::string_view key) const {
  return root_ ? root_->find(key) : std::nullopt;
}

std::optional<CopyOnWriteMap::Pair> CopyOnWriteMap::put(Pair pair) {
  if (!root_) root_ = std::make_shared<Page>();
  auto replaced = Page::writable(root_, generation_).put(std::move(pair));
  if (!replaced) ++size_;
  if (root_->items() >= kSplitAtItems) {
    root_ = std::make_shared<Page>(Page{generation_, {}, {{"", root_}}});
    root_->split(root_->children.begin());
  }
  return replaced;
}

std::optional<CopyOnWriteMap::Pair> CopyOnWriteMap::erase(std::string_view key) {
  if (!find(key)) return std::nullopt;
  Pair erased = Page::writable(root_, generation_).erase(key);
  --size_;
  if (root_->children.size() == 1) root_ = std::shared_ptr(root_->children.front().page);
  return erased;
}

void CopyOnWriteMap::clear() {
  root_.reset();
  size_ = 0;
}

CopyOnWriteMap::View CopyOnWriteMap::capture() {
  ++generation_;
  View view;
  view.root_ = root_;
  view.size_ = size_;
  return view;
}

}  // namespace libraft
