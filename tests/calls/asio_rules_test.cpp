// Asio's "Requirements on asynchronous operations", each for all classes with such calls.
#include "calls/timed_token.hpp"
#include "support/catch.hpp"
#include "support/host_cluster.hpp"
#include "unit/runtime/node_fixture.hpp"

#include <libraft/ordered_client.hpp>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/co_spawn.hpp>
#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/use_future.hpp>
#include <asio/version.hpp>
#if ASIO_VERSION >= 103100
#include <asio/cancel_after.hpp>
#endif
#if defined(ASIO_HAS_CO_AWAIT)
#include <asio/experimental/awaitable_operators.hpp>
#endif

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <thread>

namespace libraft::test::calls {
namespace {

using namespace std::chrono_literals;

/// A host whose group has a leader, unless its majority is missing. Its placement has none then either.
struct Callees : hosts::HostCluster {
  void begin(bool has_majority) {
    REQUIRE_FALSE(start(has_majority ? setup_alone() : setup_of(1)).create({{1}}));
    node = running[1]->group({1});
    if (has_majority) REQUIRE(hosts::routed_count(*running[1], 1) == "1");
  }

  /// Calls `check` with a function that takes a token, for each class. All their calls begin in the same way.
  template <class Check>
  void each_call(const Check& check) {
    GroupHost& host = *running[1];
    const OrderedClient client = host.ordered_client({1}, 60s);
    SubmitOptions patient;
    patient.timeout = 60s;
    check([&](auto&& token) { return node->async_submit(Bytes("up"), patient, std::forward<decltype(token)>(token)); });
    check([&](auto&& token) {
      return host.async_submit({1}, Bytes("up"), patient, std::forward<decltype(token)>(token));
    });
    check([&](auto&& token) { return client.async_submit(Bytes("up"), std::forward<decltype(token)>(token)); });
    check([&](auto&& token) { return host.placement().async_rebalance({}, std::forward<decltype(token)>(token)); });
  }

  std::shared_ptr<RaftNode> node;
};

/// A call that waits until its callee ends: that of a single node, or one of Callees::each_call().
struct OpenCall : Callees {
  void begin_call(const Timed& token) {
    const int chosen = GENERATE(0, 1, 2, 3, 4);
    CAPTURE(chosen);
    if (chosen == 0) {
      node = single.lead();
      return node->async_wait_applied({99}, Duration::max(), token);
    }
    begin(false);
    int number = 0;
    each_call([&](const auto& call) {
      if (++number == chosen) call(token);
    });
  }
  void end_callee() {
    node.reset();
    running[1].reset();
  }

  Single single;
};

/// What a handler and its allocator have seen.
struct Record {
  const std::thread::id thread = std::this_thread::get_id();
  std::atomic<int> allocated = 0;
  std::atomic<int> uses_elsewhere = 0;
  int allocations = 0;
  int calls = 0;
  int allocated_in_call = -1;
  std::error_code error;

  void note_thread() { uses_elsewhere += std::this_thread::get_id() == thread ? 0 : 1; }
};

template <class T>
struct RecordingAllocator {
  using value_type = T;
  explicit RecordingAllocator(Record& to) : record(&to) {}
  template <class Other>
  RecordingAllocator(const RecordingAllocator<Other>& other) : record(other.record) {}
  T* allocate(std::size_t count) {
    record->note_thread();
    ++record->allocated;
    ++record->allocations;
    return std::allocator<T>().allocate(count);
  }
  void deallocate(T* memory, std::size_t count) {
    record->note_thread();
    --record->allocated;
    std::allocator<T>().deallocate(memory, count);
  }
  friend bool operator==(const RecordingAllocator&, const RecordingAllocator&) = default;
  Record* record;
};

struct RecordingHandler {
  using allocator_type = RecordingAllocator<char>;
  using executor_type = asio::io_context::executor_type;
  using cancellation_slot_type = asio::cancellation_slot;
  [[nodiscard]] allocator_type get_allocator() const { return allocator_type(*record); }
  [[nodiscard]] executor_type get_executor() const { return executor; }
  [[nodiscard]] cancellation_slot_type get_cancellation_slot() const { return slot; }

  void operator()(std::error_code error, const auto&) && {
    record->note_thread();
    ++record->calls;
    record->allocated_in_call = record->allocated;
    record->error = error;
  }

