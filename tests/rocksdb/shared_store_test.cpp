// Groups that share a RocksDB stay apart, also when a restore is cut short.
#include "shared_store.hpp"

#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

#include <string>
#include <utility>
#include <vector>

namespace libraft::test {
namespace {

struct SavedState final : SnapshotSink, SnapshotReader {
  std::error_code write(std::string_view more) override {
    described.size = bytes.append(more).size();
    return {};
  }
  [[nodiscard]] const SnapshotMeta& meta() const override { return described; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return bytes.copy(into.data(), into.size(), offset);
  }

  std::string bytes;
  SnapshotMeta described;
};

void put(SharedStore& store, std::uint64_t index, std::string command) {
  ApplyBatch batch({AppliedCommand({{index}, {1}}, Bytes(std::move(command)))}, {{index}, {1}});
  store.apply(batch);
}

}  // namespace

TEST_CASE("groups in one RocksDB are restored and deleted apart, and half a restore counts as none") {
  const TemporaryDirectory folder;
  rocksdb::Options options;
  options.create_if_missing = true;
  rocksdb::DB* opened = nullptr;
  REQUIRE(rocksdb::DB::Open(options, folder / "database", &opened).ok());
  const std::unique_ptr<rocksdb::DB> database(opened);
  SharedStore source(*database, {1});
  SharedStore copy(*database, {10});
  put(source, 1, "a " + std::string(2u << 20, 'x'));
  put(source, 2, "b two words");
  put(copy, 1, "c old");
  SavedState saved;
  saved.described.last.index = {2};
  REQUIRE(!source.begin_snapshot()->save(saved, {}));

  REQUIRE(!copy.restore(saved));
  CHECK(copy.durable_index() == LogIndex{2});
  CHECK(copy.query("b")->view() == "=two words");
  CHECK(copy.query("c")->empty());

  saved.bytes.pop_back();
  CHECK(copy.restore(saved) == errc::corrupt_data);
  CHECK(copy.query("a")->size() > 1);
  SharedStore restarted(*database, {10});
  CHECK(restarted.durable_index() == LogIndex{});
  CHECK(restarted.query("a")->empty());

  put(restarted, 1, "d new");
  SharedStore::erase(*database, {1});
  CHECK(source.durable_index() == LogIndex{});
  CHECK(restarted.query("d")->view() == "=new");
}

}  // namespace libraft::test
