#include "host/host_summary.hpp"

#include "base/api/availability.hpp"
#include "base/api/live_options.hpp"
#include "base/peer_address.hpp"
#include "core/members.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

namespace libraft::hosting {
namespace {

void add_hosts(const Status& status, std::map<NodeId, std::string>& hosts) {
  if (status.is_removed) return;  // it hears of no further change
  const Configuration& members = status.configuration;
  for (const auto* peers : {&members.voters, &members.outgoing_voters, &members.learners}) {
    for (const Peer& stored : *peers) {
      const Peer* const moved = core::find(status.moved, stored.id);
      std::string& address = hosts[stored.id];
      if (!base::has_place(address) || (moved != nullptr && base::has_place(moved->address)))
        address = (moved != nullptr ? *moved : stored).address;
    }
  }
}

void add_troubles(const Status& status, HostSummary& summary, std::uint64_t voters_wanted) {
  const auto votes = [&status](NodeId id) { return core::find(status.configuration.voters, id) != nullptr; };
  if (const Problem problem = problem_of(status, voters_wanted); !problem.text.empty()) {
    ++summary.unhealthy;
    if (problem.host != NodeId{}) ++summary.unhealthy_because_of[problem.host];
  }
  if (status.impairment != Impairment::none) ++summary.impairments[status.impairment];
  if (!status.repair.empty()) ++summary.repairing;
  if (!status.abstention.empty() && votes(status.identity.node)) ++summary.abstaining;
  for (const NodeId voter : status.awaited_voters) ++summary.awaited_voters[voter];
  if (!status.address_mismatch.empty()) summary.address_mismatch = status.address_mismatch;
  summary.divergences += status.divergences.size();
  if (status.state == NodeState::running && status.applied < status.commit)
    summary.entries_to_apply += status.commit.value - status.applied.value;
  for (const PeerProgress& follower : status.progress) {
    FollowerSummary& groups = summary.followers[follower.id];
    if (follower.availability == Availability::silent) ++groups.silent;
    if (follower.relayed_by != NodeId{}) ++groups.relayed;
    if (follower.is_behind && votes(follower.id)) ++groups.behind;
  }
}

std::string own_problem_of(const Status& status) {
  if (status.failure) return "it has failed: " + status.failure->reason;
  const bool has_no_core = status.state == NodeState::starting || !status.repair.empty();
  if (has_no_core && status.impairment == Impairment::no_space) return "it waits for space on its volume";
  if (status.state != NodeState::running) return fmt::format("its state is \"{}\"", to_string(status.state));
  if (!status.repair.empty()) return "it repairs its data: " + status.repair;
  if (status.is_removed) return "the group has removed this node. Remove the group from this host";
  if (status.impairment != Impairment::none) return fmt::format("it is impaired: {}", to_string(status.impairment));
  if (!status.divergences.empty()) return "its replicas differ: " + to_string(status.divergences.front());
  if (!status.abstention.empty()) return "it abstains: " + status.abstention;
  return {};
}

}  // namespace

Problem problem_of(const Status& status, std::uint64_t voters_wanted) {
  if (std::string own = own_problem_of(status); !own.empty()) return {std::move(own)};
  const NodeId silent = status.silent.empty() ? NodeId{} : status.silent.front();
  if (!status.leader) return {"it knows no leader", silent};
  if (silent != NodeId{}) return {fmt::format("node {} does not answer", silent.value), silent};
  for (const PeerProgress& follower : status.progress) {
    if (follower.availability == Availability::available) continue;
    std::string text = fmt::format("node {} {}", follower.id.value, base::in_words(follower.availability));
    if (follower.availability == Availability::impaired) text += fmt::format(": {}", to_string(follower.impairment));
    return {std::move(text), follower.id};
  }
  const std::size_t voters = status.configuration.voters.size();
  return {voters < voters_wanted ? fmt::format("it has only {} of its {} voters", voters, voters_wanted) : ""};
}

void add_disagreements(const Status& status, HostSummary& summary) {
  if (std::chrono::abs(status.clock_error) > std::chrono::abs(summary.clock_error))
    summary.clock_error = status.clock_error;
  std::vector<OptionDifference>& all = summary.option_differences;
  for (const OptionDifference& difference : status.option_differences) {
    const auto is_it = [&difference](const OptionDifference& known) {
      return known.follower == difference.follower && known.option == difference.option;
    };
    if (std::none_of(all.begin(), all.end(), is_it)) all.push_back(difference);
  }
}

void add_status(const Status& status, HostSummary& summary, std::uint64_t voters_wanted) {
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
  add_troubles(status, summary, voters_wanted);
  add_disagreements(status, summary);
  // A sleeping group may not have noticed a renewal yet.
  if (status.certificate_expiry > summary.certificate_expiry) summary.certificate_expiry = status.certificate_expiry;
}

void add_space(const DiskSpace& space, HostSummary& summary) {
  const auto reserves_in = [](const DiskSpace& each) {
    return static_cast<double>(each.free_bytes) / static_cast<double>(std::max<std::uint64_t>(each.reserve_bytes, 1));
  };
  if (!summary.space || reserves_in(space) < reserves_in(*summary.space)) summary.space = space;
}

void add_metrics(const Metrics& metrics, Metrics& sum) {
  constexpr std::array kNumbers{&Metrics::proposals,           &Metrics::proposals_refused, &Metrics::entries_applied,
                                &Metrics::elections_started,   &Metrics::leader_changes,    &Metrics::messages_sent,
                                &Metrics::messages_received,   &Metrics::messages_dropped,  &Metrics::writes,
                                &Metrics::entries_written,     &Metrics::entries_truncated, &Metrics::snapshots_taken,
                                &Metrics::snapshots_installed, &Metrics::snapshots_sent,    &Metrics::requests_waiting,
                                &Metrics::damage_found,        &Metrics::repairs,           &Metrics::bytes_scrubbed,
                                &Metrics::comparisons,         &Metrics::possible_losses,   &Metrics::sessions};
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
