// A soak test: hosts with real threads, files and sockets, whose groups, clients and hosts come and go.
//
//   GLIBC_TUNABLES=glibc.malloc.tcache_count=0 soak [SECONDS]   the default is 1800
//
// Without that variable, glibc caches up to 240 KB of freed blocks for each thread, and mallinfo2() counts them as
// used. These caches fill so slowly that they look like a leak.
//
// Each cycle does the same work, and ends with as many groups and hosts as it began with. So the last third of the run
// must need no more memory, files, disk space or processor time than the second one, and each group must have counted
// each acknowledged command. All hosts share this process. The first two never restart, so that their leaks stay.
//
// One new host a minute stays within the noise, although groups remember their former members up to a bound; see
// docs/internals/costs.md.
#include "support/counter.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/group_host.hpp>
#include <libraft/ordered_client.hpp>
#include <libraft/start_node.hpp>

#include <asio/use_future.hpp>

#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <exception>
#include <filesystem>
#include <future>
#include <iostream>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace libraft;
using namespace std::chrono_literals;
using Steady = std::chrono::steady_clock;

constexpr std::uint64_t kFirstHosts = 4;
constexpr std::uint64_t kLastingGroups = 40;
constexpr std::uint64_t kPassingGroups = 20;
constexpr int kWritesOfPhase = 5;
constexpr std::uint64_t kRoundsOfCycle = 10;
/// Leaves the processors to other work.
constexpr auto kRoundMin = 5s;
constexpr auto kCallTimeout = 2min;

struct Measure {
  const char* name;
  double share;  ///< by which it may grow
  double noise;  ///< and the amount
};
constexpr std::array kMeasures{Measure{"heap in KiB", 0.05, 1024}, Measure{"descriptors", 0.05, 8},
                               Measure{"files", 0.05, 16}, Measure{"disk in KiB", 0.1, 2048},
                               Measure{"processor ms of a cycle", 0.3, 0}};
using Sample = std::array<double, kMeasures.size()>;

class Soak {
 public:
  Soak() {
    for (std::uint64_t id = 1; id <= kFirstHosts; ++id) start(id);
    create(kLastingGroups);
  }

  void cycle() {
    // The ids of the hosts rise for ever, like those of the groups.
    const std::uint64_t guest = kFirstHosts + ++cycles_;
    start(guest);
    call("add_host", [&](std::string* why) { return placement().add_host(peer_of(guest), options(), why); });
    call("rebalance", [&](std::string* why) { return placement().rebalance(options(), why); });
    for (std::uint64_t round = 0; round < kRoundsOfCycle; ++round) {
      const Steady::time_point next = Steady::now() + kRoundMin;
      const std::vector<GroupId> passing = create(kPassingGroups);
      write();
      const std::uint64_t restarted = kFirstHosts - round % 2;
      hosts_.erase(restarted);
      write();
      start(restarted);
      if (round == kRoundsOfCycle / 2) remove(guest);
      write();
      call("delete_groups", [&](std::string* why) { return placement().delete_groups(passing, options(), why); });
      for (const GroupId group : passing) counts_.erase(group);
      std::this_thread::sleep_until(next);
    }
    // The hosts remove these files after the call has returned. A sample must not depend on how far they are.
    for (const Steady::time_point end = Steady::now() + kCallTimeout; has_files_of_deleted_groups();) {
      if (Steady::now() >= end) throw std::runtime_error("a host keeps files of deleted groups");
      std::this_thread::sleep_for(100ms);
    }
  }

  [[nodiscard]] Sample sample() {
    namespace fs = std::filesystem;
    double files = 0;
    double bytes = 0;
    std::error_code gone;
    for (fs::recursive_directory_iterator at(folder_ / "", gone); !gone && at != end(at); at.increment(gone)) {
      std::error_code no_file;
      const std::uintmax_t size = at->file_size(no_file);
      files += 1;
      bytes += no_file ? 0 : static_cast<double>(size);
    }
    const struct mallinfo2 heap = mallinfo2();
    const std::clock_t before = std::exchange(clock_, std::clock());
    return {static_cast<double>(heap.uordblks + heap.hblkhd) / 1024,
            static_cast<double>(std::distance(fs::directory_iterator("/proc/self/fd"), {})), files, bytes / 1024,
            1000.0 * static_cast<double>(clock_ - before) / CLOCKS_PER_SEC};
  }

