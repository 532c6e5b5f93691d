#include "admin/node_json.hpp"

#include "admin/diagnosis.hpp"
#include "admin/health.hpp"
#include "admin/option_pages.hpp"
#include "admin/pending_change.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/json.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace libraft::admin {
namespace {

namespace json = http::json;

/// The URL where this node looks for a member now.
std::string present_url(const Peer& member, const Status& status, const UrlOf& url_of) {
  const auto moved = std::find_if(status.moved.begin(), status.moved.end(),
                                  [&member](const Peer& peer) { return peer.id == member.id; });
  return url_of(moved == status.moved.end() ? member : *moved);
}

void write_log(json::Writer& out, const Status& status) {
  out.member("logLen", status.log_last.index.value - status.log_start.index.value)
      .member("lastLogIndex", status.log_last.index.value)
      .member("lastLogTerm", status.log_last.term.value)
      .member("logBaseIndex", status.log_start.index.value)
      .member("logBaseTerm", status.log_start.term.value);
}

void write_progress(json::Writer& out, const Status& status, const Labels& labels) {
  out.key("nextIndex").begin_object();
  for (const PeerProgress& peer : status.progress) out.member(labels.text(peer.id), peer.next.value);
  out.end_object().key("matchIndex").begin_object();
  for (const PeerProgress& peer : status.progress) out.member(labels.text(peer.id), peer.match.value);
  out.end_object().key("roundTripMicros").begin_object();
  for (const PeerProgress& peer : status.progress) {
    const auto micros = std::chrono::duration_cast<std::chrono::microseconds>(peer.round_trip).count();
    if (micros > 0) out.member(labels.text(peer.id), static_cast<std::uint64_t>(micros));
  }
  out.end_object().member("mayFail", std::uint64_t{may_fail(status)});
}

void write_member_versions(json::Writer& out, const MemberVersions& versions) {
  out.member("newestClusterVersion", std::uint64_t{versions.newest.cluster})
      .member("newestStateMachineVersion", std::uint64_t{versions.newest.state_machine})
      .member("holdsVersions", versions.allowed < versions.newest.cluster);
}

void write_peers(json::Writer& out, const Status& status, const Labels& labels, const UrlOf& url_of) {
  const Diagnosis diagnosis(status, {}, labels);
  out.key("peers").begin_array();
  const Configuration& members = status.configuration;
  for (const auto* group : {&members.voters, &members.learners}) {
    for (const Peer& peer : *group) {
      if (peer.id == status.identity.node) continue;
      out.begin_object()
          .member("id", labels.text(peer.id))
          .member("node", hex_text(peer.id.value))
          .member("raftUrl", present_url(peer, status, url_of))
          .member("clientUrl", labels.client_url(peer.id));
      if (group == &members.learners) out.member("learner", true);
      for (const PeerProgress& follower : status.progress) {
        if (follower.id != peer.id) continue;
        out.member("answers", follower.is_active);
        if (follower.availability != Availability::available) {
          out.member("availability", to_string(follower.availability));
          const auto problem = std::ranges::find_if(diagnosis.problems(), [&peer](const Problem& each) {
            return each.member == peer.id && each.kind != ProblemKind::diverged && each.kind <= ProblemKind::few_voters;
          });
          if (problem != diagnosis.problems().end()) out.bytes("problem", diagnosis.with_names(problem->cause));
        }
        if (follower.relayed_by != NodeId{}) out.member("relayedBy", labels.text(follower.relayed_by));
        if (follower.impairment != Impairment::none) out.member("impairment", to_string(follower.impairment));
        if (follower.versions) write_member_versions(out, *follower.versions);
      }
      out.end_object();
    }
  }
  out.end_array();
}

void write_divergences(json::Writer& out, const std::vector<Divergence>& divergences, const Labels& labels) {
  out.key("divergences").begin_array();
  for (const Divergence& divergence : divergences) {
    out.begin_object()
        .member("id", labels.text(divergence.node))
        .member("kind", divergence.is_of_state ? "state" : "replies")
        .member("firstIndex", divergence.first.value)
        .member("lastIndex", divergence.last.value)
        .member("outvoted", divergence.is_outvoted)
        .member("message", to_string(divergence))
        .end_object();
  }
  out.end_array();
}

void write_names(json::Writer& out, std::string_view key, const std::vector<NodeId>& nodes, const Labels& labels) {
  out.key(key).begin_array();
  for (const NodeId node : nodes) out.string(labels.text(node));
  out.end_array();
}

}  // namespace

