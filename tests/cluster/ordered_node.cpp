// A member whose ordered client keeps 256 numbered commands in flight. It fails if a command of any client is
// reordered, lost or repeated, or if the time goes back. After each 256 results, it prints their count and the leader.
//
// Usage: ordered_node node|host ID FOLDER CLIENT ADDRESS...
#include <libraft/group_host.hpp>
#include <libraft/libraft.hpp>

#include <asio/use_future.hpp>

#include <chrono>
#include <cstdint>
#include <deque>
#include <future>
#include <iostream>
#include <map>
#include <memory>
#include <sstream>
#include <stdexcept>
#include <string>
#include <system_error>
#include <vector>

namespace {

constexpr std::uint64_t kInFlight = 256;
constexpr std::chrono::seconds kTimeout(120);

/// Counts the commands "CLIENT NUMBER" of each client, and replies with the count.
class Counts final : public libraft::StateMachine {
 public:
  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) {
      const std::string text(command.command());
      const std::size_t space = text.find(' ');
      const std::string count = std::to_string(++counts_[text.substr(0, space)]);
      if (text.substr(space + 1) != count) throw std::runtime_error("out of order: " + text);
      const std::int64_t time = command.time().time_since_epoch().count();
      if (time < time_) throw std::runtime_error("the time went back: " + text);
      time_ = time;
      command.reply(count);
    }
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    std::ostringstream words;
    words << time_;
    for (const auto& [client, count] : counts_) words << ' ' << client << ' ' << count;
    return libraft::snapshot_of(libraft::Bytes(words.str()));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto state = libraft::read_all(snapshot, 1u << 20);
    if (!state) return state.error();
    std::istringstream words{std::string(state->view())};
    words >> time_;
    counts_.clear();
    for (std::string client; words >> client;) words >> counts_[client];
    return {};
  }

 private:
  std::map<std::string, std::uint64_t> counts_;
  std::int64_t time_ = 1;  // so that a command without a stamp fails
};

void adjust(libraft::NodeOptions& options) {
  options.stamps_commands = true;
  options.core.snapshot_after_entries = 10'000;
  options.core.trailing_entries = 1000;  // so that some restarted members need a snapshot
}

[[noreturn]] void run_client(const libraft::OrderedClient& client, const std::string& name,
                             const libraft::RaftNode& node) {
  std::deque<std::future<libraft::Applied>> results;
  for (std::uint64_t number = 1;; ++number) {
    while (results.size() < kInFlight) {
      const libraft::Bytes command(name + ' ' + std::to_string(number + results.size()));
      results.push_back(client.async_submit(command, asio::use_future));
    }
    if (results.front().get().reply.view() != std::to_string(number)) throw std::runtime_error("a wrong reply");
    results.pop_front();
    if (number % kInFlight != 0) continue;
    const std::uint64_t leader = node.status().leader.value_or(libraft::NodeId{}).value;
    std::cout << "done=" << number << " leader=" << leader << std::endl;
  }
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() < 5 || (words[0] != "node" && words[0] != "host")) {
    std::cerr << "Usage: ordered_node node|host ID FOLDER CLIENT ADDRESS...\n";
    return 2;
  }
  const libraft::NodeId id{std::stoull(words[1])};
  std::vector<libraft::Peer> members;
  for (std::size_t at = 4; at < words.size(); ++at) members.push_back({{members.size() + 1}, words[at]});
  if (words[0] == "node") {
    const libraft::NodeSetup setup{.id = id, .folder = words[2], .members = members, .adjust = adjust};
    const auto node = libraft::start_node(setup, std::make_unique<Counts>()).value();
    run_client(node->ordered_client(kTimeout), words[3], *node);
  }
  const auto make = [](libraft::GroupId) { return std::make_unique<Counts>(); };
  const auto host =
      libraft::start_host(
          {.id = id, .folder = words[2], .members = members, .make_state_machine = make, .adjust = adjust})
          .value();
  if (const auto error = host->create({{1}})) throw std::system_error(error);
  run_client(host->ordered_client({1}, kTimeout), words[3], *host->group({1}));
} catch (const std::exception& error) {
  std::cerr << "ordered_node: " << error.what() << '\n';
  return 1;
}
