#include "host/host_summary.hpp"

#include "base/api/live_options.hpp"
#include "base/peer_address.hpp"
#include "core/members.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <tuple>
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

/// Clocks, options and the like make no group unhealthy, because they cost no fault tolerance, and a rolling restart
/// must pass them.
bool is_unhealthy(const Problem& problem) {
  return problem.kind <= ProblemKind::few_voters;
}

std::vector<Problem> problems_of_group(const Status& status, std::uint64_t voters_wanted) {
  std::vector<Problem> problems = problems_of(status, {}, {});
  std::erase_if(problems, [](const Problem& problem) { return problem.kind >= ProblemKind::loopback; });
  const std::size_t voters = status.configuration.voters.size();
  if (voters < voters_wanted && std::ranges::none_of(problems, is_unhealthy)) {
    problems.push_back({ProblemKind::few_voters, status.identity.node,
                        fmt::format("has only {} of its {} voters", voters, voters_wanted)});
  }
  return problems;
}

/// The causes of a kind may differ in each group, but the list must stay short.
void fold(Problem problem, GroupId group, HostSummary& summary) {
  const auto known = std::ranges::find_if(summary.problems, [&problem](const Problem& other) {
    return other.kind == problem.kind && other.member == problem.member &&
           (other.kind != ProblemKind::options_differ || other.cause == problem.cause);
  });
  if (known != summary.problems.end() && group == GroupId{}) known->detail = problem.detail;  // a group may sleep
  Problem& folded = known != summary.problems.end() ? *known : summary.problems.emplace_back(std::move(problem));
  if (group != GroupId{} && folded.groups++ == 0) folded.group = group;
}

void add_disagreements(const Status& status, HostSummary& summary) {
  for (const NodeId voter : status.awaited_voters) ++summary.awaited_voters[voter];
  if (!status.address_mismatch.empty()) summary.address_mismatch = status.address_mismatch;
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

}  // namespace

std::string worst_problem_of(const Status& status, std::uint64_t voters_wanted) {
  const std::vector<Problem> problems = problems_of_group(status, voters_wanted);
  const auto worst = std::ranges::find_if(problems, is_unhealthy);
  if (worst == problems.end()) return {};
  if (worst->member == status.identity.node) return "it " + worst->cause;
  return fmt::format("node {} {}", worst->member.value, worst->cause);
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
  std::vector<Problem> problems = problems_of_group(status, voters_wanted);
  if (std::ranges::any_of(problems, is_unhealthy)) ++summary.unhealthy;
  for (Problem& problem : problems) fold(std::move(problem), status.identity.group, summary);
  if (status.impairment != Impairment::none) ++summary.impairments[status.impairment];
  summary.divergences += status.divergences.size();
  if (status.state == NodeState::running && status.applied < status.commit)
    summary.entries_to_apply += status.commit.value - status.applied.value;
  for (const PeerProgress& follower : status.progress) {
    FollowerSummary& groups = summary.followers[follower.id];
    if (follower.availability == Availability::silent) ++groups.silent;
    if (follower.relayed_by != NodeId{}) ++groups.relayed;
    if (follower.is_behind && core::find(status.configuration.voters, follower.id) != nullptr) ++groups.behind;
  }
  if (status.commit != LogIndex{} && (!summary.versions || status.versions.cluster < summary.versions->cluster)) {
    summary.versions = status.versions;
    summary.own_versions = status.own_versions;
  }
  add_disagreements(status, summary);
  // A sleeping group may not have noticed a renewal yet.
  if (status.certificate_expiry > summary.certificate_expiry) summary.certificate_expiry = status.certificate_expiry;
}

/// Its members and its leader change without an operator, and its volume is that of the other groups.
void add_placement(const Status& status, HostSummary& summary) {
  using enum ProblemKind;
  add_disagreements(status, summary);
  for (Problem& problem : problems_of(status, {}, {})) {
    const std::array shown{ProblemKind::failed, repairing, no_space, awaits_voter, moved, clock_off, options_differ};
    if (std::ranges::find(shown, problem.kind) == shown.end()) continue;
    if (problem.kind < moved) problem.cause = "has a placement group that " + problem.cause;
    fold(std::move(problem), {}, summary);
  }
}

void add_host(NodeId self, std::map<NodeId, Failure> link_errors, HostSummary& summary) {
  Status whole;
  whole.identity.node = self;
  whole.state = NodeState::running;
  whole.is_stuck = summary.is_stuck;
  whole.space = summary.space;
  whole.certificate_expiry = summary.certificate_expiry;
  whole.link_errors = std::move(link_errors);
  // Without a leader, the status names each host that cannot be reached.
  for (Problem& problem : problems_of(whole, summary.metrics)) {
    const bool has_left = problem.member != self && !summary.hosts.empty() && !summary.hosts.contains(problem.member);
    if (problem.kind != ProblemKind::no_leader && !has_left) fold(std::move(problem), {}, summary);
  }
  const auto add_if = [&](bool has_it, ProblemKind kind, std::string cause) {
    if (has_it) fold({kind, self, std::move(cause)}, {}, summary);
  };
  add_if(!summary.stalled_logs.empty(), ProblemKind::stalled_log,
         fmt::format("waits for a write of its log in {}", fmt::join(summary.stalled_logs, " and ")));
  add_if(summary.lacks_groups, ProblemKind::lacks_groups, "has yet to get its groups, or was removed");
  add_if(summary.stranger.has_value(), ProblemKind::stranger, "meets a stranger: " + summary.rival);
  add_if(summary.is_contradicted, ProblemKind::contradicted, "has replicas that may not be those of the cluster");
  add_if(!summary.placement_voters.empty() && !summary.placement_leader, ProblemKind::no_placement_leader,
         "knows no leader of the placement group");
  add_if(!summary.placement_problem.empty(), ProblemKind::placement_blocked,
         "cannot follow the placement: " + summary.placement_problem);
  add_if(summary.set_aside != 0, ProblemKind::set_aside,
         fmt::format("has set {} of its replicas aside", summary.set_aside));
}

void add_space(const DiskSpace& space, HostSummary& summary) {
  const auto room_in = [](const DiskSpace& each) {
    const auto reserve = static_cast<double>(std::max<std::uint64_t>(each.reserve_bytes, 1));
    return std::tuple(!each.lacks_inodes, !each.is_low, static_cast<double>(each.free_bytes) / reserve);
  };
  const std::uint64_t data_bytes = summary.space.value_or(DiskSpace()).data_bytes + space.data_bytes;
  if (!summary.space || room_in(space) < room_in(*summary.space)) summary.space = space;
  summary.space->data_bytes = data_bytes;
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
