// VersionCheck: nodes of different releases in one cluster (iV1 to iV5).
#pragma once

#include "checks/ledger.hpp"
#include "node/inspection.hpp"

#include <libraft/core.hpp>
#include <libraft/message.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage.hpp>
#include <libraft/versions.hpp>

#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit {

/// Judges by the release that each node really runs and by the encoded bytes, not by what the nodes announce.
class VersionCheck {
 public:
  explicit VersionCheck(Ledger& ledger) : ledger_(ledger) {}

  void on_core_started(NodeId node, const CoreStart& start);
  void on_core_step(NodeId node, const node::CoreStep& step);
  void on_stepped(NodeId node, const Core& core);
  void on_sent(const Message& message);
  void on_delivered(const Message& message);
  void on_disk_lost(NodeId node) { may_send_notes_.erase(node); }
  void on_written(NodeId node, const WriteBatch& batch);
  void on_salvaged(NodeId node, const RecoveredState& state);
  void on_published(NodeId node, const SnapshotMeta& meta);
  void on_batch(NodeId node, const ApplyBatch& batch);

 private:
  struct NodeView {
    MemberVersions release;
    Configuration configuration;  ///< the newest one in its log
    LogId configuration_at;
    std::set<NodeId> too_old;  ///< the followers that cannot read the log, as far as this leader knows
  };

  void judge_rise(NodeId leader, Term term, const Configuration& before, const Configuration& after);
  void judge_founding(NodeId leader, Term term, const Configuration& first);
  void judge_receivers(NodeId leader, const node::CoreStep& step);
  void take_version(NodeId node, const Configuration& configuration);
  void judge_note(const Message& message);
  void judge_bytes(NodeId node, std::string_view encoding, std::string_view what);

  Ledger& ledger_;
  std::map<NodeId, NodeView> nodes_;
  std::map<std::pair<Term, NodeId>, std::vector<MemberVersions>> answered_as_;  // the releases that answered in a term
  std::map<NodeId, std::uint32_t> founding_version_max_;
  std::map<NodeId, std::uint32_t> presumed_version_;
  std::set<std::pair<Term, NodeId>> heard_;      // a leader with an empty log has received an answer of the member
  std::set<NodeId> may_send_notes_;              // their logs have had a configuration that allows it
  std::set<std::pair<NodeId, NodeId>> noted_;    // the second node has received a note of the first one
  std::uint32_t allowed_ = kBaseClusterVersion;  // the highest cluster version to which a leader has rightly risen
};

}  // namespace libraft::testkit
