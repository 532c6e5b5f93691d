#include "support/catch.hpp"

#include <libraft/copy_on_write_map.hpp>
#include <libraft/error.hpp>

#include <algorithm>
#include <iterator>
#include <map>
#include <random>
#include <ranges>
#include <string>
#include <thread>
#include <utility>
#include <vector>

using libraft::CopyOnWriteMap;

namespace {

using PairList = std::vector<std::pair<std::string, std::string>>;

PairList pairs_of(const CopyOnWriteMap::View& view) {
  PairList pairs;
  static_cast<void>(view.for_each([&](const CopyOnWriteMap::Pair& pair) {
    pairs.emplace_back(pair.key(), pair.value());
    return std::error_code{};
  }));
  return pairs;
}

PairList listed(const std::ranges::range auto& range) {
  PairList pairs;
  for (const auto& [key, value] : range) pairs.emplace_back(key, value);
  return pairs;
}

using Model = std::map<std::string, std::string>;

/// Compares the pairs at two positions, and those before them.
bool is_same_place(const auto& map, CopyOnWriteMap::Iterator at, const Model& model, Model::const_iterator expected) {
  if ((at == map.end()) != (expected == model.end()) || (at == map.begin()) != (expected == model.begin()))
    return false;
  if (at != map.end() && (at->key() != expected->first || at->value() != expected->second)) return false;
  return at == map.begin() || std::prev(at)->key() == std::prev(expected)->first;
}

bool has_same_bounds(const auto& map, const Model& model, const std::string& key) {
  return is_same_place(map, map.lower_bound(key), model, model.lower_bound(key)) &&
         is_same_place(map, map.upper_bound(key), model, model.upper_bound(key));
}

bool has_same_order(const auto& map, const Model& model) {
  return listed(map) == listed(model) && listed(std::views::reverse(map)) == listed(std::views::reverse(model));
}

CopyOnWriteMap numbered_map(int count) {
  CopyOnWriteMap map;
  for (int i = 0; i < count; ++i) map.put({std::to_string(i), "old"});
  return map;
}

/// Changes a CopyOnWriteMap and a std::map alike.
struct MapAndModel {
  /// Puts `value`, or erases `key` if there is none. Returns false if the two maps answer differently.
  bool change(const std::string& key, const std::optional<std::string>& value) {
    const auto expected = model.extract(key);
    const auto old = value ? map.put({key, *value}) : map.erase(key);
    if (value) model[key] = *value;
    const bool is_same = old ? expected && old->key() == key && old->value() == expected.mapped() : !expected;
    return is_same && map.find(key) == value && map.size() == model.size();
  }

  CopyOnWriteMap map;
  std::map<std::string, std::string> model;
};

}  // namespace

TEST_CASE("an empty CopyOnWriteMap has nothing to find, erase or visit") {
  CopyOnWriteMap map;
  CHECK_FALSE(map.find(""));
  CHECK_FALSE(map.erase(""));
  CHECK(map.capture().empty());
  CHECK(pairs_of(map.capture()).empty());
}

TEST_CASE("consuming a view visits its pairs in order, and leaves its copies and the map as they are") {
  CopyOnWriteMap map = numbered_map(5000);
  CopyOnWriteMap::View view = map.capture();
  CopyOnWriteMap::View copy = view;
  const PairList expected = pairs_of(view);
  PairList visited;
  CHECK_FALSE(view.consume([&](const CopyOnWriteMap::Pair& pair) {
    visited.emplace_back(pair.key(), pair.value());
    map.put({pair.key(), "new"});
    return std::error_code{};
  }));
  CHECK(visited == expected);
  CHECK(view.empty());
  CHECK(pairs_of(view).empty());
  CHECK(pairs_of(copy) == expected);
  CHECK(copy.consume([](const CopyOnWriteMap::Pair&) { return make_error_code(libraft::errc::cancelled); }) ==
        libraft::errc::cancelled);
  CHECK(map.size() == 5000);
  CHECK(map.find("4999") == "new");
}

TEST_CASE("a CopyOnWriteMap sorts its keys as unsigned bytes") {
  const PairList sorted = {{"", ""}, {std::string(1, '\0'), "nul"}, {"a", ""}, {"ab", "c"}, {"\xff", "high"}};
  CopyOnWriteMap map;
  for (auto pair = sorted.rbegin(); pair != sorted.rend(); ++pair) map.put({pair->first, pair->second});
  CHECK(pairs_of(map.capture()) == sorted);
}

TEST_CASE("a CopyOnWriteMap behaves like std::map while it grows and shrinks, and its views never change") {
  constexpr unsigned kKeys = 20000;
  for (const unsigned seed : {1u, 2u}) {
    std::mt19937 random(seed);
    MapAndModel maps;
    std::vector<std::pair<CopyOnWriteMap::View, PairList>> views;
    const auto change = [&](std::uint64_t key, bool is_put) {
      const auto value = is_put ? std::optional(std::to_string(random())) : std::nullopt;
      if (!maps.change(std::to_string(key), value)) FAIL("seed " << seed << ", key " << key);
      if (random() % 2000 == 0) views.emplace_back(maps.map.capture(), PairList(maps.model.begin(), maps.model.end()));
    };
    for (const unsigned put_percent : {90u, 10u, 70u}) {
      for (unsigned step = 0; step < 2 * kKeys; ++step) {
        const std::uint64_t key = random() % kKeys;
        change(key, random() % 100 < put_percent);
      }
    }
    for (unsigned key = 0; key < kKeys; ++key) change(seed == 1 ? key : kKeys - 1 - key, false);
    CHECK(pairs_of(maps.map.capture()).empty());
    for (const auto& [view, expected] : views) CHECK((view.size() == expected.size() && pairs_of(view) == expected));
  }
}

