// Three hosts of counters in this process, with real threads, files and sockets.
#pragma once

#include "support/counter.hpp"
#include "support/slow_build.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/group_host.hpp>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <fstream>
#include <future>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace libraft::test::hosts {

struct LineCollector final : Logger {
  [[nodiscard]] bool is_enabled(LogLevel wanted) const noexcept override { return wanted >= level; }
  void log(LogLevel, std::string_view line) noexcept override {
    const std::lock_guard lock(mutex);
    lines.emplace_back(line);
  }
  [[nodiscard]] bool has(std::string_view part) {
    const std::lock_guard lock(mutex);
    return std::any_of(lines.begin(), lines.end(),
                       [part](const std::string& line) { return line.find(part) != std::string::npos; });
  }

  LogLevel level = LogLevel::info;
  std::mutex mutex;
  std::vector<std::string> lines;
};

inline std::vector<GroupId> range(std::uint64_t first, std::uint64_t last) {
  std::vector<GroupId> groups;
  for (std::uint64_t id = first; id <= last; ++id) groups.push_back({id});
  return groups;
}

/// Waits for a state that no call announces. Returns false if it does not come.
template <class Condition>
bool comes_true(const Condition& condition, std::chrono::seconds limit = std::chrono::seconds(60)) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  return true;
}

inline std::string reply_of(const Result<Applied>& done) {
  return done ? std::string(done->reply.view()) : done.error().message();
}

/// Counts up, and returns the new count or the error.
inline std::string count_up(const GroupHost& host, std::uint64_t group) {
  SubmitOptions options;
  options.timeout = std::chrono::seconds(60);
  return reply_of(host.group({group})->submit(Bytes("up"), options));
}

/// Counts up through the router of the host, which needs no replica.
inline std::string routed_count(const GroupHost& host, std::uint64_t group) {
  SubmitOptions options;
  options.timeout = std::chrono::seconds(60);
  return reply_of(host.submit({group}, Bytes("up"), options));
}

inline void write_backup(Backup backup, const std::string& path) {
  std::ofstream file(path, std::ios::binary);
  std::string block(4096, '\0');
  for (std::size_t count = 0; (count = backup.read(block).value()) != 0;) file << block.substr(0, count);
}

struct HostCluster {
  HostCluster() {
    while (peers.size() < 3) add_peer();
  }
  /// The socket stays bound without listening, so that no other test gets its port.
  void add_peer() {
    auto& socket = reserved.emplace_back(context, asio::ip::tcp::v4());
    socket.set_option(asio::socket_base::reuse_address(true));
    socket.bind({asio::ip::address_v4::loopback(), 0});
    peers.push_back({{peers.size() + 1}, "127.0.0.1:" + std::to_string(socket.local_endpoint().port())});
  }

  [[nodiscard]] HostSetup setup_of(std::size_t id) const {
    HostSetup setup{.id = {id}, .folder = folder / std::to_string(id), .members = peers, .logger = lines};
    setup.make_state_machine = [](GroupId) { return std::make_unique<Counter>(); };
    setup.adjust = [](NodeOptions& options) {
      options.core.heartbeat_interval = std::chrono::milliseconds(100);
      options.core.election_timeout = std::chrono::milliseconds(1000);
      options.sleep_interval = std::chrono::seconds(2);
    };
    // Each start reads the unused part of the last file, which takes seconds with a sanitizer.
    if (kIsSlowBuild) setup.adjust_log = [](SharedLogOptions& options) { options.segment_bytes = 2u << 20; };
    return setup;
  }
  /// Returns the setup of a host that is the only voter of its groups.
  [[nodiscard]] HostSetup setup_alone() const {
    HostSetup setup = setup_of(1);
    setup.members.resize(1);
    return setup;
  }

  GroupHost& start(HostSetup setup) {
    std::unique_ptr<GroupHost>& host = running.at(setup.id.value);
    host = start_host(std::move(setup)).value();
    return *host;
  }
  void start_all() {
    for (const Peer& peer : peers) start(setup_of(peer.id.value));
  }
  /// Creates the groups on all hosts at the same time. Throws if that fails.
  void create_on_all(const std::vector<GroupId>& groups) {
    std::vector<std::future<std::error_code>> calls;
    for (const auto& host : running) {
      if (host) calls.push_back(std::async(std::launch::async, [&] { return host->create(groups); }));
    }
    for (auto& call : calls) {
      if (const std::error_code error = call.get()) throw std::system_error(error);
    }
  }

  TemporaryDirectory folder;
  asio::io_context context;
  std::vector<asio::ip::tcp::socket> reserved;
  std::vector<Peer> peers;
  std::shared_ptr<LineCollector> lines = std::make_shared<LineCollector>();
  std::array<std::unique_ptr<GroupHost>, 4> running;  ///< by id
};

}  // namespace libraft::test::hosts
