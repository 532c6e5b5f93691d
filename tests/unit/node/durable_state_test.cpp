// Nodes whose state machines keep their state on disk, with and without a copy in the storage.
#include "support/catch.hpp"
#include "support/stored_list.hpp"
#include "wal_world.hpp"

#include "node/state/file_set.hpp"
#include "node/state/outgoing_snapshot.hpp"
#include "node/state/saved_state.hpp"

#include <libraft/backup.hpp>

#include <map>
#include <memory>
#include <string>

namespace libraft::test::durable_state {

using Kind = StoredList::Kind;

/// Outlives the nodes.
struct StoredLists {
  struct Place {
    testkit::FaultFileSystem files;
    Kind kind = Kind::copied;
    std::shared_ptr<StoredList::Counts> counts;  ///< of this life
    StoredList* machine = nullptr;
  };
  std::map<NodeId, Place> places;
};

class ListWorld : private StoredLists, public WalWorld {
 public:
  ListWorld(std::uint64_t voters, Kind kind, const std::function<void(CoreOptions&)>& adjust = {})
      : WalWorld(voters, [&](base::NodeSettings& options) {
          options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
          options.snapshot_chunk_bytes = 100;
          if (adjust) adjust(options.core);
        }) {
    for (std::uint64_t id = 1; id <= voters; ++id) {
      Place& place = places[{id}];
      place.kind = kind;
      (*this)[id].make_machine = [&place] {
        place.counts = std::make_shared<StoredList::Counts>();
        auto machine = std::make_unique<StoredList>(place.files, place.kind, place.counts);
        place.machine = machine.get();
        return machine;
      };
    }
  }