TEST_CASE("a CopyOnWriteMap and its views are sized, bidirectional ranges of constant pairs") {
  const auto check = []<class Range>(const Range& range) {
    static_assert(std::ranges::bidirectional_range<Range> && std::ranges::sized_range<Range>);
    static_assert(std::ranges::common_range<Range> && !std::ranges::view<Range>);
    static_assert(std::same_as<std::ranges::range_reference_t<Range>, const CopyOnWriteMap::Pair&>);
    CHECK(listed(std::ranges::subrange(range.lower_bound("1"), range.upper_bound("2"))) ==
          PairList{{"1", "old"}, {"10", "old"}, {"2", "old"}});
    auto at = std::ranges::find(range, "9", &CopyOnWriteMap::Pair::key);
    CHECK((at--)->key() == "9");
    CHECK((at++)->key() == "8");
    CHECK((++at == range.end()));
  };
  CopyOnWriteMap map = numbered_map(11);
  check(map);
  check(map.capture());
  CHECK(map.contains("10"));
  CHECK_FALSE(map.contains("11"));
}

TEST_CASE("the iterators and bounds of a CopyOnWriteMap and its views are those of std::map") {
  constexpr unsigned kKeys = 3000;  // enough for three levels
  std::mt19937 random(1);
  MapAndModel maps;
  std::vector<std::pair<CopyOnWriteMap::View, Model>> views;
  const auto any_key = [&] { return std::to_string(random() % kKeys); };
  const auto compare = [&](const auto& map, const Model& model) {
    const std::string key = any_key();
    for (const std::string& probe : {key, key + '\0', std::string(), std::string("\xff")}) {
      if (!has_same_bounds(map, model, probe)) FAIL("the bounds of " << probe << " differ");
    }
  };
  compare(maps.map, maps.model);
  for (const unsigned put_percent : {90u, 5u, 60u}) {
    for (unsigned step = 0; step < 2 * kKeys; ++step) {
      const std::string key = any_key();
      if (!maps.change(key, random() % 100 < put_percent ? std::optional(any_key()) : std::nullopt)) FAIL(key);
      compare(maps.map, maps.model);
      if (step % 1000 == 0) views.emplace_back(maps.map.capture(), maps.model);
    }
    CHECK(has_same_order(maps.map, maps.model));
  }
  for (const auto& [key, value] : maps.map.capture()) {
    if (!maps.change(std::string(key), std::nullopt)) FAIL(key);
    compare(maps.map, maps.model);
  }
  CHECK(maps.map.empty());
  for (const auto& [view, model] : views) {
    CHECK(has_same_order(view, model));
    for (int probe = 0; probe < 100; ++probe) compare(view, model);
  }
}

TEST_CASE("a view shares the values of its CopyOnWriteMap") {
  CopyOnWriteMap map = numbered_map(1000);
  const CopyOnWriteMap::View view = map.capture();
  map.put({"500", "new"});
  int copied = 0;
  CHECK_FALSE(view.for_each([&](const CopyOnWriteMap::Pair& pair) {
    if (map.find(pair.key()).value_or("").data() != pair.value().data()) ++copied;
    return std::error_code{};
  }));
  CHECK(copied == 1);
}

TEST_CASE("a visit of a view ends at the first error") {
  int visited = 0;
  const auto fail_late = [&](const CopyOnWriteMap::Pair&) {
    return ++visited == 700 ? make_error_code(libraft::errc::cancelled) : std::error_code{};
  };
  CHECK(numbered_map(1000).capture().for_each(fail_late) == libraft::errc::cancelled);
  CHECK(visited == 700);
}

TEST_CASE("a view survives when its CopyOnWriteMap is moved, changed and cleared") {
  CopyOnWriteMap first = numbered_map(100);
  const CopyOnWriteMap::View view = first.capture();
  const PairList expected = pairs_of(view);
  CopyOnWriteMap second(std::move(first));
  second.put({"1", "new"});
  CopyOnWriteMap third;
  third = std::move(second);
  third.put({"99", "new"});
  CHECK(third.size() == 100);
  third.clear();
  third.put({"a", "b"});
  CHECK(pairs_of(third.capture()) == PairList{{"a", "b"}});
  CHECK(pairs_of(view) == expected);
}

TEST_CASE("another thread reads and destroys a view while its CopyOnWriteMap changes") {
  constexpr int kKeys = 5000;
  CopyOnWriteMap map = numbered_map(kKeys);
  const PairList expected = pairs_of(map.capture());
  PairList seen;
  std::thread reader([&seen, view = map.capture()] { seen = pairs_of(view); });
  for (int i = 0; i < kKeys; ++i) {
    map.erase(std::to_string(i));
    map.put({std::to_string(kKeys + i), "new"});
  }
  reader.join();
  CHECK((seen == expected));
}
