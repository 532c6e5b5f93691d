#include "checks/version_check.hpp"

#include "checks/text.hpp"
#include "core/state.hpp"

#include <libraft/codec.hpp>

#include <algorithm>
#include <string>

namespace libraft::testkit {
namespace {

constexpr std::uint32_t kVersionWithNotes = 4;

/// Returns true if a node of this release agrees to a rise to `versions`.
bool allows(const MemberVersions& release, const Versions& versions) {
  return release.supports(versions) && release.allowed >= versions.cluster;
}

std::set<NodeId> all_members(const Configuration& configuration) {
  std::set<NodeId> ids;
  for (const auto* peers : {&configuration.voters, &configuration.outgoing_voters, &configuration.learners}) {
    for (const Peer& peer : *peers) ids.insert(peer.id);
  }
  return ids;
}

}  // namespace

void VersionCheck::on_core_started(NodeId node, const CoreStart& start) {
  const auto& configurations = start.recovered.configurations;
  const ConfigurationAt newest = configurations.empty() ? ConfigurationAt{} : configurations.back();
  nodes_[node] = {start.versions, newest.value, newest.at, {}};
  founding_version_max_[node] = std::min(start.founding_version_max, start.versions.newest.cluster);
  presumed_version_[node] = start.presumed_version;
  take_version(node, newest.value);
}

void VersionCheck::on_salvaged(NodeId node, const RecoveredState& state) {
  for (const ConfigurationAt& configuration : state.configurations) take_version(node, configuration.value);
  // The damage may hide the version. A note of a peer has shown it too.
  if (std::any_of(noted_.begin(), noted_.end(), [node](const auto& link) { return link.second == node; })) {
    may_send_notes_.insert(node);
  }
}

void VersionCheck::take_version(NodeId node, const Configuration& configuration) {
  if (configuration.versions.cluster >= kVersionWithNotes) may_send_notes_.insert(node);
}

void VersionCheck::on_core_step(NodeId node, const node::CoreStep& step) {
  NodeView& view = nodes_[node];
  if (step.before.term != step.after.term) view.too_old.clear();
  if (const auto* received = std::get_if<MessageReceived>(&step.event)) {
    const Message& message = received->message;
    view.too_old.erase(message.route.from);
    const auto* reply = std::get_if<AppendEntriesReply>(&message.body);
    const bool is_founding = step.before.role == Role::leader && step.before.log_last == LogId{};
    if (reply != nullptr && is_founding && reply->term == step.before.term && !step.effects.refused) {
      heard_.emplace(reply->term, message.route.from);
    }
  }
  if (step.effects.persist) {
    if (const auto& snapshot = step.effects.persist->publish) take_version(node, snapshot->configuration.value);
    for (const Entry& entry : step.effects.persist->entries) {
      if (entry.kind != EntryKind::configuration) continue;
      const auto after = decode_configuration(entry.data);
      if (!after) continue;  // iS11 reports it
      take_version(node, *after);
      if (step.after.role != Role::leader) continue;
      if (entry.id.index == LogIndex{1} && founding_version_max_[node] > kBaseClusterVersion) {
        judge_founding(node, step.after.term, *after);
      } else {
        judge_rise(node, step.after.term, view.configuration, *after);
      }
      view = {view.release, *after, entry.id, {}};
    }
  }
  judge_receivers(node, step);
}

void VersionCheck::judge_rise(NodeId leader, Term term, const Configuration& before, const Configuration& after) {
  const Versions& old = before.versions;
  const Versions& now = after.versions;
  if (now == old) return;
  if (now.cluster < old.cluster || now.state_machine < old.state_machine) {
    return ledger_.verdicts.report("iV1", leader, "a version of the cluster falls");
  }
  for (const NodeId member : all_members(after)) {
    const std::vector<MemberVersions>& releases = answered_as_[{term, member}];
    const bool agrees = member == leader ? allows(nodes_[leader].release, now)
                                         : std::any_of(releases.begin(), releases.end(),
                                                       [&](const auto& release) { return allows(release, now); });
    if (agrees) continue;
    return ledger_.verdicts.report(
        "iV1", leader,
        fmt::format("the versions rise to {} and {}, and node {} has not answered with a release that allows them",
                    now.cluster, now.state_machine, member.value));
  }
  allowed_ = std::max(allowed_, now.cluster);
}

/// The rules are those of docs/reference/old_releases.md, "A new cluster or group".
void VersionCheck::judge_founding(NodeId leader, Term term, const Configuration& first) {
  const Versions& now = first.versions;
  std::map<NodeId, std::vector<MemberVersions>> founders;
  bool has_earlier_release = false;
  bool all_have_sessions = founding_version_max_[leader] >= kSessionsClusterVersion;
  for (const NodeId member : all_members(first)) {
    founders[member] = member == leader ? std::vector{nodes_[leader].release} : answered_as_[{term, member}];
    for (const MemberVersions& release : founders[member]) {
      const bool holds = release.allowed == kBaseClusterVersion;
      has_earlier_release |= !holds && release.newest.cluster < kAlignedWritesClusterVersion;
      all_have_sessions &= (holds ? release.newest.cluster : release.allowed) >= kSessionsClusterVersion;
    }
  }
  const bool suits_unknown_release =
      now.cluster <= presumed_version_[leader] && (now.state_machine == 0 || has_earlier_release);
  const auto agrees = [&](const MemberVersions& release) {
    if (release.allowed != kBaseClusterVersion || now == Versions{}) return allows(release, now);
    const bool can_go_back = now.state_machine < release.newest.state_machine;
    return release.supports(now) && now.cluster <= kComparisonsClusterVersion && (suits_unknown_release || can_go_back);
  };
  for (const auto& [member, releases] : founders) {
    const bool is_silent = member != leader && !heard_.contains({term, member});
    if ((is_silent && suits_unknown_release) || std::any_of(releases.begin(), releases.end(), agrees)) continue;
    return ledger_.verdicts.report("iV5", leader,
                                   fmt::format("the cluster begins with versions {} and {}, which may not suit node {}",
                                               now.cluster, now.state_machine, member.value));
  }
  if (all_have_sessions && now.cluster < kSessionsClusterVersion) {
    return ledger_.verdicts.report("iV5", leader,
                                   "the cluster begins without sessions, which all first members support");
  }
  allowed_ = std::max(allowed_, now.cluster);
}

void VersionCheck::judge_receivers(NodeId leader, const node::CoreStep& step) {
  const std::set<NodeId>& too_old = nodes_[leader].too_old;
  if (too_old.empty()) return;
  const auto judge = [&](NodeId to) {
    if (!too_old.contains(to)) return;
    ledger_.verdicts.report("iV2", leader, fmt::format("node {} gets the log, and is too old to read it", to.value));
  };
  for (const Outgoing& sent : step.effects.messages) {
    const auto* append = std::get_if<AppendEntries>(&sent.message.body);
    if (append != nullptr && !append->entries.empty()) judge(sent.message.route.to);
  }
  for (const SendSnapshotChunk& chunk : step.effects.snapshot_sends) judge(chunk.to);
}

void VersionCheck::on_stepped(NodeId node, const Core& core) {
  NodeView& view = nodes_[node];
  const ConfigurationAt& newest = core.configuration();
  if (view.configuration_at != newest.at) {
    view = {view.release, newest.value, newest.at, {}};
    take_version(node, newest.value);
  }
  view.too_old.clear();
  const auto* leader = std::get_if<core::Leader>(&core::state_of(core).role);
  if (leader == nullptr) return;
  for (const auto& [id, progress] : leader->followers) {
    const auto& versions = progress.versions();
    if (versions && versions->newest.cluster < newest.value.versions.cluster) view.too_old.insert(id);
  }
}

void VersionCheck::on_sent(const Message& message) {
  const NodeId from = message.route.from;
  if (const auto* reply = std::get_if<AppendEntriesReply>(&message.body)) {
    std::vector<MemberVersions>& releases = answered_as_[{reply->term, from}];
    if (releases.empty() || releases.back() != nodes_[from].release) releases.push_back(nodes_[from].release);
  }
  if (ledger_.may_meet_strangers) return;
  if (!message.note.empty()) judge_note(message);
  if (allowed_ == kNewestClusterVersion) return;
  std::string encoding;
  encode(message, encoding);
  judge_bytes(from, encoding, "a message is sent");
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    for (const Entry& entry : append->entries) {
      if (entry.kind == EntryKind::configuration) judge_bytes(from, entry.data.view(), "an entry is sent");
    }
  }
}

