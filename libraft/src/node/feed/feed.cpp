#include "node/feed/feed.hpp"

#include "core/queries.hpp"

#include <libraft/error.hpp>

#include <algorithm>

namespace libraft::node {

void Feed::take(FeedRequest&& request) {
  // A read whose request has timed out still waits for the storage.
  if (std::max(readers_.size(), reads_.size()) >= node_.options.inbox_messages_max) {
    return end_with(request.done, errc::overloaded);
  }
  const Number number = ++last_number_;
  const FeedRequest& reader = readers_.emplace(number, std::move(request)).first->second;
  by_index_.emplace(reader.from, number);
  by_deadline_.emplace(reader.deadline, number);
}

void Feed::serve() {
  // A node applies committed entries before its own disk has them, and the cache may drop them at any time after that.
  const CoreStatus& status = node_.status;
  const LogIndex last = std::min(status.applied, status.durable);
  while (!is_closed_ && !by_index_.empty() && by_index_.begin()->first <= std::max(last, status.log_start.index)) {
    serve(by_index_.extract(by_index_.begin()).value().second, last);
  }
}

void Feed::serve(Number number, LogIndex last) {
  const FeedRequest& reader = readers_.at(number);
  if (reader.from <= node_.status.log_start.index || !node_.machine.apply_history().covers(reader.from)) {
    return fail(number, errc::compacted);
  }
  const std::optional<Entries> cached = core::cached_entries(node_.core, reader.from, last, reader.bytes_max);
  cached ? answer(number, cached->view()) : read(number, last);
}

void Feed::read(Number number, LogIndex last) {
  FeedRequest& reader = readers_.at(number);
  by_deadline_.erase({reader.deadline, number});
  reader.deadline = deadline_after(node_.runtime.now(), node_.options.disk_stall_max);
  by_deadline_.emplace(reader.deadline, number);
  reads_.add([&storage = node_.storage, first = reader.from, last,
              bytes_max = reader.bytes_max] { return storage.read(first, last, bytes_max); },
             [this, number](const Result<std::vector<Entry>>& entries) { on_read(number, entries); });
}

void Feed::on_read(Number number, const Result<std::vector<Entry>>& entries) {
  const std::error_code error = entries.error();
  // An installed snapshot removes the whole log.
  const bool is_gone = error == errc::compacted || error == errc::unavailable || (entries && entries->empty());
  const bool lacks_descriptors =
      error == std::errc::too_many_files_open || error == std::errc::too_many_files_open_in_system;
  if (error && !is_gone && !lacks_descriptors) {
    const std::string detail = node_.storage.error_detail();
    return node_.events.fail(error, "the storage could not read: " + (detail.empty() ? error.message() : detail));
  }
  if (!readers_.contains(number)) return;
  if (is_gone || lacks_descriptors) return fail(number, is_gone ? errc::compacted : errc::overloaded);
  answer(number, *entries);
}

void Feed::answer(Number number, std::span<const Entry> entries) {
  CommandBatch batch{{}, next(entries.back().id.index)};
  if (!node_.machine.apply_history().append_commands(entries, batch.commands)) return fail(number, errc::compacted);
  remove(number).done({}, std::move(batch));
}

void Feed::on_time(TimePoint now) {
  while (next_deadline() <= now) {
    const Number number = by_deadline_.begin()->second;
    const bool is_waiting = by_index_.contains({readers_.at(number).from, number});
    is_waiting ? remove(number).end_empty() : fail(number, errc::timeout);
  }
}

FeedRequest Feed::remove(Number number) {
  FeedRequest request = std::move(readers_.extract(number).mapped());
  by_index_.erase({request.from, number});
  by_deadline_.erase({request.deadline, number});
  return request;
}

void Feed::fail(Number number, std::error_code error) {
  remove(number).done(error, {});
}

void Feed::close() {
  is_closed_ = true;
  reads_.close();
}

void Feed::end_all(std::error_code error) {
  while (!readers_.empty()) {
    const Number number = readers_.begin()->first;
    error == errc::not_leader ? remove(number).end_empty() : fail(number, error);
  }
}

}  // namespace libraft::node
