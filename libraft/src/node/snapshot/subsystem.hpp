// SnapshotSubsystem: saves and receives snapshots, and provides the state to followers, to peers under repair and to
// backups.
#pragma once

#include "base/memory/boxed.hpp"
#include "node/lanes/errands.hpp"
#include "node/snapshot/captures.hpp"
#include "node/snapshot/snapshots.hpp"
#include "node/snapshot/supplier.hpp"
#include "node/snapshot/transfer_permits.hpp"
#include "node/subsystem.hpp"

#include <optional>

namespace libraft::node {

class SnapshotSubsystem : public Subsystem {
 public:
  explicit SnapshotSubsystem(const Services& node);

  /// Leaves only those chunks in the effects that may go now and are of the stored snapshot.
  void on_step(Step& step);
  void on_action(protocol::Action& action);
  void on_notice(Notice& notice);
  void on_time(TimePoint now);

  [[nodiscard]] TimePoint next_deadline() const { return supplier_.next_deadline(); }
  [[nodiscard]] bool is_idle() const { return !captures_ || captures_->is_idle(); }
  void describe(RoundStatus& status) const {
    if (permits_) permits_->excuse(status.followers);
  }
  void measure(Activity& activity) const { activity.is_snapshot_oversized = captures_ && captures_->is_oversized(); }
  void inspect(Gauges& gauges) const { snapshots_.read(gauges); }
  void count_permits(PermitsHeld& used) const {
    used.transfers = (permits_ ? permits_->sending() : 0) + supplier_.sending();
  }

  void close();
  void release() noexcept;

 private:
  void pace(const Step& step);
  void save(SnapshotBegun& begun);
  void open_backup(RequestId id);

  Snapshots snapshots_;
  Errands reads_;
  Supplier supplier_;
  base::Boxed<Captures> captures_;          // for a DurableState
  std::optional<FollowerPermits> permits_;  // in a host
};

}  // namespace libraft::node
