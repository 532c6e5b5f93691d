// Maintenance: the regular care of the storage: it stores the metadata, lets the storage tend its files, measures the
// free space, and scrubs the files.
#pragma once

#include "base/runtime.hpp"
#include "node/event_sink.hpp"
#include "node/lanes/errands.hpp"
#include "node/reporter.hpp"

#include <libraft/bytes.hpp>
#include <libraft/options.hpp>
#include <libraft/storage.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <system_error>

namespace libraft::node {

/// Protocol lane only. Damage goes to EventSink::fail as errc::corrupt_data.
class Maintenance {
 public:
  struct Parts {
    EventSink& events;
    Reporter& reporter;
    /// Gets the free bytes, in order with the results of writes; nullopt if the storage does not know them.
    std::function<void(std::optional<std::uint64_t>)> on_measured = {};
    StorageLane* lane = nullptr;  ///< without it, each write blocks
    std::function<void()> on_tend_failed = {};
  };

  /// A folder that is gone must be noticed within a second.
  static constexpr Duration kInterval = std::chrono::milliseconds(200);

  Maintenance(const NodeOptions& options, Storage& storage, Runtime& runtime, Parts parts);

  /// Writes these metadata, unless newer ones come first. Tries again if there is no space.
  void store(Bytes metadata);
  /// Measures the free space before the regular time.
  void measure();
  [[nodiscard]] bool lacks_inodes() const { return lacks_inodes_; }
  /// Begins the first pass without a pause, and keeps its speed in sleep, because the start has not verified the data.
  void scrub_at_once();

  /// Ends a wait of the scrub that its old speed has caused.
  void on_options_changed();

  /// The storage takes two calls of `tend` to see that its log is idle.
  void on_written() {
    tends_due_ = 2;
    may_have_retired_ = true;
  }

  /// Moves the next pass away from a write, unless it has work of its own. One in each sleep interval remains.
  void postpone(TimePoint now);
  void tend_at_once();

  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const { return next_at_; }
  [[nodiscard]] TimePoint next_deadline_in_sleep() const;
  /// Starts nothing more.
  void close();

 private:
  /// The result of a call of the storage.
  struct Attempt {
    std::error_code error;
    std::string detail;
    Scrubbed scrubbed = {};
    std::optional<std::uint64_t> free_bytes = {};
  };

  [[nodiscard]] Duration interval() const;
  [[nodiscard]] Attempt attempt(std::error_code error) const;
  void write_metadata();
  [[nodiscard]] std::optional<std::uint64_t> free_bytes();
  void tend();
  void reclaim();
  void scrub();
  void on_scrubbed(const Attempt& result);

  const NodeOptions& options_;
  Storage& storage_;
  Runtime& runtime_;
  const Parts parts_;
  Errands writes_;
  Errands reads_;
  Errands reclaims_;
  Bytes metadata_;
  bool is_metadata_stored_ = true;  // or on its way
  unsigned tends_due_ = 0;
  bool may_have_retired_ = true;            // the storage may have files to free
  bool is_unverified_ = false;              // until the pass of scrub_at_once() is complete
  bool is_in_pass_ = false;                 // so `scrub_at_` follows from the speed
  std::atomic<bool> lacks_inodes_ = false;  // the storage lane measures it
  TimePoint last_at_;
  TimePoint next_at_;
  TimePoint scrub_at_;
};

}  // namespace libraft::node
