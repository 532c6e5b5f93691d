#include "admin/metrics_text.hpp"

#include "admin/diagnosis.hpp"

#include <libraft/tls.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <map>
#include <optional>
#include <ranges>
#include <string_view>
#include <utility>

namespace libraft::admin {
namespace {

double in_seconds(Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

/// Escapes the value of a label.
std::string escaped(std::string_view text) {
  std::string result;
  for (const char c : text) {
    if (c == '\\' || c == '"') result += '\\';
    result += c == '\n' ? ' ' : c;
  }
  return result;
}

class Text {
 public:
  void gauge(std::string_view name, std::string_view help, std::uint64_t value) {
    begin(name, help, "gauge");
    write("libraft_{} {}\n", name, value);
  }
  void ratio(std::string_view name, std::string_view help, std::uint64_t ppm) {
    begin(name, help, "gauge");
    write("libraft_{} {}\n", name, static_cast<double>(ppm) / 1e6);
  }
  void counter(std::string_view name, std::string_view help, std::uint64_t value) {
    begin(name, help, "counter");
    write("libraft_{} {}\n", name, value);
  }
  void histogram(std::string_view name, std::string_view help, const Histogram& histogram) {
    begin(name, help, "histogram");
    std::uint64_t total = 0;
    for (std::size_t i = 0; i < histogram.counts.size(); ++i) {
      total += histogram.counts[i];
      const bool is_last = i == Histogram::kLimits.size();
      write("libraft_{}_bucket{{le=\"{}\"}} {}\n", name,
            is_last ? "+Inf" : fmt::format("{}", in_seconds(Histogram::kLimits[i])), total);
    }
    write("libraft_{}_sum {}\nlibraft_{}_count {}\n", name, in_seconds(histogram.sum), name, total);
  }
  /// Begins a metric. Its values follow.
  void begin(std::string_view name, std::string_view help, std::string_view type) {
    write("# HELP libraft_{} {}\n# TYPE libraft_{} {}\n", name, help, name, type);
  }
  template <class Number>
  void of_follower(std::string_view name, const std::string& follower, Number value) {
    write("libraft_{}{{follower=\"{}\"}} {}\n", name, escaped(follower), value);
  }
  void labelled(std::string_view name, std::string_view label, std::string_view text, std::uint64_t value) {
    write("libraft_{}{{{}=\"{}\"}} {}\n", name, label, escaped(text), value);
  }
  void seconds(std::string_view name, std::string_view help, std::chrono::seconds value) {
    begin(name, help, "gauge");
    write("libraft_{} {}\n", name, value.count());
  }
  void of_option(std::string_view name, const std::string& follower, std::string_view option) {
    write("libraft_{}{{follower=\"{}\",option=\"{}\"}} 1\n", name, escaped(follower), escaped(option));
  }
  void of_problem(const ProblemGuide& guide, const std::string& member, std::uint64_t value) {
    write("libraft_problem{{kind=\"{}\",member=\"{}\"}} {}\n", guide.name, escaped(member), value);
  }
  [[nodiscard]] std::string take() { return std::move(text_); }

 private:
  template <class... Args>
  void write(fmt::format_string<Args...> format, Args&&... args) {
    fmt::format_to(std::back_inserter(text_), format, std::forward<Args>(args)...);
  }

  std::string text_;
};

void write_expiry(Text& out, std::chrono::system_clock::time_point expiry) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(expiry.time_since_epoch()).count();
  out.gauge("certificate_expiry_timestamp_seconds", "When the first of the certificates in use expires.",
            static_cast<std::uint64_t>(std::max<std::int64_t>(seconds, 0)));
}

void write_refusals(Text& out, const TlsRefusals& refusals) {
  constexpr std::string_view kName = "clients_refused_total";
  out.begin(kName, "Connections and requests that this process refused because of their certificate.", "counter");
  out.labelled(kName, "reason", "no_certificate", refusals.no_certificate);
  out.labelled(kName, "reason", "invalid", refusals.invalid);
  out.labelled(kName, "reason", "revoked", refusals.revoked);
  out.labelled(kName, "reason", "read_only", refusals.read_only);
}

/// Of a node, or of any group of a host. The same alerts serve both.
void write_problems(Text& out, const Diagnosis& diagnosis, const Labels& labels) {
  std::map<std::pair<ProblemKind, NodeId>, std::uint64_t> counts;
  for (const Problem& problem : diagnosis.problems()) {
    std::uint64_t& count = counts[{problem.kind, problem.member}];
    count = std::max<std::uint64_t>({count, problem.groups, 1});
  }
  out.begin("problem", "1 while a member has this problem; on a host, the number of its groups.", "gauge");
  for (const auto& [key, count] : counts) out.of_problem(guide_to(key.first), labels.text(key.second), count);
  const auto write = [&](std::string_view name, std::string_view help, auto... kinds) {
    out.gauge(name, help, (diagnosis.has(kinds) || ...) ? 1 : 0);
  };
  write("repairing", "1 while the node repairs its stored data.", ProblemKind::repairing);
  write("abstaining", "1 while the node abstains from votes or does not count for a majority.", ProblemKind::abstains);
  write("stalled", "1 while the protocol, the disk, the state machine or the replication makes no progress.",
        ProblemKind::stuck, ProblemKind::stalled_disk, ProblemKind::stalled_state_machine,
        ProblemKind::stalled_replication, ProblemKind::stalled_log);
  write("out_of_space", "1 while the volume has no room for more commands.", ProblemKind::no_space);
  out.begin("build_info", "1 for the release of libraft.", "gauge");
  out.labelled("build_info", "release", release(), 1);
}

void write_data(Text& out, std::size_t divergences, const std::optional<DiskSpace>& space) {
  out.gauge("divergences", "Known differences between the replicas of the cluster.", divergences);
  if (!space) return;
  out.gauge("data_bytes", "The size of the log and the newest snapshot.", space->data_bytes);
  out.gauge("free_bytes", "The free space of the volume.", space->free_bytes);
  out.gauge("reserve_bytes", "The free space that the node wants for its next snapshot.", space->reserve_bytes);
}

void write_stranger(Text& out, NodeId stranger, const Labels& labels) {
  out.begin("stranger", "1 while this node or host meets that one of another cluster with the same id.", "gauge");
  out.labelled("stranger", "peer", labels.text(stranger), 1);
}

void write_awaited(Text& out, const auto& voters, const Labels& labels) {
  if (voters.empty()) return;
  out.begin("awaits_voter", "1 while there is no leader, and a torn write makes the node wait for that voter.",
            "gauge");
  for (const NodeId voter : voters) out.labelled("awaits_voter", "peer", labels.text(voter), 1);
}

void write_disagreements(Text& out, std::chrono::seconds clock_error, const std::vector<OptionDifference>& differences,
                         const Labels& labels) {
  out.seconds("clock_error_seconds", "How far the wall clock is ahead of the rest of the cluster; 0 if it agrees.",
              clock_error);
  if (differences.empty()) return;
  out.begin("option_differs", "1 if the follower has another value of this option than its leader.", "gauge");
  for (const OptionDifference& each : differences)
    out.of_option("option_differs", labels.text(each.follower), each.option);
}

void write_state(Text& out, const Status& status) {
  out.gauge("running", "1 if the node takes part in the cluster.", status.state == NodeState::running ? 1 : 0);
  write_data(out, status.divergences.size(), status.space);
  if (status.certificate_expiry) write_expiry(out, *status.certificate_expiry);
  // A stuck node cannot notice that it has lost its leader or its followers.
  out.gauge("is_leader", "1 if the node leads.", status.role == Role::leader && !status.is_stuck ? 1 : 0);
  out.gauge("has_leader", "1 if the node knows the leader.", status.leader && !status.is_stuck ? 1 : 0);
  out.gauge("term", "The current term.", status.term.value);
  out.gauge("commit_index", "The last entry that the node knows to be committed.", status.commit.value);
  out.gauge("applied_index", "The last entry that the state machine has applied.", status.applied.value);
  out.gauge("log_last_index", "The last entry of the log.", status.log_last.index.value);
  out.gauge("log_start_index", "The log starts after this entry.", status.log_start.index.value);
  out.gauge("snapshot_index", "The last entry that the newest snapshot covers.", status.snapshot.index.value);
  out.gauge("voters", "The number of voters.", status.configuration.voters.size());
  out.gauge("learners", "The number of learners.", status.configuration.learners.size());
}

void write_followers(Text& out, const Status& status, const Labels& labels) {
  if (status.progress.empty() || status.is_stuck) return;
  out.begin("follower_match_index", "The last entry that the follower is known to have.", "gauge");
  for (const PeerProgress& peer : status.progress) {
    out.of_follower("follower_match_index", labels.text(peer.id), peer.match.value);
  }
  out.begin("follower_answers", "1 if the follower answered within an election timeout.", "gauge");
  for (const PeerProgress& peer : status.progress) {
    out.of_follower("follower_answers", labels.text(peer.id), peer.is_active ? 1 : 0);
  }
  out.begin("follower_relayed", "1 if the follower answers only through another member.", "gauge");
  for (const PeerProgress& peer : status.progress) {
    out.of_follower("follower_relayed", labels.text(peer.id), peer.relayed_by != NodeId{} ? 1 : 0);
  }
  out.begin("follower_round_trip_seconds", "How long the follower took to acknowledge recent log entries.", "gauge");
  for (const PeerProgress& peer : status.progress) {
    out.of_follower("follower_round_trip_seconds", labels.text(peer.id), in_seconds(peer.round_trip));
  }
}

void write_followers(Text& out, const HostSummary& summary, const Labels& labels) {
  if (summary.followers.empty()) return;
  const auto write = [&](std::string_view name, std::string_view help, const auto& is_set) {
    out.begin(name, help, "gauge");
    for (const auto& [id, groups] : summary.followers) out.of_follower(name, labels.text(id), is_set(groups) ? 1 : 0);
  };
  write("follower_answers", "1 if the follower answers in all groups that this host leads.",
        [](const FollowerSummary& groups) { return groups.silent == 0; });
  write("follower_relayed", "1 if the follower answers only through another member in any group.",
        [](const FollowerSummary& groups) { return groups.relayed != 0; });
  write("follower_behind", "1 if the follower is a voter that lacks old entries in any group.",
        [](const FollowerSummary& groups) { return groups.behind != 0; });
}

void write_versions(Text& out, const Status& status, const Labels& labels) {
  const MemberVersions& own = status.own_versions;
  out.gauge("cluster_version", "The version of the cluster.", status.versions.cluster);
  out.gauge("state_machine_version", "The state machine version of the cluster.", status.versions.state_machine);
  out.gauge("newest_cluster_version", "The newest cluster version that the node supports.", own.newest.cluster);
  out.gauge("newest_state_machine_version", "The newest state machine version that the node supports.",
            own.newest.state_machine);
  out.gauge("holds_versions", "1 if the node holds the versions back.", own.allowed < own.newest.cluster ? 1 : 0);
  const auto write = [&](std::string_view name, std::string_view help, std::uint32_t Versions::*version) {
    out.begin(name, help, "gauge");
    for (const PeerProgress& peer : status.progress) {
      if (peer.versions) out.of_follower(name, labels.text(peer.id), peer.versions->newest.*version);
    }
  };
  if (status.progress.empty()) return;
  write("follower_newest_cluster_version", "The newest cluster version that the follower supports.",
        &Versions::cluster);
  write("follower_newest_state_machine_version", "The newest state machine version that the follower supports.",
        &Versions::state_machine);
}

void write_counters(Text& out, const Metrics& metrics) {
  out.gauge("requests_waiting", "Requests that have not completed yet.", metrics.requests_waiting);
  out.gauge("sessions", "Sessions of clients, nodes and hosts.", metrics.sessions);
  out.ratio("session_filter_fill_ratio", "The share of set bits in the filter of expired clients.",
            metrics.session_filter_fill_ppm);
  out.counter("proposals_total", "Commands appended to the log.", metrics.proposals);
  out.counter("proposals_refused_total", "Commands that were refused.", metrics.proposals_refused);
  out.counter("entries_applied_total", "Entries that the state machine has applied.", metrics.entries_applied);
  out.counter("elections_started_total", "Elections that this node started.", metrics.elections_started);
  out.counter("leader_changes_total", "How often this node learned of a new leader.", metrics.leader_changes);
  out.counter("messages_sent_total", "Messages handed to the transport.", metrics.messages_sent);
  out.counter("messages_received_total", "Messages received.", metrics.messages_received);
  out.counter("messages_dropped_total", "Messages dropped by this node.", metrics.messages_dropped);
  out.counter("entries_written_total", "Entries written to the storage.", metrics.entries_written);
  out.counter("entries_truncated_total", "Entries replaced by a newer leader.", metrics.entries_truncated);
  out.counter("snapshots_taken_total", "Snapshots of this node's own state.", metrics.snapshots_taken);
  out.counter("snapshots_installed_total", "Snapshots received from a leader.", metrics.snapshots_installed);
  out.counter("snapshots_sent_total", "Snapshots sent to a follower.", metrics.snapshots_sent);
  out.counter("damage_found_total", "How often stored data was found damaged, lost or outdated.", metrics.damage_found);
  out.counter("possible_losses_total", "How often the node went on without entries that may have been committed.",
              metrics.possible_losses);
  out.counter("repairs_total", "Completed repairs of stored data.", metrics.repairs);
  out.counter("scrubbed_bytes_total", "Stored bytes verified in the background.", metrics.bytes_scrubbed);
  out.counter("comparisons_total", "Comparisons of the replicas in which this node took part.", metrics.comparisons);
  out.counter("log_lines_dropped_total", "Log lines that the logger could not write.", metrics.log_lines_dropped);
  out.histogram("commit_seconds", "The time from a proposal until it is applied on the leader.", metrics.commit_times);
  out.histogram("write_seconds", "The time to write a batch of entries durably.", metrics.write_times);
  out.histogram("apply_seconds", "The time that the state machine needs for a batch of entries.", metrics.apply_times);
}

}  // namespace

std::string metrics_text(const Status& status, const Metrics& metrics, const Labels& labels) {
  Text out;
  write_problems(out, Diagnosis(status, metrics, labels), labels);
  write_state(out, status);
  write_awaited(out, status.awaited_voters, labels);
  if (status.stranger) write_stranger(out, *status.stranger, labels);
  write_disagreements(out, status.clock_error, status.option_differences, labels);
  write_followers(out, status, labels);
  write_versions(out, status, labels);
  write_counters(out, metrics);
  write_refusals(out, tls_refusals());
  return out.take();
}

std::string metrics_text(NodeId host, const HostSummary& summary, const Labels& labels) {
  const auto count = [](const auto& counts, auto key) { return counts.contains(key) ? counts.at(key) : 0; };
  Text out;
  out.gauge("groups", "The number of groups on this host.", summary.groups);
  out.gauge("groups_unhealthy", "Groups that have a problem.", summary.unhealthy);
  out.gauge("groups_without_leader", "Groups that know no leader.", summary.without_leader);
  out.gauge("groups_asleep", "Groups that are idle and sleep.", summary.asleep);
  out.gauge("logs_stalled", "Logs of this host whose write does not return.", summary.stalled_logs.size());
  out.gauge("replicas_set_aside", "Replicas that have stopped, and stay until an operator discards them.",
            summary.set_aside);
  out.gauge("set_aside_bytes", "The size of the replicas that are set aside.", summary.set_aside_bytes);
  out.gauge("rival_placement", "1 while another host has a placement with an unrelated history.",
            summary.rival.empty() ? 0 : 1);
  write_awaited(out, std::views::keys(summary.awaited_voters), labels);
  if (summary.stranger) write_stranger(out, summary.stranger->host, labels);
  if (!summary.placement_voters.empty()) {
    out.gauge("placement_has_leader", "1 if the host knows the leader of the placement group.",
              summary.placement_leader ? 1 : 0);
  }
  write_problems(out, Diagnosis(host, summary, labels), labels);
  write_data(out, summary.divergences, summary.space);
  out.gauge("entries_to_apply", "Committed entries that the state machines have yet to apply.",
            summary.entries_to_apply);
  write_disagreements(out, summary.clock_error, summary.option_differences, labels);
  write_followers(out, summary, labels);
  out.begin("groups_by_state", "The number of groups in each state.", "gauge");
  for (const NodeState state : {NodeState::created, NodeState::starting, NodeState::running, NodeState::stopping,
                                NodeState::stopped, NodeState::failed}) {
    out.labelled("groups_by_state", "state", to_string(state), count(summary.states, state));
  }
  out.begin("groups_by_role", "The number of running groups in which this node has each role.", "gauge");
  for (const Role role : {Role::follower, Role::pre_candidate, Role::candidate, Role::leader}) {
    out.labelled("groups_by_role", "role", to_string(role), count(summary.roles, role));
  }
  out.begin("groups_by_leader", "The number of groups that each node leads, as far as this one knows.", "gauge");
  for (const auto& [node, groups] : summary.leaders) {
    out.labelled("groups_by_leader", "leader", labels.text(node), groups);
  }
  out.begin("budget_waiting", "The work of each kind that waits for a permit from the budget of the host.", "gauge");
  out.labelled("budget_waiting", "kind", "election", summary.elections_waiting);
  out.labelled("budget_waiting", "kind", "transfer", summary.transfers_waiting);
  out.labelled("budget_waiting", "kind", "restore", summary.restores_waiting);
  if (summary.certificate_expiry) write_expiry(out, *summary.certificate_expiry);
  write_counters(out, summary.metrics);
  write_refusals(out, tls_refusals());
  return out.take();
}

}  // namespace libraft::admin
