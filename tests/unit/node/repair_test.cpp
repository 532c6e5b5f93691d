// Whole nodes that repair their storage from their peers and from their own state.
#include "filtered_transport.hpp"
#include "wal_world.hpp"

namespace libraft::test {
namespace {

std::vector<std::string> three_commands() {
  return {"first", "second", "third"};
}

void keep_no_log(NodeOptions& options) {
  options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
}

bool has_entries(const Message& message) {
  const auto* const append = std::get_if<AppendEntries>(&message.body);
  return append != nullptr && !append->entries.empty();
}

/// Leaves a command in the log of the leader only, and stops that node.
void strand(WalWorld& world, Member& leader, const char* command) {
  world.network.disconnect(leader.id);
  leader.propose(command);
  world.pass(50ms);
  leader.crash();
}

}  // namespace

TEST_CASE("a cluster recovers although each node has another damaged entry") {
  WalWorld world(3);
  world.start();
  world.write({"first", "second", "third"});
  world.stop_all();
  for (std::uint64_t id = 1; id <= 3; ++id) world.flip(world[id], ".wal", three_commands()[id - 1]);
  world.create_and_start_all();
  CHECK(world.all_reach(three_commands()));
  for (std::uint64_t id = 1; id <= 3; ++id) {
    CHECK(world[id].node->metrics().damage_found == 1);
    CHECK(world[id].node->metrics().repairs == 1);
  }
}

TEST_CASE("a cluster without an intact copy of an entry stays unavailable and names it") {
  WalWorld world(3);
  Member& leader = world.start();
  world.write({"first", "second"});
  const LogId second = leader.status().log_last;
  world.write({"third"});
  world.stop_all();
  const testkit::DiskImage intact = world.disk(world[3]).image();
  for (std::uint64_t id = 1; id <= 3; ++id) world.flip(world[id], ".wal", "second");
  world.create_and_start_all();
  const auto waiting = world[1].wait_leader(100s);
  const auto late = world[1].wait_applied(second.index, 1s);
  const auto refused = world[1].propose("no");
  world.pass(30s);
  CHECK(world.leader() == nullptr);
  CHECK(mentions(world[1].status().repair, fmt::format("entry {} of term {}", second.index.value, second.term.value)));
  CHECK(refused->error == errc::not_leader);
  CHECK(late->error == errc::not_caught_up);
  CHECK(waiting->calls == 0);

  world[3].crash();
  world.disk(world[3]).restore(intact);
  world.restart(world[3]);
  CHECK(world.all_reach(three_commands()));
  CHECK(waiting->is_done());
}

TEST_CASE("commands wait while their node is under repair, and then run in their order") {
  WalWorld world(3);
  world.start();
  world.write({"first"});
  world.stop_all();
  world.flip(world[1], ".wal", "first");
  world.restart(world[1]);
  std::vector<std::error_code> ends;
  const auto note = [&ends] {
    return detail::make_completion<std::error_code, Applied>(
        [&ends](std::error_code error, const Applied&) { ends.push_back(error); });
  };
  const auto hasty = world[1].node->ordered_client(1s);
  const auto patient = world[1].node->ordered_client(100s);
  for (const char* const command : {"second", "third"}) {
    hasty->submit(Bytes("never"), note());
    patient->submit(Bytes(command), note());
  }
  const auto plain = world[1].submit("never");
  world.pass(30s);
  REQUIRE_FALSE(world[1].status().repair.empty());
  CHECK(plain->error == errc::no_leader);
  CHECK(std::exchange(ends, {}) == std::vector<std::error_code>{errc::no_leader, errc::earlier_command_failed});

  for (const std::uint64_t id : {2u, 3u}) world.restart(world[id]);
  CHECK(world.all_reach(three_commands()));
  CHECK(ends == std::vector<std::error_code>(2));
}

TEST_CASE("a node that starts with a damaged log tells its host which history it has") {
  WalWorld world(3);
  world.start();
  world.write({"first", "second", "third"});
  const Incarnation founder = world[1].node->founder();
  REQUIRE(founder != Incarnation{});
  world.stop_all();
  world.flip(world[1], ".wal", "second");
  world.restart(world[1]);
  world.pass(1s);
  REQUIRE_FALSE(world[1].status().repair.empty());
  CHECK(world[1].node->founder() == founder);
}

TEST_CASE("a damaged node does not help to elect a leader that lacks its entries") {
  WalWorld world(3);
  Member& leader = world.start();
  Member& behind = world.follower_of(leader);
  behind.crash();
  Member& damaged = world.follower_of(leader);
  world.write({"first", "second", "third"});
  world.stop_all();
  world.flip(damaged, ".wal", "third");
  world.restart(damaged);
  world.restart(behind);
  world.pass(60s);
  CHECK(world.leader() == nullptr);
  world.restart(leader);
  CHECK(world.all_reach(three_commands()));
}

TEST_CASE("a node with a torn write waits for a voter that repairs a newer log") {
  WalWorld world(3);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    world[id].wrap_storage = [files = &world.disk(world[id])](const std::unique_ptr<Storage>&) {
      return wal_storage("/data", {.files = files, .segment_bytes = 1u << 20});
    };
  }
  Member& leader = world.start();
  world.write({"first", "second"});
  Member& behind = world.follower_of(leader);
  behind.crash();
  Member& torn = world.follower_of(leader);
  const auto third = leader.propose("third");
  world.pass(10ms);
  REQUIRE(third->is_done());
  torn.crash();
  leader.propose("stranded");
  world.pass(50ms);
  world.stop_all();
  // An intact padding record would show that no later write had begun.
  const std::string segment = "/data/0000000000000001.wal";
  const std::size_t third_at = world.disk(torn).contents(segment).value_or("").find("third");
  REQUIRE(world.disk(torn).overwrite(segment, third_at, std::string(100, '?')));
  world.flip(leader, ".wal", "stranded");
  world.create_and_start_all();
  world.pass(25s);
  REQUIRE(mentions(torn.status().abstention, "torn write"));
  REQUIRE_FALSE(leader.status().repair.empty());
  world.network.disconnect(leader.id);
  world.pass(15s);
  CHECK(world.leader() == nullptr);
  world.network.reconnect(leader.id);
  torn.node->accept_loss();  // of "stranded", which it may have had
  CHECK(world.all_reach(three_commands()));
}

