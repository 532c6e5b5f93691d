// FeedSubsystem: delivers the applied commands to the readers of the feed, and measures the log that they hold.
#pragma once

#include "node/feed/feed.hpp"
#include "node/feed/log_meter.hpp"
#include "node/subsystem.hpp"

#include <cstddef>
#include <memory>
#include <utility>
#include <variant>

namespace libraft::node {

class FeedSubsystem : public Subsystem {
 public:
  explicit FeedSubsystem(const Services& node)
      : Subsystem(node), meter_(node.options.core.held_bytes_max != 0 ? std::make_unique<LogMeter>(node) : nullptr) {}

  /// Takes a request. The next round serves it.
  void take(FeedRequest&& request) {
    if (!feed_) feed_ = std::make_unique<Feed>(node_);
    feed_->take(std::move(request));
  }
  [[nodiscard]] bool has_had_readers() const { return feed_ != nullptr; }
  [[nodiscard]] std::size_t size() const { return feed_ ? feed_->size() : 0; }
  /// See Feed::end_all().
  void end_all(std::error_code error) {
    if (feed_) feed_->end_all(error);
  }

  void begin() { node_.machine.apply_history().forget_upto(node_.status.log_start.index); }
  void on_step(Step& step) {
    if (node_.status.log_start != step.before.log_start) begin();
    if (meter_ && node_.status.snapshot != step.before.snapshot) meter_->on_snapshot();
  }
  void on_notice(Notice& notice) {
    if (const auto* result = std::get_if<StateConfirmed>(&notice)) feed_->on_confirmed(*result);
    if (feed_ && std::holds_alternative<CallsCancelled>(notice)) feed_->drop_cancelled();
  }
  void on_time(TimePoint now) {
    if (feed_) feed_->on_time(now);
  }
  void end_round() {
    if (feed_) feed_->serve();
    if (meter_) meter_->go_on();
  }
  [[nodiscard]] TimePoint next_deadline() const { return feed_ ? feed_->next_deadline() : kNever; }
  void close() {
    if (feed_) feed_->close();
    if (meter_) meter_->close();
  }

 private:
  std::unique_ptr<Feed> feed_;             // null until the first request
  const std::unique_ptr<LogMeter> meter_;  // null unless the log can be held
};

}  // namespace libraft::node
