// A cluster of cores that take random steps. A specification checks each step.
#pragma once

#include "simulation/simulated_events.hpp"
#include "specification/specification.hpp"
#include "support/catch.hpp"
#include "support/core_cluster.hpp"
#include "unit/testkit/specification/describe.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace libraft::test::specification {

/// A step of one node, with its newest configuration before and after it.
struct Scene {
  testkit::NodeDisk self;
  const testkit::CoreStep& step;
  const ConfigurationAt& members_before;
  const ConfigurationAt& members_after;
};

class Cluster {
 public:
  Cluster(std::uint64_t seed, std::uint64_t size, const base::CoreSettings& options)
      : random_(seed), cores_(size, options, seed) {
    cores_.on_restart = [this, options](const CoreNode& node, const CoreStart& start) {
      specifications_.insert_or_assign(node.id, testkit::Specification(options, start, node.core->status()));
      configurations_[node.id] = node.core->configuration();
    };
    cores_.on_step = [this](const CoreNode& node, const testkit::CoreStep& step) { judge(node, step); };
    for (CoreNode* const node : cores_.nodes()) cores_.restart(*node);
  }

  /// From now on, members and disks change too. Three nodes wait to become members.
  void change_members() {
    for (int i = 0; i < 3; ++i) cores_.add_node();
    for (CoreNode* const node : cores_.nodes()) cores_.replace_disk(*node);
    is_changing_ = true;
  }

  bool is_damaging =
      false;  ///< disks lose entries and say so, and nodes know more of their cluster than their logs say
  bool loses_entries = false;  ///< a restart may lose durable entries that a majority of the other nodes has
  /// Called before the specification of the node judges the step.
  std::function<void(const testkit::Specification&, const Scene&)> watch;
  std::uint64_t restores = 0;
  std::uint64_t reads = 0;
  std::uint64_t transfers = 0;
  std::uint64_t losses = 0;
  std::uint64_t most_committed = 0;
  std::uint64_t goals = 0;            ///< changes of members that are complete
  std::uint64_t removals = 0;         ///< of nodes that know it
  std::uint64_t replaced_disks = 0;   ///< by joint consensus
  std::uint64_t forwarded_reads = 0;  ///< confirmed on a follower
  std::uint64_t refusals = 0;
  std::uint64_t repairs = 0;  ///< losses and suspicions that are over
  std::uint64_t waits = 0;    ///< steps of nodes that await their cluster

  void act() {
    CoreNode& node = cores_.node(any_id().value);
    const std::uint64_t dice = random_.below(1000);
    if (dice < 450) return deliver();
    if (dice < 600) return cores_.persist(node, 1 + random_.below(node.writes.size()));
    if (dice < 750) return run_job(node);
    if (dice < 850) return pass_time(node);
    if (dice < 920) return cores_.step(node, propose());
    if (dice < 950) return cores_.step(node, ReadIndexRequested{{++requests_}});
    if (dice < 955) return cores_.step(node, TransferRequested{{++requests_}, target()});
    if (dice < 965) return cores_.step(node, SnapshotRequested{});
    if (dice < 967) return cores_.step(node, StepDownRequested{});
    if (dice < 970) return cores_.step(node, PeerChanged{any_id(), some_event()});
    if (dice < 973) return restart(node);
    if (is_damaging && dice >= 997) return damage(node);
    if (!is_changing_) return;
    if (dice < 975) return request_change(node);
    if (dice < 978 && cores_.lose_disk(node)) return;
  }

 private:
  PeerEvent some_event() {
    constexpr std::array kEvents{PeerEvent::dropped, PeerEvent::saturated, PeerEvent::writable};
    return kEvents[random_.below(kEvents.size())];
  }

  Propose propose() {
    Propose propose;
    for (std::uint64_t i = random_.below(4); i > 0; --i) propose.commands.emplace_back(std::to_string(++requests_));
    if (random_.chance(100000)) propose.only_in_term = Term{random_.below(9)};
    return propose;
  }

  std::optional<NodeId> target() {
    if (random_.chance(500000)) return std::nullopt;
    return any_id();
  }
  NodeId any_id() { return {1 + random_.below(cores_.nodes().size())}; }

  CoreNode& leader_or(CoreNode& node) {
    CoreNode* const leader = cores_.leader();
    return leader == nullptr || random_.chance(200000) ? node : *leader;
  }

  void request_change(const CoreNode& node) {
    CoreNode& asked = leader_or(cores_.node(node.id.value));
    cores_.step(asked, change_of(node));
  }

  /// Gives one or two nodes other roles.
  ChangeRequested change_of(const CoreNode& node) {
    const ConfigurationAt& now = leader_or(cores_.node(node.id.value)).core->configuration();
    const std::array<NodeId, 2> chosen{node.id, random_.chance(300000) ? any_id() : node.id};
    ChangeRequested change{{++requests_}, {}, {}, random_.chance(500000)};
    for (const CoreNode* const each : cores_.nodes()) {
      const bool is_chosen = each->id == chosen[0] || each->id == chosen[1];
      const std::uint64_t role = random_.below(3);
      const Peer peer{each->id, "node-" + std::to_string(each->id.value), {}};
      if (is_chosen ? role == 0 : testkit::has_voter(now.value, each->id)) {
        change.goal.voters.push_back(peer);
      } else if (is_chosen ? role == 1 : testkit::has_member(now.value, each->id)) {
        change.goal.learners.push_back(peer);
      }
    }
    if (random_.chance(300000)) change.only_after = now.at;
    return change;
  }

