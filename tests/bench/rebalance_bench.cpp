// Measures a rebalance of 2000 small groups from three hosts to four, and the longest write meanwhile. Then it kills a
// host, and measures the longest write again.
//
// Each host is a process, with TCP and files. The first one writes to all groups in turn, 500 times a second.
#include "support/counter.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/group_host.hpp>
#include <libraft/start_node.hpp>

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <exception>
#include <future>
#include <iostream>
#include <list>
#include <memory>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr std::uint64_t kGroups = 2000;
constexpr std::chrono::milliseconds kWriteInterval{2};

libraft::Peer peer_of(std::uint64_t id) {
  return {{id}, "127.0.0.1:" + std::to_string(7040 + id)};
}

std::unique_ptr<libraft::GroupHost> start(std::uint64_t id, const libraft::test::TemporaryDirectory& folder) {
  libraft::HostSetup setup{{id}, folder / std::to_string(id), {peer_of(1), peer_of(2), peer_of(3)}};
  setup.make_state_machine = [](libraft::GroupId) { return std::make_unique<libraft::test::Counter>(); };
  setup.logger = libraft::stderr_logger(libraft::LogLevel::error);
  setup.budget.groups_max = 2 * kGroups;
  setup.cluster_exists = id > 3;
  if (setup.cluster_exists) setup.members.push_back(peer_of(id));
  return libraft::start_host(setup).value();
}

/// A host in a process of its own. Make it while this process has one thread.
class Child {
 public:
  Child(std::uint64_t id, const libraft::test::TemporaryDirectory& folder) : process_(fork()) {
    if (process_ < 0) throw std::system_error(errno, std::generic_category());
    if (process_ == 0) serve(id, folder);
  }
  ~Child() {
    kill(process_, SIGKILL);
    waitpid(process_, nullptr, 0);
  }
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;

 private:
  [[noreturn]] static void serve(std::uint64_t id, const libraft::test::TemporaryDirectory& folder) {
    try {
      const auto host = start(id, folder);
      pause();
    } catch (const std::exception& error) {
      std::cerr << error.what() << '\n';
    }
    _exit(1);
  }

  const pid_t process_;
};

void demand(std::error_code error) {
  if (error) throw std::system_error(error);
}

/// Writes while `work` runs, and prints the times of both.
template <class Work>
void measure(const char* name, const libraft::GroupHost& host, const Work& work) {
  const Clock::time_point begin = Clock::now();
  std::future<void> done = std::async(std::launch::async, work);
  std::vector<std::future<libraft::Result<Seconds>>> writes;
  libraft::SubmitOptions options;
  options.timeout = std::chrono::minutes(1);
  for (auto at = begin; done.wait_until(at) == std::future_status::timeout; at += kWriteInterval) {
    const auto took = std::make_shared<std::promise<libraft::Result<Seconds>>>();
    writes.push_back(took->get_future());
    const auto end = [took, sent = Clock::now()](std::error_code error, const libraft::Applied&) {
      error ? took->set_value(error) : took->set_value(Seconds(Clock::now() - sent));
    };
    host.async_submit({1 + writes.size() * 37 % kGroups}, libraft::Bytes("up"), options, end);
  }
  done.get();
  const Seconds whole = Clock::now() - begin;
  std::vector<double> times(writes.size());
  std::transform(writes.begin(), writes.end(), times.begin(), [](auto& write) { return write.get().value().count(); });
  std::sort(times.begin(), times.end());
  std::cout << name << ": " << whole.count() << " s; p99 of the writes " << times.at(times.size() * 99 / 100)
            << " s, the longest " << times.back() << " s" << std::endl;
}

}  // namespace

int main() try {
  const libraft::test::TemporaryDirectory folder;
  std::list<Child> others;
  for (std::uint64_t id = 2; id <= 4; ++id) others.emplace_back(id, folder);
  const auto host = start(1, folder);
  std::vector<libraft::GroupId> groups;
  while (groups.size() < kGroups) groups.push_back({groups.size() + 1});
  demand(host->placement().create_groups(groups));
  demand(host->placement().add_host(peer_of(4)));
  const auto write_to_all = [] { std::this_thread::sleep_for(kGroups * kWriteInterval); };
  measure("idle", *host, write_to_all);
  measure("rebalance", *host, [&host] { demand(host->placement().rebalance({.timeout = std::chrono::hours(1)})); });
  measure("kill", *host, [&] {
    others.pop_front();
    write_to_all();
  });
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
