#include "cluster.hpp"

#include "delay.hpp"
#include "load.hpp"
#include "processes.hpp"

#include <libraft/libraft.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/transport/local_transport.hpp>
#include <libraft/transport/tcp_transport.hpp>
#ifdef LIBRAFT_HAS_READABLE
#include <libraft/storage/json_storage.hpp>
#include <libraft/transport/http_transport.hpp>
#endif

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <stdexcept>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::bench {
namespace {

/// The resources that a process has used since it began. All processes can read them.
struct Meter {
  std::atomic<std::uint64_t> cpu_us;
  std::atomic<std::uint64_t> rss_kib;
  std::atomic<std::uint64_t> syncs;
};

struct Shared {
  std::array<Meter, kNodes> meters;  // by node
  Measurement result;
  std::atomic<bool> has_begun;
  std::atomic<bool> is_over;  // the nodes end
};

void update(Meter& meter) {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto us = [](const timeval& time) {
    return static_cast<std::uint64_t>(time.tv_sec * 1'000'000 + time.tv_usec);
  };
  meter.cpu_us = us(usage.ru_utime) + us(usage.ru_stime);
  meter.rss_kib = static_cast<std::uint64_t>(usage.ru_maxrss);
}

/// Counts the syncs of a storage.
class CountingFiles final : public FileSystem {
 public:
  explicit CountingFiles(std::atomic<std::uint64_t>& syncs) : syncs_(syncs) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    auto file = files_->open(path, mode);
    if (!file) return file.error();
    return std::unique_ptr<File>(std::make_unique<CountingFile>(*std::move(file), syncs_));
  }
  Result<bool> exists(const std::string& path) override { return files_->exists(path); }
  std::error_code rename(const std::string& from, const std::string& to) override { return files_->rename(from, to); }
  std::error_code remove(const std::string& path) override { return files_->remove(path); }
  std::error_code create_directories(const std::string& path) override { return files_->create_directories(path); }
  Result<std::vector<std::string>> list(const std::string& path) override { return files_->list(path); }
  std::error_code sync_directory(const std::string& path) override { return files_->sync_directory(path); }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override { return files_->lock(path); }

 private:
  class CountingFile final : public File {
   public:
    CountingFile(std::unique_ptr<File> file, std::atomic<std::uint64_t>& syncs)
        : file_(std::move(file)), syncs_(syncs) {}
    std::error_code write_at(std::uint64_t offset, std::string_view bytes) override {
      return file_->write_at(offset, bytes);
    }
    Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
      return file_->read_at(offset, into);
    }
    Result<std::uint64_t> size() override { return file_->size(); }
    std::error_code truncate(std::uint64_t size) override { return file_->truncate(size); }
    std::error_code sync() override {
      ++syncs_;
      return file_->sync();
    }
    bool is_removed() override { return file_->is_removed(); }
    void forget_cache(std::uint64_t offset, std::uint64_t bytes) override { file_->forget_cache(offset, bytes); }

   private:
    std::unique_ptr<File> file_;
    std::atomic<std::uint64_t>& syncs_;
  };

  const std::shared_ptr<FileSystem> files_ = posix_file_system();
  std::atomic<std::uint64_t>& syncs_;
};

/// Has no state: only the cost of replication is measured.
struct EmptyStateMachine final : StateMachine {
  void apply(ApplyBatch&) override {}
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of({}); }
  std::error_code restore(SnapshotReader&) override { return {}; }
};

/// Writes until a snapshot lets wal_storage use its files again, as in a service that has run for hours. The first
/// write to each part of a new file takes longer.
void fill_log(RaftNode& node, const std::string& call) {
  Settings settings;
  settings.call = call;
  settings.window = 256;
  settings.command_bytes = 2048;
  settings.seconds = 2;
  while (node.status().snapshot == LogId{}) Load(node, settings).measure([] {});
}

/// One node. Its files live as long as its storage.
struct Running {
  std::unique_ptr<CountingFiles> files;
  std::unique_ptr<RaftNode> node;
};

class Cluster {
 public:
  Cluster(const Settings& settings, Shared& shared) : settings_(settings), shared_(shared) {
    for (const std::uint16_t port : free_ports(kNodes)) {
      peers_.push_back({{peers_.size() + 1}, fmt::format("127.0.0.1:{}", port)});
    }
  }

  [[nodiscard]] Running start(std::size_t number) const {
    const Peer& self = peers_[number];
    Running running;
    running.files = std::make_unique<CountingFiles>(shared_.meters[number].syncs);
    NodeOptions options;
    options.cluster = {1};
    options.id = self.id;
    options.bootstrap.emplace().voters = peers_;
    Components components;
    components.storage = storage(fmt::format("{}/node-{}", settings_.folder, self.id.value), *running.files);
    components.transport = transport(self);
    if (settings_.round_trip_ms > 0) {
      const std::chrono::duration<double, std::milli> delay(settings_.round_trip_ms / 2);
      components.transport = with_delay(std::move(components.transport), std::chrono::duration_cast<Duration>(delay));
    }
    components.state_machine = std::make_unique<EmptyStateMachine>();
    running.node = RaftNode::create(options, std::move(components)).value();
    if (const auto error = running.node->start()) {
      const auto failure = running.node->status().failure;
      throw std::system_error(error, failure ? failure->reason : "a node did not start");
    }
    return running;
  }

