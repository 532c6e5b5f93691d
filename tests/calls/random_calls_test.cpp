// The promises of docs/reference/calls.md, for all ways to call, on real threads. A seed draws the calls and the
// faults.
#include "calls/caller.hpp"
#include "calls/ledger.hpp"
#include "calls/members.hpp"
#include "support/catch.hpp"

#include <asio/thread_pool.hpp>

#include <fmt/format.h>

#include <array>
#include <cstdlib>
#include <iostream>
#include <map>
#include <random>
#include <thread>
#include <utility>

namespace libraft::test::calls {
namespace {

using namespace std::chrono_literals;

/// The lowest bit of its seed chooses nodes or hosts. If the next two are zero, they have overload instead of faults.
class Round {
 public:
  explicit Round(std::uint64_t seed)
      : random_(seed),
        are_hosts_(seed % 2 == 1),
        has_faults_(seed / 2 % 4 != 0),
        ledger_(std::make_shared<Ledger>(std::array<std::size_t, 3>{0, 20'000, 50'000}.at(below(3)), has_faults_)),
        members_({are_hosts_, below(3) == 0, has_faults_ && below(2) == 0}, ledger_) {}

  /// Returns the violations.
  [[nodiscard]] std::vector<std::string> run() {
    asio::thread_pool pool(2);
    expect(members_.await_health(), "the cluster does not start");
    const Logs before = look_at_logs();
    while (callers_.size() < 3) callers_.emplace_back([this, &pool, seed = random_()] { call(seed, pool); });
    has_faults_ ? make_faults() : overload(before);
    end_callers();
    // Half of the rounds with faults end while calls are open.
    if (!has_faults_ || below(2) == 0) expect(hosts::comes_true([this] { return ledger_->open() == 0; }), "calls hang");
    for (std::uint64_t id = 1; id <= members_.size(); ++id) static_cast<void>(members_.take(id));
    for (std::uint64_t id = 1; id <= members_.size(); ++id) expect(members_.await_end(id), "a member does not end");
    // A call that never ends would keep the pool from running dry.
    hosts::comes_true([this] { return ledger_->open() == 0; }) ? pool.join() : pool.stop();
    return ledger_->violations();
  }
  [[nodiscard]] std::string summary() const {
    return fmt::format("{}:{}; {} calls succeeded", are_hosts_ ? "hosts" : "nodes", story_, ledger_->succeeded());
  }

 private:
  [[nodiscard]] std::uint64_t below(std::uint64_t end) { return random_() % end; }
  void expect(bool holds, const std::string& violation) {
    if (!holds) ledger_->report(violation);
  }
  void let_calls_run(std::uint64_t ms_max) { std::this_thread::sleep_for(std::chrono::milliseconds(below(ms_max))); }

  void call(std::uint64_t seed, asio::thread_pool& pool) {
    constexpr std::uint64_t kOpenMax = 600;
    Caller caller(seed, members_, ledger_, pool.get_executor(), has_faults_ ? 10s : 30s);
    for (std::mt19937_64 random(seed); !is_ending_;) {
      if (ledger_->open() < kOpenMax) caller.burst();
      if (random() % 4 == 0) std::this_thread::sleep_for(std::chrono::milliseconds(random() % 400));
    }
  }

  struct Logs {
    std::uint64_t elections = 0;  ///< after which commands are sent again
    std::map<GroupId, LogIndex> last;
  };
  [[nodiscard]] Logs look_at_logs() {
    Logs logs;
    for (const GroupId group : members_.groups()) {
      for (const auto& [id, node] : members_.replicas(group)) {
        const Metrics metrics = node->metrics();
        logs.elections += metrics.leader_changes;
        logs.last[group] = std::max(logs.last[group], node->status().log_last.index);
      }
    }
    return logs;
  }

  /// All state machines pause for longer than a router waits for an answer, but no command may enter the log twice.
  void overload(const Logs& before) {
    let_calls_run(1000);
    story_ += " pause";
    ledger_->paused_until = Clock::now() + 2200ms;
    std::this_thread::sleep_for(2500ms);
    end_callers();
    expect(hosts::comes_true([this] { return ledger_->open() == 0; }), "calls hang");
    const Logs after = look_at_logs();
    std::uint64_t spare = 0;
    for (const auto& [group, last] : after.last) spare += ledger_->spare_entries(group, before.last.at(group), last);
    const std::uint64_t releases_max = ledger_->clients() + members_.size() * after.last.size();
    expect(spare <= releases_max || after.elections != before.elections,
           fmt::format("{} entries have no new command, and at most {} are releases", spare, releases_max));
  }

