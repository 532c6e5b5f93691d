#include "run/hosts/host_budgets.hpp"

#include "simulation/hosts.hpp"
#include "simulation/simulated_budget.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace libraft::testkit {

HostBudgets::HostBudgets(Cluster& first, const Settings& settings, Find find)
    : first_(first),
      settings_(settings),
      find_(std::move(find)),
      agenda_(first.simulation()),
      random_(stream(settings.seed, Purpose::plan, 70)) {}

void HostBudgets::begin() {
  if (random_.chance(750000)) crowd();
}

/// Asks for all places of one kind on one host, and keeps them for a while.
void HostBudgets::crowd() {
  const TimePoint end(settings_.under_faults);
  if (agenda_.now() >= end) return;
  const NodeId host = first_.ids()[random_.below(first_.ids().size())];
  node::SharedBudget& budget = *budget_of(first_.simulation(), host).shared();
  node::PermitPool& places = *std::array{&budget.elections, &budget.transfers, &budget.restores}[random_.below(3)];
  const node::PermitPool::Request wish{.is_urgent = random_.chance(400000)};
  const auto tickets = crowds_.emplace(crowds_.end());
  while (tickets->size() < places.limit()) {
    if (!tickets->emplace_back(&places).acquire(wish)) ++waits_of_crowds_[&places];
  }
  const Duration timeout = settings_.simulation.core.election_timeout;
  const Duration lasts = random_.between(timeout / 8, &places == &budget.elections ? timeout : 8 * timeout);
  agenda_.at(std::min(agenda_.now() + lasts, end), [this, tickets] { crowds_.erase(tickets); });
  agenda_.in(random_.between(Duration::zero(), 2 * timeout), [this] { crowd(); });
}

void HostBudgets::judge_limits() {
  for (const NodeId host : first_.ids()) {
    const std::string& excess = budget_of(first_.simulation(), host).excess();
    if (!excess.empty()) return find_("iB7", fmt::format("on node {}, {}", host.value, excess));
  }
}

bool HostBudgets::judge_release(Duration timeout_max) {
  constexpr int kReleaseTimeouts = 30;
  if (!free_by_) free_by_ = agenda_.now() + kReleaseTimeouts * timeout_max;
  for (const NodeId host : first_.ids()) {
    const std::string in_use = budget_of(first_.simulation(), host).in_use();
    if (in_use.empty()) continue;
    if (agenda_.now() > *free_by_) find_("iB8", fmt::format("node {} is idle, but {}", host.value, in_use));
    return false;
  }
  return true;
}

void HostBudgets::count(std::map<std::string, std::uint64_t>& marks) const {
  const auto waits_of_nodes = [this](const node::PermitPool& places) {
    const auto found = waits_of_crowds_.find(&places);
    return places.counts().waits - (found == waits_of_crowds_.end() ? 0 : found->second);
  };
  for (const NodeId host : first_.ids()) {
    const node::SharedBudget& budget = *budget_of(first_.simulation(), host).shared();
    marks["host_election_waited"] += waits_of_nodes(budget.elections);
    marks["host_transfer_waited"] += waits_of_nodes(budget.transfers);
    marks["host_restore_waited"] += waits_of_nodes(budget.restores);
    marks["host_transfer_displaced"] += budget.transfers.counts().preemptions;
  }
}

}  // namespace libraft::testkit
