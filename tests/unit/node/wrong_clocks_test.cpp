// What the members tell their leader: wrong clocks, which must not move the time of commands, and other options.
#include "filtered_transport.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"

namespace libraft::test::wrong_clocks {
namespace {

constexpr std::chrono::seconds kTenYears = std::chrono::hours(10 * 365 * 24);
/// So that a clock can be ten years behind.
constexpr WallTime kStart{5 * kTenYears};

void stamp(NodeOptions& options) {
  options.stamps_commands = true;
}

void stamp_and_sleep(NodeOptions& options) {
  options.stamps_commands = true;
  options.sleep_interval = 60s;
}

/// Node 1 leads at first, and all clocks are right.
class Clocked {
 public:
  Clocked(std::uint64_t voters, const std::function<void(base::NodeSettings&)>& adjust = {}) : world(voters, adjust) {
    for (std::uint64_t id = 1; id <= voters; ++id) {
      filter(world[id], [this](const Message& message) { return passes(message); });
      start(id);
    }
    world.elect();
    world.pass(1s);
    lead(1);
    world.pass(3s);
  }

  void start(std::uint64_t id, std::chrono::seconds error = {}) {
    world.create_and_start(world[id]);
    set_clock(id, error);
  }
  void set_clock(std::uint64_t id, std::chrono::seconds error) { world[id].runtime->wall_start = kStart + error; }
  void lead(std::uint64_t id) {
    world.elect().transfer(NodeId{id}, 5s);
    REQUIRE(world.run_until([&] { return world[id].leads(); }));
  }
  /// Returns how far the time of a new command is ahead of a right clock.
  WallTime::duration error_of_command() {
    Member& leader = world.elect();
    const std::string command = std::to_string(++commands_);
    const Future<Applied> result = leader.propose(command);
    REQUIRE(world.run_until([&] { return result->calls > 0; }));
    REQUIRE(result->is_done());
    const auto elapsed = std::chrono::floor<WallTime::duration>(leader.runtime->now().time_since_epoch());
    return leader.machine->times.at(command) - (kStart + elapsed);
  }
  /// Checks the time of some commands over several seconds.
  void check_time(Duration lag_max = 10ms) {
    for (int i = 0; i < 8; ++i) {
      const WallTime::duration error = error_of_command();
      CHECK(error <= 0s);
      CHECK(error >= -lag_max);
      world.pass(700ms);
    }
  }
  std::vector<std::chrono::seconds> reported(std::uint64_t nodes) {
    std::vector<std::chrono::seconds> errors;
    for (std::uint64_t id = 1; id <= nodes; ++id) errors.push_back(world[id].status().clock_error);
    return errors;
  }

  std::function<bool(const Message&)> passes = [](const Message&) { return true; };
  NodeWorld world;

