#include "limits.hpp"

#include "base/digest.hpp"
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
#include <cstring>
#include <memory>
#include <new>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::bench {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::uint64_t kFileBytes = 16u << 20;
constexpr std::size_t kPageBytes = 4096;
/// Of each command of the replicator: its checksum and its number.
constexpr std::size_t kRecordHeaderBytes = 16;

double us_since(Clock::time_point begin) {
  return std::chrono::duration<double, std::micro>(Clock::now() - begin).count();
}

double median(std::vector<double> values) {
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::nth_element(values.begin(), middle, values.end());
  return *middle;
}

std::size_t in_whole_pages(std::size_t bytes) {
  return (bytes + kPageBytes - 1) / kPageBytes * kPageBytes;
}

/// A file that was full before, as those of wal_storage usually were. It starts over at its end.
class Log {
 public:
  Log(const std::string& path, std::size_t write_bytes_max)
      : size_(std::max<std::uint64_t>(kFileBytes, in_whole_pages(write_bytes_max))),
        file_(files_->open(path, OpenMode::create_or_truncate).value()) {
    // After one large write, the kernel may cache the file in large folios, and each sync would write a whole one.
    const std::string zeros(16 * kPageBytes, '\0');
    for (std::uint64_t at = 0; at < size_; at += zeros.size()) check(file_->write_at(at, zeros));
    check(file_->sync());
  }
  /// Writes the pages of `buffer` that hold its first `size` bytes. So no two writes share a page.
  void append(std::string_view buffer, std::size_t size) {
    const std::string_view pages = buffer.substr(0, in_whole_pages(size));
    if (at_ + pages.size() > size_) at_ = 0;
    check(file_->write_at(at_, pages));
    check(file_->sync());
    at_ += pages.size();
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
      const std::string batch(in_whole_pages(bytes), 'x');
      ++writers.ready;
      while (writers.ready < settings.nodes) std::this_thread::sleep_for(std::chrono::microseconds(200));
      std::vector<double> took;
      const Clock::time_point begin = Clock::now();
      while (us_since(begin) < seconds * 1e6) {
        const Clock::time_point before = Clock::now();
        log.append(batch, bytes);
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

std::uint64_t checksum_of(const char* record, std::size_t record_bytes) {
  return base::digest64(std::string_view(record + sizeof(std::uint64_t), record_bytes - sizeof(std::uint64_t)));
}

/// Copies `command` into each record of the batch, as a log must with the commands of its callers.
void encode_batch(std::string& buffer, std::string_view command, std::uint64_t first, std::size_t count) {
  const std::size_t record_bytes = kRecordHeaderBytes + command.size();
  for (std::size_t i = 0; i < count; ++i) {
    char* const record = &buffer[i * record_bytes];
    const std::uint64_t number = first + i;
    std::memcpy(record + sizeof number, &number, sizeof number);
    std::memcpy(record + kRecordHeaderBytes, command.data(), command.size());
    const std::uint64_t checksum = checksum_of(record, record_bytes);
    std::memcpy(record, &checksum, sizeof checksum);
  }
}

/// Checks and writes all batches that wait, with one sync, and acknowledges each with one byte.
void follow(int leader, const std::string& path, std::size_t record_bytes, std::size_t batch_bytes) {
  constexpr std::size_t kWriteBytesMax = 4u << 20;
  const std::size_t room = std::max<std::size_t>(kWriteBytesMax / batch_bytes, 1) * batch_bytes;
  Log log(path, room);
  std::string buffer(in_whole_pages(room), '\0');
  const std::string acknowledgements(room / batch_bytes, '+');
  write_all(leader, acknowledgements.data(), 1);
  while (true) {
    const ssize_t got = ::read(leader, buffer.data(), room);
    if (got <= 0) return;
    const auto received = static_cast<std::size_t>(got);
    const std::size_t batches = (received + batch_bytes - 1) / batch_bytes;
    const std::size_t size = batches * batch_bytes;
    if (received < size && !read_all(leader, &buffer[received], size - received)) return;
    for (std::size_t at = 0; at < size; at += record_bytes) {
      const std::uint64_t checksum = checksum_of(&buffer[at], record_bytes);
      if (std::memcmp(&buffer[at], &checksum, sizeof checksum) != 0) throw std::runtime_error("a checksum is wrong");
    }
    log.append(buffer, size);
    write_all(leader, acknowledgements.data(), batches);
  }
}

/// Returns how many batches the follower has acknowledged since the last call.
std::uint64_t read_acknowledgements(int follower) {
  std::array<char, 256> bytes{};
  const ssize_t got = ::read(follower, bytes.data(), bytes.size());
  if (got <= 0) throw std::runtime_error("a follower of the replicator has ended");
  return static_cast<std::uint64_t>(got);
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
  const std::size_t record_bytes = kRecordHeaderBytes + settings.command_bytes;
  const std::size_t batch_bytes = settings.window * record_bytes;
  std::vector<pollfd> followers(settings.nodes - 1);
  for (std::size_t i = 0; i < followers.size(); ++i) {
    const std::pair ends = connected_sockets();
    const int client = ends.first;
    const int server = ends.second;
    start_process("a follower", [&, i, client, server] {
      ::close(client);
      for (std::size_t other = 0; other < i; ++other) ::close(followers[other].fd);
      follow(server, fmt::format("{}/replicator-{}", settings.folder, i + 1), record_bytes, batch_bytes);
    });
    ::close(server);
    followers[i] = {client, POLLIN, 0};
  }
  Log log(settings.folder + "/replicator-0", batch_bytes);
  char done = 0;
  for (const pollfd& follower : followers) static_cast<void>(read_all(follower.fd, &done, 1));  // its file is ready
  const std::string command(settings.command_bytes, 'x');
  std::string batch(in_whole_pages(batch_bytes), '\0');
  std::vector<std::uint64_t> acknowledged(followers.size());
  std::uint64_t batches = 0;
  const Clock::time_point begin = Clock::now();
  while (us_since(begin) < seconds * 1e6) {
    encode_batch(batch, command, batches * settings.window, settings.window);
    for (const pollfd& follower : followers) write_all(follower.fd, batch.data(), batch_bytes);
    log.append(batch, batch_bytes);
    ++batches;
    while (std::cmp_less(std::count(acknowledged.begin(), acknowledged.end(), batches), settings.nodes / 2)) {
      ::poll(followers.data(), static_cast<nfds_t>(followers.size()), -1);
      for (std::size_t i = 0; i < followers.size(); ++i) {
        if (followers[i].revents != 0) acknowledged[i] += read_acknowledgements(followers[i].fd);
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