  Place& of(const Member& member) { return places.at(member.id); }
  Applied submit(const std::string& command, const char* client = "", std::uint64_t sequence = 0) {
    SubmitOptions options;
    options.client = client;
    options.sequence = sequence;
    const auto done = elect().submit(command, options);
    REQUIRE(run_until([&] { return done->calls == 1; }));
    REQUIRE(done->is_done());
    return done->value;
  }
  /// Stops a follower, and compacts the logs of the others behind it.
  Member& leave_behind() {
    Member& follower = follower_of(elect());
    follower.crash();
    submit("secret" + std::string(2000, 'x'), "client", 1);
    pass(2s);
    take_snapshots();
    return follower;
  }
  bool catches_up(const Member& member) {
    const bool has = run_until([&] {
      const Member* const first = leader();
      return first != nullptr && member.status().applied == first->status().applied &&
             of(member).machine->state() == of(*first).machine->state();
    });
    for (const std::string& line : member.logger->lines) UNSCOPED_INFO(line);
    return has;
  }
  std::string stored_snapshot(const Member& member) { return disk(member).contents("/data/snapshot").value_or(""); }
  std::uint64_t transfer_bytes(const Member& member) {
    std::uint64_t sum = 0;
    for (const std::string& path : of(member).files.paths()) {
      if (path.starts_with("/transfers")) sum += of(member).files.contents(path).value_or("").size();
    }
    return sum;
  }
};

static Backup backup_of(ListWorld& world, Member& member) {
  auto [done, outcome] = make_request<Backup>();
  member.node->backup({}, std::move(done));
  REQUIRE(world.run_until([&outcome = outcome] { return outcome->calls == 1; }));
  REQUIRE(outcome->is_done());
  return std::move(outcome->value);
}

static void slow_transfers(CoreOptions& options) {
  options.snapshot_bytes_per_second_max = 500;
}

// With a copy in the storage.

TEST_CASE("a durable state behind its snapshot gets the entries of the log, without the repeats") {
  const bool has_entries = GENERATE(true, false);
  ListWorld world(1, Kind::copied, [&](CoreOptions& options) { options.trailing_entries = has_entries ? 100 : 1; });
  Member& node = world.start();
  world.submit("a", "client", 1);
  REQUIRE_FALSE(world.of(node).machine->store());
  const Applied first = world.submit("b", "client", 2);
  world.submit("a", "client", 1);
  world.submit("b", "client", 2);
  world.write({"c"});
  world.take_snapshots();
  const std::string state = world.of(node).machine->state();
  world.restart(node);
  CHECK(world.of(node).machine->state() == state);
  CHECK(world.of(node).counts->restores == (has_entries ? 0 : 1));
  CHECK(world.of(node).counts->commands == (has_entries ? 2 : 0));
  CHECK(world.submit("b", "client", 2).reply == first.reply);
}

TEST_CASE("a durable state is restored if the snapshot does not show which entries were repeats") {
  ListWorld world(1, Kind::copied, [](CoreOptions& options) { options.trailing_entries = 100; });
  Member& node = world.start();
  REQUIRE_FALSE(world.of(node).machine->store());
  world.submit("a");
  world.submit("b");  // displaces the reply before it
  world.take_snapshots();
  const std::string state = world.of(node).machine->state();
  world.restart(node);
  CHECK(world.of(node).machine->state() == state);
  CHECK(world.of(node).counts->restores == 1);
}

TEST_CASE("a request is no repeat of one from an expired session with the same client and number") {
  ListWorld world(1, Kind::copied, [](CoreOptions& options) { options.trailing_entries = 100; });
  world[1].options.sessions_max = 2;
  Member& node = world.start();
  world.submit("a", "returns", 1);
  world.submit("b", "second", 1);
  SubmitOptions again;
  again.since = world.submit("c", "third", 1).index;
  again.client = "returns";
  again.sequence = 1;
  REQUIRE_FALSE(world.of(node).machine->store());
  const auto done = node.submit("new", again);
  REQUIRE(world.run_until([&] { return done->is_done(); }));
  world.take_snapshots();
  const std::string state = world.of(node).machine->state();
  REQUIRE(mentions(state, "new"));
  world.restart(node);
  CHECK(world.of(node).machine->state() == state);
}

// Without one.

TEST_CASE("the log is compacted without a capture, and sessions survive a restart") {
  ListWorld world(1, Kind::files);
  Member& node = world.start();
  const Applied first = world.submit("secret", "client", 1);
  world.take_snapshots();
  CHECK(node.status().log_start.index == first.index);
  CHECK(world.of(node).counts->captures == 0);
  CHECK_FALSE(mentions(world.stored_snapshot(node), "secret"));
  world.restart(node);
  CHECK(world.submit("secret", "client", 1).reply == first.reply);
  CHECK(world.of(node).counts->commands == 0);
  CHECK(world.of(node).counts->restores == 0);
}

TEST_CASE("the log stays if the state cannot be synced") {
  ListWorld world(1, Kind::files);
  Member& node = world.start();
  world.write({"a"});
  const bool is_full = GENERATE(true, false);
  world.of(node).files.fail_next(testkit::FileCall::sync, is_full ? errc::no_space : errc::io_error);
  world.take_snapshots();
  CHECK(node.status().log_start == LogId{});
  CHECK(node.status().state == (is_full ? NodeState::running : NodeState::failed));
}

TEST_CASE("a follower gets a capture when it returns, and no node keeps a copy") {
  ListWorld world(3, GENERATE(Kind::streamed, Kind::files));
  Member& leader = world.start();
  Member& follower = world.leave_behind();
  world.pass(5s);
  CHECK(world.of(leader).counts->captures == 0);
  world.create_and_start(follower);
  REQUIRE(world.catches_up(follower));
  world.pass(1s);
  CHECK(world.of(leader).counts->captures == 1);
  CHECK(world.transfer_bytes(leader) == 0);
  CHECK(world.transfer_bytes(follower) == 0);
  CHECK_FALSE(mentions(world.stored_snapshot(follower), "secret"));

  world.restart(follower);
  world.submit("secret" + std::string(2000, 'x'), "client", 1);
  CHECK(world.catches_up(follower));
  CHECK(world.of(follower).counts->commands == 0);
}

TEST_CASE("a transfer continues after a restart, and the log waits for it") {
  ListWorld world(3, GENERATE(Kind::streamed, Kind::files), [](CoreOptions& options) {
    slow_transfers(options);
    options.snapshot_after_bytes = options.trailing_bytes_max = 200;
    options.snapshot_growth_factor = 60;  // each command takes a page
  });
  Member& leader = world.start();
  Member& follower = world.leave_behind();
  world.create_and_start(follower);
  REQUIRE(world.run_until([&] { return world.transfer_bytes(follower) > 1500; }));
  for (int round = 0; round < 20; ++round) world.submit("meanwhile");
  const std::uint64_t written = world.of(follower).files.bytes_written();
  world.restart(follower);
  REQUIRE(world.run_until([&] { return world.transfer_bytes(follower) > 2000; }));
  CHECK(world.of(follower).files.bytes_written() - written < 1000);
  CHECK(world.catches_up(follower));
  CHECK(world.of(leader).counts->captures == 1);
}

TEST_CASE("a power failure at any call of a transfer loses nothing") {
  const Kind kind = GENERATE(Kind::streamed, Kind::files);
  for (std::uint64_t call = 0;; ++call) {
    ListWorld world(3, kind);
    for (const std::uint64_t id : {1u, 2u, 3u}) world[id].options.snapshot_chunk_bytes = 700;
    world.start();
    Member& follower = world.leave_behind();
    world.restart(follower);
    testkit::FaultFileSystem& files = world.of(follower).files;
    files.power_off_at(files.calls() + call + 1);
    world.pass(2s);
    if (!files.power_is_off()) {
      CHECK(call > 20);
      break;
    }
    INFO("call " << call);
    world.disk(follower).power_off();
    follower.crash();
    files.crash(call);
    world.disk(follower).crash(call);
    world.create_and_start(follower);
    REQUIRE(world.catches_up(follower));
    REQUIRE(follower.node->metrics().repairs == 0);
  }
}

TEST_CASE("a transfer waits while the snapshot before it is the only durable copy of the state") {
  ListWorld world(3, Kind::files, slow_transfers);
  world.start();
  Member& follower = world.leave_behind();
  world.create_and_start(follower);
  world.of(follower).counts->is_full = true;
  REQUIRE(world.catches_up(follower));
  if (GENERATE(false, true)) {
    follower.crash();
    const auto make = std::exchange(follower.make_machine, {});
    follower.make_machine = [&world, &follower, make] {
      auto machine = make();
      world.of(follower).counts->is_full = true;
      return machine;
    };
    world.create_and_start(follower);
    REQUIRE(world.catches_up(follower));
    follower.make_machine = make;
  }
  world.network.disconnect(follower.id);
  world.submit("more");
  world.pass(2s);
  for (Member* const other : {&world[1], &world[2], &world[3]}) {
    if (other != &follower) other->snapshot();
  }
  world.pass(1s);
  world.network.reconnect(follower.id);
  world.pass(3s);
  SECTION("until there is space") {
    world.of(follower).counts->is_full = false;
  }
  SECTION("or until a restart") {
    follower.crash();
    world.create_and_start(follower);
  }
  CHECK(world.catches_up(follower));
  CHECK(follower.node->metrics().repairs == 0);
  CHECK(follower.logger->count("the storage has no copy of the state") == 0);
}

TEST_CASE("a damaged capture or a damaged part of a transfer is replaced") {
  ListWorld world(3, Kind::files, slow_transfers);
  Member& leader = world.start();
  Member& follower = world.leave_behind();
  world.create_and_start(follower);
  REQUIRE(world.run_until([&] { return world.transfer_bytes(follower) > 500; }));
  SECTION("on the leader") {
    REQUIRE(world.of(leader).files.overwrite("/transfers/outgoing-0/c", 900, "!"));
  }
  SECTION("on the follower") {
    follower.crash();
    REQUIRE(world.of(follower).files.overwrite("/transfers/incoming/a", 100, "!"));
    world.create_and_start(follower);
  }
  CHECK(world.catches_up(follower));
  CHECK(leader.node->metrics().repairs == 0);
}

TEST_CASE("a node that has lost its state fetches it from its peers") {
  const bool peers_have_log = GENERATE(true, false);
  ListWorld world(3, Kind::files);
  Member& follower = world.follower_of(world.start());
  world.submit("a", "client", 1);
  world.pass(1s);
  follower.snapshot();
  world.pass(1s);
  if (!peers_have_log) world.take_snapshots();
  follower.crash();
  world.of(follower).files.erase_all();
  world.create_and_start(follower);
  REQUIRE(world.catches_up(follower));
  CHECK(follower.logger->count("the storage has no copy of the state") > 0);
  CHECK(world.of(follower).counts->restores == (peers_have_log ? 0 : 1));
  world.submit("a", "client", 1);
  world.restart(follower);
  CHECK(world.catches_up(follower));
}

TEST_CASE("a node under repair gets a capture that the log of its peer has overtaken") {
  ListWorld world(3, Kind::files, [](CoreOptions& options) { options.trailing_bytes_max = 1; });
  Member& leader = world.start();
  Member& follower = world.follower_of(leader);
  world.write({"a"});
  world.take_snapshots();
  follower.crash();
  world.of(follower).files.erase_all();
  world.restart(follower);
  REQUIRE_FALSE(follower.status().repair.empty());
  for (int i = 0; i < 100 && follower.node->metrics().repairs == 0; ++i) {
    const LogIndex captured_max = leader.status().applied;
    const auto done = leader.propose("more");
    world.run();
    REQUIRE(done->is_done());
    for (std::uint64_t id = 1; id <= 3; ++id) {
      if (world[id].id != follower.id) world[id].snapshot();
    }
    world.run();
    REQUIRE(leader.status().log_start.index > captured_max);
    world.pass(100ms);
  }
  CHECK(follower.node->metrics().repairs == 1);
  CHECK(world.catches_up(follower));
}

TEST_CASE("a damaged placeholder is repaired") {
  ListWorld world(3, Kind::files);
  Member& follower = world.follower_of(world.start());
  world.write({"a"});
  world.take_snapshots();
  const bool runs = GENERATE(true, false);
  if (!runs) follower.crash();
  world.flip(follower, "snapshot", "no state here");
  if (!runs) world.create_and_start(follower);
  REQUIRE(world.run_until([&] { return follower.node->metrics().repairs == 1; }, 60s));
  world.write({"secret"});
  CHECK(world.catches_up(follower));
  world.pass(1s);
  CHECK(mentions(world.stored_snapshot(follower), "no state here"));
}

TEST_CASE("a node under repair offers no placeholder, so two repairs do not wait for each other") {
  ListWorld world(5, Kind::files);
  world[1].options.preferred_leader = NodeId{1};
  Member& first = world.start();
  REQUIRE(first.id == NodeId{1});  // its answers arrive first
  world.write({"a"});
  world.take_snapshots();
  for (std::uint64_t id = 2; id <= 5; ++id) world[id].crash();
  first.propose("stranded");
  world.pass(500ms);
  first.crash();
  // Node 2 stays down, so node 1 needs a leader to drop its entry. A leader needs node 5, which needs a state.
  world.flip(first, ".wal", "stranded");
  world.of(world[5]).files.erase_all();
  for (const std::uint64_t id : {1U, 3U, 4U, 5U}) world.create_and_start(world[id]);
  CHECK(world.catches_up(world[5]));
  CHECK(world.catches_up(first));
  CHECK(first.node->metrics().repairs == 1);
}

TEST_CASE("a leader captures its state only when it has a place, and keeps the place meanwhile") {
  const auto budget = std::make_shared<node::SharedBudget>(node::SharedBudget::Limits{1, 1u << 20, 1, 3, 1});
  const node::PermitPool::Request wish{.peer = NodeId{9}};
  std::optional<node::Permit> other(std::in_place, &budget->transfers);
  other->acquire(wish);
  ListWorld world(3, Kind::files);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    world[id].setup.sharing = node::sharing_of(budget);
    world.create_and_start(world[id]);
  }
  Member& leader = world.elect();
  world.pass(1s);
  Member& follower = world.leave_behind();
  world.create_and_start(follower);
  world.pass(5s);
  CHECK(world.of(leader).counts->captures == 0);
  leader.runtime->block(Lane::background);
  other.emplace(&budget->transfers).acquire(wish);
  world.pass(5s);
  CHECK_FALSE(other->is_granted());
  leader.runtime->block(Lane::background, false);
  CHECK(world.catches_up(follower));
  CHECK(world.of(leader).counts->captures == 1);
  CHECK(other->is_granted());
}

