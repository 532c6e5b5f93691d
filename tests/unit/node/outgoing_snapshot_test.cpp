#include "node/state/outgoing_snapshot.hpp"

#include "support/catch.hpp"

#include <libraft/error.hpp>

#include <memory>
#include <string>
#include <utility>

namespace libraft::test {
namespace {

/// A snapshot whose bytes a test can change.
struct RottingSnapshot final : SnapshotReader {
  explicit RottingSnapshot(std::string contents) : bytes(std::move(contents)) {
    description.size = bytes.size();
    description.digest = base::digest128(bytes);
  }
  [[nodiscard]] const SnapshotMeta& meta() const override { return description; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return bytes.copy(into.data(), into.size(), offset);
  }

  std::string bytes;
  SnapshotMeta description;
};

}  // namespace

TEST_CASE("parts of a snapshot may have any size, and damage is found wherever they begin") {
  const auto stored = std::make_shared<RottingSnapshot>("0123456789abcdefghi");
  node::OutgoingSnapshot snapshot(stored, 4);
  CHECK(snapshot.part(0, 1).value().view() == "0");
  CHECK(snapshot.part(1, 4).value().view() == "1234");
  CHECK(snapshot.part(5, 4).value().view() == "5678");
  SECTION("an intact one") {
    CHECK(snapshot.part(2, 3).value().view() == "234");
    CHECK(snapshot.part(17, 4).value().view() == "hi");
  }
  SECTION("in a part that is read again") {
    stored->bytes[3] = 'x';
    CHECK(snapshot.part(2, 3).error() == errc::corrupt_data);
  }
  SECTION("in a part that the follower already had") {
    stored->bytes[13] = 'x';
    CHECK(snapshot.part(17, 4).error() == errc::corrupt_data);
  }
}

}  // namespace libraft::test
