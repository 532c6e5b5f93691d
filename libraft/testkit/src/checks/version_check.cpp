#include "checks/version_check.hpp"

#include "checks/text.hpp"
#include "core/state.hpp"

#include <libraft/codec.hpp>

#include <algorithm>
#include <string>

namespace libraft::testkit {
namespace {

/// Returns true if a node of this release agrees to a rise to `versions`.
bool allows(const MemberVersions& release, const Versions& versions) {
  return release.supports(versions) && release.allowed >= versions.cluster;
}

bool is_at_least(const Versions& versions, const Versions& least) {
  return versions.cluster >= least.cluster && versions.state_machine >= least.state_machine;
}

std::set<NodeId> all_members(const Configuration& configuration) {
  std::set<NodeId> ids;
  for (const auto* peers : {&configuration.voters, &configuration.outgoing_voters, &configuration.learners}) {
    for (const Peer& peer : *peers) ids.insert(peer.id);
  }
  return ids;
}

}  // namespace

void VersionCheck::on_core_started(NodeId node, const CoreOptions&, const CoreStart& start, const CoreStatus&) {
  const auto& configurations = start.recovered.configurations;
  const ConfigurationAt newest = configurations.empty() ? ConfigurationAt{} : configurations.back();
  nodes_[node] = {.release = start.versions,
                  .floor = {kOldestClusterVersion, start.state_machine_floor},
                  .known = {start.known_cluster_version, start.state_machine_floor}};
  nodes_[node].take(newest);
}

void VersionCheck::on_core_step(NodeId node, const node::CoreStep& step) {
  NodeView& view = nodes_[node];
  if (step.before.term != step.after.term) view.too_old.clear();
  if (const auto* received = std::get_if<MessageReceived>(&step.event)) {
    const Message& message = received->message;
    view.too_old.erase(message.route.from);
    const auto* reply = std::get_if<AppendEntriesReply>(&message.body);
    const bool is_founding = step.before.role == Role::leader && step.before.log_last == LogId{};
    if (reply != nullptr && is_founding && reply->term == step.before.term && !step.effects.refused)
      heard_.emplace(reply->term, message.route.from);
  }
  if (step.effects.persist && step.after.role == Role::leader) {
    for (const Entry& entry : step.effects.persist->entries) judge_appended(node, entry);
  }
  judge_receivers(node, step);
}

void VersionCheck::judge_appended(NodeId leader, const Entry& entry) {
  if (entry.kind == EntryKind::noop) return;
  NodeView& view = nodes_[leader];
  if (entry.kind == EntryKind::configuration) {
    const auto after = decode_configuration(entry.data);
    if (!after) return;  // iS11 reports it
    if (entry.id.index == LogIndex{1}) {
      judge_founding(leader, entry.id.term, *after);
    } else {
      judge_rise(leader, entry.id.term, view.members.value, *after);
    }
    view.take({entry.id, *after});
  }
  const Versions& now = view.members.value.versions;
  if (is_at_least(now, view.floor)) return;
  report("iV6", leader,
         fmt::format("{} is appended as entry {} with the versions {} and {}, below the floor",
                     entry.kind == EntryKind::command ? "a command" : "a configuration", text(entry.id), now.cluster,
                     now.state_machine));
}

void VersionCheck::judge_rise(NodeId leader, Term term, const Configuration& before, const Configuration& after) {
  const Versions& old = before.versions;
  const Versions& now = after.versions;
  if (!is_at_least(now, old)) return report("iV1", leader, "a version of the cluster falls");
  // The rise to the floor needs nobody's consent.
  const Versions& floor = nodes_[leader].floor;
  if (is_at_least({std::max(old.cluster, floor.cluster), std::max(old.state_machine, floor.state_machine)}, now))
    return;
  const auto agrees = [&now](const MemberVersions& release) { return allows(release, now); };
  for (const NodeId member : all_members(after)) {
    if (std::ranges::any_of(releases_of(member, leader, term), agrees)) continue;
    return report(
        "iV1", leader,
        fmt::format("the versions rise to {} and {}, and node {} has not answered with a release that allows them",
                    now.cluster, now.state_machine, member.value));
  }
  allowed_ = std::max(allowed_, now.cluster);
}

/// A silent member may run the previous release, and one with a hold may return to it.
void VersionCheck::judge_founding(NodeId leader, Term term, const Configuration& first) {
  const Versions& now = first.versions;
  const NodeView& view = nodes_[leader];
  const std::string begins = fmt::format("the cluster begins with versions {} and {}", now.cluster, now.state_machine);
  if (!is_at_least(now, view.floor)) return report("iV5", leader, begins + ", below the floor");
  allowed_ = std::max(allowed_, now.cluster);
  if (is_at_least(view.known, now)) return;
  const auto agrees = [&](const MemberVersions& release) {
    if (!release.holds()) return allows(release, now);
    // The state machine of an older founder shows to which version the hold leads back.
    return now.cluster <= view.known.cluster && now.state_machine < release.newest.state_machine;
  };
  for (const NodeId member : all_members(first)) {
    const bool is_silent = member != leader && !heard_.contains({term, member});
    if (!is_silent && std::ranges::any_of(releases_of(member, leader, term), agrees)) continue;
    return report("iV5", leader, fmt::format("{}, which may not suit node {}", begins, member.value));
  }
}

std::vector<MemberVersions> VersionCheck::releases_of(NodeId member, NodeId leader, Term term) {
  return member == leader ? std::vector{nodes_[leader].release} : answered_as_[{term, member}];
}

void VersionCheck::judge_receivers(NodeId leader, const node::CoreStep& step) {
  const std::set<NodeId>& too_old = nodes_[leader].too_old;
  if (too_old.empty()) return;
  const auto judge = [&](NodeId to) {
    if (!too_old.contains(to)) return;
    report("iV2", leader, fmt::format("node {} gets the log, and is too old to read it", to.value));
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
  if (view.members.at != newest.at) view.take(newest);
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
  if (ledger_.may_meet_strangers || allowed_ == kNewestClusterVersion) return;
  std::string encoding;
  encode(Message{message.route, message.body}, encoding);  // a note would hide the version of the body
  judge_bytes(from, encoding, "a message is sent");
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    for (const Entry& entry : append->entries) {
      if (entry.kind == EntryKind::configuration) judge_bytes(from, entry.data.view(), "an entry is sent");
    }
  }
}

void VersionCheck::on_written(NodeId node, const WriteBatch& batch, std::error_code) {
  for (const Entry& entry : batch.entries) {
    if (entry.kind == EntryKind::configuration) judge_bytes(node, entry.data.view(), "an entry is stored");
  }
}

void VersionCheck::on_published(NodeId node, const SnapshotMeta& meta, const WriteBatch&, std::error_code) {
  std::string encoding;
  encode(meta, encoding);
  judge_bytes(node, encoding, "a snapshot is stored");
}

void VersionCheck::judge_bytes(NodeId node, std::string_view encoding, std::string_view what) {
  const std::uint32_t version = encoding.empty() ? 0 : static_cast<std::uint8_t>(encoding.front());
  const LogHistory& history = ledger_.history;
  if (history.has_inherited()) allowed_ = std::max(allowed_, history.committed_configuration().value.versions.cluster);
  if (version <= allowed_) return;
  report("iV1", node, fmt::format("{} in version {}, and the cluster has version {}", what, version, allowed_));
}

void VersionCheck::on_batch(NodeId node, const ApplyBatch& batch) {
  const LogHistory& history = ledger_.history;
  if (history.find(batch.last()) == nullptr) return;  // iS7 reports it
  const ConfigurationAt& configuration = history.configuration_of(batch.last());
  const std::uint32_t version = configuration.value.versions.state_machine;
  const bool rises_here = configuration.at == batch.last() &&
                          history.configuration_before(batch.last()).value.versions.state_machine != version;
  if (batch.state_machine_version() != version) {
    report("iV3", node,
           fmt::format("entry {} is applied in state machine version {}, and {} is in force there", text(batch.last()),
                       batch.state_machine_version(), version));
  } else if (rises_here && batch.size() != 0) {
    report("iV3", node, fmt::format("commands before entry {} are applied in its version", text(batch.last())));
  } else if (nodes_.contains(node) && version > nodes_[node].release.newest.state_machine) {
    report("iV3", node, fmt::format("a state machine gets version {}, which it lacks", version));
  }
}

}  // namespace libraft::testkit