 private:
  int commands_ = 0;
};

/// A leader whose own clock is behind advances the time with each answer.
Duration lag_with(std::chrono::seconds error_of_leader) {
  return error_of_leader < 0s ? 2s : Duration(10ms);
}

}  // namespace

TEST_CASE("one clock of three moves the time of commands at no moment, and its node says that it is off") {
  const std::chrono::seconds error = GENERATE(as<std::chrono::seconds>{}, kTenYears, -kTenYears, 30s, -30s);
  Clocked cluster(3, stamp);
  cluster.check_time();
  SECTION("it jumps while its node leads") {
    cluster.lead(3);
    cluster.check_time();
    cluster.set_clock(3, error);
  }
  SECTION("it jumps just before its node is elected") {
    cluster.set_clock(3, error);
    cluster.lead(3);
  }
  SECTION("its node restarts with it, and then leads") {
    cluster.world[3].crash();
    cluster.start(3, error);
    cluster.world.pass(1s);
    cluster.lead(3);
  }
  SECTION("it belongs to a follower") {
    cluster.set_clock(3, error);
    cluster.lead(2);
  }
  cluster.check_time(cluster.world[3].leads() ? lag_with(error) : 10ms);
  CHECK(cluster.reported(3) == std::vector{0s, 0s, error});
  const LogLines& log = *cluster.world[3].logger;
  CHECK(log.count("the clock of this node is " + std::to_string(std::chrono::abs(error).count()) +
                  (error > 0s ? " s ahead of" : " s behind")) == 1);

  cluster.set_clock(3, {});
  cluster.check_time();
  CHECK(cluster.reported(3) == std::vector{0s, 0s, 0s});
  CHECK(log.count("no longer off") == 1);
  for (const std::uint64_t id : {1u, 2u}) CHECK(cluster.world[id].logger->count("clock") == 0);
}

TEST_CASE("two wrong clocks of five do not move the time of commands") {
  const std::chrono::seconds error = GENERATE(as<std::chrono::seconds>{}, kTenYears, -kTenYears);
  Clocked cluster(5, stamp);
  for (const std::uint64_t id : {1u, 2u}) cluster.set_clock(id, error);
  cluster.check_time(lag_with(error));
  cluster.lead(2);
  cluster.check_time(lag_with(error));
  CHECK(cluster.reported(5) == std::vector{error, error, 0s, 0s, 0s});
}

TEST_CASE("if two voters disagree without a third one, the time keeps its pace, and both say so") {
  const std::chrono::seconds error = GENERATE(as<std::chrono::seconds>{}, kTenYears, -kTenYears);
  const std::uint64_t voters = GENERATE(2u, 3u);
  const std::uint64_t wrong = GENERATE(1u, 2u);
  Clocked cluster(voters, stamp);
  if (voters == 3) cluster.world[3].crash();
  cluster.set_clock(wrong, error);
  cluster.check_time(2s);
  CHECK(cluster.reported(2) == (wrong == 1 ? std::vector{error, -error} : std::vector{-error, error}));
  // A new leader may begin at the last command.
  cluster.lead(2);
  cluster.check_time(5s);
  cluster.set_clock(wrong, {});
  cluster.world.pass(3s);
  cluster.check_time();
  CHECK(cluster.reported(2) == std::vector{0s, 0s});
}

TEST_CASE("an only voter sets the time alone, and says when its clock is behind that time") {
  Clocked cluster(1, stamp);
  cluster.set_clock(1, 1h);
  CHECK(cluster.error_of_command() == 1h);
  cluster.set_clock(1, {});
  cluster.world.pass(10s);
  CHECK(cluster.error_of_command() == 1h - 10s);
  CHECK(cluster.world[1].status().clock_error == -(1h - 10s));
}

TEST_CASE("the first command after a sleep has the right time, whatever the clock of the leader has done") {
  const std::chrono::seconds error = GENERATE(as<std::chrono::seconds>{}, kTenYears, -kTenYears, 0s);
  Clocked cluster(3, stamp_and_sleep);
  cluster.world.pass(30s);
  REQUIRE(cluster.world[1].status().is_asleep);
  cluster.set_clock(1, error);
  const WallTime::duration first = cluster.error_of_command();
  CHECK(first <= 0s);
  CHECK(first >= -10ms);
  cluster.world.pass(130s);
  CHECK(cluster.reported(3) == std::vector{error, 0s, 0s});
  CHECK(cluster.world[1].status().is_asleep);
}

TEST_CASE("the first command after a sleep has the time to which a majority of the clocks was stepped meanwhile") {
  const std::uint64_t voters = GENERATE(3u, 5u);
  const bool is_leader_stepped = GENERATE(false, true);
  Clocked cluster(voters, stamp_and_sleep);
  cluster.check_time();
  // A leader cannot know of a step that the others have taken since its last question.
  cluster.world.pass(is_leader_stepped ? 0s : 15s);
  REQUIRE(cluster.world[1].status().is_asleep);
  for (std::uint64_t id = is_leader_stepped ? 1 : 2; id <= voters; ++id) cluster.set_clock(id, 1h);
  const WallTime::duration first = cluster.error_of_command();
  CHECK(first <= 1h);
  CHECK(first >= 1h - 1s);
  if (!is_leader_stepped) return;
  cluster.world.pass(130s);
  for (std::uint64_t id = 1; id <= voters; ++id) CHECK(cluster.world[id].logger->count("clock") == 0);
}

TEST_CASE("clocks take no message of their own, and without stamps a leader asks no more") {
  const auto count_in_sleep = [](bool stamps) {
    Clocked cluster(3, [stamps](NodeOptions& options) {
      options.stamps_commands = stamps;
      options.sleep_interval = 60s;
    });
    cluster.world.pass(90s);
    std::pair<int, int> messages_and_notes;
    cluster.passes = [&](const Message& message) {
      ++messages_and_notes.first;
      messages_and_notes.second += message.note.empty() ? 0 : 1;
      return true;
    };
    cluster.world.pass(180s);
    cluster.passes = [](const Message&) { return true; };
    return messages_and_notes;
  };
  CHECK(count_in_sleep(false) == std::pair{12, 0});
  CHECK(count_in_sleep(true) == std::pair{12, 12});
}

TEST_CASE("a slow clock does not set the time of a new leader by answering first") {
  Clocked cluster(3, stamp);
  cluster.check_time();
  cluster.set_clock(1, -kTenYears);
  cluster.world.pass(20s);
  cluster.passes = [](const Message& message) {
    return message.route.from != NodeId{3} || !carries<rpc::Profile>(message);
  };
  cluster.lead(2);
  const Future<Applied> waiting = cluster.world[2].propose("first");
  cluster.world.pass(50ms);
  CHECK(waiting->calls == 0);
  const WallTime now = cluster.world[2].runtime->wall_time();
  cluster.passes = [](const Message&) { return true; };
  REQUIRE(cluster.world.run_until([&] { return waiting->is_done(); }));
  CHECK(cluster.world[2].machine->times.at("first") >= now);
}

TEST_CASE("a leader that learns no clock stamps nothing, and refuses a command at its deadline") {
  Clocked cluster(3, stamp);
  cluster.passes = [](const Message& message) { return !carries<rpc::Profile>(message); };
  cluster.lead(2);
  const LogId last = cluster.world[2].status().log_last;
  ProposeOptions options;
  options.timeout = 300ms;
  const Future<Applied> refused = cluster.world[2].propose("a", options);
  cluster.world.pass(290ms);
  CHECK(refused->calls == 0);
  cluster.world.pass(20ms);
  CHECK(refused->error == errc::overloaded);
  CHECK(cluster.world[2].status().log_last == last);
  cluster.passes = [](const Message&) { return true; };
  cluster.check_time();
}

TEST_CASE("a leader names each option in which a follower differs, until that follower restarts without it") {
  Clocked cluster(3);
  NodeWorld& world = cluster.world;
  const auto restart = [&](const base::NodeSettings& options) {
    world[3].crash();
    world[3].options = options;
    cluster.start(3);
    world.pass(8s);
  };
  CHECK(world[1].status().option_differences.empty());
  const base::NodeSettings same = world[3].options;
  base::NodeSettings other = same;
  other.stamps_commands = true;
  other.core.pre_vote = other.core.check_quorum = false;
  other.core.command_bytes_max = 1000;
  other.core.election_timeout = 2s;
  other.sessions_max = 10;
  other.on_different_replies = OnDivergence::report;
  other.on_different_states = OnDivergence::ignore;
  other.sleep_interval = 5s;
  other.preferred_leader = NodeId{1};
  other.core.trailing_entries = 5;  // this one may differ
  restart(other);
  CHECK(world[1].status().option_differences ==
        std::vector<OptionDifference>{{{3}, "election_timeout", "2000 ms", "1000 ms"},
                                      {{3}, "stamps_commands", "true", "false"},
                                      {{3}, "pre_vote", "false", "true"},
                                      {{3}, "check_quorum", "false", "true"},
                                      {{3}, "command_bytes_max", "1000", "1048576"},
                                      {{3}, "sessions_max", "10", "65536"},
                                      {{3}, "on_different_replies", "report", "stop"},
                                      {{3}, "on_different_states", "ignore", "stop"},
                                      {{3}, "sleep_interval", "5000 ms", "0 ms"},
                                      {{3}, "preferred_leader", "1", "none"}});
  CHECK(world[1].logger->count("node 3 has stamps_commands = true, but its leader has false") == 1);
  CHECK(world[2].status().option_differences.empty());
  restart(same);
  CHECK(world[1].status().option_differences.empty());
}

}  // namespace libraft::test::wrong_clocks
