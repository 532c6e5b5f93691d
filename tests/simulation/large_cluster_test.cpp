// Many hosts with their default timers. The full run has 200 of them, with 5000 groups.
#include "large_cluster.hpp"

#include "support/catch.hpp"
#include "support/counter.hpp"
#include "support/slow_build.hpp"

#include <libraft/start_node.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace libraft::testkit::large {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kZones = 4;
constexpr Duration kReplaceAfter = 30s;

struct Zoned {
  Zoned() {
    for (std::uint64_t id = 1; id <= hosts; ++id) simulated.start({id});
    REQUIRE(simulated.run_until([this] { return simulated.cluster({1}) != nullptr; }, 10s));
    for (std::uint64_t id = 1; id <= 25 * hosts; ++id) groups.push_back({id});
    std::optional<Expected<>> created;
    observer().placer().run(placement::Create{groups}, 2min, [&created](const Expected<>& end) { created = end; });
    REQUIRE(simulated.run_until([&created] { return created.has_value(); }, 3min));
    REQUIRE(created->has_value());
  }

  [[nodiscard]] hosting::HostCluster& observer() const { return *simulated.cluster({1}); }
  [[nodiscard]] std::shared_ptr<const placement::ClusterMap> map() const { return observer().placer().map().copy(); }
  [[nodiscard]] bool is_settled() const { return map()->groups.unsettled().empty() && map()->rebalance == LogIndex{}; }

  /// Counts up in each group, and returns the different replies.
  std::set<std::string> count_up() {
    const auto replies = std::make_shared<std::vector<std::string>>();
    SubmitOptions options;
    options.timeout = 30s;
    for (const GroupId group : groups) {
      const auto keep = [replies](std::error_code error, const Applied& done) {
        replies->push_back(error ? error.message() : std::string(done.reply.view()));
      };
      observer().router_of(group).submit(group, Bytes("up"), options,
                                         detail::make_completion<std::error_code, Applied>(keep));
    }
    REQUIRE(simulated.run_until([&] { return replies->size() == groups.size(); }, 1min));
    return {replies->begin(), replies->end()};
  }

  /// Returns the most messages that one host sends for the placement within one of the next seconds.
  std::uint64_t busiest_second(int seconds) {
    std::uint64_t most = 0;
    for (; seconds > 0; --seconds) {
      std::vector<std::uint64_t> before;
      for (std::uint64_t id = 1; id <= hosts; ++id) before.push_back(simulated.sent({id}).of_placement);
      simulated.run_for(1s);
      for (std::uint64_t id = 1; id <= hosts; ++id)
        most = std::max(most, simulated.sent({id}).of_placement - before.at(id - 1));
    }
    return most;
  }

  const std::uint64_t hosts = test::kIsSlowBuild ? 8 : test::is_full_run() ? 200 : 24;
  LargeCluster simulated{hosts, 1, [](HostSetup& setup) {
                           setup.zone = std::to_string(setup.id.value % kZones);
                           setup.replace_after = kReplaceAfter;
                           setup.make_state_machine = [](GroupId) { return std::make_unique<test::Counter>(); };
                           setup.logger = stderr_logger(LogLevel::error);
                         }};
  std::vector<GroupId> groups;
};

}  // namespace

TEST_CASE_METHOD(Zoned, "many hosts lose a zone, heal without a command or a flood of messages, and rebalance") {
  CHECK(count_up() == std::set<std::string>{"1"});
  simulated.run_for(20s);
  const std::uint64_t usual = busiest_second(10);

  std::vector<NodeId> lost;
  for (std::uint64_t id = kZones; id <= hosts; id += kZones) lost.push_back({id});
  for (const NodeId host : lost) simulated.kill(host);
  const TimePoint lost_at = simulated.now();
  const std::uint64_t after_loss = busiest_second(28);
  const auto is_relieved = [this](NodeId host) { return map()->groups.use_of(host).planned == 0; };
  CHECK(std::none_of(lost.begin(), lost.end(), is_relieved));
  const auto has_healed = [&] {
    const std::vector<GroupId> unsettled = map()->groups.unsettled();
    const auto moves = [this](GroupId group) { return map()->find(group)->target.has_value(); };
    return std::all_of(lost.begin(), lost.end(), is_relieved) &&
           std::none_of(unsettled.begin(), unsettled.end(), moves);
  };
  REQUIRE(simulated.run_until(has_healed, 5min));
  const Duration healing = simulated.now() - lost_at;
  CHECK(count_up() == std::set<std::string>{"2"});
  const std::uint64_t after_healing = busiest_second(10);

  for (const NodeId host : lost) simulated.start(host);
  const TimePoint returned_at = simulated.now();
  REQUIRE(simulated.run_until([this] { return map()->rebalance != LogIndex{}; }, 2 * kReplaceAfter));
  REQUIRE(simulated.run_until([this] { return is_settled(); }, 10min));
  const Duration rebalancing = simulated.now() - returned_at;
  CHECK(count_up() == std::set<std::string>{"3"});
  std::set<std::uint64_t> replicas;
  for (std::uint64_t id = 1; id <= hosts; ++id) replicas.insert(map()->groups.use_of({id}).planned);
  fmt::print("{} hosts: {} messages a second, {} after the loss and {} after {} s of healing; balanced after {} s\n",
             hosts, usual, after_loss, after_healing, healing / 1s, rebalancing / 1s);
  CHECK(*replicas.rbegin() - *replicas.begin() <= 2);
  CHECK(std::max(after_loss, after_healing) <= 3 * usual);
}

TEST_CASE_METHOD(Zoned, "hosts whose placement has no quorum greet only a few others") {
  simulated.run_for(20s);
  const std::vector<Peer> voters = observer().placer().status_of({}).value().configuration.voters;
  for (const Peer& voter : voters) simulated.kill(voter.id);
  simulated.run_for(10s);
  // Twice a second, each greets five, and answers as many.
  CHECK(busiest_second(5) <= 30);
  for (const Peer& voter : voters) simulated.start(voter.id);
  REQUIRE(simulated.run_until([this] { return simulated.cluster({1}) != nullptr; }, 1min));
  CHECK(count_up() == std::set<std::string>{"1"});
}

}  // namespace libraft::testkit::large