TEST_CASE("a backup has the state, outlives its node, and founds a cluster") {
  const Kind kind = GENERATE(Kind::streamed, Kind::files);
  ListWorld world(1, kind);
  Member& node = world.start();
  const Applied first = world.submit("a", "client", 1);
  const std::string state = world.of(node).machine->state();
  std::string bytes;
  {
    Backup backup = backup_of(world, node);
    world.restart(node);
    world.write({"later"});
    CHECK(backup_of(world, node).info().snapshot.last.index > first.index);
    bytes.resize(backup.info().size);
    for (std::size_t at = 0; at < bytes.size();) at += backup.read(std::span(bytes).subspan(at)).value();
  }
  world.pass(1s);
  CHECK(world.transfer_bytes(node) == 0);

  ListWorld next(1, kind);
  testkit::FaultFileSystem files;
  files.put("/backup", bytes);
  REQUIRE(restore_backup(*files.open("/backup", OpenMode::read).value(),
                         *wal_storage("/data", {.files = &next.disk(next[1])}), {{{7}, {}, {1}, {77}}, {}}));
  next.start();
  CHECK(next.of(next[1]).machine->state() == state);
  CHECK(next.submit("a", "client", 1).reply == first.reply);
  CHECK(mentions(next.stored_snapshot(next[1]), "no state here"));
}