  /// Measures on `node`, in the process `number`.
  [[nodiscard]] Measurement measure(RaftNode& node, std::size_t number) const {
    if (settings_.storage == "wal" && settings_.reads_percent < 100) fill_log(node, settings_.call);
    std::vector<Usage> usages;
    const Latencies latencies = Load(node, settings_).measure([&] {
      update(shared_.meters[number]);
      usages.push_back(usage());
    });
    Measurement measured;
    measured.ops_per_s = latencies.operations / latencies.seconds;
    measured.p50_us = latencies.p50_us;
    measured.p99_us = latencies.p99_us;
    measured.p999_us = latencies.p999_us;
    measured.cpu_us_per_op = (usages[1].cpu_us - usages[0].cpu_us) / latencies.operations;
    measured.fdatasync_per_op = (usages[1].syncs - usages[0].syncs) / latencies.operations;
    for (std::size_t i = 0; i < kNodes; ++i) {
      // That process also holds what the load has measured.
      if (i == number && !settings_.in_process) continue;
      measured.rss_mib = std::max(measured.rss_mib, static_cast<double>(shared_.meters[i].rss_kib) / 1024);
    }
    return measured;
  }

  /// Returns true for the node that takes the operations: the leader, or the follower after it. It must have committed
  /// a command, because a new leader can lose its office before that if others campaigned at the same time.
  [[nodiscard]] bool is_chosen(RaftNode& node) const {
    const Status status = node.status();
    const NodeId leader = status.leader.value_or(NodeId{});
    if (settings_.node == "leader") return leader == status.identity.node && node.propose(Bytes("first"));
    return leader != NodeId{} && leader.value % kNodes + 1 == status.identity.node.value && node.submit(Bytes("first"));
  }

 private:
  struct Usage {
    double cpu_us = 0;
    double syncs = 0;
  };
  [[nodiscard]] Usage usage() const {
    Usage sum;
    for (const Meter& meter : shared_.meters) {
      sum.cpu_us += static_cast<double>(meter.cpu_us);
      sum.syncs += static_cast<double>(meter.syncs);
    }
    return sum;
  }

  [[nodiscard]] std::unique_ptr<Storage> storage(const std::string& folder, FileSystem& files) const {
    if (settings_.storage == "memory") return memory_storage();
#ifdef LIBRAFT_HAS_READABLE
    if (settings_.storage == "json") return json_storage(folder, {.files = &files});
#endif
    return wal_storage(folder, {.files = &files});
  }
  [[nodiscard]] std::unique_ptr<Transport> transport(const Peer& self) const {
    if (settings_.transport == "local") return network_.endpoint(self.id);
#ifdef LIBRAFT_HAS_READABLE
    if (settings_.transport == "http") return http_transport({.listen = self.address});
#endif
    return tcp_transport({.listen = self.address});
  }

  const Settings& settings_;
  Shared& shared_;
  LocalNetwork network_;
  std::vector<Peer> peers_;
};

void await_leader(RaftNode& node) {
  static_cast<void>(node.wait_leader(std::chrono::seconds(30)).value());
}

Measurement measure_in_process(const Cluster& cluster) {
  std::vector<Running> nodes;
  for (std::size_t i = 0; i < kNodes; ++i) nodes.push_back(cluster.start(i));
  for (std::size_t i = 0;; i = (i + 1) % kNodes) {
    await_leader(*nodes[i].node);
    if (cluster.is_chosen(*nodes[i].node)) return cluster.measure(*nodes[i].node, 0);  // the whole process counts once
  }
}

/// The life of a node process. One node measures, and the others wait.
void run_node(const Cluster& cluster, Shared& shared, std::size_t number) {
  const Running running = cluster.start(number);
  await_leader(*running.node);
  while (!shared.is_over) {
    if (const auto failure = running.node->status().failure) throw std::runtime_error(failure->reason);
    if (cluster.is_chosen(*running.node) && !shared.has_begun.exchange(true)) {
      shared.result = cluster.measure(*running.node, number);
      shared.is_over = true;
    }
    update(shared.meters[number]);
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
}

}  // namespace

Measurement measure_cluster(const Settings& settings) {
  Shared& shared = *new (shared_memory(sizeof(Shared))) Shared{};
  const Cluster cluster(settings, shared);
  if (settings.in_process) return measure_in_process(cluster);
  for (std::size_t i = 0; i < kNodes; ++i) {
    start_process(fmt::format("node {}", i + 1), [&, i] { run_node(cluster, shared, i); });
  }
  wait_for(kNodes, [&shared] { shared.is_over = true; });
  return shared.result;
}

}  // namespace libraft::bench
