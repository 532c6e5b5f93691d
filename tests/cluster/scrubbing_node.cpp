// A cluster of one node whose scrub hardly pauses. It keeps each line of its input as a command, except for these:
//
//     snapshot    takes a snapshot
//     show        prints the size and the hash of the state, and the metrics of the scrub
//
// Usage: scrubbing_node wal|shared FOLDER ADDRESS
#include <libraft/group_host.hpp>
#include <libraft/libraft.hpp>

#include <chrono>
#include <exception>
#include <iostream>
#include <memory>
#include <string>
#include <system_error>
#include <vector>

namespace {

using namespace std::chrono_literals;

/// Concatenates its commands.
class Text final : public libraft::StateMachine {
 public:
  void apply(libraft::ApplyBatch& batch) override {
    for (const auto& command : batch) text_ += command.command();
  }
  libraft::Result<libraft::Bytes> query(std::string_view) override {
    return libraft::Bytes(std::to_string(text_.size()) + ":" + std::to_string(libraft::stable_hash(text_)));
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of(libraft::Bytes(std::string(text_)));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto state = libraft::read_all(snapshot, 1u << 30);
    if (state) text_ = state->view();
    return state.error();
  }

 private:
  std::string text_;
};

void adjust(libraft::NodeOptions& options) {
  options.scrub_pause = 0s;
  options.scrub_bytes_per_second = 64u << 20;
  options.sleep_interval = 0s;
  options.core.trailing_entries = 0;  // so that only the snapshot has the older commands
}

void serve(libraft::RaftNode& node) {
  for (std::string line; std::getline(std::cin, line);) {
    if (line == "show") {
      const auto state = node.query(std::string());
      const libraft::Metrics metrics = node.metrics();
      std::cout << "state=" << (state ? state->reply.view() : "unknown") << " scrubbed=" << metrics.bytes_scrubbed
                << " damage=" << metrics.damage_found << " repairs=" << metrics.repairs << std::endl;
      continue;
    }
    const std::error_code error =
        line == "snapshot" ? node.snapshot(60s).error() : node.submit(libraft::Bytes(std::move(line))).error();
    if (error) throw std::system_error(error);
    std::cout << "done" << std::endl;
  }
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() != 3 || (words[0] != "wal" && words[0] != "shared")) {
    std::cerr << "Usage: scrubbing_node wal|shared FOLDER ADDRESS\n";
    return 2;
  }
  const std::vector<libraft::Peer> members{{{1}, words[2]}};
  if (words[0] == "wal") {
    const libraft::NodeSetup setup{.id = {1}, .folder = words[1], .members = members, .adjust = adjust};
    serve(*libraft::start_node(setup, std::make_unique<Text>()).value());
    return 0;
  }
  const auto make_text = [](libraft::GroupId) { return std::make_unique<Text>(); };
  const auto host =
      libraft::start_host(
          {.id = {1}, .folder = words[1], .members = members, .make_state_machine = make_text, .adjust = adjust})
          .value();
  if (const auto error = host->create({{1}})) throw std::system_error(error);
  serve(*host->group({1}));
  return 0;
} catch (const std::exception& error) {
  std::cerr << "scrubbing_node: " << error.what() << '\n';
  return 1;
}