TEST_CASE("a damaged entry that the leader lacks is dropped") {
  WalWorld world(3);
  Member& old = world.start();
  world.write({"first"});
  strand(world, old, "stranded");
  world.write({"second", "third"});
  world.flip(old, ".wal", "stranded");
  world.restart(old);
  CHECK(world.all_reach(three_commands()));
  CHECK(old.logger->count("never committed") >= 1);
}

TEST_CASE("damaged entries that only a minority had are dropped without a leader") {
  WalWorld world(3);
  Member& one = world.start();
  world.write({"first", "second", "third"});
  strand(world, one, "stranded");
  Member& two = world.elect();
  world.pass(300ms);
  strand(world, two, "also lost");
  world.stop_all();
  world.flip(one, ".wal", "stranded");
  world.flip(two, ".wal", "also lost");
  world.create_and_start_all();
  CHECK(world.all_reach(three_commands()));
}

TEST_CASE("a repair counts the answer of a voter whose own founding was never committed") {
  WalWorld world(3);
  world.bootstrap_with_majority();
  world.network.drop_if(has_entries);
  world.create_and_start_all();
  Member& first = world.elect();
  REQUIRE(world.run_until([&] { return first.status().log_last != LogId{}; }));
  world.pass(10ms);
  world.network.disconnect(first.id);
  world.network.drop_if([id = first.id](const Message& message) {
    return has_entries(message) && (message.route.from == id || message.route.to == id);
  });
  REQUIRE(world.run_until([&] { return world.leader() != nullptr && world.leader() != &first; }));
  world.network.reconnect(first.id);
  world.write({"first", "second", "third"});
  world.pass(1s);
  REQUIRE(first.status().log_last.index == LogIndex{1});
  Member& second = world.elect();
  strand(world, second, "stranded");
  world.stop_all();
  world.flip(second, ".wal", "stranded");
  world.network.reconnect(second.id);
  world.network.drop_if([](const Message& message) { return std::holds_alternative<RequestVote>(message.body); });
  world.create_and_start_all();
  CHECK(world.run_until([&] { return second.node->metrics().repairs == 1; }));
  world.network.drop_if({});
  CHECK(world.all_reach(three_commands()));
}

TEST_CASE("damaged snapshots are fetched from a peer without a leader") {
  WalWorld world(3, [](base::NodeSettings& options) {
    keep_no_log(options);
    options.snapshot_chunk_bytes = 4;
  });
  world.start();
  world.write({"first", "second"});
  world.take_snapshots();
  world.write({"third"});
  world.stop_all();
  world.flip(world[1], "snapshot", "first");
  world.flip(world[2], "snapshot", "second");
  world.flip(world[3], ".wal", "third");
  world.create_and_start_all();
  CHECK(world.all_reach(three_commands()));
}

