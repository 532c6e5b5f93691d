// Backups that are made without a cluster, and clusters that start from them.
#include "node/state/snapshot_trailer.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"
#include "support/stored_list.hpp"

#include <libraft/storage/make_backup.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include <array>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>

namespace libraft::test::made_backups {

/// Its snapshot is its text, unless the test sets another task.
struct RawText final : StateMachine {
  void apply(ApplyBatch&) override {}
  Result<Bytes> query(std::string_view) override { return text; }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return make_task ? make_task() : snapshot_of(text); }
  std::error_code restore(SnapshotReader& snapshot) override {
    text = read_all(snapshot, 1u << 20).value();
    return {};
  }

  Bytes text;
  std::function<std::unique_ptr<SnapshotTask>()> make_task;
};

struct Import {
  Result<BackupInfo> make(StateMachine& machine, std::uint32_t version = 0) {
    return make_backup(machine, "/backup", {.state_machine_version = version, .files = &files}, &reason);
  }
  std::unique_ptr<File> file() { return files.open("/backup", OpenMode::read).value(); }
  /// Starts node 1 from the backup, and node 2 empty.
  void start() {
    REQUIRE(restore_backup(*file(), *memory_storage(world[1].disk), {{{7}, {}, {1}, {77}}, {}}));
    world.create_and_start_all();
  }
  std::string state_of_joiner() {
    const auto change = world.elect().change({1, 2});
    REQUIRE(world.run_until([&] { return change->is_done(); }));
    const auto read = world[2].query("");
    REQUIRE(world.run_until([&] { return read->is_done(); }));
    return std::string(read->value.reply.view());
  }

  testkit::FaultFileSystem files;
  std::array<testkit::FaultFileSystem, 2> disks_of_states;
  NodeWorld world{2, [](NodeOptions& options) { options.bootstrap.reset(); }};
  RawText filled;
  std::string reason;
};

TEST_CASE_METHOD(Import, "an imported state reaches a joiner unchanged, whatever its size and its last bytes") {
  const std::array<std::string, 4> states{"", std::string(600'000, 'x'), std::string(200, 'x') + "\xffraft-s1",
                                          node::placeholder_with("")};
  filled.text = Bytes(states.at(GENERATE(0u, 1u, 2u, 3u)));
  const BackupInfo made = make(filled).value();
  const BackupInfo verified = verify_backup(*file()).value();
  CHECK((made.size == verified.size && made.snapshot == verified.snapshot && made.source == verified.source));
  world[1].make_machine = world[2].make_machine = [] { return std::make_unique<RawText>(); };
  start();
  CHECK(state_of_joiner() == filled.text.view());
}

TEST_CASE_METHOD(Import, "a durable state is imported as a node would capture it, and leaves no copy behind") {
  const auto kind = GENERATE(StoredList::Kind::copied, StoredList::Kind::streamed, StoredList::Kind::files);
  const LogId old{{std::uint64_t{1} << 54}, {3}};
  StoredList list(files, kind);
  ApplyBatch batch({AppliedCommand(old, Bytes("old"))}, old);
  list.apply(batch);
  REQUIRE_FALSE(list.store());
  const std::uint64_t before = files.bytes_used();
  const BackupInfo made = make(list).value();
  CHECK(files.bytes_used() == before + made.size);
  CHECK((made.snapshot.size > list.state().size()) == (kind == StoredList::Kind::files));
  for (const unsigned id : {1u, 2u}) {
    world[id].make_machine = [this, id, kind] { return std::make_unique<StoredList>(disks_of_states[id - 1], kind); };
  }
  start();
  CHECK(state_of_joiner() == list.state());
  CHECK(world[2].status().applied > old.index);
}

TEST_CASE_METHOD(Import, "an imported cluster begins with the version of its state, and rises only if it may") {
  const bool holds = GENERATE(true, false);
  filled.text = Bytes("old,");
  REQUIRE(make(filled, 3));
  world[1].options.state_machine_version = 4;
  world[1].options.hold_versions = holds;
  start();
  const auto done = world.elect().submit("new");
  world.pass(3s);
  CHECK(done->value.reply.view() == "2");
  CHECK(world[1].status().versions ==
        (holds ? Versions{kOldestClusterVersion, 3} : Versions{kNewestClusterVersion, 4}));
}

TEST_CASE_METHOD(Import, "a node refuses an imported state of a newer version") {
  REQUIRE(make(filled, 1));
  start();
  CHECK(world[1].status().failure.has_value());
  CHECK(world[1].machine->restores == 0);
}

TEST_CASE_METHOD(Import, "make_backup leaves a whole backup or none, wherever the disk or the power fails") {
  filled.text = Bytes(std::string(2000, 'x'));
  REQUIRE(make(filled));
  const std::uint64_t calls = files.calls();
  const std::string whole = files.durable_contents("/backup").value();
  CHECK(make(filled).error() == std::errc::file_exists);
  CHECK(files.contents("/backup") == whole);
  for (std::uint64_t call = 1; call <= calls; ++call) {
    files.erase_all();
    files.fail_at(files.calls() + call, errc::no_space);
    CHECK(make(filled).error() == errc::no_space);
    CHECK((reason.starts_with("/backup") && files.paths().empty()));
    for (std::uint64_t seed = 0; seed < 8; ++seed) {
      files.power_off_at(files.calls() + call);
      CHECK_FALSE(make(filled));
      files.crash(seed);
      CHECK(files.contents("/backup").value_or(whole) == whole);
      files.erase("/backup");
    }
  }
}

TEST_CASE_METHOD(Import, "make_backup reports each failure of the state machine, and leaves no file") {
  filled.make_task = [] { return nullptr; };
  CHECK(make(filled).error() == errc::no_snapshot);
  CHECK(reason == "the state machine has no snapshot to make a backup from");
  filled.make_task = [] { return std::make_unique<ListMachine::FailingTask>(errc::malformed); };
  CHECK(make(filled).error() == errc::malformed);
  CHECK(reason.starts_with("the state could not be saved: "));
  filled.make_task = []() -> std::unique_ptr<SnapshotTask> { throw std::runtime_error("no"); };
  CHECK(make(filled).error() == errc::state_machine_failed);
  CHECK(reason == "an exception has ended the backup: no");
  CHECK(files.paths().empty());
}

}  // namespace libraft::test::made_backups
