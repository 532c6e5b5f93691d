// ApplyHistory: remembers how the entries of the log became commands, so that the feed can deliver the same ones.
#pragma once

#include "codec/reader.hpp"
#include "codec/writer.hpp"

#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>
#include <libraft/feed.hpp>

#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

namespace libraft::node {

/// An entry alone does not tell that: whether a request was executed depends on the sessions at that time, and its
/// version on a configuration that may be compacted.
///
/// Invariant: it has the facts about all applied entries after `start_`. They follow from the log, so those of another
/// member are as good. It takes less memory than the entries that it describes, and forgets them with the log.
class ApplyHistory {
 public:
  // On the apply lane.

  /// Forgets everything. The next entry follows `last`, where `members` are in force.
  void begin_after(LogIndex last, const ConfigurationAt& members);
  /// Does the same, unless the history ends with `last`.
  void continue_after(LogIndex last, const ConfigurationAt& members) {
    if (last_ != last) begin_after(last, members);
  }
  void on_members(const ConfigurationAt& members);
  /// The command of this entry was not executed.
  void on_skipped(LogIndex index);
  /// The command of this entry got `time` in place of a lower stamp.
  void on_time_corrected(LogIndex index, WallTime time);
  void on_applied(LogIndex last) { last_ = last; }

  void write(codec::Writer& out) const;
  /// Replaces the history by that of a snapshot which ends with `last`. Errors are in `in`.
  void read(codec::Reader& in, LogIndex last);
  /// Call it after read(), if bytes remain.
  void read_times(codec::Reader& in);

  // On any lane.

  /// The log now starts after this entry.
  void forget_upto(LogIndex start);
  [[nodiscard]] bool covers(LogIndex index) const;
  /// Appends the commands that the state machine got for these applied entries. Returns false unless it covers them.
  [[nodiscard]] bool append_commands(std::span<const Entry> entries, std::vector<CommittedCommand>& commands) const;

 private:
  /// Holds for the entries after `after`, up to the next one.
  struct Rules {
    LogIndex after;
    bool has_envelopes = false;
    std::uint32_t state_machine_version = 0;
  };
  struct Skipped {
    LogIndex first;
    LogIndex last;
  };
  /// No command from `first` on has an earlier time.
  struct Floor {
    LogIndex first;
    WallTime time;
  };

  [[nodiscard]] static Rules rules_of(const ConfigurationAt& members);

  LogIndex last_;  // apply lane only

  mutable std::mutex mutex_;
  // By mutex_:
  LogIndex start_;
  std::vector<Rules> rules_;      // ascending; the default ones hold before the first
  std::vector<Skipped> skipped_;  // ascending
  std::vector<Floor> floors_;     // ascending
};

}  // namespace libraft::node
