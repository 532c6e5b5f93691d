// The error of a routed call whose time is up.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <future>

namespace libraft::test::hosts {

TEST_CASE_METHOD(HostCluster, "a routed query that times out under a leader does not say that there is none") {
  struct Slow final : StateMachine {
    explicit Slow(std::shared_future<void> given) : release(std::move(given)) {}
    void apply(ApplyBatch&) override {}
    Result<Bytes> query(std::string_view) override {
      release.wait();
      return Bytes();
    }
    std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of({}); }
    std::error_code restore(SnapshotReader&) override { return {}; }
    std::shared_future<void> release;
  };
  std::promise<void> release;
  HostSetup setup = setup_alone();
  setup.make_state_machine = [future = release.get_future().share()](GroupId) {
    return std::make_unique<Slow>(future);
  };
  GroupHost& host = start(std::move(setup));
  REQUIRE_FALSE(host.create(range(1, 1)));
  REQUIRE(comes_true([&] { return host.group({1})->leader().has_value(); }));
  ReadOptions options;
  options.timeout = std::chrono::milliseconds(100);
  const std::error_code error = host.query({1}, "slow", options).error();
  release.set_value();
  CHECK((error == errc::timeout || error == errc::not_caught_up));
}

}  // namespace libraft::test::hosts
