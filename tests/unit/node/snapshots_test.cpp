#include "node/snapshot/snapshots.hpp"

#include "node_world.hpp"
#include "part_fixture.hpp"
#include "support/catch.hpp"
#include "support/forwarding_storage.hpp"

#include <libraft/error.hpp>

#include <cerrno>

namespace libraft::test {
namespace {

/// Writes until it is asked to stop.
struct EndlessTask final : SnapshotTask {
  std::error_code save(SnapshotSink& sink, const StopFlag& stop) override {
    if (!stop.requested()) return sink.write("never asked to stop");
    return errc::cancelled;
  }
};

/// Forwards all calls, counts the existing writers, and returns the errors that the test has set.
struct CountingStorage final : ForwardingStorage {
  struct Writer final : SnapshotWriter {
    Writer(std::unique_ptr<SnapshotWriter> below, CountingStorage& owner) : writer(std::move(below)), storage(owner) {
      ++storage.writers;
    }
    ~Writer() override { --storage.writers; }
    std::error_code write(std::string_view bytes) override {
      return storage.write_error ? storage.write_error : writer->write(bytes);
    }
    std::error_code finish(const SnapshotMeta& meta) override {
      return storage.finish_error ? storage.finish_error : writer->finish(meta);
    }
    void discard() noexcept override { ++storage.discarded; }
    std::unique_ptr<SnapshotWriter> writer;
    CountingStorage& storage;
  };

  CountingStorage() : ForwardingStorage(memory_storage()) {}

  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override {
    auto writer = ForwardingStorage::create_snapshot(meta);
    if (!writer) return writer.error();
    if (create_error) return create_error;
    return std::make_unique<Writer>(*std::move(writer), *this);
  }
  Result<std::unique_ptr<SnapshotWriter>> receive_snapshot(const SnapshotMeta& meta) override {
    return create_snapshot(meta);
  }
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& with) override {
    return ForwardingStorage::publish(std::move(dynamic_cast<Writer&>(*snapshot).writer), with);
  }

  int writers = 0;
  int discarded = 0;
  std::error_code create_error;
  std::error_code write_error;
  std::error_code finish_error;
};

struct SnapshotFixture : PartFixture {
  SnapshotFixture() {
    told.on_event = [this](const Event& event) {
      if (const auto* saved = std::get_if<SnapshotSaved>(&event)) take(saved->meta);
      if (std::holds_alternative<SnapshotChunkStored>(event)) take(incoming);
    };
    REQUIRE(storage->open());
    REQUIRE(!storage->format({ClusterId{1}, {}, NodeId{1}, Incarnation{1}}, {}));
    REQUIRE(storage->open());
    std::vector<Entry> log;
    for (std::uint64_t index = 1; index <= 20; ++index) log.push_back({{{index}, {1}}, EntryKind::noop, Bytes()});
    WriteBatch batch;
    batch.hard_state = HardState{{1}, {}};
    batch.entries = log;
    REQUIRE(!storage->write(batch));
  }
  ~SnapshotFixture() {
    snapshots.close();
    runtime.run_all();
    snapshots.release();
  }
  /// Publishes the finished snapshot, as the core would request it.
  void take(const SnapshotMeta& meta) {
    if (ignores || taken) return;
    taken = snapshots.take_finished(meta, PersistId{1});
    taken_meta = meta;
  }
  [[nodiscard]] std::vector<SnapshotSaved> saved() const { return told.all<SnapshotSaved>(); }
  [[nodiscard]] std::vector<SnapshotChunkStored> stored() const { return told.all<SnapshotChunkStored>(); }
  void save(std::uint64_t index, const std::string& data) {
    snapshots.save({LogId{{index}, {1}}, {}}, snapshot_of(Bytes(data)));
  }
  void store(const SnapshotMeta& meta, std::uint64_t offset, const std::string& data) {
    incoming = meta;
    snapshots.store({InstallSnapshot{{1}, meta, offset, Bytes(data)}});
  }
  bool publish(const SnapshotMeta& meta) {
    if (!taken || taken_meta != meta) return false;
    REQUIRE(!storage->publish(std::move(taken), {}));
    snapshots.on_persisted(PersistId{1});
    return true;
  }
  std::string newest() {
    auto reader = storage->newest_snapshot();
    if (!reader) return "none";
    return std::string(read_all(**reader, 1000).value().view());
  }

