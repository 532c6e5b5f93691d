#include "operations.hpp"

#include "cluster.hpp"
#include "load.hpp"
#include "processes.hpp"

#include <algorithm>
#include <new>
#include <span>
#include <vector>

namespace libraft::bench {
namespace {

/// Frees as many log files as wal_storage keeps for reuse, beside the entries that stay after a snapshot.
constexpr std::uint64_t kFillBytes = 96 * kMebibyte;

/// Writes until wal_storage uses its files again, as in a service that has run for hours. The first write to each part
/// of a new file takes longer.
void fill_log(RaftNode& node, const Settings& settings) {
  Settings fill;
  fill.call = settings.call;
  // Large commands keep more of the log after a snapshot. Small ones would take long.
  fill.command_bytes = std::max<std::uint64_t>(settings.command_bytes, 2048);
  fill.window = std::min<std::uint64_t>(8 * kMebibyte / fill.command_bytes, settings.round_trip_ms > 0 ? 4096 : 256);
  if (!settings.has_default_snapshots()) {
    return Load(node, fill).run_until([&] { return node.status().applied.value * fill.command_bytes >= kFillBytes; });
  }
  // The first compaction may free only a few entries. At the second, the log has reached its steady size.
  LogId start;
  int compactions = 0;
  Load(node, fill).run_until([&] {
    const LogId now = node.status().log_start;
    if (now != start) ++compactions;
    start = now;
    return compactions == 2;
  });
}

void warm_up(Cluster& cluster, RaftNode& node, const Settings& settings) {
  if (settings.storage == "wal" && settings.reads_percent < 100) fill_log(node, settings);
  cluster.await_applied(node.status().applied, settings.nodes);
  // Runs with and without snapshots then begin alike: with log files to reuse, and with a snapshot to replace.
  if (!settings.has_default_snapshots()) cluster.take_snapshots();
  cluster.end_warm_up();
}

struct Usage {
  double cpu_us = 0;
  double syncs = 0;
  std::uint64_t snapshots = 0;
};

Usage sum_of(std::span<const Meter> meters) {
  Usage sum;
  for (const Meter& meter : meters) {
    sum.cpu_us += static_cast<double>(meter.cpu_us);
    sum.syncs += static_cast<double>(meter.syncs);
    sum.snapshots += meter.snapshots_taken;
  }
  return sum;
}

Measurement measure_on(Cluster& cluster, RaftNode& node, const Settings& settings) {
  warm_up(cluster, node, settings);
  std::vector<Usage> usages;
  const Latencies latencies = Load(node, settings).measure([&] { usages.push_back(sum_of(cluster.meters(node))); });
  Measurement measured;
  measured.ops_per_s = latencies.operations / latencies.seconds;
  const double part_of_commands = static_cast<double>(100 - settings.reads_percent) / 100;
  measured.bytes_per_s = measured.ops_per_s * part_of_commands * static_cast<double>(settings.command_bytes);
  measured.p50_us = latencies.p50_us;
  measured.p99_us = latencies.p99_us;
  measured.p999_us = latencies.p999_us;
  measured.cpu_us_per_op = (usages[1].cpu_us - usages[0].cpu_us) / latencies.operations;
  measured.fdatasync_per_op = (usages[1].syncs - usages[0].syncs) / latencies.operations;
  measured.snapshots = usages[1].snapshots - usages[0].snapshots;
  const std::span<const Meter> meters = cluster.meters(node);
  for (std::size_t i = 0; i < meters.size(); ++i) {
    // That process also holds what the load has measured.
    if (i + 1 == node.status().identity.node.value && !settings.in_process && meters.size() > 1) continue;
    measured.rss_mib = std::max(measured.rss_mib, static_cast<double>(meters[i].rss_kib) / 1024);
  }
  return measured;
}

}  // namespace

Measurement measure_operations(const Settings& settings) {
  Measurement& result = *new (shared_memory(sizeof(Measurement))) Measurement{};
  Cluster cluster(settings);
  cluster.run([&](RaftNode& node) { result = measure_on(cluster, node, settings); });
  return result;
}

}  // namespace libraft::bench