void write_disagreements(json::Writer& out, std::chrono::seconds clock_error,
                         const std::vector<OptionDifference>& differences, const Labels& labels) {
  const auto seconds = static_cast<std::uint64_t>(std::chrono::abs(clock_error).count());
  if (seconds != 0) out.member(clock_error.count() > 0 ? "clockAheadSeconds" : "clockBehindSeconds", seconds);
  if (differences.empty()) return;
  out.key("optionDifferences").begin_array();
  for (const OptionDifference& difference : differences) {
    out.begin_object().member("id", labels.text(difference.follower)).member("option", difference.option);
    out.member("value", difference.value).member("leaderValue", difference.leader_value).end_object();
  }
  out.end_array();
}

void write_versions(json::Writer& out, const Versions& cluster, const MemberVersions& own) {
  out.member("clusterVersion", std::uint64_t{cluster.cluster})
      .member("stateMachineVersion", std::uint64_t{cluster.state_machine});
  write_member_versions(out, own);
}

std::string hex_text(std::uint64_t id) {
  return fmt::format("{:016x}", id);
}

/// Another leader may replace a founder that is not committed.
void write_cluster(json::Writer& out, const Status& status) {
  out.member("cluster", hex_text(status.identity.cluster.value));
  const Incarnation founder = status.configuration.founder;
  if (founder != Incarnation{} && status.commit >= status.configuration_at.index) {
    out.member("founder", hex_text(founder.value));
  }
}

std::string not_leader_json(const Status& status, const Labels& labels, const UrlOf& url_of) {
  // A slightly old status may still name this node as the leader. Then give no hint, because it would send the client
  // back here.
  const auto leader = status.leader == status.identity.node ? std::nullopt : status.leader;
  std::string url;
  for (const Peer& voter : status.configuration.voters) {
    if (leader == voter.id) url = present_url(voter, status, url_of);
  }
  json::Writer out;
  out.begin_object()
      .member("ok", false)
      .member("error", "not_leader")
      .member("message", "not leader")
      .member("leaderId", labels.text(leader))
      .member("leader", labels.client_url(leader));
  if (!url.empty()) out.member("leaderRaftUrl", url);
  out.end_object();
  return out.take().value_or("{}");
}

std::string members_json(const Status& status, const Labels& labels, const UrlOf& url_of, std::string_view unchanged) {
  const Configuration& members = status.configuration;
  json::Writer out;
  out.begin_object().member("ok", true).key("members").begin_array();
  const auto write = [&](const std::vector<Peer>& peers, std::string_view role) {
    for (const Peer& peer : peers) {
      out.begin_object()
          .member("id", labels.text(peer.id))
          .member("role", role)
          .member("raftUrl", present_url(peer, status, url_of))
          .member("clientUrl", labels.client_url(peer.id));
      if (const std::string name = labels.protocol_name(peer.id); !name.empty()) out.member("name", name);
      const MemberAttributes attributes = attributes_of(members, peer.id);
      if (!members.attributes.empty()) out.member("priority", attributes.priority);
      if (!attributes.metadata.empty()) out.bytes("metadata", attributes.metadata);
      out.end_object();
    }
  };
  write(members.voters, "voter");
  write(members.learners, "learner");
  out.end_array().member("changing", members.goal.has_value() || !members.outgoing_voters.empty());
  if (members.goal) {
    write_names(out, "newVoters", new_voters(members), labels);
    write_names(out, "leavingVoters", leaving_voters(members), labels);
  }
  write_cluster(out, status);
  out.member("node", hex_text(status.identity.node.value));
  if (!unchanged.empty()) out.member("changed", false).member("message", unchanged);
  return out.end_object().take().value_or("{}");
}