TEST_CASE("a damaged snapshot is replaced by the log of peers that have none") {
  WalWorld world(3, keep_no_log);
  world.start();
  world.write({"first", "second"});
  world[1].snapshot();
  world.write({"third"});
  world.stop_all();
  world.flip(world[1], "snapshot", "first");
  world.create_and_start_all();
  CHECK(world.all_reach(three_commands()));
  CHECK(world[1].status().snapshot == LogId{});
}

TEST_CASE("a node whose members are only in its damaged snapshot asks its first members") {
  WalWorld world(2, keep_no_log);
  Member& damaged = world.start();
  world.write({"first", "second"});
  damaged.snapshot();
  world.write({"third"});
  world.stop_all();
  for (const std::string& path : world.disk(damaged).paths()) {
    if (!path.ends_with("/snapshot")) continue;
    const std::size_t size = world.disk(damaged).contents(path).value_or("").size();
    REQUIRE(world.disk(damaged).overwrite(path, 0, std::string(size, 'x')));
  }
  world.create_and_start_all();
  CHECK(world.all_reach(three_commands()));
  CHECK(damaged.node->metrics().repairs == 1);
}

TEST_CASE("a node whose snapshot is damaged asks the newest members, and not only former ones") {
  WalWorld world(3, keep_no_log);
  world.start();
  world.start_newcomer(4);
  const auto change = world.elect().change({1, 4});
  REQUIRE(world.run_until([&] { return change->calls == 1; }));
  REQUIRE(change->is_done());
  world[2].crash();
  world[3].crash();
  world.pass(5s);
  // The compaction removes the segment with the change, and keeps one that was begun before the snapshot.
  const std::string large(5000, 'x');
  world.write({large.c_str()});
  world.write({"second"});
  const std::string marks[] = {world.disk(world[1]).contents("/data/mark.1").value(),
                               world.disk(world[1]).contents("/data/mark.2").value()};
  world.take_snapshots();
  world[4].snapshot();
  world.pass(100ms);
  world[1].crash();
  // A later mark would have the members of the snapshot. The disk has lost these writes.
  REQUIRE(world.disk(world[1]).overwrite("/data/mark.1", 0, marks[0]));
  REQUIRE(world.disk(world[1]).overwrite("/data/mark.2", 0, marks[1]));
  // The members are stored behind the data, and the last byte is part of their checksum.
  const std::string file = world.disk(world[1]).contents("/data/snapshot").value();
  const std::string flipped(1, static_cast<char>(file.back() ^ 1));
  REQUIRE(world.disk(world[1]).overwrite("/data/snapshot", file.size() - 1, flipped));
  world.pass(5s);
  REQUIRE(world.leader() == nullptr);
  world.restart(world[1]);
  CHECK(world.all_reach({large, "second"}));
}

TEST_CASE("a node repairs itself although its peers replace their snapshots all the time") {
  WalWorld world(3, [](base::NodeSettings& options) {
    keep_no_log(options);
    options.snapshot_chunk_bytes = 64;
  });
  Member& leader = world.start();
  Member& damaged = world.follower_of(leader);
  world.write({"first", "second"});
  world.take_snapshots();
  damaged.crash();
  world.flip(damaged, "snapshot", "first");
  world.restart(damaged);
  REQUIRE_FALSE(damaged.status().repair.empty());
  for (int i = 0; i < 100; ++i) {
    leader.propose("more");
    world.pass(10ms);
    for (std::uint64_t id = 1; id <= 3; ++id) {
      if (world[id].id != damaged.id) world[id].snapshot();
    }
  }
  CHECK(damaged.node->metrics().repairs == 1);
}

TEST_CASE("a node repairs a snapshot that is damaged between the opening of its storage and the restore") {
  WalWorld world(3, keep_no_log);
  Member& node = world.follower_of(world.start());
  world.write({"first", "second", "third"});
  world.take_snapshots();
  node.crash();
  world.create_and_start(node);
  node.runtime->block(Lane::apply);
  world.run();
  REQUIRE(node.runtime->waiting(Lane::apply) == 1);
  world.flip(node, "snapshot", "second");
  node.runtime->block(Lane::apply, false);
  CHECK(world.all_reach(three_commands()));
  CHECK(node.node->metrics().repairs == 1);
  CHECK(node.machine->restores == 1);
}

