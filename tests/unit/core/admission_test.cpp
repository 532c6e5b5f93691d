// How much a leader admits if its followers get only a few bytes a second.
#include "support/catch.hpp"
#include "support/core_cluster.hpp"

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <variant>

namespace libraft::test::admission {

TEST_CASE("a leader on a slow link admits the work of about a second, and all again when the link is fast") {
  using namespace std::chrono_literals;
  CoreOptions options;
  options.append_entries_max = 1;
  CoreCluster cluster(3, options, 1);
  REQUIRE(cluster.elect());
  cluster.run_for(300ms);
  CoreNode& leader = *cluster.leader();
  const Bytes command(std::string(256u << 10, 'c'));
  // Returns how many commands are in progress afterwards.
  const auto fill = [&] {
    for (LogId before; std::exchange(before, leader.core->status().log_last) != leader.core->status().log_last;)
      cluster.step(leader, Propose{{command}, std::nullopt});
    return leader.core->status().log_last.index.value - leader.core->status().commit.value;
  };
  CHECK(fill() > 250);

  // Each follower gets ten commands a second.
  LogIndex passed = leader.core->status().commit;
  cluster.passes = [&passed](const Message& message) {
    const auto* const reply = std::get_if<AppendEntriesReply>(&message.body);
    return reply == nullptr || !reply->accepted || reply->match <= passed;
  };
  const auto acknowledge = [&] {
    cluster.run_for(100ms);
    ++passed.value;
    const Term term = leader.core->status().term;
    for (std::uint64_t id = 1; id <= 3; ++id) {
      if (id != leader.id.value)
        cluster.step(leader, received(id, leader.id.value, AppendEntriesReply{term, true, passed, {}, {}, 0}));
    }
    return fill();
  };
  for (int tenth = 0; tenth < 300; ++tenth) acknowledge();
  for (int tenth = 0; tenth < 50; ++tenth) CHECK(acknowledge() <= 24);

  cluster.passes = [](const Message&) { return true; };
  cluster.run_for(8s);
  CHECK(fill() > 250);
}

}  // namespace libraft::test::admission
