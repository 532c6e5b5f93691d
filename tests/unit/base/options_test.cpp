// validate(): each bound from both sides, and the sentence that names it.
#include <libraft/feed.hpp>
#include <libraft/group_host.hpp>
#include <libraft/options.hpp>
#include <libraft/start_node.hpp>

#include "support/catch.hpp"

#include <cstddef>
#include <string>
#include <type_traits>

using namespace libraft;
using namespace std::chrono_literals;
using Catch::Matchers::StartsWith;

namespace {

NodeOptions options_of_three() {
  return {.id = {1}, .bootstrap = Configuration{.voters = {{{1}, "a"}, {{2}, "b"}, {{3}, "c"}}}};
}

template <class Change>
std::string core_objection(Change change) {
  CoreOptions options;
  change(options);
  return validate(options);
}

template <class Change>
std::string node_objection(Change change) {
  NodeOptions options = options_of_three();
  change(options);
  return validate(options);
}

}  // namespace

TEST_CASE("the defaults are those that the header promises, and they are valid") {
  const CoreOptions core;
  CHECK(core.election_timeout == 1000ms);
  CHECK(core.heartbeat_interval == 100ms);
  CHECK(core.pre_vote);
  CHECK(core.check_quorum);
  CHECK(core.append_bytes_max == 1u << 20);
  CHECK(core.append_entries_max == 4096);
  CHECK(core.in_flight_bytes_max == 16u << 20);
  CHECK(core.command_bytes_max == 1u << 20);
  CHECK(core.uncommitted_bytes_max == 64u << 20);
  CHECK(core.snapshot_after_bytes == 64u << 20);
  CHECK(core.trailing_entries == 10000);
  CHECK(core.snapshot_chunks_in_flight_max == 64);
  CHECK(core.snapshot_bytes_per_second_max == 0);
  CHECK(validate(core).empty());
  const NodeOptions node = options_of_three();
  CHECK(node.disk_stall_max == 10s);
  CHECK(node.no_space_max == Duration::max());
  CHECK(validate(node).empty());
}

TEST_CASE("each struct of options takes designated initializers, and the other fields keep their defaults") {
  const auto are_aggregates = []<class... Options>() { return (std::is_aggregate_v<Options> && ...); };
  CHECK(
      are_aggregates.operator()<CoreOptions, NodeOptions, LiveOptions, ProposeOptions, SubmitOptions, ChangeOptions,
                                ReadOptions, BackupOptions, StopOptions, FeedOptions, NodeSetup, HostSetup, HostBudget,
                                CreateOptions, PlacementOptions, RecoveryOptions, Components, Executors>());
  // Warnings are errors, so each line also shows that no field lacks a default.
  CHECK(NodeOptions{.hold_versions = true}.core == CoreOptions());
  CHECK(CoreOptions{.pre_vote = false}.election_timeout == 1s);
  CHECK_FALSE(ProposeOptions{.timeout = 1s}.only_in_term);
  CHECK(SubmitOptions{.sequence = 1}.timeout == 10s);
  CHECK(ChangeOptions{.allow_silent_majority = true}.timeout == 60s);
  CHECK(ReadOptions{.consistency = Consistency::local}.timeout == 3s);
  CHECK(BackupOptions{.timeout = 1s}.consistency == Consistency::linearizable);
  CHECK(StopOptions{.drain_timeout = 0s}.transfer_timeout == 1s);
  CHECK(FeedOptions{.wait = 0s}.bytes_max == 1u << 20);
  CHECK(HostSetup{.budget = {.workers = 1}}.budget.groups_max == 1024);
  CHECK_FALSE(NodeSetup{.cluster_exists = true}.tls);
  CHECK_FALSE(Components{.storage = nullptr}.logger);
}

TEST_CASE("an election timeout is at least two heartbeats and at most a day") {
  const auto times = [](Duration heartbeat, Duration election) {
    return core_objection([&](CoreOptions& options) {
      options.heartbeat_interval = heartbeat;
      options.election_timeout = election;
    });
  };
  CHECK(times(100ms, 200ms).empty());
  CHECK_THAT(times(100ms, 199ms), StartsWith("election_timeout must be at least twice heartbeat_interval"));
  CHECK(times(100ms, 24h).empty());
  CHECK(times(100ms, 24h + 1ms) == "election_timeout must be at most a day.");
  CHECK(times(Duration(1), Duration(2)).empty());
  CHECK(times(0ms, 200ms) == "heartbeat_interval must be positive.");
  CHECK(times(-1ms, 200ms) == "heartbeat_interval must be positive.");
}

