// HandlerThreads on a system that allows only a few threads.
#include "http/handler_threads.hpp"

#include "echo_server.hpp"
#include "support/catch.hpp"

#include <atomic>
#include <cstddef>
#include <future>
#include <memory>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::http::test {
namespace {

struct FewThreads {
  std::thread start(std::function<void()> work) {
    if (running >= allowed) throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again));
    ++running;
    return std::thread([this, work = std::move(work)] {
      work();
      --running;
    });
  }

  /// Adds a job that waits for the gate. Returns false if it gets no thread.
  bool add_job() {
    const auto status = std::make_shared<std::promise<int>>();
    const auto wait = [this] { return json_reply(gate.passed() ? 200 : 500, "1"); };
    std::future<int> answered = status->get_future();
    if (!threads.try_run({wait, [status](const HttpReply& reply) { status->set_value(reply.status); }})) return false;
    statuses.push_back(std::move(answered));
    return true;
  }

  std::atomic<std::size_t> allowed = 0;
  std::atomic<std::size_t> running = 0;
  Gate gate;
  std::vector<std::future<int>> statuses;
  HandlerThreads threads{100, [this](std::function<void()> work) { return start(std::move(work)); }};
};

}  // namespace

TEST_CASE_METHOD(FewThreads, "blocking handlers leave threads to the rest of the process when the system has no more") {
  allowed = 30;
  while (add_job()) REQUIRE(statuses.size() <= allowed);
  CHECK(statuses.size() == allowed - HandlerThreads::kSpareThreadsMax);
  CHECK(holds_soon([&] { return running == statuses.size(); }));
  gate.open();
  for (std::future<int>& status : statuses) CHECK(status.get() == 200);
  CHECK(add_job());
}

TEST_CASE_METHOD(FewThreads, "a blocking handler is refused while it gets no thread, and runs once it gets one") {
  gate.open();
  CHECK_FALSE(add_job());
  allowed = 1;
  REQUIRE(holds_soon([&] { return add_job(); }));
  CHECK(statuses.front().get() == 200);
}

}  // namespace libraft::http::test
