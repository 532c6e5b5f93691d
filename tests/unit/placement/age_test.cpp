// The cost of the placement follows the groups that exist, and those that have changed.
#include "placement/agent.hpp"
#include "placement/operations/operations.hpp"
#include "planned_cluster.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <random>
#include <set>
#include <vector>

namespace libraft::placement {

TEST_CASE("a copy of a persistent map keeps its contents, and tells which keys have changed since") {
  std::mt19937_64 random(1);
  PersistentMap<std::uint64_t> map;
  std::map<GroupId, std::uint64_t> model;
  const auto contents_of = [](const PersistentMap<std::uint64_t>& any) {
    return std::vector<std::pair<GroupId, std::uint64_t>>(any.begin(), any.end());
  };
  for (int round = 0; round < 200; ++round) {
    const PersistentMap<std::uint64_t> copy = map;
    const std::map<GroupId, std::uint64_t> before = model;
    std::set<GroupId> touched;
    for (std::uint64_t left = random() % 20; left > 0; --left) {
      const GroupId key{random() % 300};
      touched.insert(key);
      if (random() % 3 == 0) {
        map.erase(key);
        model.erase(key);
      } else {
        map.put(key, model[key] = random());
      }
    }
    std::erase_if(touched, [&](GroupId key) { return !before.contains(key) && !model.contains(key); });
    REQUIRE(map.changes_since(copy) == std::vector(touched.begin(), touched.end()));
    REQUIRE(contents_of(map) == decltype(contents_of(map))(model.begin(), model.end()));
    REQUIRE(contents_of(copy) == decltype(contents_of(map))(before.begin(), before.end()));
    REQUIRE(map.size() == model.size());
  }
}

TEST_CASE("consecutive ids take one range, in whatever order they come") {
  GroupRanges ids;
  for (const std::uint64_t id : {5u, 7u, 1u, 6u, 4u, 6u}) ids.add({id});
  ids.add({UINT64_MAX});
  ids.add({UINT64_MAX - 1});
  CHECK(ids.ranges().size() == 3);
  for (std::uint64_t id = 0; id <= 8; ++id) CHECK(ids.contains({id}) == (id == 1 || (id >= 4 && id <= 7)));
  CHECK(ids.contains({UINT64_MAX}));
}

TEST_CASE_METHOD(Planned, "the map keeps only the ids of deleted groups, and never gives one to another group") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  create(1);
  const std::size_t young = encode_map(map).size();
  create(500);
  for (std::uint64_t id = 2; id <= 500; ++id) apply(DeleteGroup{{id}});
  for (const Command& command : plan(map, hosts, {})) apply(command);
  CHECK(map.groups.size() == 500);  // no host has deleted its replica yet
  settle();
  CHECK(map.groups.size() == 1);
  CHECK(encode_map(map).size() < young + 64);

  Operation creation = Create{{{77}}};
  CHECK(advance(creation, map).failure.value_or(Failure()).reason ==
        "group 77 was deleted, and an id is never used again");
  apply(WantGroup{{77}, 3});
  apply(ReportGroup{{77}, {{{1}, "host:1"}}, {}, {7}, {at}, {}});
  CHECK(map.groups.size() == 1);

  // The restore was planned while the map still knew the history.
  Operation restore = Replace{{{{77}, {7}, {9}, {1}, 123}}};
  for (const Command& command : advance(restore, map).commands) apply(command);
  CHECK(map.find(GroupId{77})->state == GroupEntry::State::restoring);
  CHECK(map.find(GroupId{77})->factor == 3);
}

TEST_CASE_METHOD(Planned, "between two sweeps, an agent looks only at groups that have changed or need a step") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  create(100);
  add_host(4);
  Agent agent({{4}, {}, 10'000}, std::chrono::seconds(20));
  const auto round = [&] {
    std::vector<GroupId> seen;
    const auto look_at = [&seen](GroupId group) {
      seen.push_back(group);
      return std::optional<Agent::Seen>();
    };
    static_cast<void>(agent.decide(map, {{}, look_at, [](GroupId) { return false; }, {}, nullptr, false}));
    return seen;
  };
  CHECK(round().size() == 100);
  CHECK(round().empty());
  apply(ReportSize{{3}, 1000});
  apply(MoveGroup{{7}, map.find(GroupId{7})->revision, {{{2}, {3}, {4}}}, {2}});
  CHECK(round() == std::vector<GroupId>{{3}, {7}});
  CHECK(round() == std::vector<GroupId>{{7}});  // its replica is still missing
  CHECK_FALSE(agent.needs_sweep(map));
  apply(SetMaintenance{{1}, true});
  CHECK(agent.needs_sweep(map));
}

}  // namespace libraft::placement