 private:
  [[nodiscard]] static PlacementOptions options() { return {.timeout = kCallTimeout}; }
  [[nodiscard]] Placement& placement() { return hosts_.at(1)->placement(); }
  /// A guest takes the port of an earlier one.
  [[nodiscard]] static Peer peer_of(std::uint64_t id) {
    const std::uint64_t place = id <= kFirstHosts ? id : kFirstHosts + 1 + id % 5;
    return {{id}, "127.0.0.1:" + std::to_string(20'000 + static_cast<std::uint64_t>(getpid() % 400) * 10 + place)};
  }
  template <class Call>
  static void call(const std::string& name, const Call& work) {
    std::string reason;
    if (work(&reason)) throw std::runtime_error(name + ": " + reason);
  }

  /// In the folder "founded", the name of a group's file begins with its id; see docs/internals/formats.md.
  [[nodiscard]] bool has_files_of_deleted_groups() const {
    for (const auto& [id, host] : hosts_) {
      for (const auto& file : std::filesystem::directory_iterator(folder_ / (std::to_string(id) + "/founded"))) {
        const GroupId group{std::strtoull(file.path().filename().c_str(), nullptr, 10)};
        if (group.value != 0 && !counts_.contains(group)) return true;
      }
    }
    return false;
  }

  void start(std::uint64_t id) {
    HostSetup setup{.id = {id}, .folder = folder_ / std::to_string(id), .logger = stderr_logger(LogLevel::error)};
    for (std::uint64_t first = 1; first <= kFirstHosts; ++first) setup.members.push_back(peer_of(first));
    setup.cluster_exists = id > kFirstHosts;
    if (setup.cluster_exists) setup.members.push_back(peer_of(id));
    setup.make_state_machine = [](GroupId) { return std::make_unique<test::Counter>(); };
    // So that the log and the caches reach their sizes within the first third.
    setup.budget.groups_max = 256;
    setup.budget.cache_bytes = 4u << 20;
    setup.adjust = [](NodeOptions& node) { node.core.trailing_entries = 16; };
    setup.adjust_log = [](SharedLogOptions& log) {
      log.segment_bytes = 256u << 10;
      log.log_bytes_goal = 2u << 20;
    };
    std::string reason;
    auto host = start_host(std::move(setup), &reason);
    if (!host) throw std::runtime_error("start_host: " + reason);
    hosts_[id] = *std::move(host);
  }

  void remove(std::uint64_t id) {
    call("remove_host", [&](std::string* why) { return placement().remove_host({id}, options(), why); });
    if (!hosts_.at(id)->set_aside().empty()) throw std::runtime_error("a removed host has set a replica aside");
    hosts_.erase(id);
    std::filesystem::remove_all(folder_ / std::to_string(id));
  }

  std::vector<GroupId> create(std::uint64_t count) {
    std::vector<GroupId> groups;
    while (groups.size() < count) groups.push_back({++last_group_});
    call("create_groups", [&](std::string* why) { return placement().create_groups(groups, options(), why); });
    for (const GroupId group : groups) counts_[group] = 0;
    return groups;
  }

  /// Each group gets a new client. No call may fail, so each reply must be the next number.
  void write() {
    struct Writer {
      GroupId group;
      OrderedClient client;
      std::vector<std::future<Applied>> replies = {};
    };
    std::vector<Writer> writers;
    writers.reserve(counts_.size());
    for (const auto& [group, count] : counts_) {
      Writer& writer =
          writers.emplace_back(Writer{group, hosts_.at(1 + group.value % 2)->ordered_client(group, kCallTimeout)});
      for (int i = 0; i < kWritesOfPhase; ++i)
        writer.replies.push_back(writer.client.async_submit(Bytes(std::string(200, 'x')), asio::use_future));
    }
    for (Writer& writer : writers) {
      for (std::future<Applied>& reply : writer.replies) {
        if (reply.get().reply.view() != std::to_string(++counts_.at(writer.group)))
          throw std::runtime_error("group " + std::to_string(writer.group.value) + " has lost or repeated a command");
      }
    }
  }

  test::TemporaryDirectory folder_;
  std::map<std::uint64_t, std::unique_ptr<GroupHost>> hosts_;
  std::map<GroupId, std::uint64_t> counts_;
  std::uint64_t last_group_ = 0;
  std::uint64_t cycles_ = 0;
  std::clock_t clock_ = 0;
};

double median_of_third(const std::vector<Sample>& samples, std::size_t third, std::size_t measure) {
  std::vector<double> values;
  for (std::size_t i = samples.size() * third / 3; i < samples.size() * (third + 1) / 3; ++i)
    values.push_back(samples[i][measure]);
  std::sort(values.begin(), values.end());
  return values.at(values.size() / 2);
}

}  // namespace

int main(int argc, char** argv) try {
  const Steady::time_point end = Steady::now() + std::chrono::seconds(argc > 1 ? std::stoi(argv[1]) : 1800);
  Soak soak;
  std::vector<Sample> samples;
  while (Steady::now() < end || samples.size() < 3) {
    soak.cycle();
    samples.push_back(soak.sample());
  }
  bool is_flat = true;
  std::cout << samples.size() << " cycles; the medians of the thirds:\n";
  for (std::size_t i = 0; i < kMeasures.size(); ++i) {
    const double second = median_of_third(samples, 1, i);
    const double last = median_of_third(samples, 2, i);
    const bool grows = last > second * (1 + kMeasures[i].share) + kMeasures[i].noise;
    std::cout << kMeasures[i].name << ": " << median_of_third(samples, 0, i) << ", " << second << ", " << last
              << (grows ? ": GROWS\n" : "\n");
    is_flat = is_flat && !grows;
  }
  return is_flat ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
