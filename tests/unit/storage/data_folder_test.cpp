#include <libraft/storage/data_folder.hpp>

#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

#include <fstream>
#include <vector>

namespace libraft::test {
namespace {

struct FolderOfNode {
  /// Leaves the data of the node 1 with one entry, in a cluster of two voters.
  void fill() {
    REQUIRE_FALSE(data.open());
    const auto stored = data.take_storage();
    REQUIRE(stored->open());
    REQUIRE_FALSE(stored->format({kCluster, {}, {1}, {5}}, {{{{1}, "a"}, {{2}, "b"}}, {}, {}}));
    const std::vector<Entry> log{{LogId{{1}, {1}}, EntryKind::command, Bytes("command")}};
    WriteBatch batch;
    batch.hard_state = HardState{{1}, {}};
    batch.entries = log;
    REQUIRE_FALSE(stored->write(batch));
  }

  static constexpr ClusterId kCluster{0x7'0000'0007};
  TemporaryDirectory directory;
  DataFolder data{directory.path()};
};

}  // namespace

TEST_CASE_METHOD(FolderOfNode, "an open data folder is locked, also after the node has taken its storage") {
  REQUIRE_FALSE(data.open());
  CHECK(data.describe_state() == "empty, this is the first start");
  const auto taken = data.take_storage();
  DataFolder other(directory.path());
  CHECK(other.open() == errc::locked);
  CHECK_THAT(other.problem().sentence, contains_text(directory.path()));
  CHECK(data.format(kCluster, {1}) == errc::invalid_argument);
}

TEST_CASE_METHOD(FolderOfNode, "a lazily opened data folder is verified for a node that asks for that") {
  fill();
  REQUIRE_FALSE(data.open_lazily());
  REQUIRE_FALSE(data.take_storage()->write({HardState{{2}, {}}, {}, {}, {}}));
  {
    std::fstream file(directory / "0000000000000001.wal", std::ios::in | std::ios::out | std::ios::binary);
    std::string beginning(128u << 10, '\0');
    file.read(beginning.data(), std::ssize(beginning));
    file.seekp(static_cast<std::streamoff>(beginning.find("command"))) << '#';
  }
  REQUIRE_FALSE(data.open_lazily());
  CHECK(data.take_storage()->open_lazily().value() == data.state());
  REQUIRE_FALSE(data.open_lazily());
  CHECK(data.take_storage()->open().error() == errc::corrupt_data);
}

TEST_CASE_METHOD(FolderOfNode, "an empty data folder can move to another cluster, and keeps foreign files") {
  std::ofstream(directory / "settings.json") << "{}";
  for (const std::uint64_t cluster : {3u, 4u}) {
    REQUIRE_FALSE(data.open());
    REQUIRE_FALSE(data.format({cluster}, {1}));
  }
  REQUIRE_FALSE(data.open());
  CHECK(data.is_empty());
  CHECK(data.state().value().identity.cluster == ClusterId{4});
  CHECK(data.inspect().error() == errc::invalid_argument);
  CHECK(std::filesystem::exists(directory / "settings.json"));
}

TEST_CASE_METHOD(FolderOfNode, "a data folder keeps the log of another kind of storage") {
  std::ofstream(directory / "raft_log.jsonl") << "{}";
  CHECK_FALSE(data.is_empty());
  REQUIRE_FALSE(data.open());
  CHECK(data.format({3}, {1}) == errc::invalid_argument);
  CHECK_THAT(data.problem().sentence, contains_text("another kind of storage. The old data are unchanged."));
  CHECK(std::filesystem::file_size(directory / "raft_log.jsonl") == 2);
}

TEST_CASE_METHOD(FolderOfNode, "a data folder refuses the data of a host, but no other subfolder with its name") {
  std::filesystem::create_directory(directory / "log");
  std::ofstream(directory / "log/service.log") << "started";
  REQUIRE_FALSE(data.open());
  std::ofstream(directory / "log/0000000000000001.wal") << "records";
  CHECK(data.open() == errc::invalid_argument);
  CHECK_THAT(data.problem().sentence, contains_text("has the data of a host"));
}

TEST_CASE_METHOD(FolderOfNode, "a data folder with a log refuses to be formatted or restored") {
  fill();
  REQUIRE_FALSE(data.open());
  CHECK(data.format({3}, {1}) == errc::invalid_argument);
  CHECK(data.restore("backup", {3}, {{1}, "a"}).error() == errc::invalid_argument);
  CHECK(data.problem().sentence == directory.path() + " has data. Move them away first.");
  REQUIRE_FALSE(data.open());
  CHECK(data.describe_state() == "term 1, log entries 1 to 1, no snapshot");
}

TEST_CASE_METHOD(FolderOfNode, "a node that no stranger has stopped gives way only by force") {
  fill();
  REQUIRE_FALSE(data.open());
  CHECK(data.give_way().error() == errc::cancelled);
  CHECK_THAT(data.problem().sentence, contains_text("no stranger has stopped this node"));
  CHECK(data.force_give_way().value().filename() == "before-recovery");
  REQUIRE_FALSE(data.open());
  CHECK(data.is_empty());
}

TEST_CASE_METHOD(FolderOfNode, "a recovery renews the low bits of the cluster id, and keeps the old data") {
  fill();
  REQUIRE_FALSE(data.open());
  CHECK(data.inspect().value().loss == LogLoss{});
  const std::filesystem::path kept = data.recover("a").value();
  REQUIRE_FALSE(data.open());
  const std::uint64_t changed = data.state().value().identity.cluster.value ^ kCluster.value;
  CHECK((changed != 0 && changed <= DataFolder::kRenewedIdBits));
  CHECK(data.state()->configurations.back().value.voters.size() == 1);
  DataFolder old(kept);
  REQUIRE_FALSE(old.open());
  CHECK(old.state().value().identity.cluster == kCluster);
}

TEST_CASE("the losses of a survivor name the entries, and nothing if there are none") {
  Survivor survivor;
  survivor.last = {{5}, {1}};
  CHECK(describe_losses(survivor).empty());
  survivor.loss.last = {{9}, {2}};
  CHECK_THAT(describe_losses(survivor), contains_text("Entries 6 to 9 are lost. The last one has term 2.\n"));
}

}  // namespace libraft::test
