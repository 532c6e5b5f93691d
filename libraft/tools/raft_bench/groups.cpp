#include "groups.hpp"

#include "hosts.hpp"

#include <algorithm>
#include <chrono>
#include <stdexcept>
#include <thread>

namespace libraft::bench {
namespace {

using Stopwatch = std::chrono::steady_clock;

constexpr std::chrono::seconds kLeadersPatience{180};
/// Longer than a leader waits before it hands over to the preferred one.
constexpr std::chrono::seconds kSleepPatience{30};

double seconds_since(Stopwatch::time_point begin) {
  return std::chrono::duration<double>(Stopwatch::now() - begin).count();
}

Resources note_peaks(const Hosts& hosts, IdleGroups& result) {
  const Resources now = hosts.resources();
  result.peak_rss_mib = std::max(result.peak_rss_mib, now.peak_rss_mib);
  result.threads = std::max(result.threads, now.threads);
  result.descriptors = std::max(result.descriptors, now.descriptors);
  return now;
}

/// Returns the seconds from `begin` until all groups have a leader.
double await_leaders(const Hosts& hosts, Stopwatch::time_point begin, IdleGroups& peaks) {
  while (!hosts.have_leaders()) {
    if (Stopwatch::now() > begin + kLeadersPatience) throw std::runtime_error("some groups elect no leader");
    note_peaks(hosts, peaks);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return seconds_since(begin);
}

double start_hosts(Hosts& hosts, IdleGroups& peaks) {
  const Stopwatch::time_point begin = Stopwatch::now();
  hosts.start_all();
  return await_leaders(hosts, begin, peaks);
}

/// Waits until the work of the start has ended. Returns how many groups sleep on the host with the fewest.
std::uint64_t await_sleep(const Hosts& hosts, std::uint64_t groups) {
  const Stopwatch::time_point deadline = Stopwatch::now() + kSleepPatience;
  while (true) {
    std::uint64_t asleep = groups;
    for (const HostReport& report : hosts.ask(Order::report)) asleep = std::min(asleep, report.asleep);
    if (asleep == groups || Stopwatch::now() > deadline) return asleep;
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
}

}  // namespace

Measurement measure_busy_groups(const Settings& settings) {
  Hosts hosts(settings);
  IdleGroups ignored;
  start_hosts(hosts, ignored);
  await_sleep(hosts, settings.groups);
  Measurement sum;
  double operations = 0;
  for (const HostReport& report : hosts.ask(Order::load)) {
    const Latencies& latencies = report.latencies;
    operations += latencies.operations;
    sum.ops_per_s += latencies.operations / latencies.seconds;
    sum.p50_us = std::max(sum.p50_us, latencies.p50_us);
    sum.p99_us = std::max(sum.p99_us, latencies.p99_us);
    sum.p999_us = std::max(sum.p999_us, latencies.p999_us);
    sum.cpu_us_per_op += report.cpu_us;
    sum.fdatasync_per_op += report.syncs;
    sum.allocations_per_op += report.allocations;
    sum.messages_per_op += static_cast<double>(report.messages);
    sum.snapshots += report.snapshots;
  }
  if (operations < 1) throw std::runtime_error("no operation was complete in time");
  sum.cpu_us_per_op /= operations;
  sum.fdatasync_per_op /= operations;
  sum.allocations_per_op /= operations;
  sum.messages_per_op /= operations;
  sum.bytes_per_s = sum.ops_per_s * static_cast<double>((100 - settings.reads_percent) * settings.command_bytes) / 100;
  sum.rss_mib = hosts.resources().peak_rss_mib;
  return sum;
}

IdleGroups measure_idle_groups(const Settings& settings) {
  Hosts hosts(settings);
  IdleGroups result;
  result.start_seconds = start_hosts(hosts, result);
  await_sleep(hosts, settings.groups);
  note_peaks(hosts, result);

  hosts.kill_all();
  result.restart_seconds = start_hosts(hosts, result);
  result.asleep = await_sleep(hosts, settings.groups);

  const Stopwatch::time_point idle_since = Stopwatch::now();
  const std::vector<double> before = hosts.cpu_seconds();
  std::this_thread::sleep_for(std::chrono::seconds(settings.seconds));
  const std::vector<double> after = hosts.cpu_seconds();
  for (std::size_t i = 0; i < after.size(); ++i) {
    result.cpu_percent = std::max(result.cpu_percent, 100 * (after[i] - before[i]) / seconds_since(idle_since));
  }
  result.rss_mib = note_peaks(hosts, result).rss_mib;

  const Stopwatch::time_point killed_at = Stopwatch::now();
  hosts.kill_last();
  result.failover_seconds = await_leaders(hosts, killed_at, result);
  note_peaks(hosts, result);
  return result;
}

}  // namespace libraft::bench
