// A callback of the user that blocks or fails holds up only the work that needs it.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <asio/use_future.hpp>

#include <atomic>
#include <future>
#include <memory>
#include <stdexcept>

namespace libraft::test::hosts {

TEST_CASE_METHOD(HostCluster, "a host whose delete_state blocks says so, and hands the placement over") {
  std::promise<void> release;  // its destructor ends the wait too
  const std::shared_future<void> released = release.get_future().share();
  const auto blocked = std::make_shared<std::atomic<std::uint64_t>>(0);
  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.delete_state = [released, blocked, id = peer.id](GroupId) {
      if (*blocked == id.value) released.wait();
    };
    start(std::move(setup));
  }
  const PlacementOptions patient{.timeout = std::chrono::seconds(60)};
  REQUIRE(!running[1]->placement().create_groups(range(1, 2), patient));
  const NodeId leader = running[1]->summary().placement_leader.value();
  GroupHost& sick = *running[leader.value];
  Placement& placement = running[leader.value % 3 + 1]->placement();
  *blocked = leader.value;
  auto deletion = placement.async_delete_groups({{1}}, patient, asio::use_future);

  REQUIRE(comes_true([&] { return sick.summary().is_held_up; }));
  CHECK_THAT(sick.summary().placement_problem, contains_text("`delete_state`"));
  CHECK(comes_true([&] { return sick.summary().placement_leader.value_or(leader) != leader; }));
  CHECK(!sick.placement().create_groups({{3}}, {.replicas = 1, .timeout = patient.timeout}));
  CHECK(routed_count(sick, 3) == "1");
  CHECK(routed_count(sick, 2) == "1");

  release.set_value();
  CHECK(deletion.get().empty());
  CHECK(comes_true([&] { return sick.summary().placement_problem.empty(); }));
}

TEST_CASE_METHOD(HostCluster, "a host repeats a creation and a deletion that have failed, and says why meanwhile") {
  const auto fails = std::make_shared<std::atomic<bool>>(true);
  const auto deletions = std::make_shared<std::atomic<int>>(0);
  HostSetup setup = setup_alone();
  setup.make_state_machine = [fails](GroupId) {
    if (*fails) throw std::runtime_error("no database");
    return std::make_unique<Counter>();
  };
  setup.delete_state = [fails, deletions](GroupId) {
    if (*fails) throw std::runtime_error("still open");
    ++*deletions;
  };
  GroupHost& host = start(std::move(setup));
  const PlacementOptions patient{.timeout = std::chrono::seconds(60)};
  const auto says = [&](const char* text) { return host.summary().placement_problem.contains(text); };

  auto creation = host.placement().async_create_groups({{1}}, patient, asio::use_future);
  REQUIRE(comes_true([&] { return says("no database"); }));
  *fails = false;
  CHECK(creation.get().empty());
  *fails = true;
  auto deletion = host.placement().async_delete_groups({{1}}, patient, asio::use_future);
  REQUIRE(comes_true([&] { return says("still open"); }));
  *fails = false;
  CHECK(deletion.get().empty());
  CHECK(comes_true([&] { return host.summary().placement_problem.empty(); }));
  CHECK(*deletions == 1);
}

}  // namespace libraft::test::hosts
