// SessionOwners: remembers which sessions were released, so that a late copy of their commands is refused.
//
// The thesis (§6.3) leaves open when a session ends. Ours ends when its owner says so, or has started again. See
// decision 62.
#pragma once

#include "codec/reader.hpp"
#include "codec/writer.hpp"
#include "node/state/recently_used.hpp"
#include "protocol/sessions/owner.hpp"

#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::node {

/// Invariant: for each request that a released session has executed, forgotten() is above its `since`. The record
/// depends on the log alone.
class SessionOwners {
 public:
  /// Begins the record in a snapshot. It is no valid varint, so the table does not begin like that.
  static constexpr std::string_view kMark{"\x81\0", 2};

  /// A request of this session is certainly new only if its `since` is at least the result.
  [[nodiscard]] LogIndex forgotten(char kind, const protocol::SessionName& name) const;
  /// The entry `at` has a request of the owner. That ends the starts of its node which began up to `since`, because the
  /// owner knew that index, and so has started after them.
  void on_request(const protocol::Owner& owner, LogIndex since, LogIndex at);
  /// Returns true if a node has several starts that have not ended. Otherwise, only a new session needs on_request().
  [[nodiscard]] bool has_starts_to_end() const { return running_ > nodes_.size(); }
  /// The entry `at` ends the session of this ordered client.
  void close(const protocol::SessionName& name, LogIndex at);
  /// Returns the starts that have ended since the last call. Their sessions must go.
  [[nodiscard]] std::vector<std::uint64_t> take_ended() { return std::exchange(ended_, {}); }

  [[nodiscard]] bool empty() const { return nodes_.size() == 0; }
  void write(codec::Writer& out) const;
  /// Reads into an empty record. Errors are in `in`.
  void read(codec::Reader& in);

 private:
  /// A node that has lost its disk may know only an old index. It still passes unless that is older than these starts.
  static constexpr std::size_t kStartsMax = 8;
  /// Nodes and routers: several times as many as a cluster has.
  static constexpr std::size_t kNodesMax = 4096;
  /// Each open client of a start can split a run. Beyond it, the oldest one must keep its session in order to go on.
  static constexpr std::size_t kRunsMax = 65536;

  struct Start {
    std::uint64_t id = 0;
    LogIndex begun_at;
    LogIndex forgotten;
    bool has_ended = false;
    std::map<std::uint64_t, std::uint64_t> closed = {};  ///< the first and the last number of each run of clients
  };
  struct Node {
    LogIndex changed_at;
    LogIndex forgotten;         ///< for the starts that are not listed
    std::vector<Start> starts;  ///< the oldest one first
  };

  /// Lists the node and the start, unless they are listed.
  Start& start_of(const protocol::Owner& owner, LogIndex at);
  void end(Start& start, LogIndex at);

  RecentlyUsed<Node> nodes_;
  LogIndex forgotten_;  // for the nodes that are not listed
  std::vector<std::uint64_t> ended_;
  std::size_t running_ = 0;  // the starts that have not ended; each node has one
};

}  // namespace libraft::node
