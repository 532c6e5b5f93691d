// Is compiled with -fno-exceptions -fno-rtti.
#include "with_exceptions.hpp"

#include <libraft/libraft.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#ifdef HAS_OWN_IO_CONTEXT
#include <asio/io_context.hpp>
#endif

#include <chrono>
#include <cstdio>
#include <future>
#include <string>
#include <thread>

namespace {

struct Echo final : libraft::StateMachine {
  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) command.reply(std::string(command.command()));
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return libraft::snapshot_of({}); }
  std::error_code restore(libraft::SnapshotReader&) override { return {}; }
};

bool expect(bool holds, const char* what) {
  if (!holds) static_cast<void>(std::fprintf(stderr, "expected that %s\n", what));
  return holds;
}

bool serves(libraft::RaftNode& node) {
  if (!expect(static_cast<bool>(node.wait_leader(std::chrono::seconds(60))), "the node leads")) return false;
  std::promise<std::string> reply;
  node.async_propose(libraft::Bytes("b"), [&reply](std::error_code error, const libraft::Applied& applied) {
    reply.set_value(error ? error.message() : std::string(applied.reply.view()));
  });
  return expect(reply.get_future().get() == "b", "the handler gets the reply") &&
         expect(node.submit(libraft::Bytes("a")).value().reply.view() == "a", "submit returns the reply") &&
         expect(!node.stop(), "the node stops") &&
         expect(node.submit(libraft::Bytes("c")).error() == libraft::errc::stopped, "an error is a value");
}

bool starts_a_node() {
  libraft::NodeSetup setup{.id = {1}, .members = {{{1}, "127.0.0.1:0"}}};
  setup.make_storage = [] { return libraft::memory_storage(); };
  return serves(*libraft::start_node(setup, std::make_unique<Echo>()).value()) &&
         expect(!libraft::start_node({}, std::make_unique<Echo>()), "a wrong setup is refused");
}

#ifdef HAS_OWN_IO_CONTEXT
/// The timers of the library work only if it finds the services of Asio in the same way as this program.
bool runs_on_own_context() {
  asio::io_context context;
  auto work = asio::make_work_guard(context);
  std::thread thread([&context] { context.run(); });
  libraft::LocalNetwork network;
  libraft::NodeOptions options;
  options.id = {1};
  options.bootstrap.emplace().voters = {{{1}, "one"}};
  auto node = libraft::RaftNode::create(
                  options, {network.endpoint({1}), libraft::memory_storage(), std::make_unique<Echo>(), {}, {}},
                  libraft::Executors::all_on(context.get_executor()))
                  .value();
  const bool works = !node->start() &&
                     expect(!node->wait_applied({100}, std::chrono::milliseconds(10)), "a wait times out") &&
                     serves(*node);
  node.reset();
  work.reset();
  thread.join();
  return works;
}
#endif

}  // namespace

int main() {
  if (!expect(sizeof(asio::detail::thread_info_base) == asio_thread_bytes_with_exceptions(),
              "Asio has the same layout as in the library"))
    return 1;
#ifdef HAS_OWN_IO_CONTEXT
  if (!runs_on_own_context()) return 1;
#endif
  return starts_a_node() ? 0 : 1;
}
