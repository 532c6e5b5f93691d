#include "limits.hpp"

#include "processes.hpp"

#include <libraft/file_system.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <new>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::bench {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::uint64_t kFileBytes = 16u << 20;

double us_since(Clock::time_point begin) {
  return std::chrono::duration<double, std::micro>(Clock::now() - begin).count();
}

double median(std::vector<double> values) {
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::nth_element(values.begin(), middle, values.end());
  return *middle;
}

/// A file that was full before, as those of wal_storage usually were. It starts over at its end.
class Log {
 public:
  Log(const std::string& path, std::uint64_t batch_bytes)
      : size_(std::max(kFileBytes, batch_bytes)), file_(files_->open(path, OpenMode::create_or_truncate).value()) {
    check(file_->write_at(0, std::string(size_, '\0')));
    check(file_->sync());
  }
  void append(std::string_view bytes) {
    if (at_ + bytes.size() > size_) at_ = 0;
    check(file_->write_at(at_, bytes));
    check(file_->sync());
    at_ += bytes.size();
  }

 private:
  static void check(std::error_code error) {
    if (error) throw std::system_error(error, "cannot write a file");
  }

  const std::shared_ptr<FileSystem> files_ = posix_file_system();
  const std::uint64_t size_;
  std::unique_ptr<File> file_;
  std::uint64_t at_ = 0;
};

struct Syncs {
  double median_us = 0;
  double a_second = 0;  ///< of all writers together
};

/// Lets one process for each node write and sync `bytes` at a time. They begin together, once all files are full.
Syncs measure_syncs(const Settings& settings, std::size_t bytes, double seconds) {
  struct Writers {
    std::atomic<std::size_t> ready;
    std::array<Syncs, kNodesMax> results;
  };
  Writers& writers = *new (shared_memory(sizeof(Writers))) Writers{};
  for (std::size_t i = 0; i < settings.nodes; ++i) {
    start_process("a writer", [&, i] {
      Log log(fmt::format("{}/writer-{}", settings.folder, i), bytes);
      const std::string batch(bytes, 'x');
      ++writers.ready;
      while (writers.ready < settings.nodes) std::this_thread::sleep_for(std::chrono::microseconds(200));
      std::vector<double> took;
      const Clock::time_point begin = Clock::now();
      while (us_since(begin) < seconds * 1e6) {
        const Clock::time_point before = Clock::now();
        log.append(batch);
        took.push_back(us_since(before));
      }
      const double a_second = static_cast<double>(took.size()) / us_since(begin) * 1e6;
      writers.results[i] = {median(took), a_second};
    });
  }
  wait_for(settings.nodes, [&] { writers.ready = settings.nodes; });
  Syncs all;
  std::vector<double> medians;
  for (std::size_t i = 0; i < settings.nodes; ++i) {
    medians.push_back(writers.results[i].median_us);
    all.a_second += writers.results[i].a_second;
  }
  all.median_us = median(medians);
  return all;
}

double measure_round_trips(double seconds) {
  const std::pair ends = connected_sockets();
  const int client = ends.first;
  const int server = ends.second;
  start_process("an echo", [client, server] {
    ::close(client);
    for (std::array<char, 64> bytes{}; read_all(server, bytes.data(), bytes.size());) {
      write_all(server, bytes.data(), bytes.size());
    }
  });
  ::close(server);
  std::array<char, 64> bytes{};
  std::vector<double> took;
  const Clock::time_point begin = Clock::now();
  while (us_since(begin) < seconds * 1e6) {
    const Clock::time_point before = Clock::now();
    write_all(client, bytes.data(), bytes.size());
    static_cast<void>(read_all(client, bytes.data(), bytes.size()));
    took.push_back(us_since(before));
  }
  ::close(client);
  wait_for(1, [] {});
  return median(took);
}

/// Writes each batch to its disk, and acknowledges it with one byte.
void follow(int leader, const std::string& path, std::size_t batch_bytes) {
  Log log(path, batch_bytes);
  const char done = 1;
  write_all(leader, &done, 1);
  for (std::string batch(batch_bytes, '\0'); read_all(leader, batch.data(), batch.size());) {
    log.append(batch);
    write_all(leader, &done, 1);
  }
}

}  // namespace

Latency measure_latency(const Settings& settings, double seconds) {
  const Syncs syncs = measure_syncs(settings, settings.command_bytes, seconds);
  return {syncs.median_us, syncs.a_second, measure_round_trips(seconds / 2)};
}

double measure_disk(const Settings& settings, double seconds) {
  const std::size_t batch_bytes = settings.window * settings.command_bytes;
  const double syncs_of_one =
      measure_syncs(settings, batch_bytes, seconds).a_second / static_cast<double>(settings.nodes);
  return syncs_of_one * static_cast<double>(batch_bytes);
}

double measure_replicator(const Settings& settings, double seconds) {
  const std::size_t batch_bytes = settings.window * settings.command_bytes;
  std::vector<pollfd> followers(settings.nodes - 1);
  for (std::size_t i = 0; i < followers.size(); ++i) {
    const std::pair ends = connected_sockets();
    const int client = ends.first;
    const int server = ends.second;
    start_process("a follower", [&, i, client, server] {
      ::close(client);
      for (std::size_t other = 0; other < i; ++other) ::close(followers[other].fd);
      follow(server, fmt::format("{}/replicator-{}", settings.folder, i + 1), batch_bytes);
    });
    ::close(server);
    followers[i] = {client, POLLIN, 0};
  }
  Log log(settings.folder + "/replicator-0", batch_bytes);
  char done = 0;
  for (const pollfd& follower : followers) static_cast<void>(read_all(follower.fd, &done, 1));  // its file is ready
  const std::string batch(batch_bytes, 'x');
  std::vector<std::uint64_t> acknowledged(followers.size());
  std::uint64_t batches = 0;
  const Clock::time_point begin = Clock::now();
  while (us_since(begin) < seconds * 1e6) {
    for (const pollfd& follower : followers) write_all(follower.fd, batch.data(), batch.size());
    log.append(batch);
    ++batches;
    while (std::cmp_less(std::count(acknowledged.begin(), acknowledged.end(), batches), settings.nodes / 2)) {
      ::poll(followers.data(), static_cast<nfds_t>(followers.size()), -1);
      for (std::size_t i = 0; i < followers.size(); ++i) {
        if ((followers[i].revents & POLLIN) != 0 && read_all(followers[i].fd, &done, 1)) ++acknowledged[i];
      }
    }
  }
  const double took = us_since(begin) / 1e6;
  for (const pollfd& follower : followers) {
    ::shutdown(follower.fd, SHUT_WR);
    while (read_all(follower.fd, &done, 1)) {  // until it has written all batches
    }
    ::close(follower.fd);
  }
  wait_for(followers.size(), [] {});
  return static_cast<double>(batches * settings.window) / took;
}

}  // namespace libraft::bench
