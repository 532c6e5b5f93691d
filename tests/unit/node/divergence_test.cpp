// Comparisons of replicas on whole nodes, and the history of replies on which they rest.
#include "filtered_transport.hpp"
#include "node/recovery/resumption.hpp"
#include "node_world.hpp"
#include "protocol/findings.hpp"
#include "protocol/reply_history.hpp"
#include "storage/forwarding_storage.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

namespace libraft::test {
namespace {

using Divergences = std::vector<Divergence>;

struct ComparedWorld : NodeWorld {
  using NodeWorld::NodeWorld;

  /// Starts all nodes, and lets node 1 lead.
  void begin() {
    create_and_start_all();
    elect().transfer(NodeId{1}, 5s);
    pass(3s);
    REQUIRE((*this)[1].leads());
  }
  void offer_digests(std::uint64_t nodes) {
    for (std::uint64_t id = 1; id <= nodes; ++id) (*this)[id].machine->digest_offset = 0;
  }
  LogIndex write(const std::string& command) {
    const auto done = elect().propose(command);
    REQUIRE(run_until([&] { return done->is_done(); }));
    return done->value.index;
  }
  Outcome<Verification> verify(std::uint64_t id = 1) {
    const auto result = (*this)[id].verify();
    REQUIRE(run_until([&] { return result->calls > 0; }));
    pass(200ms);
    return *result;
  }
  /// Returns the ids of the nodes that have failed.
  std::string failed(std::uint64_t nodes = 3) {
    std::string ids;
    for (std::uint64_t id = 1; id <= nodes; ++id) {
      if ((*this)[id].node && (*this)[id].status().failure) ids += std::to_string(id);
    }
    return ids;
  }
};

/// Its memo takes no divergence.
struct ForgetfulStorage final : storage::TransparentStorage {
  using TransparentStorage::TransparentStorage;
  std::error_code write_memo(std::string_view memo) override {
    return protocol::decode_metadata(memo).value().outvoted ? errc::no_space : TransparentStorage::write_memo(memo);
  }
};

/// Applies the entries after `history.last()` up to `last`. Each third one has no command.
void feed(protocol::ReplyHistory& history, std::uint64_t last, std::uint64_t wrong = 0) {
  std::vector<AppliedCommand> commands;
  for (std::uint64_t index = history.last().value + 1; index <= last; ++index) {
    if (index % 3 != 0) commands.emplace_back(LogId{{index}, {1}}, Bytes()).reply(Bytes(index == wrong ? "b" : "a"));
  }
  ApplyBatch batch(std::move(commands), {{last}, {1}});
  history.add(batch);
}

}  // namespace

TEST_CASE("histories of replies agree wherever they begin, and locate a difference to a seventh of its age") {
  constexpr std::uint64_t kLast = 70'001;
  const std::uint64_t start = GENERATE(0u, 1u, 4095u, 4096u);
  const std::uint64_t wrong = GENERATE(9001u, 69'002u, 69'989u);
  protocol::ReplyHistory whole;
  protocol::ReplyHistory late;
  feed(whole, kLast);
  late.begin_after({start});
  for (const std::uint64_t last : {std::uint64_t{5000}, kLast - 1, kLast}) feed(late, last, wrong);
  const std::vector<LogIndex> points = protocol::ReplyHistory::points_at({kLast});
  const std::vector<std::uint64_t> right = whole.sums();
  const std::vector<std::uint64_t> other = late.sums();
  REQUIRE(right.size() == points.size());
  CHECK(points.back() == LogIndex{});
  CHECK(points[other.size() - 1].value - start < 4096);
  std::vector<std::size_t> differing;
  for (std::size_t i = 1; i < other.size(); ++i) {
    if (right[i - 1] - right[i] != other[i - 1] - other[i]) differing.push_back(i);
  }
  REQUIRE(differing.size() == 1);
  const std::uint64_t after = points[differing[0]].value;
  const std::uint64_t upto = points[differing[0] - 1].value;
  CHECK((after < wrong && wrong <= upto));
  CHECK(upto - after <= std::max<std::uint64_t>(1, (kLast - after) / 7));
}

TEST_CASE("the node whose reply differs from that of the majority stops, and names the entry") {
  const std::uint64_t odd = GENERATE(1u, 3u);
  ComparedWorld world(3);
  world.begin();
  world[odd].machine->misread = "b";
  world.write("a");
  const LogIndex wrong = world.write("b");
  world.write("c");
  world.pass(5s);
  REQUIRE(world.failed() == std::to_string(odd));
  const Failure failure = world[odd].status().failure.value_or(Failure{});
  CHECK(failure.error == errc::diverged);
  CHECK_THAT(failure.reason,
             contains_text("its reply to entry " + std::to_string(wrong.value) + " differs from that of the majority"));
  const auto read = world[odd].query("", Consistency::local);
  world.write("d");
  world.pass(5s);
  CHECK(read->error == errc::node_failed);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    CHECK(world[id].status().divergences == Divergences{{{odd}, wrong, wrong, false, true}});
  }

