#include "node/feed/waiting_readers.hpp"

#include "core/members.hpp"

#include <libraft/error.hpp>

#include <chrono>

namespace libraft::node {
namespace {

/// An empty batch says that the reader lacked nothing at most this long before its wait ended. However many readers
/// wait or poll, they then cost a healthy group one read index in this time.
constexpr Duration kEmptyBatchAgeMax = std::chrono::seconds(1);

}  // namespace

void WaitingReaders::add(FeedRequest&& request) {
  const Number number = ++last_number_;
  const FeedRequest& reader = readers_.emplace(number, std::move(request)).first->second;
  by_position_.emplace(reader.from, reader.bytes_max, number);
  by_deadline_.emplace(reader.deadline, number);
}

/// A node applies committed entries before its own disk has them, and the cache may drop them at any time after that.
LogIndex WaitingReaders::last_deliverable() const {
  const CoreStatus& status = node_.status;
  return std::max(std::min(status.applied, status.durable), status.log_start.index);
}

std::optional<FeedRequest> WaitingReaders::take_next() {
  if (by_position_.empty() || std::get<0>(*by_position_.begin()) > last_deliverable()) return std::nullopt;
  return remove(std::get<2>(*by_position_.begin()));
}

/// A reader with a long wait must not learn only at its end that this node is out of touch.
void WaitingReaders::watch_leader() {
  const auto is_led_member = [this] {
    return node_.status.leader && core::is_member(node_.core.configuration().value, node_.protocol.self().node);
  };
  if (readers_.empty() || is_led_member()) {
    give_up_at_ = kNever;
  } else if (give_up_at_ == kNever) {
    give_up_at_ = deadline_after(node_.runtime.now(), patience());
  }
}

void WaitingReaders::on_time(TimePoint now) {
  if (now >= give_up_at_) {
    give_up_at_ = kNever;
    while (!by_position_.empty() && std::get<0>(*by_position_.rbegin()) > last_deliverable()) {
      remove(std::get<2>(*by_position_.rbegin())).done(errc::not_caught_up, {});
    }
  }
  if (now < ask_at()) return;
  asked_at_ = now;
  node_.events.post(ConfirmState{kEmptyBatchAgeMax, deadline_after(now, node_.options.core.election_timeout)});
}

/// The result is too old for the readers whose wait has ended after the question.
void WaitingReaders::on_confirmed(const StateConfirmed& result) {
  const TimePoint asked_at = std::exchange(asked_at_, std::nullopt).value_or(TimePoint::min());
  const TimePoint now = node_.runtime.now();
  for (auto at = by_deadline_.begin(); at != by_deadline_.end() && at->first <= asked_at;) {
    const auto [deadline, number] = *at++;
    const LogIndex from = readers_.at(number).from;
    const bool has_entries = from <= last_deliverable();
    const bool is_up_to_date = !result.error && from > result.index;
    if (!has_entries && is_up_to_date) {
      remove(number).done({}, {{}, from});
    } else if (!has_entries && now - deadline >= patience()) {
      remove(number).done(errc::not_caught_up, {});
    } else {
      retry_at_ = now + node_.options.core.heartbeat_interval;
    }
  }
}

void WaitingReaders::drop_cancelled() {
  for (auto at = readers_.begin(); at != readers_.end();) {
    const auto& [number, reader] = *at++;
    if (reader.done.is_cancelled()) remove(number).done(errc::cancelled, {});
  }
}

void WaitingReaders::end_all(std::error_code error) {
  while (!readers_.empty()) remove(readers_.begin()->first).done(error, {});
}

TimePoint WaitingReaders::ask_at() const {
  return asked_at_ || by_deadline_.empty() ? kNever : std::max(by_deadline_.begin()->first, retry_at_);
}

Duration WaitingReaders::patience() const {
  return FeedRequest::kPatienceTimeouts * node_.options.core.election_timeout;
}

FeedRequest WaitingReaders::remove(Number number) {
  FeedRequest request = std::move(readers_.extract(number).mapped());
  by_position_.erase({request.from, request.bytes_max, number});
  by_deadline_.erase({request.deadline, number});
  return request;
}

}  // namespace libraft::node
