#include "host/host_summary.hpp"

#include "base/api/availability.hpp"
#include "base/api/live_options.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace libraft::hosting {
namespace {

void add_hosts(const Status& status, std::map<NodeId, std::string>& hosts) {
  if (status.is_removed) return;  // it hears of no further change
  const Configuration& members = status.configuration;
  for (const auto* peers : {&members.voters, &members.outgoing_voters, &members.learners}) {
    for (const Peer& peer : *peers) hosts.try_emplace(peer.id, peer.address);
  }
  for (const Peer& peer : status.moved) hosts[peer.id] = peer.address;
}

}  // namespace

std::string problem_of(const Status& status) {
  if (status.failure) return "it has failed: " + status.failure->reason;
  const bool has_no_core = status.state == NodeState::starting || !status.repair.empty();
  if (has_no_core && status.impairment == Impairment::no_space) return "it waits for space on its volume";
  if (status.state != NodeState::running) return fmt::format("its state is \"{}\"", to_string(status.state));
  if (!status.repair.empty()) return "it repairs its data: " + status.repair;
  if (status.is_removed) return "the group has removed this node. Remove the group from this host";
  if (status.impairment != Impairment::none) return fmt::format("it is impaired: {}", to_string(status.impairment));
  if (!status.divergences.empty()) return "its replicas differ: " + to_string(status.divergences.front());
  if (!status.abstention.empty()) return "it abstains: " + status.abstention;
  if (!status.leader) return "it knows no leader";
  if (!status.silent.empty()) return fmt::format("node {} does not answer", status.silent.front().value);
  for (const PeerProgress& follower : status.progress) {
    if (follower.availability == Availability::available) continue;
    std::string problem = fmt::format("node {} {}", follower.id.value, base::in_words(follower.availability));
    if (follower.availability == Availability::impaired) problem += fmt::format(": {}", to_string(follower.impairment));
    return problem;
  }
  return {};
}

void add_status(const Status& status, HostSummary& summary) {
  if (summary.groups == 0) summary.options = status.options;
  base::each_live_option(summary.options, status.options, [](auto& common, const auto& value) {
    if (common != value) common.reset();
  });
  ++summary.groups;
  add_hosts(status, summary.hosts);
  ++summary.states[status.state];
  if (status.state == NodeState::running) ++summary.roles[status.role];
  ++(status.leader ? summary.leaders[*status.leader] : summary.without_leader);
  if (status.is_asleep) ++summary.asleep;
  if (!problem_of(status).empty()) ++summary.unhealthy;
  // A sleeping group may not have noticed a renewal yet.
  if (status.certificate_expiry > summary.certificate_expiry) summary.certificate_expiry = status.certificate_expiry;
}

void add_metrics(const Metrics& metrics, Metrics& sum) {
  constexpr std::array kNumbers{&Metrics::proposals,           &Metrics::proposals_refused, &Metrics::entries_applied,
                                &Metrics::elections_started,   &Metrics::leader_changes,    &Metrics::messages_sent,
                                &Metrics::messages_received,   &Metrics::messages_dropped,  &Metrics::writes,
                                &Metrics::entries_written,     &Metrics::entries_truncated, &Metrics::snapshots_taken,
                                &Metrics::snapshots_installed, &Metrics::snapshots_sent,    &Metrics::requests_waiting,
                                &Metrics::damage_found,        &Metrics::repairs,           &Metrics::bytes_scrubbed,
                                &Metrics::comparisons,         &Metrics::possible_losses};
  constexpr std::array kHistograms{&Metrics::commit_times, &Metrics::write_times, &Metrics::apply_times};
  // The other two are the fill of the filter, and the dropped lines of the logger that all groups share.
  static_assert(
      sizeof(Metrics) == (kNumbers.size() + 2) * sizeof(std::uint64_t) + kHistograms.size() * sizeof(Histogram),
      "add the new field of Metrics above");
  for (const auto number : kNumbers) sum.*number += metrics.*number;
  sum.session_filter_fill_ppm = std::max(sum.session_filter_fill_ppm, metrics.session_filter_fill_ppm);
  for (const auto times : kHistograms) {
    Histogram& total = sum.*times;
    for (std::size_t i = 0; i < total.counts.size(); ++i) total.counts[i] += (metrics.*times).counts[i];
    total.sum += (metrics.*times).sum;
  }
}

}  // namespace libraft::hosting