void VersionCheck::judge_note(const Message& message) {
  const Routing& route = message.route;
  const auto view = nodes_.find(route.from);
  if (may_send_notes_.contains(route.from) || noted_.contains({route.to, route.from})) return;
  ledger_.verdicts.report(
      "iV4", route.from,
      fmt::format("node {} gets an auxiliary RPC unasked, and the log of the sender has version {}", route.to.value,
                  view == nodes_.end() ? 0 : view->second.configuration.versions.cluster));
}

void VersionCheck::on_delivered(const Message& message) {
  if (!message.note.empty()) noted_.emplace(message.route.from, message.route.to);
}

void VersionCheck::on_written(NodeId node, const WriteBatch& batch) {
  for (const Entry& entry : batch.entries) {
    if (entry.kind == EntryKind::configuration) judge_bytes(node, entry.data.view(), "an entry is stored");
  }
}

void VersionCheck::on_published(NodeId node, const SnapshotMeta& meta) {
  take_version(node, meta.configuration.value);
  std::string encoding;
  encode(meta, encoding);
  judge_bytes(node, encoding, "a snapshot is stored");
}

void VersionCheck::judge_bytes(NodeId node, std::string_view encoding, std::string_view what) {
  const std::uint32_t version = encoding.empty() ? 0 : static_cast<std::uint8_t>(encoding.front());
  const LogHistory& history = ledger_.history;
  if (history.has_inherited()) allowed_ = std::max(allowed_, history.committed_configuration().value.versions.cluster);
  if (version <= allowed_) return;
  ledger_.verdicts.report("iV1", node,
                          fmt::format("{} in version {}, and the cluster has version {}", what, version, allowed_));
}

void VersionCheck::on_batch(NodeId node, const ApplyBatch& batch) {
  const LogHistory& history = ledger_.history;
  if (history.find(batch.last()) == nullptr) return;  // iS7 reports it
  const ConfigurationAt& configuration = history.configuration_of(batch.last());
  const std::uint32_t version = configuration.value.versions.state_machine;
  const bool rises_here = configuration.at == batch.last() &&
                          history.configuration_before(batch.last()).value.versions.state_machine != version;
  if (batch.state_machine_version() != version) {
    ledger_.verdicts.report("iV3", node,
                            fmt::format("entry {} is applied in state machine version {}, and {} is in force there",
                                        text(batch.last()), batch.state_machine_version(), version));
  } else if (rises_here && batch.size() != 0) {
    ledger_.verdicts.report("iV3", node,
                            fmt::format("commands before entry {} are applied in its version", text(batch.last())));
  } else if (nodes_.contains(node) && version > nodes_[node].release.newest.state_machine) {
    ledger_.verdicts.report("iV3", node, fmt::format("a state machine gets version {}, which it lacks", version));
  }
}

}  // namespace libraft::testkit
