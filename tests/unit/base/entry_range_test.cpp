#include <libraft/entry.hpp>

#include "support/catch.hpp"

#include <iterator>
#include <vector>

namespace libraft {
namespace {

static_assert(std::forward_iterator<EntryRange::Iterator>);

std::vector<Entry> entries(std::uint64_t first, std::uint64_t last) {
  std::vector<Entry> made;
  for (std::uint64_t index = first; index <= last; ++index) made.push_back({{{index}, {1}}, EntryKind::command, {}});
  return made;
}

TEST_CASE("a range visits the entries of its blocks in order, without copying them") {
  const std::vector<Entries> blocks{{}, Entries(entries(1, 2)), {}, {}, Entries(entries(2, 6)).slice(1, 3), {}};
  const EntryRange range(blocks);
  CHECK(std::vector<Entry>(range.begin(), range.end()) == entries(1, 5));
  CHECK(range.size() == 5);
  for (std::size_t i = 0; i < range.size(); ++i) CHECK(range[i].id.index == LogIndex{i + 1});
  CHECK(&range.front() == &blocks[1].front());
  CHECK(&range.back() == &blocks[4].back());
  auto at = std::next(range.begin());
  CHECK(at++->id.index == LogIndex{2});
  CHECK(at->id.index == LogIndex{3});
}

TEST_CASE("a range views a vector") {
  const std::vector<Entry> vector = entries(4, 6);
  const EntryRange range = vector;
  CHECK(std::vector<Entry>(range.begin(), range.end()) == vector);
  CHECK(range.size() == 3);
  CHECK(&range[1] == &vector[1]);
  CHECK(&range.back() == &vector.back());
}

TEST_CASE("a range without entries is empty") {
  const std::vector<Entry> no_entries;
  const std::vector<Entries> empty_blocks(2);
  for (const EntryRange& range : {EntryRange(), EntryRange(no_entries), EntryRange(empty_blocks)}) {
    CHECK(range.empty());
    CHECK(range.begin() == range.end());
  }
}

}  // namespace
}  // namespace libraft