TEST_CASE("nodes with and without a stored copy send each other snapshots") {
  const bool leader_has_copy = GENERATE(true, false);
  ListWorld world(3, leader_has_copy ? Kind::copied : Kind::streamed);
  Member& follower = world.follower_of(world.start());
  world.of(follower).kind = leader_has_copy ? Kind::streamed : Kind::copied;
  REQUIRE(&world.leave_behind() == &follower);
  world.create_and_start(follower);
  CHECK(world.catches_up(follower));
}

TEST_CASE("a stored copy opens with a DurableState, and a placeholder does not open without one") {
  ListWorld world(1, Kind::copied);
  Member& node = world.start();
  world.write({"secret"});
  world.take_snapshots();
  const std::string state = world.of(node).machine->state();
  world.of(node).kind = Kind::files;
  world.restart(node);
  world.elect();
  world.pass(1s);
  CHECK(world.of(node).machine->state() == state);
  CHECK_FALSE(mentions(world.stored_snapshot(node), "secret"));

  world.of(node).kind = Kind::copied;
  world.restart(node);
  CHECK(node.status().state == NodeState::failed);
  CHECK(node.logger->count("an earlier state machine had a durable_state()") == 1);

  node.crash();
  const auto storage = wal_storage("/data", {.files = &world.disk(node)});
  REQUIRE(storage->open());
  CHECK(node::OutgoingSnapshot(storage->newest_snapshot().value(), 7).part(0, 1000).error() == errc::no_snapshot);
}

