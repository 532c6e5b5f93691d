// ReadOptions::max_age.
#include "filtered_transport.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"

namespace libraft::test::bounded_reads {
namespace {

struct WithFollower {
  WithFollower() {
    world.create_and_start_all();
    leader = &world.elect();
    follower = &world.follower_of(*leader);
    world.pass(1s);
  }

  /// Returns the result of a read, without letting time pass.
  Future<LogIndex> read(Duration max_age) {
    ReadOptions options;
    options.consistency = Consistency::local;  // has no effect
    options.max_age = max_age;
    auto outcome = follower->read_index(options);
    world.run();
    return outcome;
  }
  /// A read that stays without an answer would take a detour.
  void drop_read_requests() const {
    world.network.drop_if([](const Message& message) {
      return std::holds_alternative<ReadIndex>(message.body) || carries<rpc::Relayed>(message);
    });
  }

  NodeWorld world{3};
  Member* leader = nullptr;
  Member* follower = nullptr;
};

}  // namespace

TEST_CASE_METHOD(WithFollower, "a node answers by itself only within the age of its last read index") {
  REQUIRE(read(1s)->is_done());
  drop_read_requests();
  world.pass(1s);
  CHECK(read(1s)->is_done());
  CHECK(read(900ms)->calls == 0);
  world.pass(10ms);
  const auto late = read(1s);
  world.pass(5s);
  CHECK(late->error == errc::not_caught_up);
}

TEST_CASE_METHOD(WithFollower, "heartbeats do not make a state recent") {
  drop_read_requests();
  world.pass(1s);
  CHECK(read(1h)->calls == 0);
}

TEST_CASE_METHOD(WithFollower, "the age of a read index counts from its request, not from its answer") {
  drop_read_requests();
  const auto first = read(1s);
  world.pass(800ms);
  world.network.drop_if({});
  world.pass(200ms);
  REQUIRE(first->is_done());
  drop_read_requests();
  CHECK(read(900ms)->calls == 0);
}

TEST_CASE_METHOD(WithFollower, "steady reads renew the read index in the background, once in half of their age") {
  int requests = 0;
  world.network.drop_if([&requests](const Message& message) {
    requests += std::holds_alternative<ReadIndex>(message.body) ? 1 : 0;
    return false;
  });
  for (int i = 0; i < 20; ++i) {
    REQUIRE(read(1s)->is_done());
    world.pass(100ms);
  }
  CHECK(requests == 4);
  drop_read_requests();
  CHECK(read(300ms)->is_done());
}

TEST_CASE_METHOD(WithFollower, "a recent read index does not count before it is applied") {
  follower->runtime->block(Lane::apply, true);
  const auto write = leader->propose("a");
  world.pass(200ms);
  REQUIRE(write->is_done());
  const auto first = read(100ms);
  const auto second = read(100ms);
  CHECK(first->calls + second->calls == 0);
  follower->runtime->block(Lane::apply, false);
  world.run();
  CHECK((first->is_done() && second->is_done() && second->value == write->value.index));
}

}  // namespace libraft::test::bounded_reads
