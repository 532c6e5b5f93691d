#include "node/log/storage_reader.hpp"

#include "node_world.hpp"
#include "part_fixture.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test {
namespace {

/// Throws something that is not derived from std::exception.
struct ThrowingStorage : Storage {
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  Result<std::optional<RecoveredState>> open() override { return std::optional<RecoveredState>(); }
  std::error_code format(const Identity&, const Configuration&) override { return {}; }
  std::error_code write(const WriteBatch&) override { return {}; }
  Result<std::vector<Entry>> read(LogIndex, LogIndex, std::size_t) override { throw 1; }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta&) override { return errc::io_error; }
  std::error_code publish(std::unique_ptr<SnapshotWriter>, const WriteBatch&) override { return errc::io_error; }
  Result<std::shared_ptr<SnapshotReader>> newest_snapshot() override { return errc::no_snapshot; }
  void close() noexcept override {}
};

struct ReaderFixture : PartFixture {
  ReaderFixture() {
    REQUIRE(storage->open());
    REQUIRE(!storage->format({ClusterId{1}, {}, NodeId{1}, Incarnation{1}}, {}));
    REQUIRE(storage->open());
    std::vector<Entry> log;
    for (std::uint64_t index = 1; index <= 9; ++index) log.push_back({{{index}, {1}}, EntryKind::noop, Bytes()});
    WriteBatch batch;
    batch.entries = log;
    REQUIRE(!storage->write(batch));
    status.role = Role::leader;
    status.term = Term{3};
  }
  void publish(std::uint64_t index, const std::string& data) {
    auto writer = storage->create_snapshot(meta_of(index, data));
    REQUIRE(writer);
    REQUIRE(!(*writer)->write(data));
    REQUIRE(!(*writer)->finish(meta_of(index, data)));
    REQUIRE(!storage->publish(*std::move(writer), {}));
  }
  void send(std::uint64_t to, const SnapshotMeta& meta, std::uint64_t offset, std::size_t bytes, Term term = {3}) {
    reader.send({NodeId{to}, term, meta, offset, bytes, {}});
  }
  /// The chunks that were sent, with their offsets.
  std::vector<std::pair<std::uint64_t, std::string>> sent() {
    sender.flush();
    std::vector<std::pair<std::uint64_t, std::string>> chunks;
    for (const auto& call : transport.calls) {
      for (const Message& message : call) {
        const auto& chunk = std::get<InstallSnapshot>(message.body);
        chunks.emplace_back(chunk.offset, std::string(chunk.data.view()));
      }
    }
    return chunks;
  }

  static base::CoreSettings options() {
    base::CoreSettings two_chunks;
    two_chunks.snapshot_chunks_in_flight_max = 2;
    return two_chunks;
  }

  std::unique_ptr<Storage> storage = memory_storage();
  CoreStatus status;
  node::StorageReader reader{options(), *storage, runtime, {told, sender, reporter, status}};
};

using Chunks = std::vector<std::pair<std::uint64_t, std::string>>;

}  // namespace

TEST_CASE_METHOD(ReaderFixture, "log reads are answered in order, by one job at a time") {
  reader.read({{1}, {2}, {3}, 1000});
  reader.read({{2}, {8}, {9}, 1});
  CHECK(runtime.waiting(Lane::reads) == 1);
  runtime.run_all();
  const auto answers = told.all<LogRead>();
  REQUIRE(answers.size() == 2);
  CHECK(answers[0].id == RequestId{1});
  CHECK(answers[0].entries.size() == 2);
  CHECK(answers[0].entries.front().id.index == LogIndex{2});
  CHECK(answers[1].id == RequestId{2});
  CHECK(answers[1].entries.size() == 1);
}

TEST_CASE_METHOD(ReaderFixture, "missing entries are reported to the core, and a broken storage fails the node") {
  reader.read({{1}, {10}, {11}, 1000});
  runtime.run_all();
  REQUIRE(told.all<LogRead>().size() == 1);
  CHECK(told.all<LogRead>()[0].error == errc::unavailable);
  storage->close();
  reader.read({{2}, {1}, {2}, 1000});
  reader.read({{3}, {1}, {2}, 1000});
  runtime.run_all();
  CHECK(told.all<LogRead>().size() == 1);
  CHECK(told.failures == 1);
  CHECK(told.error);
  CHECK(told.reason == "the storage could not read: " + storage->error_detail());
  CHECK(!storage->error_detail().empty());
}

