// Feed: answers the calls of read_commands(), from the cache of the core or from the storage.
#pragma once

#include "node/lanes/errands.hpp"
#include "node/request.hpp"
#include "node/subsystem.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::node {

/// Readers pull, and the node keeps nothing for them between two calls. So a slow one delays nobody.
///
/// Protocol lane only. Invariant: each request is in `readers_` and `by_deadline_` until it ends. It is in `by_index_`
/// while it waits for entries, and otherwise the storage reads them.
class Feed {
 public:
  explicit Feed(const Services& node) : node_(node), reads_(node.runtime, Lane::reads, node.events) {}

  void take(FeedRequest&& request);
  /// Answers the requests whose first entry is applied, or begins to read their entries.
  void serve();
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const { return by_deadline_.empty() ? kNever : by_deadline_.begin()->first; }

  /// Reads nothing more.
  void close();
  /// Ends all requests. If only the core ends (errc::not_leader), they get empty batches and wait for the next one.
  void end_all(std::error_code error);

 private:
  using Number = std::uint64_t;

  void serve(Number number, LogIndex last);
  void read(Number number, LogIndex last);
  void on_read(Number number, const Result<std::vector<Entry>>& entries);
  void answer(Number number, std::span<const Entry> entries);
  [[nodiscard]] FeedRequest remove(Number number);
  void fail(Number number, std::error_code error);

  const Services& node_;
  Errands reads_;
  Number last_number_ = 0;
  std::map<Number, FeedRequest> readers_;
  std::set<std::pair<LogIndex, Number>> by_index_;
  std::set<std::pair<TimePoint, Number>> by_deadline_;
  bool is_closed_ = false;
};

}  // namespace libraft::node