TEST_CASE("no bound of the core may be zero, and one is enough") {
  const auto bound = [](std::size_t CoreOptions::*member, const std::string& name) {
    INFO(name);
    CHECK(core_objection([&](CoreOptions& options) { options.*member = 1; }).empty());
    CHECK_THAT(core_objection([&](CoreOptions& options) { options.*member = 0; }),
               StartsWith(name + " must be positive"));
  };
  bound(&CoreOptions::append_bytes_max, "append_bytes_max");
  bound(&CoreOptions::append_entries_max, "append_entries_max");
  bound(&CoreOptions::command_bytes_max, "command_bytes_max");
  bound(&CoreOptions::snapshot_chunks_in_flight_max, "snapshot_chunks_in_flight_max");
  CHECK_THAT(core_objection([](CoreOptions& options) { options.snapshot_growth_factor = 0; }),
             StartsWith("snapshot_growth_factor must be positive"));
}

TEST_CASE("zero disables an option that may be zero") {
  CHECK(core_objection([](CoreOptions& options) {
          options.entry_cache_bytes = 0;
          options.snapshot_after_entries = 0;
          options.snapshot_after_bytes = 0;
          options.trailing_entries = 0;
          options.trailing_entries_for_followers_max = 0;
        }).empty());
}

TEST_CASE("a bound must have room for the largest thing that it bounds") {
  CHECK(core_objection([](CoreOptions& options) { options.in_flight_bytes_max = options.append_bytes_max; }).empty());
  CHECK_THAT(core_objection([](CoreOptions& options) { options.in_flight_bytes_max = options.append_bytes_max - 1; }),
             StartsWith("in_flight_bytes_max must be at least append_bytes_max"));
  CHECK(core_objection([](CoreOptions& options) { options.trailing_bytes_max = options.append_bytes_max; }).empty());
  CHECK_THAT(core_objection([](CoreOptions& options) { options.trailing_bytes_max = options.append_bytes_max - 1; }),
             StartsWith("trailing_bytes_max must be at least append_bytes_max"));
  CHECK(
      core_objection([](CoreOptions& options) { options.uncommitted_bytes_max = options.command_bytes_max; }).empty());
  CHECK_THAT(
      core_objection([](CoreOptions& options) { options.uncommitted_bytes_max = options.command_bytes_max - 1; }),
      StartsWith("uncommitted_bytes_max must be at least command_bytes_max"));
  CHECK(node_objection([](NodeOptions& options) { options.inbox_bytes_max = options.core.command_bytes_max; }).empty());
  CHECK_THAT(node_objection([](NodeOptions& options) { options.inbox_bytes_max = options.core.command_bytes_max - 1; }),
             StartsWith("inbox_bytes_max must be at least command_bytes_max"));
}

TEST_CASE("a count of entries stays far below what indexes can hold") {
  constexpr std::size_t kMost = std::size_t{1} << 32;
  CHECK(core_objection([](CoreOptions& options) { options.append_entries_max = kMost; }).empty());
  CHECK(core_objection([](CoreOptions& options) { options.append_entries_max = kMost + 1; }) ==
        "append_entries_max must be at most 2^32.");
}

TEST_CASE("the limits and intervals of a node are positive, and the options of its core are valid") {
  CHECK(node_objection([](NodeOptions& options) { options.inbox_messages_max = 0; }) ==
        "inbox_messages_max must be positive.");
  CHECK(node_objection([](NodeOptions& options) { options.inbox_messages_max = 1; }).empty());
  CHECK(node_objection([](NodeOptions& options) { options.no_space_max = 0ms; }) == "no_space_max must be positive.");
  CHECK(node_objection([](NodeOptions& options) { options.disk_stall_max = 0ms; }) ==
        "disk_stall_max must be positive.");
  CHECK(node_objection([](NodeOptions& options) { options.core.heartbeat_interval = 0ms; }) ==
        "heartbeat_interval must be positive.");
}

TEST_CASE("the first members include a voter and this node, each once") {
  CHECK(node_objection([](NodeOptions& options) { options.bootstrap.reset(); }).empty());
  CHECK(node_objection([](NodeOptions& options) { options.id = {}; }) == "id must not be 0, which stands for nobody.");
  CHECK(node_objection([](NodeOptions& options) { options.id = {4}; }) == "bootstrap: this node is not a member.");
  CHECK(node_objection([](NodeOptions& options) {
          options.id = {4};
          options.bootstrap->learners = {{{4}, "d"}};
        }).empty());
  CHECK(node_objection([](NodeOptions& options) { options.bootstrap->voters.clear(); }) ==
        "bootstrap: there is no voter.");
  CHECK(node_objection([](NodeOptions& options) { options.bootstrap->voters[1].id = {}; }) ==
        "bootstrap: a member has the id 0, which stands for nobody.");
  CHECK(node_objection([](NodeOptions& options) { options.bootstrap->voters[1].id = {3}; }) ==
        "bootstrap: the id 3 is there twice.");
  CHECK(node_objection([](NodeOptions& options) {
          options.bootstrap->learners = {{{2}, "b"}};
        }) == "bootstrap: the id 2 is there twice.");
  CHECK(node_objection([](NodeOptions& options) {
          options.bootstrap->outgoing_voters = {{{2}, "b"}};
        }) == "bootstrap: a new cluster has no outgoing voters.");
}