  bool ignores = false;   ///< do not publish finished snapshots
  SnapshotMeta incoming;  ///< of the last chunk
  std::unique_ptr<CountingStorage> storage = std::make_unique<CountingStorage>();
  std::unique_ptr<SnapshotWriter> taken;
  SnapshotMeta taken_meta;
  node::Snapshots snapshots{*storage, runtime, {told, reporter}};
};

}  // namespace

TEST_CASE_METHOD(SnapshotFixture,
                 "a saved snapshot has a size and a digest, and becomes the newest when it is published") {
  save(5, "state");
  runtime.run_all();
  REQUIRE(saved().size() == 1);
  CHECK(!saved()[0].error);
  CHECK(saved()[0].meta == meta_of(5, "state"));
  CHECK(newest() == "none");
  CHECK(publish(saved()[0].meta));
  CHECK(newest() == "state");
}

TEST_CASE_METHOD(SnapshotFixture, "the beginning of a snapshot is deleted when the log has brought its entries") {
  store(meta_of(15, "abcdef"), 0, "abc");
  runtime.run_all();
  snapshots.on_applied({14});
  runtime.run_all();
  CHECK(storage->writers == 1);
  snapshots.on_applied({15});
  runtime.run_all();
  CHECK(storage->writers == 0);
  CHECK(storage->discarded == 1);
}

TEST_CASE_METHOD(SnapshotFixture, "only the snapshot that was just finished can be published") {
  store(meta_of(15, "state"), 0, "state");
  incoming = meta_of(16, "state");
  runtime.run_all();
  REQUIRE(stored().size() == 1);
  CHECK(!stored()[0].error);
  CHECK(taken == nullptr);
}

TEST_CASE_METHOD(SnapshotFixture, "a snapshot from the leader is assembled from chunks and verified") {
  const SnapshotMeta meta = meta_of(15, "abcdef");
  store(meta, 0, "abc");
  store(meta, 3, "def");
  runtime.run_all();
  REQUIRE(stored().size() == 2);
  CHECK(stored()[0].next_offset == 3);
  CHECK(stored()[1].next_offset == 6);
  CHECK(!stored()[1].error);
  CHECK(publish(meta));
  CHECK(newest() == "abcdef");
}

TEST_CASE_METHOD(SnapshotFixture, "a snapshot with a wrong digest is refused, and can be sent again") {
  SnapshotMeta meta = meta_of(15, "abcdef");
  store(meta, 0, "abcdeX");
  runtime.run_all();
  REQUIRE(stored().size() == 1);
  CHECK(stored()[0].error == errc::corrupt_data);
  CHECK(taken == nullptr);
  store(meta, 0, "abcdef");
  runtime.run_all();
  CHECK(!stored()[1].error);
  CHECK(publish(meta));
}

TEST_CASE_METHOD(SnapshotFixture, "a snapshot that is longer than its meta says is refused") {
  store(meta_of(15, "abc"), 0, "abcd");
  runtime.run_all();
  CHECK(stored().at(0).error == errc::corrupt_data);
}

TEST_CASE_METHOD(SnapshotFixture, "the answer to a repeated or skipped chunk names the next offset") {
  const SnapshotMeta meta = meta_of(15, "abcdef");
  store(meta, 0, "ab");
  store(meta, 4, "ef");
  store(meta, 2, "cd");
  store(meta, 2, "cd");
  runtime.run_all();
  REQUIRE(stored().size() == 4);
  CHECK(stored()[1].next_offset == 2);
  CHECK(stored()[2].next_offset == 4);
  CHECK(stored()[3].next_offset == 4);
}

TEST_CASE_METHOD(SnapshotFixture, "a chunk without its predecessors is refused") {
  store(meta_of(15, "abcdef"), 3, "def");
  runtime.run_all();
  CHECK(stored().at(0).error == errc::cancelled);
}

TEST_CASE_METHOD(SnapshotFixture, "a snapshot from the leader cancels the node's own") {
  snapshots.save({LogId{{5}, {1}}, {}}, std::make_unique<EndlessTask>());
  const SnapshotMeta meta = meta_of(15, "abc");
  store(meta, 0, "abc");
  runtime.run_all();
  REQUIRE(saved().size() == 1);
  CHECK(saved()[0].error == errc::cancelled);
  CHECK(!stored().at(0).error);
  CHECK(publish(meta));
}

