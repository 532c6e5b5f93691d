// raftctl verify, from the command to the state machines of three nodes.
#include "commands.hpp"
#include "support/catch.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

namespace libraft::test {
namespace {

struct Tampered final : StateMachine {
  void apply(ApplyBatch&) override {}
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of({}); }
  std::error_code restore(SnapshotReader&) override { return {}; }
  std::optional<std::uint64_t> replica_digest() override { return digest.load(); }
  std::atomic<std::uint64_t> digest = 0;
};

}  // namespace

TEST_CASE("verify says what it has compared, and which replica differs") {
  constexpr auto kPatience = std::chrono::seconds(60);
  const LocalNetwork network;
  std::vector<std::unique_ptr<RaftNode>> nodes;
  Tampered* last = nullptr;
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    NodeOptions options;
    options.id = {id};
    options.compare_interval = Duration::max();
    // Only node 1 can lead, however slow the machine is.
    options.bootstrap.emplace().voters = {{{1}, "localhost:1"}};
    options.bootstrap->learners = {{{2}, "localhost:2"}, {{3}, "localhost:3"}};
    Components components;
    components.storage = memory_storage();
    components.transport = network.endpoint({id});
    components.state_machine = std::make_unique<Tampered>();
    last = static_cast<Tampered*>(components.state_machine.get());
    nodes.push_back(RaftNode::create(options, std::move(components)).value());
    REQUIRE_FALSE(nodes.back()->start());
  }
  for (const auto& node : nodes) REQUIRE(node->submit(Bytes("x")));
  AdminPages pages(*nodes[0], {.changes = AdminChanges::everyone});
  const raftctl::Cluster cluster("localhost:" + std::to_string(pages.serve({}).value()), kPatience);

  const raftctl::Report equal = raftctl::verify(cluster, {});
  CHECK(equal.exit_code == raftctl::kDone);
  CHECK_THAT(equal.text, contains_text("\n3 was compared: its state, and its replies from entry 1 on.\n\nAll members "
                                       "agree at entry "));

  last->digest = 1;
  const raftctl::Report different = raftctl::verify(cluster, {});
  CHECK(different.exit_code == raftctl::kNotDone);
  CHECK_THAT(different.text, contains_text("\n\n3 has diverged: its state after entr"));
  CHECK_THAT(different.json, contains_text(R"("divergences":[{"id":"3","kind":"state","firstIndex":)"));
  CHECK(nodes[2]->wait_applied({1000}, kPatience).error() == errc::node_failed);
  CHECK(AdminPages(*nodes[2]).respond("GET", "/readyz").status == 503);
  CHECK_THAT(pages.respond("GET", "/explain").body, contains_text("node 3 has diverged: its state after "));
  CHECK_THAT(pages.respond("GET", "/metrics").body, contains_text("\nlibraft_divergences 1\n"));
  CHECK_THAT(pages.respond("GET", "/raft/status").body, contains_text(R"("outvoted":true)"));
}

}  // namespace libraft::test