  void end_callers() {
    expect(hosts::comes_true([this] { return ledger_->succeeded() > 100; }), "hardly any call succeeds");
    is_ending_ = true;
    for (std::thread& caller : std::exchange(callers_, {})) caller.join();
  }

  /// One fault at a time, so that the others are a healthy majority.
  void make_faults() {
    for (int left = 3; left > 0; --left) {
      let_calls_run(1000);
      const std::vector<GroupId> groups = members_.groups();
      const GroupId group = groups[below(groups.size())];
      std::uint64_t id = 1 + below(members_.size());
      if (below(4) != 0) id = members_.replicas(group).begin()->second->leader().value_or(NodeId{id}).value;
      // Calls pile up, so that the fault meets many.
      if (below(4) != 0) ledger_->paused_until = Clock::now() + std::chrono::milliseconds(400 + below(400));
      let_calls_run(400);
      const std::uint64_t kind = below(5);
      kind == 0 ? fail_by_query(id, group) : kind == 1 ? move(id, group) : restart(id, kind == 2, kind == 3);
      expect(members_.await_health(), "the cluster does not heal");
    }
    let_calls_run(500);
  }

  void restart(std::uint64_t id, bool drains, bool is_stopped) {
    story_ += fmt::format(" {} {}", drains ? "drain" : is_stopped ? "kill" : "destroy", id);
    if (drains || is_stopped) {
      StopOptions options;
      options.drain_timeout = drains ? 30s : 0s;
      if (!drains) options.transfer_timeout = 0s;
      ledger_->expect_drain_of(drains ? id : 0);
      expect(!members_.get(id).stop(options), "a member does not stop");
      let_calls_run(100);
    }
    static_cast<void>(members_.take(id));
    expect(members_.await_end(id), "a member does not end");
    let_calls_run(1000);
    ledger_->expect_drain_of(0);
    members_.start(id);
  }

  void fail_by_query(std::uint64_t id, GroupId group) {
    story_ += fmt::format(" throw {}", id);
    {
      const Member member = members_.get(id);
      const auto answer = member.host ? member.host->query(group, "throw") : member.node->query("throw");
      expect(!answer, "a query that throws succeeds");
    }
    std::vector<std::uint64_t> failed;
    for (const auto& [member, node] : members_.replicas(group)) {
      // A node that fails refuses this only afterwards.
      if (node->wait_applied({}, 10s).error() == errc::node_failed) failed.push_back(member);
    }
    expect(failed.size() <= 1, "one query fails several replicas");
    for (const std::uint64_t member : failed) restart(member, false, false);
  }

  /// Nodes have only their leadership to move.
  void move(std::uint64_t id, GroupId group) {
    story_ += fmt::format(" move {}", id);
    if (!are_hosts_) return static_cast<void>(members_.get(id).node->transfer_leadership(std::nullopt, 1s));
    ReplicaMove change{group, {}, {}};
    for (std::uint64_t each = 1; each <= members_.size(); ++each) {
      if (!members_.get(each).replica(group)) change.to = {each};
    }
    change.from = {change.to.value != id ? id : id % members_.size() + 1};
    std::string reason;
    const std::error_code error = members_.get(id).host->placement().move_replica(change, {}, &reason);
    expect(!error || error == errc::cancelled, "a replica does not move: " + reason);
  }

  std::mt19937_64 random_;
  const bool are_hosts_;
  const bool has_faults_;
  const std::shared_ptr<Ledger> ledger_;
  Members members_;
  std::atomic<bool> is_ending_ = false;
  std::vector<std::thread> callers_;
  std::string story_;
};

void check_round(std::uint64_t seed) {
  std::cout << "seed " << seed << ", " << std::flush;
  Round round(seed);
  const std::vector<std::string> violations = round.run();
  std::cout << round.summary() << '\n';
  CAPTURE(violations);
  REQUIRE(violations.empty());
}

std::uint64_t number_in(const char* variable, std::uint64_t otherwise) {
  const char* const text = std::getenv(variable);
  return text == nullptr ? otherwise : std::stoull(text);
}

}  // namespace

TEST_CASE("all calls of nodes keep their promises under overload") {
  check_round(8);
}

TEST_CASE("all calls of hosts keep their promises under overload") {
  check_round(9);
}

TEST_CASE("all calls of nodes keep their promises during faults") {
  check_round(6);
}

TEST_CASE("all calls of hosts keep their promises during faults") {
  check_round(7);
}

TEST_CASE("all calls keep their promises for CALLS_SECONDS, from the seed CALLS_FIRST on", "[.search]") {
  const auto end = Clock::now() + std::chrono::seconds(number_in("CALLS_SECONDS", 0));
  std::uint64_t seed = number_in("CALLS_FIRST", 1);
  do check_round(seed++);
  while (Clock::now() < end);
}

}  // namespace libraft::test::calls
