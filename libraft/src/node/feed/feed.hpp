// Feed: answers the calls of read_commands(), from the cache of the core or from the storage.
#pragma once

#include "base/memory/queue.hpp"
#include "node/feed/waiting_readers.hpp"
#include "node/lanes/errands.hpp"
#include "node/request.hpp"
#include "node/subsystem.hpp"

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::node {

/// Readers pull, and the node keeps nothing for them between two calls. So a slow one delays nobody.
///
/// Readers at the same position share one batch. Each still costs a copy, a handler and its next call, all on the lane
/// that commits. So the answers are paced, and many readers get fewer and larger batches. A sweep answers all readers
/// that have entries, and ends each batch with the same entry. So they return with the same position.
///
/// Protocol lane only. Invariant: each reader is in `waiting_`, `ready_` or `reading_` until it ends, and `served_`
/// counts those in the last two.
class Feed {
 public:
  explicit Feed(const Services& node) : node_(node), reads_(node.runtime, Lane::reads, node.events), waiting_(node) {}

  void take(FeedRequest&& request);
  /// Answers the readers whose first entry is applied, as far as the pace allows, or begins to read their entries.
  void serve();
  void on_confirmed(const StateConfirmed& result) { waiting_.on_confirmed(result); }
  void on_time(TimePoint now);
  /// The other readers have entries, and end soon anyway.
  void drop_cancelled() { waiting_.drop_cancelled(); }
  [[nodiscard]] std::size_t size() const { return waiting_.size() + served_; }
  [[nodiscard]] TimePoint next_deadline() const;

  /// Reads nothing more.
  void close();
  /// Ends all requests. errc::not_leader means that only the core ends, and becomes errc::not_caught_up.
  void end_all(std::error_code error);

 private:
  /// The first entry of a batch, and its bound in bytes.
  using Position = std::pair<LogIndex, std::size_t>;
  using Readers = base::Queue<FeedRequest>;
  /// Readers that get the same batch.
  struct Cohort {
    Position position;
    Readers readers = {};
    std::optional<CommandBatch> batch = {};
  };

  void begin_sweep();
  void prepare(Cohort& cohort);
  void read(Cohort& cohort);
  void on_read(const Position& position, const Result<std::vector<Entry>>& entries);
  void fill(Cohort& cohort, std::span<const Entry> entries);
  void answer_one(Cohort& cohort, TimePoint now);
  void fail(Readers& readers, std::error_code error);

  const Services& node_;
  Errands reads_;
  WaitingReaders waiting_;
  base::Queue<Cohort> ready_;
  std::map<Position, Readers> reading_;  // one for each errand, also if its readers have timed out
  std::size_t served_ = 0;
  LogIndex sweep_last_;
  TimePoint paused_until_ = TimePoint::min();
  TimePoint stalled_at_ = kNever;  // the readers in `reading_` time out unless a read ends before this
  bool is_closed_ = false;
};

}  // namespace libraft::node