  void restart(CoreNode& node) {
    cores_.persist(node, random_.below(node.writes.size() + 1));
    if (node.writes.empty() || node.writes.front().publish) {
      cores_.crash(node);
    } else {
      cores_.crash_in_write(node, random_.below(6));
    }
    cores_.restart(node);
    if (!loses_entries || !random_.chance(600000)) return;
    const std::uint64_t last = node.disk.last().index.value;
    cores_.lose_entries(node, {last - std::min(last, 1 + random_.below(4))});
  }

  void damage(CoreNode& node) {
    node.stores_founder = true;
    const std::uint64_t last = node.disk.last().index.value;
    if (random_.chance(100000) && cores_.renew_incarnation(node)) return;
    if (random_.chance(500000)) return cores_.damage(node, {last}, Evidence::suspected);
    cores_.damage_minority(node, {last - std::min(last, 1 + random_.below(4))}, Evidence::certain);
  }

  void pass_time(CoreNode& node) {
    cores_.pass_time(random_.between(Duration(0), std::chrono::milliseconds(60)));
    if (random_.chance(is_changing_ ? 5000 : 200000)) return cores_.time_out(node);
    cores_.step(node, TimeAdvanced{});
  }

  void deliver() {
    constexpr std::size_t kNetworkMax = 60;
    auto& network = cores_.network();
    if (network.size() > kNetworkMax) network.resize(kNetworkMax);
    if (network.empty()) return;
    const std::size_t position = random_.below(network.size());
    if (random_.chance(100000)) return cores_.drop(position);
    if (random_.chance(100000)) cores_.duplicate(position);
    Message& message = network[position];
    if (is_request(message.body)) message.route.exchange = ++requests_;
    cores_.deliver(position);
  }

  /// Some snapshots and chunks cannot be saved, because the disk is full.
  void run_job(CoreNode& node) {
    if (!node.jobs.empty() && random_.chance(50000)) {
      node.jobs.front() = [job = node.jobs.front()](CoreNode& self) {
        Event event = job(self);
        if (auto* const saved = std::get_if<SnapshotSaved>(&event)) saved->error = errc::no_space;
        if (auto* const stored = std::get_if<SnapshotChunkStored>(&event)) *stored = {errc::no_space, stored->last, 0};
        return event;
      };
    }
    cores_.run_job(node);
  }

  void judge(const CoreNode& node, const testkit::CoreStep& step) {
    testkit::Specification& specification = specifications_.at(node.id);
    if (watch) {
      const ConfigurationAt before = std::exchange(configurations_[node.id], node.core->configuration());
      watch(specification, {{node.id, node.incarnation}, step, before, node.core->configuration()});
    }
    const auto disagreement = specification.judge(step);
    if (disagreement) FAIL(*disagreement << "\n" << describe(node.id, step));
    most_committed = std::max(most_committed, step.after.commit.value);
    restores += std::uint64_t{step.effects.restore.has_value()};
    for (const ReadOutcome& read : step.effects.reads) reads += std::uint64_t{!read.error};
    for (const TransferOutcome& transfer : step.effects.transfers) transfers += std::uint64_t{!transfer.error};
    losses += std::uint64_t{step.effects.entries_lost.has_value()};
    repairs += std::uint64_t{step.before.loss != LogLoss{} && step.after.loss == LogLoss{}};
    waits += std::uint64_t{step.after.awaits_cluster};
    count_changes(node, step);
  }

  void count_changes(const CoreNode& node, const testkit::CoreStep& step) {
    removals += std::uint64_t{step.after.is_removed && !step.before.is_removed};
    refusals += std::uint64_t{step.effects.refused.has_value()};
    if (step.after.role != Role::leader) {
      for (const ReadOutcome& read : step.effects.reads) forwarded_reads += std::uint64_t{!read.error};
      return;
    }
    const ConfigurationAt& now = node.core->configuration();
    const ConfigurationAt before = std::exchange(members_, now);
    if (now.at <= before.at) return;
    goals += std::uint64_t{before.value.goal && !now.value.goal};
    replaced_disks += std::uint64_t{!now.value.goal && !now.value.outgoing_voters.empty()};
  }

  testkit::RandomStream random_;
  CoreCluster cores_;
  std::map<NodeId, testkit::Specification> specifications_;
  std::map<NodeId, ConfigurationAt> configurations_;  ///< after the last step that was watched
  std::uint64_t requests_ = 0;
  bool is_changing_ = false;
  ConfigurationAt members_;  ///< those of the last step of a leader
};

/// Small bounds, so that each of them is reached soon.
inline base::CoreSettings small_options() {
  base::CoreSettings options;
  options.append_entries_max = 3;
  options.entry_cache_bytes = 200;
  options.apply_entries_max = 2;
  options.trailing_entries = 2;
  options.trailing_entries_for_followers_max = 6;
  options.snapshot_after_entries = 12;
  options.snapshot_chunk_bytes = 7;
  return options;
}

}  // namespace libraft::test::specification
