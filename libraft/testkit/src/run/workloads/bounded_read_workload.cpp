// BoundedReadWorkload: reads with a maximum age, on any node.
//
//   iR5  such a read sees every entry that any node had applied that long before it began
#include "run/workloads/workload.hpp"

#include <fmt/format.h>

#include <chrono>
#include <iterator>
#include <map>

namespace libraft::testkit {
namespace {

class BoundedReadWorkload final : public Workload {
 public:
  explicit BoundedReadWorkload(Cluster& cluster) : Workload(cluster, Purpose::bounded_reads) {}

  void begin() override {
    after(pause_, [this] {
      read(any_node(random_));
      begin();
    });
  }

  // Watcher.
  void on_batch(NodeId, const ApplyBatch& batch) override {
    if (batch.last().index > applied_.rbegin()->second) applied_[agenda_.now()] = batch.last().index;
  }

 private:
  void read(NodeId at) {
    ReadOptions options;
    options.timeout = settings_.clients.timeout;
    options.max_age = random_.chance(700000) ? usual_age_ : random_.log_between(Duration(1), 2 * usual_age_);
    if (random_.chance(500000)) options.consistency = Consistency::local;
    // The clock of the node may be 20 % too slow, and rounds.
    const TimePoint oldest = agenda_.now() - options.max_age * 5 / 4 - Duration(4);
    const LogIndex needed = std::prev(applied_.lower_bound(oldest))->second;
    simulation_.read_index(
        at, options, [this, at, needed, age = options.max_age](std::error_code error, LogIndex index) {
          if (error || index >= needed) return;
          fail("iR5",
               fmt::format("a read with a maximum age of {:.3f} s sees entry {} on node {}, but entry {} is older",
                           std::chrono::duration<double>(age).count(), index.value, at.value, needed.value));
        });
  }

  const Duration pause_ = random_.log_between(std::chrono::milliseconds(30), std::chrono::milliseconds(500));
  const Duration usual_age_ = random_.log_between(std::chrono::milliseconds(20), std::chrono::seconds(3));
  std::map<TimePoint, LogIndex> applied_{{TimePoint::min(), {}}};  // the last entry on any node, from each time on
};

}  // namespace

std::unique_ptr<Workload> bounded_read_workload(Cluster& cluster) {
  return std::make_unique<BoundedReadWorkload>(cluster);
}

}  // namespace libraft::testkit
