#include "placed/checks/group_watch.hpp"

#include "routing/host_rpc.hpp"
#include "routing/replicas.hpp"
#include "run/cluster.hpp"

#include <fmt/format.h>

namespace libraft::testkit::placed {

GroupWatch::GroupWatch(Stage& stage, GroupId group)
    : stage_(stage),
      group_(group),
      model_(group == routing::kPlacementGroup ? nullptr
                                               : for_tagged_commands(make_model(stage.service, model_files_))),
      checks_({.model = model_.get(), .specification = stage.specification, .describe_state = describer()}) {
  of_nodes.add(checks_);
  of_network.add(*this);
  Watcher* const trace =
      stage.watcher == nullptr || group == GroupId{1} ? stage.watcher : stage.watcher->of_group(group);
  if (trace != nullptr) of_nodes.add(*trace);
}

/// See state_describer().
DescribeState GroupWatch::describer() {
  const Service& service = stage_.service;
  const bool do_snapshots_differ = service.describe_state || service.durable_machine || group_ == stage_.held_group;
  if (group_ == routing::kPlacementGroup || !do_snapshots_differ) return {};
  return [this, &service](NodeId host) -> std::optional<std::string> {
    const RecordedMachine& machine = *machines.at(host);
    if (service.describe_state) return service.describe_state(machine.inner());
    const Result<std::string> state = state_of(machine.inner());
    return state ? std::optional(*state) : std::nullopt;
  };
}

// The calls between hosts travel as messages of the placement group.

void GroupWatch::on_sent(const Message& message) {
  if (!host_rpc::is_carrier(message)) of_nodes.on_sent(message);
}

void GroupWatch::on_delivered(const Message& message) {
  if (!host_rpc::is_carrier(message)) of_nodes.on_delivered(message);
}

void GroupWatch::report() {
  if (!is_checked_ || !checks_.verdicts().has_violation()) return;
  const BrokenRule broken = checks_.verdicts().first().value_or(BrokenRule());
  const std::string place = broken.node == NodeId{} ? "" : fmt::format(" on host {}", broken.node.value);
  stage_.fail(broken.invariant, fmt::format("group {}{}: {}", group_.value, place, broken.sentence));
}

void GroupWatch::finish() {
  if (!is_checked_) return;
  checks_.clients().finish();
  report();
  if (checks_.clients().reads_not_judged() != 0) stage_.waivers.insert(Waiver::read_unchecked);
  if (checks_.space().has_excused()) stage_.waivers.insert(Waiver::small_log_kept);
  for (const auto& [mark, times] : checks_.marks()) {
    if (times != 0) stage_.marks[std::string(mark)] += times;
  }
}

void GroupWatch::end_checks() {
  finish();
  stage_.waivers.insert(Waiver::history_unchecked);
  of_nodes.remove(checks_);
  is_checked_ = false;
}

}  // namespace libraft::testkit::placed
