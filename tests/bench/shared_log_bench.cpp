// Measures a shared log with 10 000 groups on real files: creating them, their maintenance, small writes, and a
// restart.
#include "support/temporary_directory.hpp"

#include <libraft/storage/shared_log.hpp>

#include <sys/resource.h>

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace libraft;

constexpr std::uint64_t kGroups = 10'000;
constexpr std::uint64_t kThreads = 8;
constexpr std::uint64_t kWriters = 1000;
constexpr std::uint64_t kRounds = 1000;

void require(bool holds, const char* what) {
  if (holds) return;
  std::cerr << "shared_log_bench: could not " << what << '\n';
  std::exit(1);
}

/// Prints the time of `work`, and the processor time of all threads for each of its `count` items.
template <class Work>
void measure(const char* name, std::uint64_t count, Work work) {
  const auto begun = std::chrono::steady_clock::now();
  const std::clock_t used = std::clock();
  work();
  const double each = 1e6 * static_cast<double>(std::clock() - used) / CLOCKS_PER_SEC / static_cast<double>(count);
  const std::chrono::duration<double> passed = std::chrono::steady_clock::now() - begun;
  std::cout << name << ": " << passed.count() << " s, " << each << " us of processor time each\n";
}

std::uint64_t peak_memory_bytes() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return static_cast<std::uint64_t>(usage.ru_maxrss) * 1024;
}

class Countdown final : public WriteListener {
 public:
  void on_written(std::error_code error) noexcept override {
    require(!error, "write");
    const std::lock_guard lock(mutex_);
    if (++written_ % kWriters == 0) is_complete_.notify_one();
  }
  void wait_for_round(std::uint64_t round) {
    std::unique_lock lock(mutex_);
    is_complete_.wait(lock, [&] { return written_ == round * kWriters; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable is_complete_;
  std::uint64_t written_ = 0;
};

struct Process {
  explicit Process(const std::string& folder) : log(shared_log(folder)) {
    require(!log->open(), "open the log");
    for (std::uint64_t group = 0; group < kGroups; ++group) {
      require(bool(storages.emplace_back(log->storage(GroupId{group}))->open()), "open a group");
    }
  }

  /// Like a node, it stores a memo after the format.
  void create_groups() {
    const Configuration genesis{{{{1}, "10.0.0.1:9081"}, {{2}, "10.0.0.2:9081"}, {{3}, "10.0.0.3:9081"}}, {}, {}};
    const auto create_from = [&](std::uint64_t first) {
      for (std::uint64_t group = first; group < kGroups; group += kThreads) {
        Storage& storage = *storages[group];
        require(!storage.format({{1}, {group}, {1}, {1}}, genesis) && !storage.write_memo(std::string(200, 'm')),
                "create a group");
      }
    };
    std::vector<std::thread> threads;
    threads.reserve(kThreads);
    for (std::uint64_t first = 0; first < kThreads; ++first) threads.emplace_back(create_from, first);
    for (std::thread& thread : threads) thread.join();
  }

  void keep_up() {
    for (const auto& storage : storages) {
      require(!storage->tend() && storage->free_bytes() && storage->reclaim() && storage->scrub(400'000), "keep up");
    }
  }

  void write_rounds() {
    const Bytes command(std::string(256, 'c'));
    for (std::uint64_t round = 1; round <= kRounds; ++round) {
      const Entry entry{{{round}, {1}}, EntryKind::command, command};
      WriteBatch batch;
      batch.entries = std::span(&entry, 1);
      for (std::uint64_t group = 0; group < kWriters; ++group) {
        require(storages[group]->begin_write(batch, countdown), "begin a write");
      }
      countdown.wait_for_round(round);
    }
  }

  Countdown countdown;
  std::unique_ptr<SharedLog> log;
  std::vector<std::unique_ptr<Storage>> storages;
};

}  // namespace

int main() {
  const test::TemporaryDirectory folder;
  const std::uint64_t memory = peak_memory_bytes();
  auto process = std::make_unique<Process>(folder.path());
  const auto restart = [&] {
    process.reset();
    process = std::make_unique<Process>(folder.path());
  };
  measure("create a group", kGroups, [&] { process->create_groups(); });
  std::cout << "memory of an idle group: " << (peak_memory_bytes() - memory) / kGroups << " bytes\n";
  measure("restart a group", kGroups, restart);
  measure("maintenance of a group", kGroups, [&] { process->keep_up(); });
  measure("write 256 bytes", kWriters * kRounds, [&] { process->write_rounds(); });
  measure("restart a group after the writes", kGroups, restart);
}