TEST_CASE("a read waits while the process has too many open files") {
  struct BusyStorage final : ThrowingStorage {
    Result<std::vector<Entry>> read(LogIndex, LogIndex, std::size_t) override {
      if (++calls < 3) return std::make_error_code(std::errc::too_many_files_open);
      return std::vector<Entry>{{{{1}, {1}}, EntryKind::noop, Bytes()}};
    }
    int calls = 0;
  };
  PartFixture parts;
  BusyStorage storage;
  const CoreStatus status;
  node::StorageReader reader({}, storage, parts.runtime, {parts.told, parts.sender, parts.reporter, status});
  reader.read({{1}, {1}, {1}, 1000});
  for (int i = 0; i < 2; ++i) {
    parts.runtime.run_all();
    CHECK(parts.told.events.empty());
    REQUIRE(reader.next_deadline() < kNever);
    reader.on_time(reader.next_deadline(), false);
  }
  parts.runtime.run_all();
  CHECK(parts.told.failures == 0);
  REQUIRE(parts.told.all<LogRead>().size() == 1);
  CHECK_FALSE(parts.told.all<LogRead>()[0].error);
  CHECK(parts.told.all<LogRead>()[0].entries.size() == 1);
  CHECK(reader.next_deadline() == kNever);
}

TEST_CASE("an exception of any type in the storage fails the node, not the process") {
  PartFixture parts;
  ThrowingStorage storage;
  const CoreStatus status;
  node::StorageReader reader({}, storage, parts.runtime, {parts.told, parts.sender, parts.reporter, status});
  reader.read({{1}, {1}, {2}, 1000});
  parts.runtime.run_all();
  CHECK(parts.told.error == errc::io_error);
}

TEST_CASE_METHOD(ReaderFixture, "chunks come from the snapshot that the core names, even after a newer one") {
  publish(5, "state5");
  send(2, meta_of(5, "state5"), 0, 4);
  runtime.run_all();
  publish(9, "state9");
  send(2, meta_of(5, "state5"), 4, 4);
  send(3, meta_of(9, "state9"), 0, 100);
  runtime.run_all();
  CHECK(sent() == Chunks{{0, "stat"}, {4, "e5"}, {0, "state9"}});
  CHECK(reporter.metrics().snapshots_sent == 2);
}

TEST_CASE_METHOD(ReaderFixture, "a chunk that is requested again while it waits is sent once, in the newest term") {
  publish(5, "state5");
  reader.read({{1}, {2}, {3}, 1000});
  for (std::uint64_t term = 1; term <= 3; ++term) {
    send(2, meta_of(5, "state5"), 0, 4, {term});
    send(2, meta_of(5, "state5"), 4, 4, {term});
    send(3, meta_of(5, "state5"), 0, 4, {term});
  }
  runtime.run_all();
  CHECK(sent() == Chunks{{0, "stat"}, {4, "e5"}, {0, "stat"}});
}

TEST_CASE_METHOD(ReaderFixture, "only the chunks in the window of a follower wait for a slow disk") {
  publish(5, "state5");
  reader.read({{1}, {2}, {3}, 1000});
  const auto ask = [this](std::initializer_list<std::uint64_t> offsets) {
    for (const std::uint64_t offset : offsets) send(2, meta_of(5, "state5"), offset, 1);
  };
  Chunks expected;
  SECTION("the window has advanced") {
    ask({0, 1, 2, 3});
    expected = {{2, "a"}, {3, "t"}};
  }
  SECTION("the window has moved back and forth") {
    ask({3, 4, 0, 1, 5});
    expected = {{5, "5"}};
  }
  runtime.run_all();
  CHECK(sent() == expected);
}

TEST_CASE_METHOD(ReaderFixture, "a chunk is not sent if the node no longer leads in the term of the request") {
  publish(5, "state5");
  send(2, meta_of(5, "state5"), 0, 4, {2});
  runtime.run_all();
  status.role = Role::follower;
  send(2, meta_of(5, "state5"), 0, 4);
  runtime.run_all();
  CHECK(sent().empty());
  CHECK(reporter.marks().count(node::Mark::chunk_of_former_leadership) == 2);
}

TEST_CASE_METHOD(ReaderFixture, "a snapshot that is not read for a while is closed, and may then be deleted") {
  publish(5, "state5");
  send(2, meta_of(5, "state5"), 0, 4);
  runtime.run_all();
  REQUIRE(reader.next_deadline() != kNever);
  runtime.advance_to(reader.next_deadline());
  reader.on_time(runtime.now(), false);
  runtime.run_all();
  CHECK(reader.next_deadline() == kNever);
  publish(9, "state9");
  send(2, meta_of(5, "state5"), 4, 4);
  runtime.run_all();
  const auto failed = told.all<SnapshotSendFailed>();
  REQUIRE(failed.size() == 1);
  CHECK(failed[0].last == LogId{{5}, {1}});
}

}  // namespace libraft::test
