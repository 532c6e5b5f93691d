// raft_bench: measures how fast a cluster on this machine is.
#include "bare_loop.hpp"
#include "command_line.hpp"
#include "groups.hpp"
#include "limits.hpp"
#include "operations.hpp"
#include "transfer.hpp"

#include <libraft/options.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

namespace {

using libraft::bench::kMebibyte;
using libraft::bench::kNodesMax;
using libraft::bench::Measurement;
using libraft::bench::Settings;

constexpr char kAbout[] =
    "Measures how fast a cluster is: processes on this machine, connected by TCP, each with a durable log. A\n"
    "command counts when a majority has synced it. The last line is JSON.";

#ifdef LIBRAFT_HAS_READABLE
const std::vector<std::string> kStorages{"memory", "wal", "json"};
const std::vector<std::string> kTransports{"tcp", "http", "local"};
#else
const std::vector<std::string> kStorages{"memory", "wal"};
const std::vector<std::string> kTransports{"tcp", "local"};
#endif

constexpr std::uint64_t kStateMibMax = 1u << 20;
constexpr std::uint64_t kInFlightMibMax = 1024;
constexpr std::uint64_t kGroupsMax = 100'000;
constexpr std::uint64_t kLogsMax = 64;
constexpr std::uint64_t kBaselineWindow = 1024;

/// Returns what is wrong with the options of the cluster, or nothing.
std::string cluster_problem(const Settings& settings) {
  if (settings.nodes > kNodesMax) return fmt::format("--nodes takes 1 to {}", kNodesMax);
  if (settings.transport == "local" && !settings.in_process) return "--transport local needs --in-process";
#ifndef LIBRAFT_HAS_TLS
  if (settings.tls) return "--tls needs a build with OpenSSL and LIBRAFT_TLS=ON";
#endif
  if (settings.tls && settings.transport != "tcp") return "--tls needs --transport tcp";
  if (!(settings.round_trip_ms >= 0 && settings.round_trip_ms <= 500)) return "--round-trip-ms takes 0 to 500";
  if (settings.snapshot_seconds.value_or(0) > 3600) return "--snapshot-seconds takes 0.01 to 3600";
  if (settings.state_mib > kStateMibMax) return fmt::format("--state-mib takes at most {}", kStateMibMax);
  return {};
}

/// Returns what is wrong with the options of the measurement, or nothing.
std::string load_problem(const Settings& settings, const std::string& limit) {
  if (settings.transfer && settings.state_mib == 0) return "--transfer needs --state-mib";
  if (settings.transfer && (!limit.empty() || settings.rate || settings.reads_percent > 0 ||
                            settings.node != "leader" || !settings.has_default_snapshots())) {
    return "--transfer measures an idle cluster with default options. Leave out --limit, --limits, --rate, --reads, "
           "--node, --snapshot-entries and --snapshot-seconds";
  }
  if (settings.node == "follower" && settings.nodes == 1) return "--node follower needs at least two nodes";
  if (settings.node == "follower" && settings.call == "propose" && settings.reads_percent < 100) {
    return "--node follower needs --call submit or --reads 100";
  }
  if (settings.form != "callback") {
    if (settings.call != "submit") return "--form needs --call submit";
    if (settings.rate || settings.reads_percent > 0 || settings.groups != 0)
      return "--form only writes to one group. Leave out --rate, --reads and --groups";
    if (settings.form == "blocking" && settings.window > 1024)
      return "--form blocking takes a --window of at most 1024";
  }
  if (settings.reads_percent > 100) return "--reads takes at most 100";
  if (settings.max_age_ms > 0 && settings.reads_percent == 0) return "--max-age-ms needs --reads";
  if (settings.max_age_ms > 3'600'000) return "--max-age-ms takes at most 3600000";
  if (settings.reads_feed && (settings.groups != 0 || settings.transfer))
    return "--feed works with neither --groups nor --transfer";
  if (settings.readers > 0 && settings.transfer) return "--readers does not work with --transfer";
  if (settings.rate && *settings.rate <= 0) return "--rate must be above 0";
  const std::size_t overhead = settings.call != "propose" ? libraft::SubmitOptions::kOverheadBytes : 0;
  const std::size_t bytes_max = libraft::CoreOptions().command_bytes_max - overhead;
  if (settings.command_bytes > bytes_max) {
    return fmt::format("--bytes takes at most {} with --call {}", bytes_max, settings.call);
  }
  if (settings.window > kInFlightMibMax * kMebibyte / settings.command_bytes) {
    return fmt::format("--window times --bytes must be at most {} MiB", kInFlightMibMax);
  }
  return {};
}

/// Returns what is wrong with the options for many groups, or nothing.
std::string groups_problem(const Settings& settings, const std::string& limit) {
  if (settings.call == "route" && (settings.reads_percent > 0 || settings.readers > 0 || settings.has_stuck_group))
    return "--call route only writes, to all groups. Leave out --reads, --readers and --stuck";
  if (settings.groups == 0) {
    if (settings.call == "route") return "--call route needs --groups";
    if (settings.idle || settings.baseline) return "--idle and --baseline need --groups";
    const bool is_for_hosts =
        settings.workers != 0 || settings.logs != 1 || settings.counts_allocations || settings.has_stuck_group;
    return is_for_hosts ? "--workers, --logs, --allocations and --stuck need --groups" : "";
  }
  if (settings.call == "ordered") return "--call ordered works on one group. Leave out --groups";
  if (settings.logs > kLogsMax) return fmt::format("--logs takes 1 to {}", kLogsMax);
  if (settings.has_stuck_group && (settings.groups < 2 || settings.window < 2))
    return "--stuck needs another group with operations";
  if (settings.groups > kGroupsMax) return fmt::format("--groups takes 1 to {}", kGroupsMax);
  const bool is_plain = settings.storage == "wal" && settings.transport == "tcp" && !settings.in_process &&
                        settings.node == "leader" && settings.round_trip_ms <= 0 && !settings.link_mbit;
  if (!is_plain || (!limit.empty() && limit != "all") || settings.transfer || !settings.has_default_snapshots()) {
    return "--groups works only with --window, --rate, --bytes, --reads, --seconds, --call, --nodes, --tls, "
           "--state-mib, "
           "--folder, --idle, --baseline, --limits, --workers, --logs, --allocations, --readers and --stuck";
  }
  if (!limit.empty() && (settings.idle || settings.reads_percent > 0 || settings.tls)) {
    return "the bare loop of --limits only writes, without TLS. Leave out --idle, --reads and --tls";
  }
  if (settings.rate && (!limit.empty() || settings.idle || settings.baseline))
    return "with --groups, --rate works with none of --limits, --idle and --baseline";
  if (settings.idle && settings.baseline) return "--baseline compares operations, so leave out --idle";
  if (settings.idle && settings.nodes < 3) return "--idle kills a node, so it needs at least three";
  return {};
}

std::string describe(const Settings& settings) {
  return settings.rate ? fmt::format("{} operations a second", *settings.rate)
                       : fmt::format("{} operations in flight", settings.window);
}

/// Measures and prints the limit of this name, or all of them. Returns their JSON fields, each after a comma.
std::string report_limits(const Settings& settings, const std::string& limit, const Measurement& cluster) {
  const bool is_all = limit == "all";
  const double seconds = static_cast<double>(settings.seconds) / (is_all ? 2 : 1);
  std::string json;
  if (is_all) {
    const libraft::bench::Latency it = libraft::bench::measure_latency(settings, seconds);
    fmt::print("this machine: fdatasync {:.0f} us, round trip {:.0f} us\n", it.fdatasync_us, it.round_trip_us);
    json += fmt::format(R"(,"fdatasync_us":{:.1f},"fdatasync_per_s":{:.0f},"round_trip_us":{:.1f})", it.fdatasync_us,
                        it.fdatasync_per_s, it.round_trip_us);
  }
  if (is_all || limit == "disk") {
    const double disk = libraft::bench::measure_disk(settings, seconds);
    const double ratio = cluster.bytes_per_s / disk;
    fmt::print("the disk: {:.1f} MB/s for each of {} syncing writers; libraft reaches {:.2f} of that\n", disk / 1e6,
               settings.nodes, ratio);
    json += fmt::format(R"(,"disk_bytes_per_s":{:.0f},"disk_ratio":{:.3f})", disk, ratio);
  }
  if (is_all || limit == "replicator") {
    const double replicator = libraft::bench::measure_replicator(settings, seconds);
    fmt::print("a replicator without Raft: {:.0f} commands/s\n", replicator);
    json += fmt::format(R"(,"replicator_per_s":{:.0f})", replicator);
  }
  return json;
}

std::string json_fields(const Measurement& it) {
  return fmt::format(R"("ops_per_s":{:.0f},"p50_us":{:.1f},"p99_us":{:.1f},"p999_us":{:.1f},"cpu_us_per_op":{:.2f},)"
                     R"("fdatasync_per_op":{:.4f},"rss_mib":{:.1f},"bytes_per_s":{:.0f},"snapshots":{})",
                     it.ops_per_s, it.p50_us, it.p99_us, it.p999_us, it.cpu_us_per_op, it.fdatasync_per_op, it.rss_mib,
                     it.bytes_per_s, it.snapshots);
}

void report_operations(const Settings& settings, const std::string& limit) {
  const Measurement it = libraft::bench::measure_operations(settings);
  fmt::print("{}, {} bytes each: {:.0f} operations/s, p50 {:.0f} us, p99 {:.0f} us, p99.9 {:.0f} us, {} snapshots\n",
             describe(settings), settings.command_bytes, it.ops_per_s, it.p50_us, it.p99_us, it.p999_us, it.snapshots);
  if (it.snapshots == 0 && settings.snapshot_entries.value_or(0) > 0) {
    fmt::print(stderr,
               "raft_bench: no node took a snapshot. The log must grow by --snapshot-entries and by --state-mib first: "
               "raise --seconds or --bytes, or use --snapshot-seconds\n");
  }
  const std::string limits = report_limits(settings, limit, it);
  fmt::print("{{{}{}}}\n", json_fields(it), limits);
}

void report_transfer(const Settings& settings) {
  const double seconds = libraft::bench::measure_transfer(settings);
  const std::uint64_t bytes = settings.state_mib * kMebibyte;
  const double speed = static_cast<double>(bytes) / seconds;
  fmt::print("a snapshot of {} MiB reached a new node in {:.3f} s: {:.2f} MB/s\n", settings.state_mib, seconds,
             speed / 1e6);
  fmt::print(R"({{"transfer_bytes":{},"transfer_seconds":{:.4f},"transfer_bytes_per_s":{:.0f}}})"
             "\n",
             bytes, seconds, speed);
}

void report_busy_groups(const Settings& settings, bool measures_limit) {
  const Measurement it = libraft::bench::measure_busy_groups(settings);
  fmt::print("{} groups, {}, {} bytes each: {:.0f} operations/s, p50 {:.0f} us, p99 {:.0f} us, {} snapshots\n",
             settings.groups, describe(settings), settings.command_bytes, it.ops_per_s, it.p50_us, it.p99_us,
             it.snapshots);
  fmt::print("an operation takes {:.1f} messages between replicas, and {:.0f} us of processor time on all hosts\n",
             it.messages_per_op, it.cpu_us_per_op);
  std::string more = fmt::format(R"(,"messages_per_command":{:.2f})", it.messages_per_op);
  if (settings.counts_allocations) {
    fmt::print("{:.1f} allocations for each operation, on all hosts together\n", it.allocations_per_op);
    more += fmt::format(R"(,"allocations_per_op":{:.1f})", it.allocations_per_op);
  }
  if (measures_limit) {
    std::fflush(stdout);
    const Measurement bare = libraft::bench::measure_bare_loop(settings);
    const double ratio = it.ops_per_s / bare.ops_per_s;
    fmt::print("a bare loop around the cores: {:.0f} operations/s; the hosts reach {:.2f} of that\n", bare.ops_per_s,
               ratio);
    more += fmt::format(R"(,"bare_per_s":{:.0f},"bare_cpu_us_per_op":{:.2f},"bare_ratio":{:.3f})", bare.ops_per_s,
                        bare.cpu_us_per_op, ratio);
  }
  if (settings.baseline) {
    std::fflush(stdout);
    Settings plain = settings;
    if (plain.call == "route") plain.call = "submit";
    plain.window = std::min(kBaselineWindow, kInFlightMibMax * kMebibyte / settings.command_bytes);
    const double ops_per_s = libraft::bench::measure_operations(plain).ops_per_s;
    fmt::print("one group without a host, {}: {:.0f} operations/s; the groups reach {:.2f} of that\n", describe(plain),
               ops_per_s, it.ops_per_s / ops_per_s);
    more += fmt::format(R"(,"baseline_per_s":{:.0f},"baseline_ratio":{:.3f})", ops_per_s, it.ops_per_s / ops_per_s);
  }
  fmt::print(R"({{"groups":{},{}{}}})"
             "\n",
             settings.groups, json_fields(it), more);
}

void report_idle_groups(const Settings& settings) {
  const libraft::bench::IdleGroups it = libraft::bench::measure_idle_groups(settings);
  fmt::print(
      "{} groups have leaders {:.2f} s after the first start, {:.2f} s after the kill of a process, and {:.2f} s "
      "after a restart of all\n",
      settings.groups, it.start_seconds, it.failover_seconds, it.restart_seconds);
  fmt::print("idle, with {} groups asleep: at most {:.2f} % of a core and {:.0f} MiB in a process\n", it.asleep,
             it.cpu_percent, it.rss_mib);
  fmt::print("peaks in a process: {:.0f} MiB, {} threads, {} descriptors\n", it.peak_rss_mib, it.threads,
             it.descriptors);
  fmt::print(R"({{"groups":{},"start_seconds":{:.3f},"failover_seconds":{:.3f},"restart_seconds":{:.3f},"asleep":{},)"
             R"("cpu_percent":{:.3f},"rss_mib":{:.1f},"peak_rss_mib":{:.1f},"threads":{},"descriptors":{}}})"
             "\n",
             settings.groups, it.start_seconds, it.failover_seconds, it.restart_seconds, it.asleep, it.cpu_percent,
             it.rss_mib, it.peak_rss_mib, it.threads, it.descriptors);
}

/// A new folder that is deleted at the end.
class TemporaryFolder {
 public:
  explicit TemporaryFolder(const std::filesystem::path& parent) : path_((parent / "raft-bench-XXXXXX").string()) {
    std::error_code ignored;  // mkdtemp reports it
    std::filesystem::create_directories(parent, ignored);
    if (::mkdtemp(path_.data()) == nullptr) {
      throw std::system_error(errno, std::generic_category(), "cannot create a folder in " + parent.string());
    }
  }
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;
  ~TemporaryFolder() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  std::string path_;
};

void declare_options(libraft::tools::CommandLine& command_line, Settings& settings) {
  command_line.whole_number("--window", settings.window, "operations in flight (default: 64)", 1);
  command_line.number("--rate", settings.rate,
                      "begin this many operations a second instead; late ones count from when "
                      "they were due");
  command_line.whole_number("--bytes", settings.command_bytes, "size of a command (default: 256)", 1);
  command_line.whole_number("--reads", settings.reads_percent, "how many percent are linearizable reads (default: 0)");
  command_line.number("--max-age-ms", settings.max_age_ms, "let the reads accept a state of this age (default: 0)");
  command_line.flag("--feed", settings.reads_feed,
                    "let a thread read all commands from the feed, and hold the log for it");
  command_line.whole_number("--readers", settings.readers,
                            "let this many asynchronous readers follow the feed, without a hold (default: 0)");
  command_line.whole_number("--seconds", settings.seconds, "length of the measurement (default: 5)", 1);
  command_line.choice("--call", settings.call, {"propose", "submit", "ordered", "route"},
                      "how commands are written; ordered is one OrderedClient, and route is GroupHost::submit on any "
                      "host, to a random group (default: propose)");
  command_line.choice("--form", settings.form, {"callback", "coroutine", "future", "blocking"},
                      "with --call submit: coroutines or futures run on one thread of the caller, and blocking calls "
                      "on one thread each (default: callback)");
  command_line.choice(
      "--node", settings.node, {"leader", "follower"},
      "the node that takes the operations; a follower writes with --call submit or ordered (default: leader)");
  command_line.whole_number("--nodes", settings.nodes, "the number of voters (default: 3)", 1);
  command_line.flag("--tls", settings.tls, "encrypt the connections, with a certificate made for this run");
  command_line.number("--round-trip-ms", settings.round_trip_ms,
                      "delay the messages between the nodes by this round trip (default: 0)");
  command_line.number("--link-mbit", settings.link_mbit,
                      "limit the speed from each node to each other one, in Mbit/s (default: no limit)", 0.1);
  command_line.whole_number("--state-mib", settings.state_mib, "size of a snapshot in MiB (default: 0)");
  command_line.whole_number("--snapshot-entries", settings.snapshot_entries,
                            "take a snapshot when the log has grown by this many entries and by --state-mib; 0 takes "
                            "none (default: the triggers of CoreOptions)");
  command_line.number("--snapshot-seconds", settings.snapshot_seconds,
                      "request a snapshot on all nodes at this interval, however short the log is", 0.01);
  command_line.flag("--transfer", settings.transfer,
                    "instead of operations, measure how fast a snapshot of --state-mib reaches a new node");
  command_line.whole_number("--groups", settings.groups,
                            "run a host of this many groups in each process; they divide --window among them", 1);
  command_line.flag("--idle", settings.idle,
                    "with --groups: measure the start, the cost of --seconds without operations, and a failover");
  command_line.flag("--baseline", settings.baseline,
                    "with --groups: also measure one group without a host, with 1024 operations in flight");
  command_line.whole_number("--workers", settings.workers,
                            "with --groups: the workers of each host (default: that of HostBudget)", 1);
  command_line.whole_number("--logs", settings.logs, "with --groups: the folders of each host (default: 1)", 1);
  command_line.flag("--allocations", settings.counts_allocations,
                    "with --groups: count the allocations, which slows the hosts down");
  command_line.flag("--stuck", settings.has_stuck_group,
                    "with --groups: let the state machines of one group hang, and measure the others");
  command_line.flag("--in-process", settings.in_process, "run all nodes in this process");
  command_line.choice("--storage", settings.storage, kStorages, "where the nodes keep their logs (default: wal)");
  command_line.choice("--transport", settings.transport, kTransports, "how they are connected (default: tcp)");
  command_line.text("--folder", settings.folder,
                    "where to create the temporary folder of the logs; choose the disk to measure (default: TMPDIR)");
}

}  // namespace

