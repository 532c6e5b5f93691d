#include "cluster.hpp"

#include "processes.hpp"

#include <fmt/format.h>
#include <sys/resource.h>

#include <chrono>
#include <future>
#include <new>
#include <stdexcept>
#include <system_error>
#include <thread>

namespace libraft::bench {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kElectionPatience{30};
constexpr std::chrono::hours kSnapshotPatience{1};

void update_resources(Meter& meter) {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto us = [](const timeval& time) {
    return static_cast<std::uint64_t>(time.tv_sec * 1'000'000 + time.tv_usec);
  };
  meter.cpu_us = us(usage.ru_utime) + us(usage.ru_stime);
#if defined(__APPLE__)
  usage.ru_maxrss /= 1024;  // it counts bytes
#endif
  meter.rss_kib = static_cast<std::uint64_t>(usage.ru_maxrss);
}

Clock::duration duration_of(double seconds) {
  return std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds));
}

}  // namespace

Cluster::Cluster(const Settings& settings)
    : settings_(settings), board_(*new (shared_memory(sizeof(Board))) Board{}), members_(settings, board_) {}

void Cluster::run(const Scenario& scenario) {
  const std::size_t count = peers().size();
  if (settings_.in_process) return run_nodes(0, count, scenario);
  for (std::size_t i = 0; i < count; ++i) {
    start_process(fmt::format("node {}", i + 1), [&, i] { run_nodes(i, 1, scenario); });
  }
  wait_for(count, [this] { board_.is_over = true; });
}

std::span<const Meter> Cluster::meters(const RaftNode& node) {
  update_resources(board_.meters[settings_.in_process ? 0 : node.status().identity.node.value - 1]);
  return std::span(board_.meters).first(settings_.nodes);
}

void Cluster::await_applied(LogIndex index, std::size_t count) const {
  for (std::size_t i = 0; i < count; ++i) {
    while (board_.meters[i].applied < index.value) pause();
  }
}

void Cluster::take_snapshots() {
  const std::uint64_t request = ++board_.snapshot_requests;
  for (std::size_t i = 0; i < settings_.nodes; ++i) {
    while (board_.meters[i].snapshot_requests_done < request) pause();
  }
}

void Cluster::end_warm_up() {
  board_.link_bytes_per_second = settings_.link_mbit.value_or(0) * 1e6 / 8;
  if (settings_.snapshot_seconds)
    board_.next_snapshot_request = Clock::now() + duration_of(*settings_.snapshot_seconds / 2);
}

void Cluster::pause() const {
  if (board_.is_over) throw std::runtime_error("the measurement ends, because a node has failed");
  std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

/// The life of a process with `count` nodes.
void Cluster::run_nodes(std::size_t first, std::size_t count, const Scenario& scenario) {
  std::vector<std::uint64_t> snapshot_requests(count);
  std::vector<Running> nodes;
  nodes.reserve(count);
  for (std::size_t i = 0; i < count; ++i) nodes.push_back(members_.start(first + i));
  const Clock::time_point deadline = Clock::now() + kElectionPatience;
  std::future<void> outcome;  // its destructor waits for the scenario
  try {
    while (!board_.is_over) {
      if (!board_.has_begun && Clock::now() > deadline) throw std::runtime_error("the nodes elect no leader");
      if (outcome.valid()) request_snapshots_if_due();
      update_resources(board_.meters[first]);
      for (std::size_t i = 0; i < count; ++i) {
        RaftNode& node = *nodes[i].node;
        attend(node, board_.meters[first + i], snapshot_requests[i]);
        if (!board_.has_begun && is_chosen(node) && !board_.has_begun.exchange(true)) {
          outcome = std::async(std::launch::async, scenario, std::ref(node));
        }
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
      if (outcome.valid() && outcome.wait_for(std::chrono::seconds(0)) == std::future_status::ready)
        board_.is_over = true;
    }
  } catch (...) {
    board_.is_over = true;
    throw;
  }
  if (outcome.valid()) outcome.get();
}

/// Publishes the counters of a node, and passes it a request for a snapshot. It has got `snapshot_requests` so far.
void Cluster::attend(RaftNode& node, Meter& meter, std::uint64_t& snapshot_requests) {
  const Status status = node.status();
  if (status.failure) throw std::runtime_error(status.failure->reason);
  meter.applied = status.applied.value;
  meter.snapshots_taken = node.metrics().snapshots_taken;
  const std::uint64_t request = board_.snapshot_requests;
  if (request == snapshot_requests || meter.snapshot_requests_done < snapshot_requests) return;
  snapshot_requests = request;
  node.async_snapshot(kSnapshotPatience, [this, &meter, request](std::error_code error, LogId) {
    if (error && !board_.is_over) fmt::print(stderr, "raft_bench: a snapshot failed: {}\n", error.message());
    meter.snapshot_requests_done = request;
  });
}

void Cluster::request_snapshots_if_due() {
  const Clock::time_point due = board_.next_snapshot_request;
  if (!settings_.snapshot_seconds || Clock::now() < due) return;
  board_.next_snapshot_request = due + duration_of(*settings_.snapshot_seconds);
  ++board_.snapshot_requests;
}

/// Returns true for the node that takes the operations: the leader, or the follower after it. It must have committed
/// a command, because a new leader can lose its office before that if others campaigned at the same time.
bool Cluster::is_chosen(RaftNode& node) const {
  const Status status = node.status();
  const NodeId self = status.identity.node;
  const NodeId leader = status.leader.value_or(NodeId{});
  if (settings_.node == "leader") return leader == self && node.propose(Bytes("first"));
  return leader != NodeId{} && leader.value % settings_.nodes + 1 == self.value && node.submit(Bytes("first"));
}

}  // namespace libraft::bench
