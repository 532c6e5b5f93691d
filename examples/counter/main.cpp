// A replicated counter. Start it in three terminals: counter 1, counter 2 and counter 3. Press Enter in any of them.
#include <libraft/libraft.hpp>

#include <format>
#include <iostream>

// The state that the cluster replicates. Every node executes the same commands in the same order.
struct Counter final : libraft::StateMachine {
  int value = 0;

  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) command.reply(std::to_string(++value));
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of(libraft::Bytes(std::to_string(value)));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto state = libraft::read_all(snapshot, 100);
    if (state) value = std::stoi(std::string(state->view()));
    return state.error();
  }
};

int main(int argc, char** argv) try {
  const std::string id = argc == 2 ? argv[1] : "";
  if (id != "1" && id != "2" && id != "3") {
    std::cerr << "Usage: counter 1|2|3\n";
    return 2;
  }
  const std::vector<libraft::Peer> members{{{1}, "127.0.0.1:7001"}, {{2}, "127.0.0.1:7002"}, {{3}, "127.0.0.1:7003"}};
  const libraft::NodeSetup setup{.id = {std::stoull(id)}, .folder = "counter-" + id, .members = members};
  const auto node = libraft::start_node(setup, std::make_unique<Counter>()).value();
  std::cout << "Node " << id << " runs. Press Enter to count." << std::endl;
  for (std::string line; std::getline(std::cin, line);) {
    const auto counted = node->submit("up", {.timeout = std::chrono::seconds(10)});  // on any node, exactly once
    if (counted) std::cout << std::format("The cluster counted to {}.", counted->reply) << std::endl;
    if (!counted) std::cout << std::format("No confirmation: {}", counted.failure()) << std::endl;
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