TEST_CASE("a node repairs a snapshot of its leader that is damaged between its installation and the restore") {
  WalWorld world(3, [](NodeOptions& options) {
    keep_no_log(options);
    options.scrub_bytes_per_second = 0;
  });
  Member& leader = world.start();
  Member& node = world.follower_of(leader);
  world.write({"first"});
  node.crash();
  world.write({"second", "third"});
  world.take_snapshots();
  world.restart(node);
  node.runtime->block(Lane::apply);
  REQUIRE(world.run_until([&] { return node.status().snapshot == leader.status().snapshot; }));
  REQUIRE(node.machine->restores == 0);
  world.flip(node, "snapshot", "second");
  node.runtime->block(Lane::apply, false);
  CHECK(world.all_reach(three_commands()));
  CHECK(node.node->metrics().repairs == 1);
}

TEST_CASE("damage below a good snapshot needs no peer") {
  WalWorld world(1);
  world.start();
  world.write({"first", "second"});
  world.take_snapshots();
  world.write({"third"});
  world.stop_all();
  world.flip(world[1], ".wal", "first");
  world.create_and_start_all();
  CHECK(world.all_reach(three_commands()));
}

TEST_CASE("the scrub finds damage, and a running node repairs it from its own state") {
  const char* const file = GENERATE("snapshot", ".wal");
  WalWorld world(1, keep_no_log);
  Member& node = world.start();
  world.write({"first"});
  world.take_snapshots();
  world.write({"second", "third"});
  world.flip(node, file, std::string_view(file) == "snapshot" ? "first" : "second");
  REQUIRE(world.run_until([&] { return node.node->metrics().repairs == 1; }));
  CHECK(world.all_reach(three_commands()));
  CHECK(node.machine->restores == 0);
  world.restart(node);
  CHECK(world.all_reach(three_commands()));
  CHECK(node.node->metrics().damage_found == 0);
}

TEST_CASE("a leader never sends the end of a damaged snapshot, and replaces it") {
  WalWorld world(3, [](base::NodeSettings& options) {
    keep_no_log(options);
    options.scrub_bytes_per_second = 0;
    options.snapshot_chunk_bytes = 4;
  });
  Member& leader = world.start();
  Member& late = world.follower_of(leader);
  late.crash();
  world.write({"first", "second", "third"});
  world.take_snapshots();
  world.flip(leader, "snapshot", "second");
  int ends_sent = 0;
  world.network.drop_if([&](const Message& message) {
    const auto* part = std::get_if<InstallSnapshot>(&message.body);
    const bool is_end = part != nullptr && part->offset + part->data.size() == part->meta.size;
    if (is_end && message.route.from == leader.id && leader.node->metrics().repairs == 0) ++ends_sent;
    return false;
  });
  world.restart(late);
  CHECK(world.all_reach(three_commands()));
  CHECK(leader.node->metrics().repairs == 1);
  CHECK(ends_sent == 0);
  world.network.drop_if({});
}

TEST_CASE("a node under repair tells a leader of an older term about its own term (§3.3)") {
  WalWorld world(3, [](NodeOptions& options) { options.core.pre_vote = false; });
  Member& leader = world.start();
  Member& damaged = world.follower_of(leader);
  world.write({"first", "second", "third"});
  world.network.disconnect(damaged.id);
  world.pass(5s);
  const Term ahead = damaged.status().term;
  damaged.crash();
  world.flip(damaged, ".wal", "second");
  REQUIRE(leader.leads());
  REQUIRE(leader.status().term < ahead);
  bool may_fetch = false;
  filter(damaged, [&](const Message& message) { return may_fetch || !carries<rpc::EntriesWanted>(message); });
  world.restart(damaged);
  CHECK(world.run_until([&] { return leader.status().term >= ahead; }));
  REQUIRE_FALSE(damaged.status().repair.empty());
  may_fetch = true;
  CHECK(world.all_reach(three_commands()));
  CHECK(world.elect().status().term > ahead);
  world.stop_all();
}

TEST_CASE("a node stops while it waits for a repair, and changes nothing") {
  WalWorld world(1);
  world.start();
  world.write({"first"});
  world.stop_all();
  world.flip(world[1], ".wal", "first");
  const testkit::DiskDigest before = world.disk(world[1]).digest();
  world.create_and_start_all();
  const auto waiting = world[1].wait_leader(100s);
  world.pass(5s);
  const auto stopped = world[1].stop();
  world.run();
  CHECK(stopped->is_done());
  CHECK(waiting->error == errc::stopped);
  CHECK(world.disk(world[1]).digest() == before);
}

}  // namespace libraft::test
