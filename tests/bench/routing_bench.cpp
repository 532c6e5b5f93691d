// Compares GroupHost::async_submit on the host of the leader with the same on a host without a replica.
//
// Four hosts run in this process, with TCP and files. The two clients take turns.
#include "support/counter.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/group_host.hpp>
#include <libraft/start_node.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <future>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

constexpr libraft::GroupId kGroup{1};
constexpr std::uint64_t kHosts = 4;
constexpr std::size_t kRounds = 5;
constexpr std::chrono::seconds kRoundTime{1};

/// Keeps a number of commands in flight for one round.
struct Client : std::enable_shared_from_this<Client> {
  Client(const libraft::GroupHost& through, std::size_t window) : host(through), open(window) {}

  void submit() {
    host.async_submit(kGroup, command, [self = shared_from_this()](std::error_code error, const libraft::Applied&) {
      ++(error ? self->failed : self->done);
      if (Clock::now() < self->end) return self->submit();
      if (--self->open == 0) self->ended.set_value();
    });
  }

  const libraft::GroupHost& host;
  const libraft::Bytes command{std::string(128, 'x')};
  const Clock::time_point end = Clock::now() + kRoundTime;
  std::atomic<std::size_t> open;
  std::atomic<std::uint64_t> done = 0;
  std::atomic<std::uint64_t> failed = 0;
  std::promise<void> ended;
};

double commands_per_second(const libraft::GroupHost& host, std::size_t window) {
  const Clock::time_point begin = Clock::now();
  const auto client = std::make_shared<Client>(host, window);
  for (std::size_t i = 0; i < window; ++i) client->submit();
  client->ended.get_future().wait();
  if (client->failed != 0) throw std::runtime_error("a command has failed");
  return static_cast<double>(client->done) / std::chrono::duration<double>(Clock::now() - begin).count();
}

double median_of(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  return values[values.size() / 2];
}

}  // namespace

int main() try {
  const libraft::test::TemporaryDirectory folder;
  libraft::HostSetup setup{.logger = libraft::stderr_logger(libraft::LogLevel::error)};
  setup.make_state_machine = [](libraft::GroupId) { return std::make_unique<libraft::test::Counter>(); };
  for (std::uint64_t id = 1; id <= kHosts; ++id)
    setup.members.push_back({{id}, "127.0.0.1:" + std::to_string(7040 + id)});
  std::vector<std::unique_ptr<libraft::GroupHost>> hosts;
  for (const libraft::Peer& peer : setup.members) {
    setup.id = peer.id;
    setup.folder = folder / std::to_string(peer.id.value);
    hosts.push_back(libraft::start_host(setup).value());
  }
  if (const auto error = hosts.front()->placement().create_groups({kGroup})) throw std::system_error(error);
  const libraft::PlacedGroup placed = hosts.front()->placement().status().groups.at(0);
  const auto& outside = *std::find_if(hosts.begin(), hosts.end(), [&placed](const auto& host) {
    return std::find(placed.voters.begin(), placed.voters.end(), host->id()) == placed.voters.end();
  });
  const auto& preferred = hosts.at(placed.leader.value - 1);
  if (const auto error = preferred->group(kGroup)->wait_leader(std::chrono::seconds(30)).error()) {
    throw std::system_error(error);
  }

  for (const std::size_t window : {1u, 64u, 1024u}) {
    std::vector<double> direct;
    std::vector<double> ratios;
    for (std::size_t round = 0; round < kRounds; ++round) {
      const libraft::NodeId leader = preferred->group(kGroup)->status().leader.value_or(placed.leader);
      direct.push_back(commands_per_second(*hosts.at(leader.value - 1), window));
      ratios.push_back(commands_per_second(*outside, window) / direct.back());
    }
    std::cout << window << " in flight: " << median_of(direct) << " commands/s on the leader's host, and "
              << median_of(ratios) << " of that without a replica\n";
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
