// A mistake of the program gives an error, and never a silent hang.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"
#include "support/latch.hpp"
#include "unit/runtime/node_fixture.hpp"

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/use_future.hpp>

#include <atomic>
#include <future>
#include <optional>
#include <thread>

namespace libraft::test::calls {
namespace {

using namespace std::chrono_literals;
using hosts::comes_true;

/// A node whose lanes all run on one io_context.
struct OnContext : Single {
  OnContext() {
    components.logger = lines;
    components.transport = network.endpoint({1});
    components.storage = memory_storage(disk);
    NodeOptions options = options_of(1, 1);
    options.close_timeout = 10ms;
    node = RaftNode::create(options, std::move(components), Executors::all_on(loop.get_executor())).value();
    REQUIRE_FALSE(node->start());
    REQUIRE(node->submit(Bytes("a")));
  }
  void stop_context() {
    loop.stop();
    runner.join();
  }

  const std::shared_ptr<hosts::LineCollector> lines = std::make_shared<hosts::LineCollector>();
  const std::shared_ptr<MemoryDisk> disk = std::make_shared<MemoryDisk>();
  asio::io_context loop;
  asio::executor_work_guard<asio::io_context::executor_type> work = asio::make_work_guard(loop);
  std::thread runner{[this] { loop.run(); }};
  std::unique_ptr<RaftNode> node;
};

struct BlockingObserver final : Observer {
  void on_event(const NodeEvent& event) noexcept override {
    if (std::holds_alternative<SnapshotTaken>(event)) may_return.wait();
  }
  test::Latch may_return{1};
};

}  // namespace

TEST_CASE_METHOD(OnContext, "a node that has stopped is destroyed although its io_context no longer runs") {
  const OrderedClient client = node->ordered_client();
  while (node->stop()) continue;  // close_timeout is short
  stop_context();
  node.reset();
  CHECK_FALSE(lines->has("cannot end"));
  CHECK(lines.use_count() == 1);
  CHECK_THROWS_AS(client.async_submit(Bytes("b"), asio::use_future).get(), std::system_error);
}

TEST_CASE_METHOD(OnContext, "the destructor of a running node says that its io_context has stopped, and returns") {
  stop_context();
  node.reset();
  CHECK(lines->has("the node cannot end, because its threads do not run"));
  CHECK(memory_storage(disk)->open().error() == errc::locked);
  loop.restart();
  runner = std::thread([this] { loop.run(); });
  CHECK(comes_true([this] { return lines.use_count() == 1; }));
  CHECK(memory_storage(disk)->open());
  stop_context();
}

TEST_CASE("a node says that an observer blocks its protocol thread, and other nodes go on") {
  Single parts;
  const auto lines = std::make_shared<hosts::LineCollector>();
  const auto observer = std::make_shared<BlockingObserver>();
  parts.components.logger = lines;
  parts.components.observer = observer;
  const auto node = parts.lead();
  REQUIRE(node->submit(Bytes("a")));
  auto snapshot = node->async_snapshot(kLong, asio::use_future);
  CHECK(comes_true([&] { return lines->has("the protocol thread of this node has not run for 5 s"); }));
  CHECK(node->status().is_stuck);
  CHECK(Single().lead()->submit(Bytes("b")));
  observer->may_return.count_down();
  snapshot.wait();
  CHECK(comes_true([&] { return !node->status().is_stuck && lines->has("runs again"); }));
}

TEST_CASE_METHOD(hosts::HostCluster, "a host says that a handler blocks its worker") {
  GroupHost& host = start(setup_alone());
  create_on_all({{1}});
  const auto may_return = std::make_shared<test::Latch>(1);
  host.async_submit({1}, Bytes("up"), [may_return](std::error_code, const Applied&) { may_return->wait(); });
  CHECK(comes_true([&] { return lines->has("has not run for 5 s"); }));
  CHECK(host.summary().is_stuck);
  may_return->count_down();
  CHECK(comes_true([&] { return !host.summary().is_stuck; }));
}

TEST_CASE("a job that is destroyed in a handler, while its work waits for the node, ends later and says so") {
  Single parts;
  const auto lines = std::make_shared<hosts::LineCollector>();
  parts.components.logger = lines;
  auto node = parts.lead();
  test::Latch works(1);
  test::Latch handles(1);
  std::atomic<bool> has_returned = false;
  std::optional<LeaderJob> job = node->while_leading([&, used = node.get()](const Leadership&) {
    works.count_down();
    handles.wait();
    static_cast<void>(used->submit(Bytes("a")));
    has_returned = true;
  });
  works.wait();
  node->async_query("", [&](std::error_code, const Applied&) {
    handles.count_down();
    job.reset();
  });
  CHECK(comes_true([&] { return lines->has("a LeaderJob was destroyed on a thread of its node"); }));
  node.reset();
  CHECK(has_returned);
}

TEST_CASE("the work of a leader may destroy its own job") {
  const auto node = Single().lead();
  std::promise<LeaderJob> own;
  const auto token = std::make_shared<int>();
  own.set_value(node->while_leading([job = std::make_shared<std::future<LeaderJob>>(own.get_future()),
                                     token](const Leadership&) { static_cast<void>(job->get()); }));
  CHECK(comes_true([&] { return token.use_count() == 1; }));
}

}  // namespace libraft::test::calls
