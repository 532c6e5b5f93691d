// Starting, stopping and failing.
#include "node_world.hpp"
#include "support/catch.hpp"
#include "support/forwarding_storage.hpp"

#include <libraft/error.hpp>

namespace libraft::test {
namespace {

/// Fails when the test says so.
struct FaultyStorage final : ForwardingStorage {
  struct Faults {
    std::error_code write;
    std::error_code read;
    int failed_writes = 0;
  };
  FaultyStorage(std::unique_ptr<Storage> below, std::shared_ptr<Faults> wrong)
      : ForwardingStorage(std::move(below)), faults(std::move(wrong)) {}

  std::error_code write(const WriteBatch& batch) override {
    if (!faults->write) return ForwardingStorage::write(batch);
    ++faults->failed_writes;
    return faults->write;
  }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override {
    if (faults->read) return faults->read;
    return ForwardingStorage::read(first, last, bytes_max);
  }
  [[nodiscard]] std::string error_detail() const override { return "a fault"; }

  const std::shared_ptr<Faults> faults;
};

std::shared_ptr<FaultyStorage::Faults> make_faulty(Member& member) {
  auto faults = std::make_shared<FaultyStorage::Faults>();
  member.wrap_storage = [faults](std::unique_ptr<Storage> below) {
    return std::make_unique<FaultyStorage>(std::move(below), faults);
  };
  return faults;
}

}  // namespace

// Starting.

TEST_CASE("a node that was not started refuses requests, and can be stopped") {
  NodeWorld world(1);
  world[1].create();
  CHECK(world[1].status().state == NodeState::created);
  const auto proposal = world[1].propose("a");
  CHECK(proposal->calls == 0);  // never inside the call
  world.run();
  CHECK(proposal->error == errc::stopped);
  const auto stopped = world[1].stop();
  world.run();
  CHECK(stopped->is_done());
  CHECK(world[1].status().state == NodeState::stopped);
  const auto started = world[1].start();
  world.run();
  CHECK(started->error == errc::stopped);
}

TEST_CASE("a node logs what its storage removed when it was opened") {
  NodeWorld world(1);
  make_faulty(world[1]);  // describes "a fault" after each call, also after open()
  world.create_and_start_all();
  CHECK(world[1].logger->count("a fault") == 1);
}

TEST_CASE("a node can be started only once") {
  NodeWorld world(1);
  world[1].create();
  const auto first = world[1].start();
  const auto second = world[1].start();
  world.run();
  CHECK(first->is_done());
  CHECK(second->error == errc::invalid_argument);
  CHECK(world[1].status().state == NodeState::running);
}

TEST_CASE("a restarted node keeps its term, vote, incarnation and log, and applies the log again") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& follower = world.follower_of(leader);
  for (int i = 0; i < 5; ++i) leader.propose(std::to_string(i));
  REQUIRE(world.run_until([&] { return follower.machine->commands.size() == 5; }));
  const Status before = follower.status();
  follower.crash();
  world.create_and_start(follower);
  CHECK(follower.machine->commands.empty());
  world.run();
  const Status after = follower.status();
  CHECK(after.identity == before.identity);
  CHECK(after.term == before.term);
  CHECK(after.voted_for == before.voted_for);
  CHECK(after.log_last == before.log_last);
  REQUIRE(world.run_until([&] { return follower.machine->commands.size() == 5; }));
}

TEST_CASE("a node refuses the storage of another node, and changes nothing in it") {
  NodeWorld world(1);
  world.create_and_start_all();
  world.elect();
  world[1].crash();
  world[1].options.cluster = ClusterId{99};
  world[1].create();
  const auto started = world[1].start();
  world.run();
  CHECK(started->error == errc::identity_mismatch);
  CHECK(world[1].status().state == NodeState::failed);
  REQUIRE(world[1].status().failure);
  CHECK(world[1].status().failure->reason.find("0000000000000063") != std::string::npos);

  world[1].crash();
  world[1].options.cluster = ClusterId{7};
  world[1].create();
  const auto again = world[1].start();
  world.run();
  CHECK(again->is_done());
}

TEST_CASE("a node whose storage is locked does not start, and can be stopped") {
  NodeWorld world(1);
  const auto other = memory_storage(world[1].disk);
  REQUIRE(other->open());
  world[1].create();
  const auto started = world[1].start();
  world.run();
  CHECK(started->error == errc::locked);
  const auto stopped = world[1].stop();
  world.run();
  CHECK(stopped->is_done());
}

