#include "node/feed/feed.hpp"

#include "core/queries.hpp"
#include "node/feed/storage_reads.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <chrono>

namespace libraft::node {
namespace {

/// The pause after an answer. It is several times what the answer costs, even if it wakes a thread.
constexpr Duration kPausePerAnswer = std::chrono::microseconds(40);
constexpr Duration kPausePerCommand = std::chrono::nanoseconds(100);
/// Idle time up to this counts toward later pauses. So a few readers never wait, and a timer serves many at once.
constexpr Duration kPauseCreditMax = std::chrono::milliseconds(2);

}  // namespace

void Feed::take(FeedRequest&& request) {
  // A read whose readers have timed out still waits for the storage.
  if (std::max(size(), reads_.size()) >= node_.options.inbox_messages_max) {
    return end_with(request.done, errc::overloaded);
  }
  waiting_.add(std::move(request));
}

void Feed::serve() {
  while (!is_closed_) {
    if (ready_.empty()) begin_sweep();
    if (ready_.empty()) break;
    const TimePoint now = node_.runtime.now();
    if (now < paused_until_) break;
    Cohort& cohort = ready_.front();
    cohort.batch ? answer_one(cohort, now) : prepare(cohort);
    if (cohort.readers.empty()) ready_.pop_front();
  }
  waiting_.watch_leader();
}

void Feed::begin_sweep() {
  sweep_last_ = waiting_.last_deliverable();
  while (std::optional<FeedRequest> reader = waiting_.take_next()) {
    const Position position{reader->from, reader->bytes_max};
    if (ready_.empty() || ready_.back().position != position) ready_.push_back({position});
    ready_.back().readers.push_back(*std::move(reader));
    ++served_;
  }
}

/// Gives the cohort its batch, or takes its readers away.
void Feed::prepare(Cohort& cohort) {
  const auto [from, bytes_max] = cohort.position;
  if (from <= node_.status.log_start.index || !node_.machine.apply_history().covers(from)) {
    return fail(cohort.readers, errc::compacted);
  }
  const std::optional<Entries> cached = core::cached_entries(node_.core, from, sweep_last_, bytes_max);
  cached ? fill(cohort, cached->view()) : read(cohort);
}

void Feed::read(Cohort& cohort) {
  const Position position = cohort.position;
  const auto [reading, is_new] = reading_.try_emplace(position);
  for (; !cohort.readers.empty(); cohort.readers.pop_front()) {
    reading->second.push_back(std::move(cohort.readers.front()));
  }
  stalled_at_ = std::min(stalled_at_, deadline_after(node_.runtime.now(), node_.options.disk_stall_max));
  if (!is_new) return;
  reads_.add(
      [&storage = node_.storage, position, last = end_of_read(node_, position.first, sweep_last_, position.second)] {
        return storage.read(position.first, last, position.second);
      },
      [this, position](const Result<std::vector<Entry>>& entries) { on_read(position, entries); });
}

void Feed::on_read(const Position& position, const Result<std::vector<Entry>>& entries) {
  const std::error_code error = judge_read(node_, entries);
  if (error == errc::node_failed) return;
  Cohort cohort{position, std::move(reading_.extract(position).mapped())};
  stalled_at_ = reading_.empty() ? kNever : deadline_after(node_.runtime.now(), node_.options.disk_stall_max);
  error ? fail(cohort.readers, error) : fill(cohort, *entries);
  if (!cohort.readers.empty()) ready_.push_back(std::move(cohort));
  node_.events.wake();
}

void Feed::fill(Cohort& cohort, std::span<const Entry> entries) {
  CommandBatch& batch = cohort.batch.emplace(CommandBatch{{}, next(entries.back().id.index)});
  if (!node_.machine.apply_history().append_commands(entries, batch.commands)) fail(cohort.readers, errc::compacted);
}

void Feed::answer_one(Cohort& cohort, TimePoint now) {
  CommandBatch& batch = *cohort.batch;
  paused_until_ = std::max(paused_until_, now - kPauseCreditMax) + kPausePerAnswer +
                  kPausePerCommand * static_cast<Duration::rep>(batch.commands.size());
  FeedRequest reader = std::move(cohort.readers.front());
  cohort.readers.pop_front();
  --served_;
  if (batch.commands.empty() && !reader.ends_behind_entries) {
    // An empty batch would say that the member is up to date, so the reader waits on behind these entries.
    reader.from = batch.next;
    return waiting_.add(std::move(reader));
  }
  reader.done({}, cohort.readers.empty() ? std::move(batch) : CommandBatch(batch));
}

void Feed::on_time(TimePoint now) {
  waiting_.on_time(now);
  if (now < stalled_at_) return;
  stalled_at_ = kNever;
  for (auto& [position, readers] : reading_) fail(readers, errc::timeout);
}

TimePoint Feed::next_deadline() const {
  const TimePoint resume_at = ready_.empty() ? kNever : paused_until_ + kPauseCreditMax / 2;
  return std::min({waiting_.next_deadline(), resume_at, stalled_at_});
}

void Feed::fail(Readers& readers, std::error_code error) {
  served_ -= readers.size();
  for (FeedRequest& reader : std::exchange(readers, {})) end_with(reader.done, error);
}

void Feed::close() {
  is_closed_ = true;
  reads_.close();
}

void Feed::end_all(std::error_code error) {
  if (error == errc::not_leader) error = errc::not_caught_up;
  waiting_.end_all(error);
  for (Cohort& cohort : ready_) fail(cohort.readers, error);
  ready_.clear();
  for (auto& [position, readers] : reading_) fail(readers, error);
}

}  // namespace libraft::node
