// VersionCheck: nodes of different releases in one cluster (iV1 to iV3, iV5 and iV6).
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
class VersionCheck final : public Check {
 public:
  using Check::Check;

  void on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) override;
  void on_core_step(NodeId node, const node::CoreStep& step) override;
  void on_stepped(NodeId node, const Core& core) override;
  void on_sent(const Message& message) override;
  void on_written(NodeId node, const WriteBatch& batch, std::error_code) override;
  void on_published(NodeId node, const SnapshotMeta& meta, const WriteBatch&, std::error_code) override;
  void on_batch(NodeId node, const ApplyBatch& batch) override;

 private:
  struct NodeView {
    MemberVersions release;
    Versions floor;                 ///< a leader rises to it without asking
    Versions known;                 ///< a new cluster may begin with them without asking
    ConfigurationAt members = {};   ///< the newest ones in its log
    std::set<NodeId> too_old = {};  ///< the followers that cannot read the log, as far as this leader knows

    void take(const ConfigurationAt& newest) {
      members = newest;
      too_old.clear();
    }
  };

  void judge_appended(NodeId leader, const Entry& entry);
  void judge_rise(NodeId leader, Term term, const Configuration& before, const Configuration& after);
  void judge_founding(NodeId leader, Term term, const Configuration& first);
  [[nodiscard]] std::vector<MemberVersions> releases_of(NodeId member, NodeId leader, Term term);
  void judge_receivers(NodeId leader, const node::CoreStep& step);
  void judge_bytes(NodeId node, std::string_view encoding, std::string_view what);

  std::map<NodeId, NodeView> nodes_;
  std::map<std::pair<Term, NodeId>, std::vector<MemberVersions>> answered_as_;  // the releases that answered in a term
  std::set<std::pair<Term, NodeId>> heard_;        // a leader with an empty log has received an answer of the member
  std::uint32_t allowed_ = kOldestClusterVersion;  // the highest cluster version to which a leader has rightly risen
};

}  // namespace libraft::testkit
