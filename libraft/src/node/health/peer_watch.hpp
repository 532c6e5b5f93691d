// PeerWatch: logs which members do not answer.
#pragma once

#include "node/reporter.hpp"
#include "platform/compiler.hpp"

#include <libraft/configuration.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <map>
#include <optional>
#include <set>
#include <vector>

namespace libraft::node {

/// A leader expects answers from every member, and a candidate from every voter. So a follower of a known leader logs
/// nothing, and forgets who was silent.
///
/// Invariant: for each silence there is one warning, and one line when the member answers again.
class PeerWatch {
 public:
  PeerWatch(NodeId self, Duration silence_max, Reporter& reporter)
      : self_(self), silence_max_(silence_max), reporter_(reporter) {}

  void set_silence_max(Duration silence_max) { silence_max_ = silence_max; }
  void on_message(NodeId from, TimePoint now);
  /// The transport says whether it can reach a peer.
  void on_reachable(NodeId peer, bool is_reachable);
  /// Call it from time to time: at least once in each `silence_max`, as long as this node is not a follower.
  void on_time(TimePoint now, const CoreStatus& status, const Configuration& members);
  /// Returns the members whose silence was logged.
  [[nodiscard]] std::vector<NodeId> silent() const;
  /// Returns the members that cannot be reached or do not answer, each at most once in `silence_max`.
  [[nodiscard]] std::vector<NodeId> take_lost(TimePoint now);
  void prefetch() const { platform::prefetch_all(heard_); }

 private:
  struct Heard {
    NodeId peer;
    TimePoint at;
    bool is_silent = false;  ///< and a warning says so
  };

  /// The silence of a new member begins `now`.
  [[nodiscard]] Heard& find(NodeId peer, TimePoint now);

  const NodeId self_;
  Duration silence_max_;
  Reporter& reporter_;
  std::vector<Heard> heard_;
  std::set<NodeId> unreachable_;
  std::map<NodeId, TimePoint> taken_at_;  // by take_lost()
  std::optional<TimePoint> asks_since_;   // nullopt while this node follows a leader
};

}  // namespace libraft::node