  world[odd].crash();
  world[odd].lose_disk();
  world[odd].options.cluster_exists = true;
  world.create_and_start(world[odd]);
  world.pass(10s);
  CHECK(world.failed().empty());
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(world[id].status().divergences.empty());
}

TEST_CASE("replies that differ on purpose are reported once or not at all, and stop no node") {
  const bool ignores = GENERATE(false, true);
  ComparedWorld world(3);
  world[3].options.on_different_replies = ignores ? OnDivergence::ignore : OnDivergence::report;
  world.begin();
  world.offer_digests(3);
  world[3].machine->misread = "b";
  for (int i = 0; i < 100; ++i) {
    world.write("b");
    world.pass(100ms);
  }
  CHECK(world.failed().empty());
  CHECK(world[2].status().divergences.size() == (ignores ? 0 : 1));
  CHECK(world[3].logger->count("node 3 has diverged") == (ignores ? 0 : 1));
}

TEST_CASE("a node whose digest differs stops by default, and names the entries since the last agreement") {
  ComparedWorld world(3);
  world.begin();
  world.offer_digests(3);
  const LogIndex agreed = world.write("a");
  world.pass(3s);
  world[2].machine->digest_offset = 1;
  world.write("b");
  world.write("c");
  const Verification result = world.verify().value;
  CHECK(result.at == world[1].status().commit);
  CHECK(result.divergences == Divergences{{{2}, next(agreed), result.at, true, true}});
  CHECK(world.failed() == "2");
}

TEST_CASE("without a majority, all nodes report the difference and none stops") {
  ComparedWorld world(3);
  world.begin();
  for (const std::uint64_t id : {1u, 2u, 3u}) world[id].machine->digest_offset = id;
  const LogIndex at = world.write("a");
  world.pass(3s);
  CHECK(world.failed().empty());
  const Divergences all{{{1}, {1}, at, true, false}, {{2}, {1}, at, true, false}, {{3}, {1}, at, true, false}};
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(world[id].status().divergences == all);
}

TEST_CASE("nodes that each err at another entry do not all stop") {
  ComparedWorld world(3);
  world.begin();
  for (const std::uint64_t id : {1u, 2u, 3u}) world[id].machine->misread = std::to_string(id);
  const LogIndex first = world.write("3");
  const LogIndex second = world.write("2");
  world.write("1");
  world.pass(10s);
  CHECK(world.failed() == "3");
  CHECK(world[2].status().divergences == Divergences{{{3}, first, first, false, true},
                                                     {{1}, second, second, false, false},
                                                     {{2}, second, second, false, false}});
}

TEST_CASE("learners are compared, but outvote nobody") {
  ComparedWorld world(1, [](NodeOptions& options) { options.bootstrap->learners = {{{2}, {}}, {{3}, {}}}; });
  for (const std::uint64_t id : {2u, 3u}) world.add({id}, world[1].options);
  world.begin();
  world.offer_digests(3);
  world[1].machine->digest_offset = 1;
  world.write("a");
  world.pass(3s);
  CHECK(world.failed() == "23");
}

