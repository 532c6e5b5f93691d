#include "node/state/checked_snapshot.hpp"

#include <algorithm>
#include <string>

#include "support/catch.hpp"

using namespace libraft;

namespace {

struct TextReader final : SnapshotReader {
  explicit TextReader(std::string bytes) : text(std::move(bytes)) {
    described.size = text.size();
    described.digest = base::digest128(text);
  }
  [[nodiscard]] const SnapshotMeta& meta() const override { return described; }
  [[nodiscard]] Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return text.copy(into.data(), into.size(), offset);
  }

  std::string text;
  SnapshotMeta described;
};

}  // namespace

TEST_CASE("the last read of a damaged snapshot fails") {
  TextReader reader("0123456789");
  std::string part(4, ' ');
  for (const bool is_damaged : {false, true}) {
    if (is_damaged) reader.text[5] = 'x';
    const StopFlag stop;
    node::CheckedSnapshot snapshot(reader, stop);
    CHECK(snapshot.read_at(0, part).value() == 4);
    CHECK(snapshot.read_at(4, part).value() == 4);
    CHECK(snapshot.read_at(8, part).error() == (is_damaged ? make_error_code(errc::corrupt_data) : std::error_code()));
    CHECK(snapshot.is_damaged() == is_damaged);
  }
}
