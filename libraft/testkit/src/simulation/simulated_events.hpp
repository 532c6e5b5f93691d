// EventHeap: virtual time and its events. RandomStream: independent streams of random numbers.
#pragma once

#include <libraft/types.hpp>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <vector>

namespace libraft::testkit {

/// A splitmix64 generator. Each purpose has its own stream for each place (a node or a link), so that switching off one
/// fault does not change the random numbers of the others.
class RandomStream {
 public:
  explicit RandomStream(std::uint64_t seed) : state_(seed) {}
  /// The stream for `purpose`, which is any unique number, at `place`.
  RandomStream(std::uint64_t seed, std::uint64_t purpose, std::uint64_t place)
      : state_(mixed(mixed(mixed(seed) + purpose) + place)) {}

  [[nodiscard]] std::uint64_t draw() { return mixed(state_ += kStep); }
  /// Uniform in [0, bound). Returns 0 if `bound` is 0.
  [[nodiscard]] std::uint64_t below(std::uint64_t bound) { return bound == 0 ? 0 : draw() % bound; }
  /// Uniform in [low, high]. Returns `low` if the range is empty.
  [[nodiscard]] Duration between(Duration low, Duration high) {
    if (high <= low) return low;
    const auto width = static_cast<std::uint64_t>((high - low).count()) + 1;
    return low + Duration(static_cast<Duration::rep>(draw() % width));
  }
  /// Draws no number if the chance is zero.
  [[nodiscard]] bool chance(std::uint32_t parts_per_million) {
    return parts_per_million != 0 && draw() % 1000000 < parts_per_million;
  }

 private:
  static constexpr std::uint64_t kStep = 0x9e3779b97f4a7c15u;
  static std::uint64_t mixed(std::uint64_t z) {
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
  }

  std::uint64_t state_;
};

/// The receiver of an event. `what` is the number that was given to EventHeap::at().
struct EventTarget {
  virtual void on_event(std::uint64_t what) = 0;

 protected:
  ~EventTarget() = default;
};

/// Runs events in the order of their time. Events of the same time run in the order of their at() calls.
class EventHeap {
 public:
  [[nodiscard]] TimePoint now() const { return now_; }
  /// Calls target.on_event(what) at `time`, or now if `time` has passed. The target must exist until then.
  void at(TimePoint time, EventTarget& target, std::uint64_t what) {
    const Event event{time, ++sequence_, &target, what};
    if (time <= now_) return soon_.push_back({now_, event.sequence, event.target, event.what});
    later_.push_back(event);
    std::push_heap(later_.begin(), later_.end(), Later{});
  }

  [[nodiscard]] bool is_empty() const { return soon_.empty() && later_.empty(); }
  /// The time of the next event. There must be one.
  [[nodiscard]] TimePoint next_time() const { return soon_.empty() ? later_.front().time : now_; }
  /// Moves time to the next event and runs it.
  void run_next() {
    const Event event = take_next();
    move_to(event.time);
    ++count_;
    mix(static_cast<std::uint64_t>(event.time.time_since_epoch().count()));
    mix(event.sequence);
    event.target->on_event(event.what);
  }

  void move_to(TimePoint time) { now_ = time > now_ ? time : now_; }

  /// The number of events that ran.
  [[nodiscard]] std::uint64_t count() const { return count_; }
  /// A hash of the times and the order of all events, and of the values given to mix().
  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  void mix(std::uint64_t value) {
    hash_ = (hash_ ^ value) * 0x9fb21c651e98df25u;
    hash_ ^= hash_ >> 32;
  }

 private:
  struct Event {
    TimePoint time;
    std::uint64_t sequence = 0;
    EventTarget* target = nullptr;
    std::uint64_t what = 0;
  };
  struct Later {
    bool operator()(const Event& a, const Event& b) const {
      return a.time != b.time ? a.time > b.time : a.sequence > b.sequence;
    }
  };
  [[nodiscard]] Event take_next() {
    // Events that were scheduled for this time earlier run first.
    const bool is_soon = !soon_.empty() && (later_.empty() || later_.front().time > now_ ||
                                            later_.front().sequence > soon_.front().sequence);
    if (is_soon) {
      const Event event = soon_.front();
      soon_.pop_front();
      return event;
    }
    std::pop_heap(later_.begin(), later_.end(), Later{});
    const Event event = later_.back();
    later_.pop_back();
    return event;
  }

  std::deque<Event> soon_;    // events that are due now, in order
  std::vector<Event> later_;  // a heap
  TimePoint now_{};
  std::uint64_t sequence_ = 0;
  std::uint64_t count_ = 0;
  std::uint64_t hash_ = 1469598103934665603u;
};

}  // namespace libraft::testkit