std::string status_json(const Status& status, const Metrics& metrics, const Labels& labels, const UrlOf& url_of,
                        std::vector<Work> work) {
  json::Writer out;
  out.begin_object()
      .member("nodeId", labels.text(status.identity.node))
      .member("node", hex_text(status.identity.node.value))
      .member("state", role_word(status.role))
      .member("term", status.term.value)
      .member("leaderId", labels.text(status.leader))
      .member("votedFor", labels.text(status.voted_for))
      .member("commitIndex", status.commit.value)
      .member("lastApplied", status.applied.value);
  if (status.is_asleep) out.member("asleep", true);
  if (status.failure) out.bytes("failure", status.failure->reason);
  if (!status.repair.empty()) out.bytes("repair", status.repair);
  if (!status.address_mismatch.empty()) out.bytes("addressMismatch", status.address_mismatch);
  if (!status.abstention.empty())
    out.bytes("abstention", labels.with_names(status.abstention, status.configuration.voters));
  if (!status.awaited_voters.empty()) {
    out.key("awaitedVoters").begin_array();
    for (const NodeId voter : status.awaited_voters) out.begin_object().member("id", labels.text(voter)).end_object();
    out.end_array();
  }
  if (status.impairment != Impairment::none) out.member("impairment", to_string(status.impairment));
  if (status.stranger) out.member("stranger", labels.text(*status.stranger));
  write_disagreements(out, status.clock_error, status.option_differences, labels);
  if (!status.founding_risk.empty()) out.bytes("foundingRisk", status.founding_risk);
  if (!status.divergences.empty()) write_divergences(out, status.divergences, labels);
  write_log(out, status);
  out.member("snapshotIndex", status.snapshot.index.value).member("snapshotsInstalled", metrics.snapshots_installed);
  write_versions(out, status.versions, status.own_versions);
  if (status.role == Role::leader) write_progress(out, status, labels);
  write_peers(out, status, labels, url_of);
  if (status.options != LiveOptions{}) write_options(out, status.options);
  add_work(work, status, labels);
  write_work(out, work, labels);
  write_cluster(out, status);
  Diagnosis(status, metrics, labels).write(out);
  out.end_object();
  return out.take().value_or("{}");
}

std::string problems_json(const Status& status, const Metrics& metrics, const Labels& labels) {
  json::Writer out;
  out.begin_object().member("nodeId", labels.text(status.identity.node));
  write_cluster(out, status);
  write_versions(out, status.versions, status.own_versions);
  Diagnosis(status, metrics, labels).write(out);
  return out.end_object().take().value_or("{}");
}

void write_replica(json::Writer& out, const Status& status, const Labels& labels, const UrlOf& url_of) {
  const Configuration& members = status.configuration;
  out.member("state", role_word(status.role))
      .member("term", status.term.value)
      .member("lastLogIndex", status.log_last.index.value)
      .member("lastLogTerm", status.log_last.term.value)
      .member("lastApplied", status.applied.value)
      .member("changing", members.goal.has_value() || !members.outgoing_voters.empty());
  if (status.role == Role::leader) out.member("mayFail", std::uint64_t{may_fail(status)});
  std::vector<Check> checks = ready_checks(status);
  checks.push_back({"vote", problem_of_vote(status)});
  const auto failed = std::find_if(checks.begin(), checks.end(), [](const Check& one) { return !one.problem.empty(); });
  if (failed != checks.end()) out.member("problem", http::printable(failed->name + ": " + failed->problem));
  write_peers(out, status, labels, url_of);
}

std::string verification_json(const Verification& verification, const Labels& labels) {
  json::Writer out;
  out.begin_object().member("ok", true).member("index", verification.at.value).key("members").begin_array();
  for (const Verification::Member& member : verification.members) {
    out.begin_object()
        .member("id", labels.text(member.id))
        .member("answers", member.has_answered)
        .member("stateCompared", member.has_digest)
        .member("repliesComparedAfter", member.replies_after.value)
        .end_object();
  }
  out.end_array();
  write_divergences(out, verification.divergences, labels);
  return out.end_object().take().value_or("{}");
}

}  // namespace libraft::admin
