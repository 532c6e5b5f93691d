// LogAnnouncer: tells the members where the log of a damaged node ends, for as long as it has no core.
//
// A voter that suspects a torn write waits for a newer log, however long its node reads, fetches, writes or restores.
// See core/patience.hpp.
#pragma once

#include "core/input.hpp"
#include "core/members.hpp"
#include "node/notes.hpp"
#include "node/sender.hpp"

#include <libraft/options.hpp>

#include <utility>
#include <vector>

namespace libraft::node {

class LogAnnouncer {
 public:
  struct Log {
    Identity identity;
    Incarnation founder;
    LogId last;
    std::vector<NodeId> members;  ///< empty if they cannot read notes
  };

  /// The transport must know the members.
  LogAnnouncer(const CoreOptions& options, Transport& transport, Metrics& metrics, Log log, TimePoint now)
      : interval_(options.election_timeout),
        log_(std::move(log)),
        sender_(transport, log_.identity, metrics),
        next_at_(now + options.heartbeat_interval) {}

  void on_time(TimePoint now) {
    if (now < next_at_) return;
    next_at_ = now + interval_;
    // Earlier releases answer it. A repair ignores that, because its rounds begin with a random number.
    const EntriesWanted announcement{0, log_.last, {LogIndex{core::kNumberMax}, LogIndex{}}};
    for (const NodeId id : log_.members) {
      if (id != log_.identity.node) sender_.submit(note_to(id, log_.founder, announcement));
    }
    sender_.flush();
  }
  [[nodiscard]] TimePoint next_deadline() const { return next_at_; }

 private:
  const Duration interval_;
  const Log log_;
  Sender sender_;
  TimePoint next_at_;
};

}  // namespace libraft::node
