// Simulated clusters whose members change and whose nodes lose their disks.
#include "checks/ledger.hpp"
#include "run/caretaker.hpp"
#include "run/settings.hpp"
#include "support/catch.hpp"
#include "support/counter.hpp"
#include "support/forwarding_storage.hpp"
#include "support/slow_build.hpp"
#include "unit/testkit/whole_file_storage.hpp"

#include <libraft/testkit/simulate.hpp>

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

using namespace libraft;
using namespace libraft::test;
using namespace libraft::testkit;

namespace {

Service counter_service() {
  Service service;
  service.machine = [] { return std::make_unique<Counter>(); };
  service.command = [](Random&, std::uint64_t number) { return Bytes(std::to_string(number)); };
  service.query = [](Random&) { return std::string(); };
  service.storage.make = [](FileSystem& files, NodeId) { return whole_file_storage(files); };
  return service;
}

SimulateOptions changing_members() {
  SimulateOptions options;
  options.seeds = 30;
  options.jobs = 1;
  options.seconds = 40;
  options.shrink = false;
  options.violations_max = 1;
  options.faults = {"request.membership", "disk.wiped", "process.crash", "network.partition", "network.loss"};
  return options;
}

/// Reports other contents than those of the storage.
class Distorted final : public test::ForwardingStorage {
 public:
  using Distort = std::function<void(RecoveredState&)>;
  Distorted(std::unique_ptr<Storage> storage, Distort distort)
      : ForwardingStorage(std::move(storage)), distort_(std::move(distort)) {}

  Result<std::optional<RecoveredState>> open() override {
    auto opened = ForwardingStorage::open();
    if (opened && *opened) distort_(**opened);
    return opened;
  }

 private:
  const Distort distort_;
};

/// Returns the first broken rule, or an empty string. Searches from `first_seed` on.
std::string broken_rule(const Distorted::Distort& distort, std::uint64_t first_seed = 1) {
  Service service = counter_service();
  service.storage.make = [distort](FileSystem& files, NodeId) {
    return std::make_unique<Distorted>(whole_file_storage(files), distort);
  };
  SimulateOptions options = changing_members();
  options.specification = false;  // it would notice these bugs first
  options.first_seed = first_seed;
  options.seeds = 1000;  // the first violation ends the search
  const SimulateReport report = simulate(service, options);
  UNSCOPED_INFO(to_text(report));
  return report.violations.empty() ? "" : report.violations.front().invariant;
}

}  // namespace

TEST_CASE("members change and disks are lost without a violation") {
  SimulateOptions options = changing_members();
  if (is_sampled()) options.seeds = 3;
  const SimulateReport report = simulate(counter_service(), options);
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.requests > *options.seeds * 50);
  if (is_sampled()) return;  // a sample of the seeds does not reach every mark
  for (const char* fault : {"request.membership", "disk.wiped"}) {
    CAPTURE(fault);
    CHECK(report.faults.contains(fault));
  }
  for (const char* mark : {"joint_consensus_begun", "lost_disk_replaced", "told_of_removal", "read_forwarded"}) {
    CAPTURE(mark);
    CHECK(report.marks.at(mark) > 0);
  }
}

TEST_CASE("a cluster that cannot tell a new disk from the lost one is flagged") {
  // Few runs lose a disk at the wrong moment. One of them comes soon after this seed.
  const std::string rule = broken_rule([](RecoveredState& state) { state.identity.incarnation = {7}; }, 375);
  CAPTURE(rule);
  // A vote or an entry is forgotten.
  CHECK(std::set<std::string>{"iS1", "iS4", "iS5", "iS9", "iD8", "iD5", "core"}.contains(rule));
}

TEST_CASE("iS10: a storage that forgets the newest configuration is flagged") {
  const std::string rule = broken_rule([](RecoveredState& state) {
    if (state.configurations.size() > 1) state.configurations.pop_back();
  });
  CHECK(rule == "iS10");
}

TEST_CASE("an administrator wants each member once, and at least one voter") {
  std::vector<NodeId> nodes;
  for (std::uint64_t id = 1; id <= 5; ++id) nodes.push_back({id});
  Configuration now;
  std::size_t changes = 0;
  Random random(1, 2);
  for (int i = 0; i < 2000; ++i) {
    const Membership goal = draw_goal(now, nodes, random);
    REQUIRE_FALSE(goal.voters.empty());
    std::set<NodeId> ids;
    for (const auto* group : {&goal.voters, &goal.learners}) {
      for (const Peer& peer : *group) REQUIRE(ids.insert(peer.id).second);
    }
    changes += has_reached(now, goal) ? 0u : 1u;
    now = {goal.voters, {}, goal.learners, {}, {}};
    REQUIRE(has_reached(now, goal));
  }
  CHECK(changes > 1000);
}

TEST_CASE("some nodes join later if members change") {
  std::set<std::size_t> spares;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    const Settings settings = settings_of(seed, {});
    const SimulationOptions& simulation = settings.simulation;
    CAPTURE(seed, to_string(settings));
    REQUIRE(simulation.nodes <= 9);
    REQUIRE(simulation.first_voters <= simulation.nodes);
    if (simulation.first_voters != 0) spares.insert(simulation.nodes - simulation.first_voters);
    if (!settings.faults.contains(Fault::membership)) REQUIRE(simulation.first_voters == 0);
  }
  CHECK(spares == std::set<std::size_t>{1, 2, 3});
}