TEST_CASE("a node that is stopped while it starts never runs, and both calls end") {
  NodeWorld world(1);
  world[1].create();
  const auto started = world[1].start();
  world[1].runtime->run_protocol_lane();
  const auto stopped = world[1].stop();
  world.run();
  CHECK(started->error == errc::stopped);
  CHECK(stopped->is_done());
  CHECK(world[1].observer->count<RoleChanged>() == 0);
  CHECK(memory_storage(world[1].disk)->open());  // the node has closed its storage, so it can be opened again
}

TEST_CASE("a node refuses a state machine that is ahead of its log") {
  NodeWorld world(1);
  world[1].durable = LogIndex{5};
  world[1].create();
  const auto started = world[1].start();
  world.run();
  CHECK(started->error == errc::state_machine_ahead);
}

TEST_CASE("a state machine with durable state gets only the entries that it lacks") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& node = world.elect();
  const auto first = node.propose("a");
  node.propose("b");
  world.run();
  REQUIRE(first->is_done());
  node.crash();
  node.durable = first->value.index;
  world.create_and_start(node);
  world.elect();
  REQUIRE(world.run_until([&] { return !node.machine->commands.empty(); }));
  CHECK(node.machine->commands == std::vector<std::string>{"b"});
}

TEST_CASE("a node without members waits, and never campaigns") {
  NodeWorld world(1);
  base::NodeSettings options = world[1].options;
  options.bootstrap.reset();
  Member& joiner = world.add(NodeId{9}, options);
  world.create_and_start(joiner);
  world.pass(30s);
  CHECK(joiner.status().state == NodeState::running);
  CHECK(joiner.status().role == Role::follower);
  CHECK(joiner.status().term == Term{0});
}

// Stopping.

TEST_CASE("a leader hands leadership over before it stops") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  leader.propose("a");
  world.run();
  const Term term = leader.status().term;
  const auto stopped = leader.stop();
  REQUIRE(world.run_until([&] { return stopped->calls == 1; }, 1s));
  CHECK(leader.status().state == NodeState::stopped);
  REQUIRE(world.leader() != nullptr);
  CHECK(world.leader()->id != leader.id);
  CHECK(world.leader()->status().term == Term{term.value + 1});
}

TEST_CASE("a leader without a quorum stops within its timeouts, and its proposals end as unknown") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  world.run();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    if (NodeId{id} != leader.id) world[id].crash();
  }
  const auto proposal = leader.propose("lost");
  world.run();
  CHECK(proposal->calls == 0);
  StopOptions options;
  options.transfer_timeout = 200ms;
  options.drain_timeout = 100ms;
  const auto stopped = leader.stop(options);
  const auto refused = leader.propose("late");
  world.pass(290ms);
  CHECK(refused->error == errc::stopped);
  CHECK(stopped->calls == 0);
  world.pass(30ms);
  CHECK(stopped->is_done());
  CHECK(proposal->calls == 1);
  CHECK(proposal->error == condition::outcome_unknown);
}

TEST_CASE("requests in flight complete while a node stops") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& node = world.elect();
  node.runtime->block(Lane::apply);
  const auto proposal = node.propose("a");
  world.run();
  const auto stopped = node.stop();
  world.run();
  CHECK(stopped->calls == 0);
  node.runtime->block(Lane::apply, false);
  world.run();
  CHECK(proposal->is_done());
  CHECK(stopped->is_done());
}

TEST_CASE("stop waits for the jobs on the lanes") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& node = world.elect();
  node.runtime->block(Lane::storage);
  const auto proposal = node.propose("a");
  world.run();
  StopOptions at_once;
  at_once.transfer_timeout = at_once.drain_timeout = 0ns;
  const auto stopped = node.stop(at_once);
  world.run();
  CHECK(proposal->error == errc::interrupted);
  CHECK(stopped->calls == 0);
  node.runtime->block(Lane::storage, false);
  world.run();
  CHECK(stopped->is_done());
}

TEST_CASE("every call of stop completes, even after the end") {
  NodeWorld world(1);
  world.create_and_start_all();
  world.elect();
  const auto first = world[1].stop();
  const auto second = world[1].stop();
  world.run();
  CHECK(first->is_done());
  CHECK(second->is_done());
  const auto third = world[1].stop();
  world.run();
  CHECK(third->is_done());
  CHECK(world[1].runtime->deadline() == kNever);
}

