// VersionCheck: refuses a leader whose release is too old for this one.
#pragma once

#include "protocol/context.hpp"

namespace libraft::protocol {

/// Only replies announce versions, so a leader knows those of its followers, and core/cluster_version.hpp refuses them.
/// A follower must ask. It does so only while its log is below the floor, because no old leader can pass that.
///
/// The question is an AppendEntries of term 0. Each release refuses it as stale (§3.3), with its announcement.
class VersionCheck {
 public:
  /// Returns false if the message must count as lost.
  [[nodiscard]] bool on_message(const Context& context, const Message& message);

  friend bool operator==(const VersionCheck&, const VersionCheck&) = default;

 private:
  void on_answer(const Context& context, NodeId peer, const MemberVersions& versions);

  NodeId asked_;  // the last leader that has got the question
  bool is_refused_ = false;
  TimePoint ask_at_ = TimePoint::min();
};

}  // namespace libraft::protocol
