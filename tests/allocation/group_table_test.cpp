// Allocations fail while the log of a host asks a group for a snapshot.
#include "host/group_table.hpp"

#include "allocation/injection.hpp"
#include "support/catch.hpp"
#include "support/counter.hpp"

#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/tcp_transport.hpp>

namespace libraft::test::allocation {

/// Runs no job.
struct IdleRuntime final : Runtime {
  [[nodiscard]] TimePoint now() const noexcept override { return {}; }
  void post(Job& /*job*/) override { has_job = true; }
  void submit(Lane /*lane*/, Job& /*job*/) override {}
  void arm(TimePoint /*deadline*/, Job& /*job*/) override {}

  bool has_job = false;
};

TEST_CASE("if a node has no memory for the request of a snapshot, its host can ask again") {
  const Injection injection({});
  unsigned refusals = 0;
  for (bool has_failed = true; has_failed;) {
    IdleRuntime runtime;
    Components components;
    components.storage = memory_storage();
    components.transport = tcp_transport({});
    components.state_machine = std::make_unique<Counter>();
    const hosting::Replica replica{
        {1}, std::make_shared<node::Node>(NodeOptions(), std::move(components), runtime, node::Randomness())};
    const auto table = std::make_shared<hosting::GroupTable>(HostBudget());
    table->add(replica);
    {
      const Injection::Scope exposed(Injection::Allocations::may_fail);
      Injection::arm();
      table->request_snapshot(replica.group);
      has_failed = Injection::disarm();
    }
    if (!runtime.has_job) ++refusals;
    table->request_snapshot(replica.group);
    CHECK(runtime.has_job);
    table->erase(replica);
  }
  CHECK(refusals > 0);
}

}  // namespace libraft::test::allocation
