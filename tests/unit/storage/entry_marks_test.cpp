#include "storage/entry_marks.hpp"

#include "support/catch.hpp"

namespace libraft::storage {
namespace {

std::vector<std::uint64_t> offsets(const EntryMarks& marks, std::uint64_t first, std::uint64_t last) {
  std::vector<std::uint64_t> found;
  for (const EntryMarks::Mark& mark : marks.between({first}, {last})) found.push_back(mark.offset);
  return found;
}

}  // namespace

TEST_CASE("marks lead to each entry, with one mark for many entries") {
  EntryMarks marks;
  for (std::uint64_t index = 1; index <= 200; ++index) marks.add({{index}, 1, index * 1000});
  CHECK(offsets(marks, 1, 200) == std::vector<std::uint64_t>{1000, 67'000, 133'000, 199'000});
  CHECK(offsets(marks, 66, 66) == std::vector<std::uint64_t>{1000});
  CHECK(offsets(marks, 67, 67) == std::vector<std::uint64_t>{67'000});
}

TEST_CASE("an outline of marks keeps those at new files and after truncations, and reads refine it") {
  EntryMarks marks;
  for (std::uint64_t index = 1; index <= 500; ++index) marks.add({{index}, 1, index * 1000});
  marks.truncate({400});
  marks.add({{400}, 1, 501'000});
  marks.add({{401}, 2, 200});
  EntryMarks coarse(EntryMarks(marks.outline(100'000)).outline(250'000));
  CHECK(offsets(coarse, 1, 401) == std::vector<std::uint64_t>{1000, 265'000, 501'000, 200});
  for (std::uint64_t index = 1; index <= 150; ++index) coarse.refine({{index}, 1, index * 1000});
  CHECK(offsets(coarse, 1, 300) == std::vector<std::uint64_t>{1000, 67'000, 133'000, 265'000});
}

TEST_CASE("an entry after a truncation gets a mark, because it does not follow the entry before it") {
  EntryMarks marks;
  for (std::uint64_t index = 1; index <= 10; ++index) marks.add({{index}, 1, index * 10});
  marks.truncate({6});
  marks.add({{6}, 1, 500});
  CHECK(offsets(marks, 5, 6) == std::vector<std::uint64_t>{10, 500});
}

TEST_CASE("large entries and new files get marks of their own") {
  EntryMarks marks;
  marks.add({{1}, 1, 0});
  marks.add({{2}, 1, 70'000});
  marks.add({{3}, 2, 0});
  CHECK(offsets(marks, 1, 3) == std::vector<std::uint64_t>{0, 70'000, 0});
}

TEST_CASE("marks before the start of the log are forgotten, except the one that leads to its first entry") {
  EntryMarks marks;
  for (std::uint64_t index = 1; index <= 200; ++index) marks.add({{index}, 1, index * 1000});
  marks.forget_before({70});
  CHECK(offsets(marks, 1, 200) == std::vector<std::uint64_t>{67'000, 133'000, 199'000});
}

}  // namespace libraft::storage
