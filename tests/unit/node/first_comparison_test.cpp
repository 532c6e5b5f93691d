// The comparison of replicas that have just begun, which does not wait for NodeOptions::compare_interval.
#include "filtered_transport.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"

#include <cstdint>
#include <optional>

namespace libraft::test::first_comparisons {

struct Beginning {
  Beginning(std::uint64_t voters, bool sleeps, Duration interval = 1h)
      : world(voters, [=](NodeOptions& options) {
          options.compare_interval = interval;
          if (sleeps) options.sleep_interval = 60s;
        }) {}

  void start(std::uint64_t id, std::optional<std::uint64_t> digest_offset) {
    filter(world[id], [this](const Message& message) {
      if (carries<rpc::CheckpointWanted>(message)) ++requests;
      return true;
    });
    world.create_and_start(world[id]);
    world[id].machine->digest_offset = digest_offset;
  }
  bool stops_soon(std::uint64_t id) {
    return world.run_until([&] { return world[id].status().failure.value_or(Failure{}).error == errc::diverged; }, 2s);
  }

  int requests = 0;
  NodeWorld world;
};

TEST_CASE("a founder that begins with another state stops at once") {
  Beginning group(3, GENERATE(false, true));
  const std::uint64_t odd = GENERATE(1u, 2u, 3u);
  for (const std::uint64_t id : {1u, 2u, 3u}) group.start(id, id == odd ? 1u : 0u);
  group.world.elect();
  CHECK(group.stops_soon(odd));
}

TEST_CASE("a member that starts late or with a new disk stops at once if its state differs") {
  Beginning group(3, GENERATE(false, true));
  group.world.bootstrap_with_majority();
  const bool has_run = GENERATE(false, true);
  for (const std::uint64_t id : {1u, 2u}) group.start(id, 0u);
  group.world.elect();
  if (has_run) group.start(3, 0u);
  group.world.pass(5s);
  group.world[3].crash();
  group.world[3].lose_disk();
  group.world.elect().propose("a");
  group.world.pass(5s);
  group.start(3, 1u);
  CHECK(group.stops_soon(3));
}

TEST_CASE("a joiner that lacks the first state of its leader is reported at once") {
  Beginning group(1, GENERATE(false, true));
  group.start(1, 1u);
  Member& leader = group.world.elect();
  group.world.pass(5s);
  group.world.start_newcomer(2).machine->digest_offset = 0;
  leader.change({1, 2});
  CHECK(group.world.run_until([&] { return leader.logger->count("node 2 has diverged") == 1; }, 1s));
}

TEST_CASE("equal replicas are compared early only once, and only with a digest and an interval") {
  const bool has_digest = GENERATE(false, true);
  const bool has_interval = GENERATE(false, true);
  Beginning group(3, true, has_interval ? Duration(1h) : Duration::max());
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    group.start(id, has_digest ? std::optional<std::uint64_t>(0) : std::nullopt);
  }
  Member& leader = group.world.elect();
  group.world.pass(2s);
  leader.propose("a");
  group.world.pass(3s);
  CHECK((group.requests > 0) == (has_digest && has_interval));
  CHECK(group.world.follower_of(leader).node->metrics().comparisons == (has_digest && has_interval ? 1u : 0u));
  CHECK(leader.status().is_asleep);
}

}  // namespace libraft::test::first_comparisons
