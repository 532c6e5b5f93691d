#include "support/catch.hpp"

#include <libraft/error.hpp>
#include <libraft/snapshot_scanner.hpp>

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

using libraft::errc;
using libraft::SnapshotScanner;

namespace {

struct ScannedText final : libraft::SnapshotReader {
  explicit ScannedText(std::string whole) : text(std::move(whole)) { description.size = text.size(); }

  [[nodiscard]] const libraft::SnapshotMeta& meta() const override { return description; }
  [[nodiscard]] libraft::Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    if (error) return error;
    is_in_order = is_in_order && offset == next;
    longest_read = std::max(longest_read, into.size());
    const std::size_t count = text.copy(into.data(), std::min(into.size(), piece_bytes), offset);
    next = offset + count;
    return count;
  }

  std::string text;
  libraft::SnapshotMeta description;
  std::size_t piece_bytes = std::numeric_limits<std::size_t>::max();
  std::error_code error;
  std::uint64_t next = 0;
  bool is_in_order = true;
  std::size_t longest_read = 0;
};

}  // namespace

TEST_CASE("a scanner reads fields across the ends of its buffer, each byte once and in order") {
  const auto field = [](std::size_t i) { return std::string(i % 97, static_cast<char>('a' + i % 26)); };
  constexpr std::size_t kRecords = 3000;
  std::string text;
  for (std::size_t i = 0; i < kRecords; ++i) text += std::to_string(i) + ' ' + field(i) + field(i + 1) + '\n';
  for (const std::size_t piece_bytes : {std::size_t{1}, std::size_t{1000}, text.size()}) {
    ScannedText snapshot(text);
    snapshot.piece_bytes = piece_bytes;
    SnapshotScanner scanner(snapshot);
    CHECK(scanner.remaining() == text.size());
    for (std::size_t i = 0; i < kRecords; ++i) {
      REQUIRE(scanner.number(' ').value() == i);
      REQUIRE(scanner.bytes(field(i).size()).value() == field(i));
      REQUIRE(scanner.word('\n', 96).value() == field(i + 1));
    }
    CHECK(scanner.remaining() == 0);
    CHECK(snapshot.is_in_order);
    CHECK(snapshot.longest_read == 64u << 10);
  }
}

TEST_CASE("a scanner reads fields that are longer than its buffer") {
  const std::string first(300000, 'a');
  const std::string second(700000, 'b');
  ScannedText snapshot("x" + first + second + ";y");
  SnapshotScanner scanner(snapshot);
  CHECK(scanner.bytes(1).value() == "x");
  CHECK((scanner.bytes(first.size()).value() == first));
  CHECK((scanner.word(';', std::numeric_limits<std::size_t>::max()).value() == second));
  CHECK(scanner.bytes(1).value() == "y");
  CHECK(scanner.bytes(0).value().empty());
}

TEST_CASE("a scanner refuses a field that the snapshot does not have") {
  ScannedText snapshot("abc def");
  CHECK(SnapshotScanner(snapshot).bytes(8).error() == errc::corrupt_data);
  CHECK(SnapshotScanner(snapshot).bytes(std::numeric_limits<std::uint64_t>::max()).error() == errc::corrupt_data);
  CHECK(SnapshotScanner(snapshot).word(' ', 2).error() == errc::corrupt_data);
  CHECK(SnapshotScanner(snapshot).word(';', 100).error() == errc::corrupt_data);
  snapshot.description.size = 8;
  CHECK(SnapshotScanner(snapshot).bytes(8).error() == errc::corrupt_data);
  snapshot.description.size = 3;
  CHECK(SnapshotScanner(snapshot).word(' ', 100).error() == errc::corrupt_data);
}

TEST_CASE("a scanner accepts one spelling of each number") {
  ScannedText limits("0 18446744073709551615 ");
  SnapshotScanner scanner(limits);
  CHECK(scanner.number(' ').value() == 0);
  CHECK(scanner.number(' ').value() == std::numeric_limits<std::uint64_t>::max());
  for (const char* text : {"", " ", "1", "01 ", "+1 ", "-1 ", "1x ", "18446744073709551616 "}) {
    INFO(text);
    ScannedText snapshot(text);
    CHECK(SnapshotScanner(snapshot).number(' ').error() == errc::corrupt_data);
  }
}

TEST_CASE("a scanner returns the errors of its reader unchanged") {
  ScannedText snapshot("1 ");
  snapshot.error = errc::cancelled;
  CHECK(SnapshotScanner(snapshot).bytes(1).error() == errc::cancelled);
  CHECK(SnapshotScanner(snapshot).word(' ', 1).error() == errc::cancelled);
  CHECK(SnapshotScanner(snapshot).number(' ').error() == errc::cancelled);
}
