#include "run/waivers.hpp"
#include "support/catch.hpp"

#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace {

/// A search in which some runs have used the waiver `clients_stopped`, whose share is 1 %.
struct WaivedSearch {
  WaivedSearch(std::uint64_t runs, std::uint64_t waived) {
    service.bounds_waivers = true;
    options.replay_command = "raft_sim";
    report.first_seed = 7;
    report.seeds = runs;
    report.waivers["clients_stopped"] = waived;
  }
  [[nodiscard]] std::vector<libraft::testkit::FailedRun> judge() const {
    return judge_waivers(service, options, report, report.seeds);
  }

  libraft::testkit::Service service;
  libraft::testkit::SimulateOptions options;
  libraft::testkit::SimulateReport report;
};

}  // namespace

TEST_CASE("iT3: a waiver may reach its share and the margin, and not exceed them") {
  CHECK(WaivedSearch(200, 7).judge().empty());
  CHECK(WaivedSearch(200, 8).judge().size() == 1);
  CHECK(WaivedSearch(10000, 105).judge().empty());
  CHECK(WaivedSearch(10000, 106).judge().size() == 1);
}

TEST_CASE("iT3: the shares hold only for a large search with the default mix, of a service that asks for them") {
  WaivedSearch search(200, 199);
  REQUIRE(search.judge().size() == 1);
  SECTION("a small search") {
    search.report.seeds = 199;
  }
  SECTION("another service") {
    search.service = {};
  }
  SECTION("chosen faults") {
    search.options.faults = std::vector<std::string>{"process.crash"};
  }
  SECTION("a chosen size") {
    search.options.nodes = 3;
  }
  SECTION("a chosen duration") {
    search.options.seconds = 5;
  }
  SECTION("the fixed profile") {
    search.options.fixed_profile = true;
  }
  CHECK(search.judge().empty());
}

TEST_CASE("iT3: the report names the waiver that exceeds its share, and repeats the whole search") {
  WaivedSearch search(200, 8);
  search.options.hosts = true;
  search.report.violations = search.judge();
  CHECK(exit_code(search.report) == 1);
  CHECK(to_text(search.report)
            .ends_with("most often clients_stopped (in 8 of 200 runs)\n"
                       "VIOLATION of iT3 (waivers stay within their share) by the search\n"
                       "  8 of 200 runs used the waiver clients_stopped, but its share of 1 % allows only 7. "
                       "The clients stop, because a change of members needs snapshot after snapshot.\n"
                       "  repeat it with: raft_sim --first 7 --seeds 200 --hosts\n"));
}

TEST_CASE("the counts and the JSON of a report have each waiver that was used") {
  WaivedSearch search(200, 8);
  search.report.waivers["all_healed"] = 30;
  CHECK(counts_of(search.report) ==
        "Waivers (number of runs):\n"
        "            30  all_healed\n"
        "             8  clients_stopped\n");
  CHECK(to_json(search.report).ends_with(R"("waivers":{"all_healed":30,"clients_stopped":8}})"));
}