int main(int argc, char** argv) {
  Settings settings;
  bool measures_limits = false;
  std::string limit;
  libraft::tools::CommandLine command_line(kAbout);
  declare_options(command_line, settings);
  command_line.flag(
      "--limits", measures_limits,
      "also measure what this machine allows: syncs, round trips, the disk's rate, and a replicator without Raft; "
      "with --groups, a bare loop around their cores");
  command_line.choice("--limit", limit, {"disk", "replicator"},
                      "measure only one of these limits, for all of --seconds");
  if (const auto end = command_line.parse(argc, argv)) return *end;
  if (measures_limits) limit = "all";
  for (const std::string& wrong :
       {cluster_problem(settings), load_problem(settings, limit), groups_problem(settings, limit)}) {
    if (wrong.empty()) continue;
    fmt::print(stderr, "raft_bench: {} (see --help)\n", wrong);
    return 2;
  }
  try {
    if (settings.folder.empty()) settings.folder = std::filesystem::temp_directory_path().string();
    const TemporaryFolder temporary(settings.folder);
    settings.folder = temporary.path();
    if (settings.groups > 0) {
      settings.idle ? report_idle_groups(settings) : report_busy_groups(settings, measures_limits);
    } else {
      settings.transfer ? report_transfer(settings) : report_operations(settings, limit);
    }
    return 0;
  } catch (const std::exception& error) {
    fmt::print(stderr, "raft_bench: {}\n", error.what());
    return 1;
  }
}
