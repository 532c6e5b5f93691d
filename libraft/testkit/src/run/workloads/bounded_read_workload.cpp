#include "run/workloads/bounded_read_workload.hpp"

#include <fmt/format.h>

#include <iterator>

namespace libraft::testkit {

void BoundedReadWorkload::begin() {
  after(pause_, [this] {
    read(any_node());
    begin();
  });
}

void BoundedReadWorkload::on_batch(NodeId, const ApplyBatch& batch) {
  if (batch.last().index > applied_.rbegin()->second) applied_[run_.agenda.now()] = batch.last().index;
}

void BoundedReadWorkload::read(NodeId at) {
  ReadOptions options;
  options.timeout = run_.settings.clients.timeout;
  options.max_age = random_.chance(700000) ? usual_age_ : random_.log_between(Duration(1), 2 * usual_age_);
  if (random_.chance(500000)) options.consistency = Consistency::local;
  // The clock of the node may be 20 % too slow, and rounds.
  const TimePoint oldest = run_.agenda.now() - options.max_age * 5 / 4 - Duration(4);
  const LogIndex needed = std::prev(applied_.lower_bound(oldest))->second;
  simulation().read_index(
      at, options, [this, at, needed, age = options.max_age](std::error_code error, LogIndex index) {
        if (error || index >= needed) return;
        run_.find("iR5",
                  fmt::format("a read with a maximum age of {:.3f} s sees entry {} on node {}, but entry {} is older",
                              std::chrono::duration<double>(age).count(), index.value, at.value, needed.value));
      });
}

}  // namespace libraft::testkit