TEST_CASE("an error of the device fails the node, and any other error only the snapshot") {
  const auto step =
      GENERATE(&CountingStorage::create_error, &CountingStorage::write_error, &CountingStorage::finish_error);
  const bool is_local = GENERATE(true, false);
  const auto failure_of = [&](std::error_code error) {
    SnapshotFixture fixture;
    (*fixture.storage).*step = error;
    is_local ? fixture.save(15, "state") : fixture.store(meta_of(15, "state"), 0, "state");
    fixture.runtime.run_all();
    if (!fixture.told.error) {
      CHECK((is_local ? fixture.saved().at(0).error : fixture.stored().at(0).error) == error);
    }
    CHECK(fixture.newest() == "none");
    return fixture.told.error;
  };
  CHECK(failure_of(errc::io_error) == errc::io_error);
  CHECK(failure_of({EIO, std::system_category()}) == std::errc::io_error);
  CHECK(failure_of({EROFS, std::system_category()}) == std::errc::read_only_file_system);
  CHECK(!failure_of(errc::no_space));
  CHECK(!failure_of({EMFILE, std::system_category()}));
}

TEST_CASE_METHOD(SnapshotFixture, "the node saves no snapshot of its own while the leader sends a newer one") {
  store(meta_of(15, "abcdef"), 0, "abc");
  save(5, "state");
  store(meta_of(15, "abcdef"), 3, "def");
  runtime.run_all();
  CHECK(saved().at(0).error == errc::cancelled);
  CHECK(publish(meta_of(15, "abcdef")));
}

TEST_CASE_METHOD(SnapshotFixture,
                 "an unfinished snapshot from the leader is dropped once the node's own state has passed it") {
  store(meta_of(15, "abcdef"), 0, "abc");
  runtime.run_all();
  save(14, "older");
  runtime.run_all();
  CHECK(saved().at(0).error == errc::cancelled);
  save(15, "state");
  runtime.run_all();
  CHECK(!saved().at(1).error);
  CHECK(publish(meta_of(15, "state")));
  CHECK(storage->writers == 0);
  store(meta_of(15, "abcdef"), 3, "def");
  runtime.run_all();
  CHECK(stored().at(1).error == errc::cancelled);
}

TEST_CASE_METHOD(SnapshotFixture, "a finished snapshot that is not published is deleted") {
  ignores = true;
  save(5, "state");
  runtime.run_all();
  CHECK(!saved().at(0).error);
  CHECK(storage->writers == 0);
  store(meta_of(15, "abc"), 0, "abc");
  runtime.run_all();
  CHECK(!stored().at(0).error);
  CHECK(storage->writers == 0);
}

TEST_CASE_METHOD(SnapshotFixture, "an unpublished snapshot is deleted before the next one begins") {
  ignores = true;
  save(5, "state5");
  save(6, "state6");
  REQUIRE(runtime.run_one(Lane::background));
  CHECK(storage->writers == 1);
  runtime.run_protocol_lane();
  REQUIRE(runtime.run_one(Lane::background));
  CHECK(storage->writers == 0);
  ignores = false;
  runtime.run_all();
  CHECK(saved().size() == 2);
  CHECK(publish(meta_of(6, "state6")));
}

TEST_CASE_METHOD(SnapshotFixture, "no snapshot begins while another waits to be published") {
  save(5, "state");
  runtime.run_all();
  REQUIRE(taken);
  store(meta_of(15, "abc"), 0, "abc");
  runtime.run_all();
  CHECK(stored().empty());
  REQUIRE(!storage->publish(std::move(taken), {}));
  CHECK(newest() == "state");
  snapshots.on_persisted(PersistId{1});
  runtime.run_all();
  CHECK(stored().size() == 1);
}

TEST_CASE_METHOD(SnapshotFixture, "close asks the current save to stop, and nothing is reported") {
  snapshots.save({LogId{{5}, {1}}, {}}, std::make_unique<EndlessTask>());
  snapshots.close();
  runtime.run_all();
  CHECK(saved().empty());
}

}  // namespace libraft::test
