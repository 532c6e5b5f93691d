// RecentlyUsed: values by key, in the order of their last use.
#pragma once

#include <cstddef>
#include <iterator>
#include <list>
#include <map>
#include <string>
#include <string_view>

namespace libraft::node {

/// The keys come from clients, so it uses no hash table that they could flood.
template <class Value>
class RecentlyUsed {
 public:
  struct Item {
    std::string key;
    Value value;
  };

  RecentlyUsed() = default;
  RecentlyUsed(RecentlyUsed&&) noexcept = default;
  RecentlyUsed& operator=(RecentlyUsed&&) noexcept = default;

  /// Returns null if the key is missing.
  [[nodiscard]] const Value* find(std::string_view key) const {
    if (is_newest(key)) return &items_.back().value;
    const auto found = places_.find(key);
    return found == places_.end() ? nullptr : &found->second->value;
  }
  /// Makes the key the newest one. Returns null if it is missing.
  [[nodiscard]] Value* touch(std::string_view key) {
    if (!is_newest(key)) {
      const auto found = places_.find(key);
      if (found == places_.end()) return nullptr;
      items_.splice(items_.end(), items_, found->second);
    }
    return &items_.back().value;
  }
  /// Makes the key the newest one, and adds it if it is missing.
  Value& use(std::string_view key) {
    if (Value* const value = touch(key)) return *value;
    items_.push_back({std::string(key), {}});
    places_.emplace(items_.back().key, std::prev(items_.end()));
    return items_.back().value;
  }
  [[nodiscard]] Item& oldest() { return items_.front(); }
  void drop_oldest() {
    places_.erase(items_.front().key);
    items_.pop_front();
  }

  /// Erases the keys that begin with `prefix`, after `on_erased` has seen their items.
  template <class OnErased>
  void erase_all(std::string_view prefix, const OnErased& on_erased) {
    for (auto place = places_.lower_bound(prefix); place != places_.end() && place->first.starts_with(prefix);) {
      const auto item = place->second;
      on_erased(*item);
      place = places_.erase(place);
      items_.erase(item);
    }
  }

  [[nodiscard]] std::size_t size() const { return items_.size(); }
  /// The oldest comes first.
  [[nodiscard]] auto begin() const { return items_.begin(); }
  [[nodiscard]] auto end() const { return items_.end(); }

 private:
  [[nodiscard]] bool is_newest(std::string_view key) const { return !items_.empty() && items_.back().key == key; }

  std::list<Item> items_;
  std::map<std::string_view, typename std::list<Item>::iterator> places_;  // the keys are those in items_
};

}  // namespace libraft::node
