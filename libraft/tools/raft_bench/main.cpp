// raft_bench: measures how fast a cluster of three nodes on this machine is.
#include "cluster.hpp"
#include "command_line.hpp"
#include "limits.hpp"

#include <fmt/format.h>

#include <cstdio>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

namespace {

using libraft::bench::Limits;
using libraft::bench::Measurement;
using libraft::bench::Settings;

constexpr char kAbout[] =
    "Measures how fast a cluster is: three processes on this machine, connected by TCP, each with a durable log. A\n"
    "command counts when a majority has synced it. The last line is JSON.";

#ifdef LIBRAFT_HAS_READABLE
const std::vector<std::string> kStorages{"memory", "wal", "json"};
const std::vector<std::string> kTransports{"tcp", "http", "local"};
#else
const std::vector<std::string> kStorages{"memory", "wal"};
const std::vector<std::string> kTransports{"tcp", "local"};
#endif

/// Returns what is wrong with the settings, or nothing.
std::string problem(const Settings& settings) {
  if (settings.transport == "local" && !settings.in_process) return "--transport local needs --in-process";
  if (settings.node == "follower" && settings.call != "submit" && settings.reads_percent < 100) {
    return "--node follower needs --call submit or --reads 100";
  }
  if (!(settings.round_trip_ms >= 0 && settings.round_trip_ms <= 500)) return "--round-trip-ms takes 0 to 500";
  if (settings.reads_percent > 100) return "--reads takes at most 100";
  if (settings.rate && *settings.rate <= 0) return "--rate must be above 0";
  return {};
}

std::string describe(const Settings& settings) {
  return settings.rate ? fmt::format("{} operations a second", *settings.rate)
                       : fmt::format("{} operations in flight", settings.window);
}

void run(const Settings& settings, bool measures_limits) {
  const Measurement it = libraft::bench::measure_cluster(settings);
  fmt::print("{}, {} bytes each: {:.0f} operations/s, {:.0f} us (median), {:.0f} us (99 %)\n", describe(settings),
             settings.command_bytes, it.ops_per_s, it.p50_us, it.p99_us);
  std::string json =
      fmt::format(R"("ops_per_s":{:.0f},"p50_us":{:.1f},"p99_us":{:.1f},"p999_us":{:.1f},)"
                  R"("cpu_us_per_op":{:.2f},"fdatasync_per_op":{:.4f},"rss_mib":{:.1f})",
                  it.ops_per_s, it.p50_us, it.p99_us, it.p999_us, it.cpu_us_per_op, it.fdatasync_per_op, it.rss_mib);
  if (measures_limits) {
    const Limits limits = libraft::bench::measure_limits(settings);
    fmt::print("this machine: fdatasync {:.0f} us, round trip {:.0f} us, a replicator without Raft {:.0f} commands/s\n",
               limits.fdatasync_us, limits.round_trip_us, limits.replicator_per_s);
    json += fmt::format(R"(,"fdatasync_us":{:.1f},"fdatasync_per_s":{:.0f},"round_trip_us":{:.1f},)"
                        R"("replicator_per_s":{:.0f})",
                        limits.fdatasync_us, limits.fdatasync_per_s, limits.round_trip_us, limits.replicator_per_s);
  }
  fmt::print("{{{}}}\n", json);
}

/// A folder that is deleted at the end.
class TemporaryFolder {
 public:
  TemporaryFolder() : path_((std::filesystem::temp_directory_path() / "raft-bench-XXXXXX").string()) {
    if (::mkdtemp(path_.data()) == nullptr) {
      throw std::system_error(errno, std::generic_category(), "cannot create a temporary folder");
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

}  // namespace

int main(int argc, char** argv) {
  Settings settings;
  bool measures_limits = false;
  libraft::tools::CommandLine command_line(kAbout);
  command_line.whole_number("--window", settings.window, "operations in flight (default: 64)", 1);
  command_line.number("--rate", settings.rate,
                      "begin this many operations a second instead; late ones count from when "
                      "they were due");
  command_line.whole_number("--bytes", settings.command_bytes, "size of a command (default: 256)", 1);
  command_line.whole_number("--reads", settings.reads_percent, "how many percent are linearizable reads (default: 0)");
  command_line.whole_number("--seconds", settings.seconds, "length of the measurement (default: 5)", 1);
  command_line.choice("--call", settings.call, {"propose", "submit"}, "how commands are written (default: propose)");
  command_line.choice(
      "--node", settings.node, {"leader", "follower"},
      "the node that takes the operations; a follower writes with --call submit only (default: leader)");
  command_line.number("--round-trip-ms", settings.round_trip_ms,
                      "delay the messages between the nodes by this round trip (default: 0)");
  command_line.flag("--in-process", settings.in_process, "run all nodes in this process");
  command_line.choice("--storage", settings.storage, kStorages, "where the nodes keep their logs (default: wal)");
  command_line.choice("--transport", settings.transport, kTransports, "how they are connected (default: tcp)");
  command_line.text("--folder", settings.folder,
                    "the folder of the logs; choose the disk to measure (default: a temporary folder)");
  command_line.flag("--limits", measures_limits,
                    "also measure what this machine allows: syncs, round trips, and a replicator without Raft");
  if (const auto end = command_line.parse(argc, argv)) return *end;
  if (const std::string wrong = problem(settings); !wrong.empty()) {
    fmt::print(stderr, "raft_bench: {} (see --help)\n", wrong);
    return 2;
  }
  try {
    const TemporaryFolder temporary;
    if (settings.folder.empty()) settings.folder = temporary.path();
    run(settings, measures_limits);
    return 0;
  } catch (const std::exception& error) {
    fmt::print(stderr, "raft_bench: {}\n", error.what());
    return 1;
  }
}