  std::shared_ptr<Record> record;
  executor_type executor;
  cancellation_slot_type slot = {};
};

}  // namespace

TEST_CASE_METHOD(Callees, "a call copies a variable, is work for its executor, and uses its allocator only there") {
  begin(true);
  each_call([](const auto& call) {
    asio::io_context loop;
    RecordingHandler handler{std::make_shared<Record>(), loop.get_executor()};
    call(handler);
    REQUIRE(handler.record);
    call(handler);
    const Record& record = *handler.record;
    CHECK(record.calls == 0);
    loop.run();
    CHECK(record.calls == 2);
    CHECK_FALSE(record.error);
    CHECK(record.allocations == 2);
    CHECK(record.allocated_in_call == 0);
    CHECK(record.uses_elsewhere == 0);
    CHECK(handler.record.use_count() == 1);
  });
}

TEST_CASE_METHOD(Callees, "a call moves from a variable whose handler cannot be copied") {
  begin(true);
  std::promise<int> called;
  auto handler = [&called, own = std::make_unique<int>(7)](std::error_code, const Applied&) { called.set_value(*own); };
  node->async_submit(Bytes("up"), handler);
  CHECK(called.get_future().get() == 7);
}

TEST_CASE_METHOD(Callees, "a terminal cancellation ends the wait of a call once, with an unknown outcome") {
  begin(false);
  std::vector<std::shared_ptr<Record>> records;
  each_call([&records](const auto& call) {
    asio::io_context loop;
    asio::cancellation_signal signal;
    const std::shared_ptr<Record> record = records.emplace_back(std::make_shared<Record>());
    call(RecordingHandler{record, loop.get_executor(), signal.slot()});
    signal.emit(asio::cancellation_type::total);  // it promises that nothing has happened
    loop.run_for(20ms);
    CHECK(record->calls == 0);
    signal.emit(asio::cancellation_type::terminal);
    signal.emit(asio::cancellation_type::terminal);
    loop.run();
    CHECK(record->error == asio::error::operation_aborted);
    CHECK(record->error == condition::outcome_unknown);
  });
  node.reset();
  running[1].reset();
  for (const auto& record : records) CHECK(std::pair(record->calls, record->uses_elsewhere.load()) == std::pair(1, 0));
}

TEST_CASE_METHOD(Callees, "a cancellation after the end of a call and of its host does nothing") {
  begin(true);
  asio::io_context loop;
  asio::cancellation_signal signal;
  const auto record = std::make_shared<Record>();
  running[1]->async_query({1}, "", RecordingHandler{record, loop.get_executor(), signal.slot()});
  loop.run();
  node.reset();
  running[1].reset();
  signal.emit(asio::cancellation_type::all);
  CHECK(std::pair(record->calls, record->error) == std::pair(1, std::error_code()));
}

TEST_CASE_METHOD(OpenCall, "the timer of a token outlives the callee, whose end the handler learns later") {
  asio::io_context loop;
  std::optional<std::error_code> result;
  const Timed token{[&result](std::error_code error) { result = error; }, loop.get_executor()};
  begin_call(token);
  end_callee();
  REQUIRE_FALSE(*token.is_context_gone);
  loop.run();
  CHECK(result.value_or(std::error_code()));
  CHECK_FALSE(*token.is_context_gone);
}

TEST_CASE_METHOD(OpenCall, "the end of a callee waits for a handler without an executor whose token has a timer") {
  std::atomic<int> calls = 0;
  begin_call({[&calls](std::error_code) { ++calls; }});
  end_callee();
  CHECK(calls == 1);
}

TEST_CASE_METHOD(OpenCall, "the timer of a token ends with an io_context that never calls the handler") {
  std::optional<asio::io_context> loop(std::in_place);
  auto captured = std::make_shared<int>();
  const std::weak_ptr<int> handler = captured;
  begin_call({[owned = std::move(captured)](std::error_code) { FAIL(*owned); }, loop->get_executor()});
  end_callee();
  loop.reset();
  CHECK(handler.expired());
}

TEST_CASE("a handler whose token has a timer may repeat its call while the node ends") {
  Single single;
  std::unique_ptr<RaftNode> owner = single.lead();
  RaftNode& node = *owner;
  std::atomic<int> calls = 0;
  std::function<void(std::error_code)> handler;
  handler = [&](std::error_code) {
    if (++calls < 3) node.async_wait_applied({99}, Duration::max(), Timed{handler});
  };
  node.async_wait_applied({99}, Duration::max(), Timed{handler});
  owner.reset();
  CHECK(calls == 3);
}

TEST_CASE("an ordered client takes a token with a timer after the end of its node") {
  Single single;
  std::optional<OrderedClient> client = single.lead()->ordered_client();
  const auto called = std::make_shared<std::promise<std::error_code>>();
  std::future<std::error_code> result = called->get_future();
  client->async_submit(Bytes("up"), Timed{[called](std::error_code error) { called->set_value(error); }});
  if (GENERATE(false, true)) client.reset();
  CHECK(result.get() == errc::stopped);
}

#if defined(ASIO_HAS_CO_AWAIT)
TEST_CASE_METHOD(Callees, "a timer that wins against a request ends the wait for it") {
  begin(false);
  asio::io_context loop;
  const auto race = [](RaftNode& callee, asio::io_context& of_timer) -> asio::awaitable<std::size_t> {
    using namespace asio::experimental::awaitable_operators;
    asio::steady_timer timer(of_timer, 10ms);
    auto request = callee.async_wait_applied({99}, Duration::max(), asio::use_awaitable);
    const auto first = co_await (std::move(request) || timer.async_wait(asio::use_awaitable));
    co_return first.index();
  };
  std::future<std::size_t> winner = asio::co_spawn(loop, race(*node, loop), asio::use_future);
  loop.run();
  CHECK(winner.get() == 1);
}
#endif

#if ASIO_VERSION >= 103100
TEST_CASE_METHOD(Callees, "cancel_after limits the wait of a call") {
  begin(false);
  each_call([](const auto& call) {
    asio::io_context loop;
    const auto record = std::make_shared<Record>();
    call(asio::cancel_after(10ms, RecordingHandler{record, loop.get_executor()}));
    loop.run();
    CHECK(record->error == asio::error::operation_aborted);
  });
}

TEST_CASE_METHOD(Callees, "a coroutine awaits a call without a token") {
  begin(true);
  const auto count = [](GroupHost& host, RaftNode& replica) -> asio::awaitable<std::string> {
    const OrderedClient client = host.ordered_client({1});
    co_await replica.async_submit(Bytes("up"), SubmitOptions());
    co_await host.async_submit({1}, Bytes("up"));
    co_await client.async_submit(Bytes("up"), asio::cancel_after(60s));
    co_await host.placement().async_rebalance({});
    co_await replica.async_read_index(ReadOptions());
    co_return std::string((co_await client.async_query("")).reply.view());
  };
  asio::io_context loop;
  std::future<std::string> counted = asio::co_spawn(loop, count(*running[1], *node), asio::use_future);
  loop.run();
  CHECK(counted.get() == "4");
}
#endif

}  // namespace libraft::test::calls
