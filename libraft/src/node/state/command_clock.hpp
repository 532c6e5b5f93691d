// CommandClock: the time of the commands, which is the highest stamp in the log so far. See decision 67.
#pragma once

#include "codec/reader.hpp"
#include "codec/writer.hpp"

#include <libraft/types.hpp>

#include <atomic>
#include <cstdint>
#include <string_view>

namespace libraft::node {

inline void write_time(codec::Writer& out, WallTime time) {
  out.varint(static_cast<std::uint64_t>(time.time_since_epoch().count()));
}
[[nodiscard]] inline WallTime read_time(codec::Reader& in) {
  return WallTime(WallTime::duration(static_cast<WallTime::rep>(in.varint("the time of commands"))));
}

/// Apply lane only, except time(). Invariant: it depends on the log alone (Ongaro's thesis, §6.3).
class CommandClock {
 public:
  /// Begins the sessions of a snapshot that has a time. It is no valid varint, so no others begin like that.
  static constexpr std::string_view kMark{"\x80\0", 2};

  /// Takes the stamp of the command `at`, or zero. Returns true if the time stands still, because the stamp is lower.
  [[nodiscard]] bool take(LogIndex at, WallTime stamp) {
    const bool is_behind = stamp < time();
    is_behind ? static_cast<void>(corrected_at_ = at) : set(stamp);
    return is_behind;
  }
  [[nodiscard]] WallTime time() const { return WallTime(WallTime::duration(time_.load(std::memory_order_relaxed))); }
  [[nodiscard]] bool has_begun() const { return time() != WallTime{}; }
  /// Returns true if this applied command is known to have had the time of its own stamp.
  [[nodiscard]] bool has_kept_stamp(LogIndex at) const { return at > corrected_at_; }

  void clear() {
    set({});
    corrected_at_ = {};
  }
  void write(codec::Writer& out) const {
    out.bytes(kMark);
    write_time(out, time());
    out.varint(corrected_at_.value);
  }
  void read(codec::Reader& in) {
    for ([[maybe_unused]] const char each : kMark) static_cast<void>(in.byte("the mark of the time"));
    set(read_time(in));
    corrected_at_.value = in.varint("the last entry with a lower stamp");
  }

 private:
  void set(WallTime time) { time_.store(time.time_since_epoch().count(), std::memory_order_relaxed); }

  std::atomic<WallTime::rep> time_ = 0;
  LogIndex corrected_at_;
};

}  // namespace libraft::node