TEST_CASE("a node with a new disk outvotes nobody until it is a voter again") {
  Configuration members;
  members.voters = {{{1}, "", {11}}, {{2}, "", {12}}, {{3}, "", {13}}};
  const std::uint64_t disk = GENERATE(12u, 22u);
  const std::map<NodeId, rpc::Checkpoint> checkpoints{
      {{1}, {1, {}, 7, 0, {11}}}, {{2}, {2, {}, 7, 0, {disk}}}, {{3}, {3, {}, 8, 0, {13}}}};
  const Divergences found = protocol::Findings().judge({5}, checkpoints, members).divergences;
  CHECK(found.back() == Divergence{{3}, {1}, {5}, true, disk == 12});
}

TEST_CASE("a node that has missed its verdict gets it later, even if the cluster is idle") {
  ComparedWorld world(3);
  bool is_cut_off = true;
  const auto passes = [&](const Message& message) {
    return message.route.to != NodeId{3} || !is_cut_off || world[1].logger->count("has diverged") == 0;
  };
  filter(world[1], passes);
  filter(world[2], passes);  // it would relay the verdict
  world.begin();
  world[3].machine->misread = "a";
  world.write("a");
  world.pass(10s);
  REQUIRE(world.failed().empty());
  is_cut_off = false;
  world.pass(5s);
  CHECK(world.failed() == "3");
}

TEST_CASE("a node that replays its log with other replies is caught, even if the cluster is idle") {
  ComparedWorld world(3);
  world.begin();
  world.write("a");
  world.pass(5s);
  world[3].crash();
  world.create_and_start(world[3]);
  world[3].machine->misread = "a";
  world.pass(5s);
  CHECK(world.failed() == "3");
}

TEST_CASE("an outvoted replica does not start until a person decides, and its verdict then stops it no more") {
  const bool is_of_state = GENERATE(false, true);
  const bool resumes = GENERATE(false, true);
  ComparedWorld world(3);
  Member& odd = world[GENERATE(1u, 3u)];
  world.begin();
  world.offer_digests(3);
  if (is_of_state) odd.machine->digest_offset = 1;
  if (!is_of_state) odd.machine->misread = "a";
  world.write("a");
  REQUIRE(world.run_until([&] { return !world.failed().empty(); }));
  const std::string reason = odd.status().failure.value_or(Failure{}).reason;
  for (int restart = 0; restart < 2; ++restart) {
    odd.crash();
    // The option for the other kind of difference decides nothing.
    (is_of_state ? odd.options.on_different_replies : odd.options.on_different_states) = OnDivergence::report;
    world.create_and_start(odd);
    const auto read = odd.query("", Consistency::local);
    world.pass(5s);
    CHECK(read->error);
    CHECK(odd.status().failure.value_or(Failure{}).error == errc::diverged);
    CHECK(odd.status().failure.value_or(Failure{}).reason == reason);
  }

  odd.crash();
  if (resumes) {
    const auto stored = memory_storage(odd.disk);
    const std::string memo = stored->open().value().value_or(RecoveredState{}).memo;
    REQUIRE_FALSE(stored->write_memo(node::memo_for_resumption(memo).value_or(memo)));
    stored->close();
  } else {
    (is_of_state ? odd.options.on_different_states : odd.options.on_different_replies) = OnDivergence::report;
  }
  world.create_and_start(odd);
  world.pass(5s);
  CHECK(world.failed().empty());
  CHECK(world.elect().status().divergences.empty());
}

