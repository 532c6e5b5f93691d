// The rounds of the driver. Whole nodes are tested in lifecycle_test.cpp and requests_test.cpp.
#include "node/driver.hpp"

#include "node_world.hpp"
#include "part_fixture.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

#include <functional>
#include <stdexcept>
#include <utility>
#include <vector>

namespace libraft::test {
namespace {

/// A driver whose core gets PeerChanged events, which change nothing. The peer's id numbers the event.
struct DriverFixture : PartFixture, node::Driver::Host, node::CoreListener {
  virtual ~DriverFixture() { driver.close(); }

  void on_core_started(const base::CoreSettings&, const CoreStart&, const CoreStatus&) override {}
  void on_core_step(const node::CoreStep& step) override {
    CHECK(!is_in_step);
    is_in_step = true;
    taken.push_back(std::get<PeerChanged>(step.event).peer.value);
    if (on_event) on_event(taken.back());
    is_in_step = false;
  }
  void on_driver_failed(Failure failure) override { failures.push_back(std::move(failure)); }
  void on_revelation(const protocol::Revelation&) override { FAIL("nothing greets this driver"); }
  void on_round() override {
    ++rounds;
    if (after_events) std::exchange(after_events, nullptr)();
  }
  void on_turn_needed() override { ++turns; }
  void on_settled() override { ++settled; }
  void deliver(std::uint64_t number) { driver.deliver(PeerChanged{{number}, PeerEvent::writable}); }
  CoreStart core_start() {
    CoreStart start;
    start.recovered.identity = {ClusterId{7}, GroupId{8}, NodeId{1}, Incarnation{9}};
    start.recovered.configurations.emplace_back();
    start.now = runtime.now();
    return start;
  }

  std::function<void(std::uint64_t)> on_event;
  std::function<void()> after_events;
  std::vector<std::uint64_t> taken;
  std::vector<Failure> failures;
  bool is_in_step = false;
  int rounds = 0;
  int settled = 0;
  int turns = 0;

  ListMachine list{std::make_shared<ListMachine::State>()};
  node::SessionMachine machine{list, 0};
  std::unique_ptr<Storage> storage = memory_storage();
  const base::NodeSettings options;
  const node::Setup setup{};
  node::NodeCallers callers{options, 1};
  node::Driver driver{
      {options, setup, *storage, transport, machine, runtime, reporter, callers}, *this, core_start(), {}, this};
};

using Numbers = std::vector<std::uint64_t>;

}  // namespace

TEST_CASE_METHOD(DriverFixture, "the core gets an event at once if no round is in progress") {
  deliver(1);
  CHECK(taken == Numbers{1});
  CHECK(rounds == 1);
  CHECK(settled == 1);
}

TEST_CASE_METHOD(DriverFixture, "an event that arrives during a step follows in the same round") {
  on_event = [this](std::uint64_t number) {
    if (number == 1) deliver(2);
  };
  deliver(1);
  CHECK(taken == Numbers{1, 2});
  CHECK(rounds == 1);
  CHECK(settled == 1);
}

TEST_CASE_METHOD(DriverFixture, "an event that arrives at the end of a round starts another one") {
  after_events = [this] { deliver(2); };
  deliver(1);
  CHECK(taken == Numbers{1, 2});
  CHECK(rounds == 2);
  CHECK(settled == 1);
}

TEST_CASE_METHOD(DriverFixture, "events gather between begin_round and end_round") {
  driver.begin_round();
  deliver(1);
  deliver(2);
  CHECK(rounds == 0);
  CHECK(settled == 0);
  driver.end_round();
  CHECK(taken == Numbers{1, 2});
  CHECK(rounds == 1);
  CHECK(settled == 1);
}

TEST_CASE_METHOD(DriverFixture, "an exception in a round fails the node and drops later events") {
  on_event = [](std::uint64_t) { throw std::runtime_error("odd"); };
  driver.begin_round();
  deliver(1);
  deliver(2);
  driver.end_round();
  CHECK(taken == Numbers{1});
  REQUIRE(failures.size() == 1);
  CHECK(failures[0].error == errc::invariant_violated);
  CHECK(failures[0].reason == "an unexpected exception was thrown: odd");
  CHECK(settled == 1);
}

TEST_CASE_METHOD(DriverFixture, "an exception of any type fails the node") {
  on_event = [](std::uint64_t) { throw 1; };
  deliver(1);
  REQUIRE(failures.size() == 1);
  CHECK(failures[0].error == errc::invariant_violated);
  CHECK(failures[0].reason == "an unexpected exception was thrown: it is not derived from std::exception");
}

TEST_CASE_METHOD(DriverFixture, "a violated invariant is reported with its own message") {
  on_event = [](std::uint64_t) { throw InvariantViolation("x == y"); };
  deliver(1);
  REQUIRE(failures.size() == 1);
  CHECK(failures[0].reason == "x == y");
}

TEST_CASE_METHOD(DriverFixture, "a closed driver ignores events") {
  driver.begin_round();
  deliver(1);
  driver.close();
  deliver(2);
  driver.end_round();
  CHECK(taken.empty());
  CHECK(failures.empty());
}

}  // namespace libraft::test
