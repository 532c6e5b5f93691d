// LogAnnouncer: tells the members where the log of a damaged node ends, for as long as it has no core.
//
// A voter that suspects a torn write waits for a newer log, however long its node reads, fetches, writes or restores.
// See core/grace_period.hpp.
#pragma once

#include "codec/rpc_codec.hpp"
#include "core/input.hpp"

#include <libraft/options.hpp>

#include <vector>

namespace libraft::protocol {

struct LogAnnouncer {
  NodeId self;
  Incarnation founder;
  LogId last;
  std::vector<NodeId> members;  ///< empty if they cannot read RPCs
  TimePoint next_at = {};

  /// Returns the messages that are due.
  [[nodiscard]] std::vector<Message> on_time(const CoreOptions& options, TimePoint now) {
    std::vector<Message> messages;
    if (now < next_at) return messages;
    next_at = now + options.election_timeout;
    const rpc::EntriesWanted announcement{0, last, {LogIndex{core::kNumberMax}, LogIndex{}}};
    for (const NodeId id : members) {
      if (id != self) messages.push_back(codec::pack(rpc::request_to(id, founder, announcement)));
    }
    return messages;
  }

  friend bool operator==(const LogAnnouncer&, const LogAnnouncer&) = default;
};

}  // namespace libraft::protocol
