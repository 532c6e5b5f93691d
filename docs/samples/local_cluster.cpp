// Three nodes in one process keep a counter. Use such a cluster in the tests of your service.
#include <libraft/libraft.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <chrono>
#include <format>
#include <iostream>

using namespace std::chrono_literals;
using Nodes = std::vector<std::unique_ptr<libraft::RaftNode>>;

// The state that the cluster replicates. Every node executes the same commands in the same order.
struct Counter final : libraft::StateMachine {
  int value = 0;

  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) {
      if (command.command() == "up") ++value;
      if (command.command() == "down") --value;
      command.reply(text());
    }
  }
  libraft::Result<libraft::Bytes> query(std::string_view) override { return text(); }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return libraft::snapshot_of(text()); }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto state = libraft::read_all(snapshot, 100);
    if (state) value = std::stoi(std::string(state->view()));
    return state.error();
  }
  libraft::Bytes text() const { return libraft::Bytes(std::to_string(value)); }
};

Nodes start_nodes(const libraft::LocalNetwork& network) {
  Nodes nodes;
  for (const libraft::NodeId id : {libraft::NodeId{1}, libraft::NodeId{2}, libraft::NodeId{3}}) {
    // sample: in one process
    libraft::NodeSetup setup{.id = id, .members = {{{1}, ""}, {{2}, ""}, {{3}, ""}}};
    setup.make_storage = [] { return libraft::memory_storage(); };
    setup.make_transport = [&network, id] { return network.endpoint(id); };
    nodes.push_back(libraft::start_node(setup, std::make_unique<Counter>()).value());
    // end of sample
  }
  return nodes;
}

int main() {
  const libraft::LocalNetwork network;
  const Nodes nodes = start_nodes(network);
  if (!nodes[0]->wait_leader(10s)) return 1;
  libraft::LogIndex last;
  for (const char* command : {"up", "up", "down", "up"}) {
    const libraft::Applied applied = nodes[0]->submit(command).value();  // on any node
    std::cout << std::format("{}: {}\n", command, applied.reply);
    last = applied.index;
  }

  for (const auto& node : nodes) {
    if (!node->wait_applied(last, 10s)) return 1;
    const auto held = node->query("", {.consistency = libraft::Consistency::local});  // the state of this node
    std::cout << std::format("a node holds {}\n", held.value().reply);
  }
  return 0;
}