TEST_CASE("a second stop with shorter timeouts shortens the first") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& node = world.elect();
  node.runtime->block(Lane::apply);
  node.propose("a");
  world.run();
  StopOptions patient;
  patient.drain_timeout = 3600s;
  const auto first = node.stop(patient);
  world.run();
  StopOptions at_once;
  at_once.transfer_timeout = at_once.drain_timeout = 0ns;
  const auto second = node.stop(at_once);
  world.run();
  node.runtime->block(Lane::apply, false);
  world.run();
  CHECK(first->is_done());
  CHECK(second->is_done());
}

TEST_CASE("a second stop while the lanes close sets no deadline") {
  NodeWorld world(1);
  world[1].options.close_timeout = Duration::max();
  world.create_and_start_all();
  Member& node = world.elect();
  node.runtime->block(Lane::storage);
  StopOptions at_once;
  at_once.transfer_timeout = at_once.drain_timeout = 0ns;
  const auto first = node.stop(at_once);
  world.run();
  const auto second = node.stop(at_once);
  world.run();
  world.pass(1s);  // an older timer may still fire, but must do nothing
  CHECK(node.runtime->deadline() == kNever);
  CHECK(first->calls + second->calls == 0);
  node.runtime->block(Lane::storage, false);
  world.run();
  CHECK(first->is_done());
  CHECK(second->is_done());
}

TEST_CASE("a second stop while a node starts sets no deadline") {
  NodeWorld world(1);
  world[1].options.close_timeout = Duration::max();
  world[1].create();
  const auto started = world[1].start();
  world[1].runtime->run_protocol_lane();
  const auto first = world[1].stop();
  const auto second = world[1].stop();
  world[1].runtime->run_protocol_lane();
  CHECK(world[1].runtime->deadline() == kNever);
  world.run();
  CHECK(first->is_done());
  CHECK(second->is_done());
}

// Failing.

TEST_CASE("a failed write fails the node with a reason, and ends all requests") {
  NodeWorld world(3);
  std::map<NodeId, std::shared_ptr<FaultyStorage::Faults>> faults;
  for (std::uint64_t id = 1; id <= 3; ++id) faults[NodeId{id}] = make_faulty(world[id]);
  world.create_and_start_all();
  Member& leader = world.elect();
  world.run();
  leader.runtime->block(Lane::storage);
  const auto in_flight = leader.propose("a");
  leader.runtime->run_protocol_lane();
  faults[leader.id]->write = errc::io_error;
  leader.runtime->block(Lane::storage, false);
  leader.runtime->run_all();
  CHECK(leader.status().state == NodeState::failed);
  CHECK(leader.status().role == Role::follower);
  CHECK(!leader.node->leader());
  REQUIRE(leader.status().failure);
  CHECK(leader.status().failure->error == errc::io_error);
  CHECK(leader.status().failure->reason.find("a fault") != std::string::npos);
  CHECK(in_flight->error == errc::interrupted);
  const auto later = leader.propose("b");
  leader.runtime->run_all();
  CHECK(later->error == errc::node_failed);

  // The other nodes continue without it, and it can be stopped and created again.
  REQUIRE(world.run_until([&] { return world.leader() != nullptr && world.leader()->id != leader.id; }));
  faults[leader.id]->write = {};
  leader.crash();
  world.create_and_start(leader);
  world.leader()->propose("c");
  CHECK(world.run_until([&] { return !leader.machine->commands.empty() && leader.machine->commands.back() == "c"; }));
}

TEST_CASE("a failed node sends nothing") {
  NodeWorld world(3);
  const auto faults = make_faulty(world[1]);
  world.create_and_start_all();
  world.elect();
  faults->write = errc::io_error;
  REQUIRE(world.run_until([&] {
    if (Member* leader = world.leader()) leader->propose("x");
    return world[1].status().state == NodeState::failed;
  }));
  const auto sent = world[1].node->metrics().messages_sent;
  world.pass(5s);
  CHECK(world[1].node->metrics().messages_sent == sent);
}

TEST_CASE("an exception of the state machine fails the node, not the process") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& node = world.elect();
  node.machine->throws_on_apply = true;
  const auto proposal = node.propose("a");
  world.run();
  CHECK(node.status().state == NodeState::failed);
  CHECK(node.status().failure->error == errc::state_machine_failed);
  CHECK(proposal->error == errc::interrupted);
  const auto stopped = node.stop();
  world.run();
  CHECK(stopped->is_done());
  CHECK(node.status().state == NodeState::stopped);
  CHECK(node.status().failure);
}

