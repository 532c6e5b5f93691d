#include "calls/members.hpp"

#include <libraft/start_node.hpp>

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace libraft::test::calls {

Members::Members(Setup setup, std::shared_ptr<Ledger> ledger) : setup_(setup), ledger_(std::move(ledger)) {
  site_.add_peer();
  for (std::uint64_t id = 1; id <= size(); ++id) start(id);
  if (!setup_.are_hosts) return;
  if (const std::error_code error = get(1).host->placement().create_groups(groups())) throw std::system_error(error);
}

void Members::adjust(NodeOptions& options) const {
  options.core.heartbeat_interval = std::chrono::milliseconds(100);
  options.core.election_timeout = std::chrono::seconds(1);
  if (setup_.has_small_queues) options.inbox_messages_max = 48;
  if (!setup_.takes_snapshots) return;
  options.core.snapshot_after_entries = 300;
  options.core.snapshot_growth_factor = 1;
  options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 50;
}

void Members::start(std::uint64_t id) {
  const bool is_verbose = std::getenv("CALLS_LOG") != nullptr;
  const std::shared_ptr<Logger> logger =
      background_logger(std::to_string(id), is_verbose ? LogLevel::debug : LogLevel::error);
  loggers_[id] = logger;
  Member member;
  if (setup_.are_hosts) {
    HostSetup setup = site_.setup_of(id);
    setup.logger = logger;
    setup.budget.workers = 1 + id % 2;
    setup.make_state_machine = [ledger = ledger_](GroupId group) { return machine_of(ledger, group); };
    setup.adjust = [this](NodeOptions& options) { adjust(options); };
    member.host = start_host(std::move(setup)).value();
  } else {
    std::shared_ptr<MemoryDisk>& disk = disks_[id];
    if (!disk) disk = std::make_shared<MemoryDisk>();
    NodeSetup setup{.id = {id}, .members = {{{1}, ""}, {{2}, ""}, {{3}, ""}}, .logger = logger};
    setup.make_storage = [disk] { return memory_storage(disk); };
    setup.make_transport = [this, id] { return network_.endpoint({id}); };
    setup.adjust = [this](NodeOptions& options) { adjust(options); };
    member.node = start_node(setup, machine_of(ledger_, {})).value();
  }
  const std::lock_guard lock(mutex_);
  running_[id] = std::move(member);
}

Member Members::get(std::uint64_t id) {
  const std::lock_guard lock(mutex_);
  return running_[id];
}

Member Members::take(std::uint64_t id) {
  const std::lock_guard lock(mutex_);
  return std::exchange(running_[id], {});
}

bool Members::await_end(std::uint64_t id) {
  return hosts::comes_true([&] { return loggers_[id].expired(); });
}

std::map<std::uint64_t, std::shared_ptr<RaftNode>> Members::replicas(GroupId group) {
  std::map<std::uint64_t, std::shared_ptr<RaftNode>> found;
  for (std::uint64_t id = 1; id <= size(); ++id) {
    if (std::shared_ptr<RaftNode> node = get(id).replica(group)) found.emplace(id, std::move(node));
  }
  return found;
}

bool Members::await_health() {
  const auto is_healthy = [this](GroupId group) {
    const auto all = replicas(group);
    const auto leads_all = [](const auto& each) {
      const Status status = each.second->status();
      return may_fail(status) == 1 && !status.configuration.goal && status.versions.cluster == kNewestClusterVersion;
    };
    return all.size() == 3 && std::any_of(all.begin(), all.end(), leads_all);
  };
  const std::vector<GroupId> all = groups();
  return hosts::comes_true([&] { return std::all_of(all.begin(), all.end(), is_healthy); });
}

}  // namespace libraft::test::calls
