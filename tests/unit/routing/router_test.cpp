// A router without replicas, in virtual time. The test plays the other host.
#include "routing/router.hpp"

#include "support/catch.hpp"
#include "unit/node/fake_runtime.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace libraft::routing {
namespace {

using Kind = host_rpc::Call::Kind;

constexpr std::chrono::seconds kPatience{1};

class CallRecorder final : public Transport {
 public:
  explicit CallRecorder(std::vector<host_rpc::Call>& calls) : calls_(calls) {}

  [[nodiscard]] TransportLimits limits() const override { return {}; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  [[nodiscard]] std::error_code start(const Identity& /*self*/, MessageSink& /*sink*/) override { return {}; }
  void set_peers(std::span<const Peer> /*peers*/) override {}
  void send(std::span<Message> messages) override {
    for (const Message& message : messages) {
      const host_rpc::Body body = host_rpc::unpack(message).value();
      if (const auto* const sent = std::get_if<host_rpc::Calls>(&body)) calls_.append_range(sent->calls);
    }
  }
  void stop() noexcept override {}

 private:
  std::vector<host_rpc::Call>& calls_;
};

struct LoneRouter : Replicas, Channel::Listener {
  LoneRouter() { REQUIRE_FALSE(channel.start(*this)); }
  LoneRouter(const LoneRouter&) = delete;
  LoneRouter& operator=(const LoneRouter&) = delete;
  virtual ~LoneRouter() {
    router.close();
    runtime.run_all();
  }

  bool visit(GroupId /*group*/, const std::function<void(node::Node&)>& /*use*/) override {
    if (throws) throw std::runtime_error("broken");
    return false;
  }
  void on_rpc(const Routing& /*route*/, bool /*is_request*/, host_rpc::Body&& /*body*/) override {}
  void on_hosts(const Hosts& hosts) override { router.take(hosts); }

  void submit() {
    const auto on_end = [this](std::error_code error, const Applied&) { ends.push_back(error); };
    router.submit({7}, Bytes("up"), {.timeout = 2 * kPatience},
                  detail::make_completion<std::error_code, Applied>(on_end));
  }
  /// Answers the last call as the leader of a group with this cluster version.
  void answer_locate(std::uint32_t version) {
    runtime.run_all();
    REQUIRE(calls.back().kind == Kind::locate);
    const host_rpc::Answer answer{
        calls.back().id, calls.back().attempt, Kind::locate, false, false, {2}, {}, {{5}, {}, {}}, version};
    Routing route;
    route.from = {2};
    router.take(route, host_rpc::Answers{0, {answer}});
    runtime.run_all();
  }
  void pass(Duration time) {
    runtime.advance_to(runtime.now() + time);
    runtime.run_all();
  }

  std::vector<host_rpc::Call> calls;
  std::vector<std::error_code> ends;
  std::vector<std::string> failures;
  bool throws = false;
  test::FakeRuntime runtime;
  Channel channel{std::make_unique<CallRecorder>(calls), {{1}, kPlacementGroup, {1}, {}}, {{{1}, "one"}, {{2}, "two"}}};
  Router router{{.self = {1},
                 .origin = 77,
                 .patience = kPatience,
                 .bytes_max = 1u << 20,
                 .link_bytes_max = 1u << 20,
                 .whereabouts = [](GroupId) { return Whereabouts(); },
                 .linger = [](std::size_t) { return Duration::zero(); },
                 .on_failure = [this](const Failure& failure) { failures.push_back(failure.reason); }},
                runtime,
                *this,
                channel};
};

}  // namespace

TEST_CASE_METHOD(LoneRouter, "a router holds a command back until its group has reached the floor") {
  submit();
  answer_locate(kOldestClusterVersion - 1);
  pass(GENERATE(Duration::zero(), Duration(kPatience) / 2));  // the next answer comes in the pause, or after it
  CHECK(ends.empty());
  SECTION("the group rises") {
    answer_locate(kOldestClusterVersion);
    CHECK(calls.back().kind == Kind::routed);
    CHECK(calls.back().since == LogIndex{5});
  }
  SECTION("it stays below") {
    answer_locate(kOldestClusterVersion - 1);
    pass(2 * kPatience);
    CHECK(ends == std::vector<std::error_code>{errc::cluster_too_old});
    CHECK(std::ranges::all_of(calls, [](const host_rpc::Call& call) { return call.kind == Kind::locate; }));
  }
}

TEST_CASE_METHOD(LoneRouter, "an exception in a router is reported, and ends each of its requests once") {
  submit();
  answer_locate(kNewestClusterVersion);
  throws = true;
  const auto on_end = [this](std::error_code error, const Applied&) { ends.push_back(error); };
  router.query({7}, "", {.consistency = Consistency::local}, detail::make_completion<std::error_code, Applied>(on_end));
  submit();
  runtime.run_all();
  submit();
  CHECK(failures == std::vector<std::string>{"an unexpected exception was thrown: broken"});
  CHECK(ends == std::vector<std::error_code>{errc::interrupted, errc::stopped, errc::stopped, errc::stopped});
}

}  // namespace libraft::routing