TEST_CASE("with no_space_max, a leader with a full disk steps down, and continues when there is space") {
  NodeWorld world(1, [](NodeOptions& options) { options.no_space_max = 10s; });
  world.create_and_start_all();
  Member& node = world.elect();
  node.propose("a");
  world.run();
  node.disk->set_bytes_max(0);
  const auto proposal = node.propose("b");
  world.run();
  CHECK(node.status().role == Role::follower);
  CHECK(node.status().state == NodeState::running);
  CHECK(proposal->error == errc::leadership_lost);
  world.pass(2s);
  CHECK(node.status().role != Role::leader);
  node.disk->set_bytes_max(MemoryDisk::kUnlimited);
  CHECK(world.run_until([&] { return node.machine->commands.size() == 2; }));
}

TEST_CASE("with no_space_max, a node whose disk stays full fails, and can restart when there is space") {
  NodeWorld world(1, [](NodeOptions& options) { options.no_space_max = 10s; });
  world.create_and_start_all();
  Member& node = world.elect();
  node.propose("a");
  world.run();
  node.disk->set_bytes_max(0);
  const auto proposal = node.propose("b");
  CHECK(world.run_until([&] { return node.status().state == NodeState::failed; }));
  REQUIRE(node.status().failure);
  CHECK(node.status().failure->error == errc::no_space);
  CHECK(node.status().failure->reason.find("stayed full") != std::string::npos);
  CHECK(proposal->error);
  node.crash();
  node.disk->set_bytes_max(MemoryDisk::kUnlimited);
  node.create();
  node.start();
  CHECK(world.run_until([&] { return node.leads() && node.machine->commands == std::vector<std::string>{"a"}; }));
}

TEST_CASE("a follower with a full disk retries its write until it succeeds") {
  NodeWorld world(3, [](base::NodeSettings& options) { options.no_space_retry_interval = 20ms; });
  const auto faults = make_faulty(world[1]);
  world.create_and_start_all();
  REQUIRE(world.run_until([&] { return world.leader() != nullptr && !world[1].leads(); }));
  world.pass(1s);
  Member& leader = *world.leader();
  REQUIRE(leader.id != world[1].id);
  faults->write = errc::no_space;
  leader.propose("a");
  world.run();
  REQUIRE(faults->failed_writes == 1);
  // Without messages, only its own timer can wake the node.
  world.network.disconnect(world[1].id);
  world.pass(100ms);
  CHECK(faults->failed_writes == 6);
  faults->write = {};
  world.pass(20ms);
  CHECK(world[1].status().log_last == leader.status().log_last);
  CHECK(world[1].status().state == NodeState::running);
  world.network.reconnect(world[1].id);
  CHECK(world.run_until([&] { return world[1].machine->commands.size() == 1; }));
}

TEST_CASE("the timer empties the inbox without posting its job a second time") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& node = world.elect();
  world.run();
  REQUIRE(node.runtime->deadline() != kNever);
  const auto first = node.propose("a");
  node.runtime->advance_to(node.runtime->deadline());
  const auto second = node.propose("b");
  CHECK(node.runtime->handed_in_early() == 0);
  world.run();
  CHECK(first->is_done());
  CHECK(second->is_done());
  const auto third = node.propose("c");
  world.run();
  CHECK(third->is_done());
  CHECK(node.runtime->handed_in_early() == 0);
}

TEST_CASE("a leader whose write takes longer than disk_stall_max steps down") {
  NodeWorld world(1, [](NodeOptions& options) { options.disk_stall_max = 3s; });
  world.create_and_start_all();
  Member& node = world.elect();
  world.run();
  node.runtime->block(Lane::storage);
  node.propose("a");
  world.pass(2900ms);
  CHECK(node.status().role == Role::leader);
  world.pass(200ms);
  CHECK(node.status().role != Role::leader);
  node.runtime->block(Lane::storage, false);
  CHECK(world.run_until([&] { return node.status().role == Role::leader; }));
}

TEST_CASE("the observer gets states, roles and leaders in order") {
  NodeWorld world(1);
  world.create_and_start_all();
  world.elect();
  world[1].stop();
  world.run();
  std::string heard;
  for (const NodeEvent& event : world[1].observer->events) {
    if (const auto* state = std::get_if<StateChanged>(&event)) heard += std::string(to_string(state->state)) + " ";
    if (const auto* role = std::get_if<RoleChanged>(&event)) heard += std::string(to_string(role->role)) + " ";
    if (const auto* leader = std::get_if<LeaderChanged>(&event)) heard += leader->leader ? "known " : "unknown ";
  }
  CHECK(heard == "starting running candidate leader known stopping stopped ");
}

}  // namespace libraft::test