TEST_CASE("an outvoted replica serves nothing while it records its verdict, and fails only afterwards") {
  const bool hangs = GENERATE(false, true);
  ComparedWorld world(3);
  world.begin();
  world[3].machine->misread = "a";
  world.write("a");
  REQUIRE(world.run_until([&] { return world[3].status().applied == world[1].status().commit; }));
  world[3].runtime->block(Lane::storage, true);
  REQUIRE(world.run_until([&] { return !world[3].status().divergences.empty(); }));
  const auto read = world[3].query("", Consistency::local);
  world.pass(1s);
  CHECK(world.failed().empty());
  CHECK_FALSE(read->is_done());
  world[3].runtime->block(Lane::storage, hangs);
  world.pass(10s);
  CHECK(read->error);
  const Failure failure = world[3].status().failure.value_or(Failure{});
  CHECK(failure.error == errc::diverged);
  CHECK(failure.reason.contains("could not record") == hangs);
}

TEST_CASE("an outvoted replica warns of a restart if its storage cannot record the verdict") {
  ComparedWorld world(3);
  world[3].wrap_storage = [](auto stored) { return std::make_unique<ForgetfulStorage>(std::move(stored)); };
  world.begin();
  world[3].machine->misread = "a";
  world.write("a");
  REQUIRE(world.run_until([&] { return world.failed() == "3"; }));
  CHECK_THAT(world[3].status().failure.value_or(Failure{}).reason, contains_text("do not restart the node"));
}

TEST_CASE("repeats of submitted commands, snapshots and other versions of a digest are no divergence") {
  ComparedWorld world(3);
  world[2].options.session_replies_bytes_max = 0;
  world[3].options.state_machine_version = 1;
  world.begin();
  world.offer_digests(3);
  world[3].machine->digest_offset = 1;
  SubmitOptions options;
  options.client = "ann";
  options.sequence = 1;
  for (int repeat = 0; repeat < 2; ++repeat) {
    world[1].submit("a", options);
    world.pass(1s);
  }
  const LogIndex saved = world[2].status().applied;
  world[2].snapshot();
  world.pass(1s);
  world[2].crash();
  world.create_and_start(world[2]);
  world[2].machine->digest_offset = 0;
  world.pass(1s);
  world[1].submit("a", options);
  world.pass(3s);
  const Verification result = world.verify().value;
  CHECK(result.divergences.empty());
  CHECK(result.members ==
        std::vector<Verification::Member>{{{1}, true, true, {}}, {{2}, true, true, saved}, {{3}, true, false, {}}});
}

TEST_CASE("members are compared at the same entry under load, although notes get lost") {
  ComparedWorld world(3);
  int offers = 0;
  filter(world[3],
         [&](const Message& message) { return !carries<rpc::CheckpointOffer>(message) || ++offers % 3 == 0; });
  world.begin();
  world.offer_digests(3);
  world[3].runtime->block(Lane::apply, true);
  for (int i = 0; i < 10; ++i) world[1].propose("a");
  const auto result = world[1].verify();
  for (int step = 0; result->calls == 0; ++step) {
    world[3].runtime->block(Lane::apply, step < 50);
    world[1].propose("b");
    world.pass(10ms);
  }
  REQUIRE(result->is_done());
  CHECK(result->value.at < world[3].status().applied);
  CHECK(result->value.divergences.empty());
  CHECK(result->value.members.back() == Verification::Member{{3}, true, true, {}});
}

TEST_CASE("an idle cluster compares nothing, and verify names the members that it could not compare") {
  ComparedWorld world(3);
  world.begin();
  world.write("a");
  world.pass(3s);
  const std::uint64_t before = world[2].node->metrics().comparisons;
  world.pass(30s);
  CHECK((before > 0 && world[2].node->metrics().comparisons == before));
  CHECK(world.verify(2).error == errc::not_leader);

  world[3].runtime->block(Lane::apply, true);
  const auto impatient = world[1].verify(1s);
  const Verification result = world.verify().value;
  CHECK(impatient->error == errc::timeout);
  CHECK(result.members.back() == Verification::Member{{3}, false, false, result.at});

  const auto interrupted = world[1].verify();
  world[1].transfer(NodeId{2}, 1s);
  world.pass(1s);
  CHECK(interrupted->error == errc::not_leader);
}

}  // namespace libraft::test
