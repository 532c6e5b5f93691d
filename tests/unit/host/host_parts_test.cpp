// The parts of a GroupHost that need no node.
#include "host/group_log.hpp"
#include "host/group_options.hpp"
#include "host/host_summary.hpp"
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

namespace libraft::test::hosts {

TEST_CASE("the lines of groups name their group, and only so many pass in a period") {
  const auto collected = std::make_shared<LineCollector>();
  hosting::GroupLog log(collected);
  const hosting::GroupLog::Time begin{};
  std::vector<std::string> expected;
  log.log({1}, LogLevel::info, "leads", begin);
  for (std::uint64_t group = 1; group <= 1000; ++group) {
    log.log({group}, LogLevel::warning, "silence", begin);
    if (group <= 20) expected.push_back("group " + std::to_string(group) + ": silence");
  }
  log.log({7}, LogLevel::error, "failed", begin);
  log.log({8}, LogLevel::warning, "later", begin + hosting::GroupLog::kPeriod);
  collected->level = LogLevel::debug;
  log.log({9}, LogLevel::info, "leads", begin);
  expected.insert(expected.end(),
                  {"further warnings of groups are left out for up to 10 s. See the unhealthy groups",
                   "group 7: failed", "980 warnings of groups were left out", "group 8: later", "group 9: leads"});
  CHECK(collected->lines == expected);
}

TEST_CASE("groups prefer their voters in turn, unless the user chooses") {
  HostSetup setup{.id = {5}, .members = {{{9}, "c"}, {{2}, "a"}, {{5}, "b"}}};
  const auto preferred = [&setup](std::uint64_t group) {
    return hosting::options_of({group}, setup, {}).node.preferred_leader.value_or(NodeId{}).value;
  };
  CHECK(std::vector{preferred(1), preferred(2), preferred(3), preferred(4)} == std::vector<std::uint64_t>{2, 5, 9, 2});
  setup.adjust = [](NodeOptions& options) {
    if (options.group.value == 1) options.preferred_leader = NodeId{9};
    if (options.group.value == 2) options.bootstrap->voters = {{{5}, "b"}, {{7}, "d"}};
    if (options.group.value == 3) options.bootstrap.reset();
  };
  CHECK(std::vector{preferred(1), preferred(2), preferred(3)} == std::vector<std::uint64_t>{9, 7, 0});
  setup.spreads_leaders = false;
  CHECK(std::vector{preferred(1), preferred(2)} == std::vector<std::uint64_t>{9, 0});
}

TEST_CASE("a summary charges each problem to the host that causes it") {
  Status leader;
  leader.identity.node = {1};
  leader.identity.group = {7};
  leader.state = NodeState::running;
  leader.role = Role::leader;
  leader.leader = NodeId{1};
  leader.configuration.voters = {{{1}, "a"}, {{2}, "b"}, {{3}, "c"}};
  for (const NodeId id : {NodeId{2}, NodeId{3}, NodeId{4}}) {
    leader.progress.emplace_back().id = id;
    leader.progress.back().availability = Availability::available;
  }
  HostSummary summary;
  const auto add = [&](const auto& change) {
    Status status = leader;
    change(status);
    hosting::add_status(status, summary);
  };
  const auto groups_with = [&summary](ProblemKind kind, std::uint64_t host) {
    const auto is_it = [&](const Problem& problem) { return problem.kind == kind && problem.member.value == host; };
    const auto found = std::ranges::find_if(summary.problems, is_it);
    return found == summary.problems.end() ? 0 : found->groups;
  };
  add([](Status& it) { it.commit = {7}; });
  add([](Status& it) { it.progress[1].availability = Availability::silent; });
  add([](Status& it) {
    it.progress[0].availability = Availability::relayed;
    it.progress[0].relayed_by = {3};
    it.progress[1].is_behind = it.progress[2].is_behind = true;
  });
  add([](Status& it) {
    it.leader.reset();
    it.silent = {{3}};
  });
  CHECK(summary.unhealthy == 3);
  CHECK(groups_with(ProblemKind::relayed, 2) == 1);
  CHECK(groups_with(ProblemKind::unreachable, 3) == 2);
  CHECK(summary.followers == std::map<NodeId, FollowerSummary>{
                                 {{2}, {.relayed = 1}}, {{3}, {.silent = 1, .behind = 1}}, {{4}, FollowerSummary()}});
  CHECK(summary.entries_to_apply == 7);

  add([](Status& it) { it.impairment = Impairment::no_space; });
  add([](Status& it) { it.repair = "entry 7 is damaged"; });
  add([](Status& it) { it.abstention = "it has lost its disk"; });
  add([](Status& it) {
    it.abstention = "it is new";
    it.identity.node = {4};
  });
  add([](Status& it) { it.divergences.resize(2); });
  CHECK(summary.unhealthy == 8);
  for (const ProblemKind kind : {ProblemKind::no_space, ProblemKind::repairing, ProblemKind::abstains})
    CHECK(groups_with(kind, 1) == 1);
  CHECK(groups_with(ProblemKind::catching_up, 4) == 1);
  CHECK(summary.divergences == 2);
}

TEST_CASE("a summary has the largest error of the clock, and each difference of options once") {
  const OptionDifference stamps{{2}, "stamps_commands", "true", "false"};
  const OptionDifference sessions{{2}, "sessions_max", "1", "2"};
  HostSummary summary;
  Status status;
  status.option_differences = {stamps};
  for (const int error : {3, -30, 0}) {
    status.clock_error = std::chrono::seconds(error);
    hosting::add_status(status, summary, 0);
    status.option_differences = {stamps, sessions};
  }
  CHECK(summary.clock_error == std::chrono::seconds(-30));
  CHECK(summary.option_differences == std::vector{stamps, sessions});
}

TEST_CASE("a summary has the space of the folder with the least room for its reserve") {
  HostSummary summary;
  for (const DiskSpace& space : {DiskSpace{100, 10, 1}, DiskSpace{900, 300, 2}, DiskSpace{50, 0, 4}})
    hosting::add_space(space, summary);
  CHECK(summary.space == DiskSpace{900, 300, 7});
}

TEST_CASE("the caches of all groups fit into the budget") {
  HostSetup setup{.id = {1}, .members = {{{1}, "a"}}};
  for (const std::size_t groups : {1u, 1024u, 100'000u}) {
    setup.budget.groups_max = groups;
    const NodeOptions options = hosting::options_of({1}, setup, {}).node;
    CHECK(validate(options).empty());
    // A quarter is for the sessions and the pool.
    CHECK(groups * (options.core.entry_cache_bytes + options.session_replies_bytes_max) <=
          setup.budget.cache_bytes / 4 * 3);
  }
}

}  // namespace libraft::test::hosts