TEST_CASE("a list of files is refused if a name could leave the folder") {
  const auto parse = [](const std::string& name) {
    const std::string list = std::string{1, static_cast<char>(name.size())} + name + '\5';
    return node::FileLayout::parse("\xffraft-f1" + std::string(8, '\0') + list);
  };
  CHECK(parse("..a").value().member_bytes() == 5);
  for (const std::string& name : std::vector<std::string>{"", ".", "..", "../a", "/a", std::string("a\0b", 3)}) {
    CHECK(parse(name).error() == errc::corrupt_data);
  }
}

TEST_CASE("opening a storage verifies a large snapshot, because the sessions come from it") {
  testkit::FaultFileSystem files;
  const auto storage = wal_storage("/data", {.files = &files});
  REQUIRE(storage->open());
  REQUIRE_FALSE(storage->format({{7}, {}, {1}, {1}}, {}));
  SnapshotMeta meta;
  meta.last = {{1}, {1}};
  auto writer = storage->create_snapshot(meta).value();
  const Bytes data(std::string((16u << 20) + 1, 'x'));
  REQUIRE_FALSE(node::save_state(*snapshot_of(data), StopFlag(), *writer, meta).storage);
  REQUIRE_FALSE(storage->publish(std::move(writer), {}));
  REQUIRE(files.overwrite("/data/snapshot", 5, "y"));
  CHECK(storage->open().error() == errc::corrupt_data);
  CHECK_FALSE(storage->salvage().value()->damage().state.snapshot);
}

}  // namespace libraft::test::durable_state
