#include "placed/checks/group_watch.hpp"

#include "routing/host_rpc.hpp"
#include "routing/replicas.hpp"
#include "run/cluster.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <variant>

namespace libraft::testkit::placed {
namespace {

/// The calls between hosts travel as messages of the placement group. No check follows the hosts of other clusters.
bool is_between_nodes(const Message& message) {
  return !host_rpc::is_carrier(message) && !is_neighbour(message.route.from) && !is_neighbour(message.route.to);
}

/// Returns true if the sender leads, votes or acknowledges entries.
bool takes_part(const Message& message) {
  const auto* const vote = std::get_if<RequestVoteReply>(&message.body);
  const auto* const reply = std::get_if<AppendEntriesReply>(&message.body);
  return is_append_of_leader(message.body) || (vote != nullptr && vote->granted) ||
         (reply != nullptr && reply->accepted);
}

}  // namespace

GroupWatch::GroupWatch(Stage& stage, GroupId group)
    : stage_(stage),
      group_(group),
      trace_(stage.watcher == nullptr || group == GroupId{1} ? stage.watcher : stage.watcher->of_group(group)) {
  History& first = add_history(true);
  for (NodeId host{1}; host.value <= kHosts; ++host.value) replicas_.emplace_back(*this, host, first, trace_);
  of_network.add(*this);
}

// Histories.

void GroupWatch::expect_histories() {
  has_one_history_ = false;
  expect_strangers();
}

History& GroupWatch::add_history(bool has_model) {
  const bool is_modelled = has_model && stage_.is_checked && group_ != routing::kPlacementGroup;
  History& history = histories_.emplace_back(
      is_modelled ? for_tagged_commands(make_model(stage_.service)) : nullptr,
      CheckOptions{.specification = false,
                   .describe_state = describer(),
                   .has_unread_damage = [this](NodeId host) { return on(host).is_damaged(); },
                   .is_state_disk_to_blame = std::bind_front(&GroupWatch::is_state_disk_to_blame, this)});
  if (!has_one_history_) history.checks.expect_strangers();
  history.checks.on_time(stage_.now());
  for (const auto& [id, operation] : open_) history.checks.on_invoked(operation);
  return history;
}

History& GroupWatch::begin_history(const RecoveredState& state) {
  History& history = add_history(false);
  history.checks.inherit(state);
  ++stage_.marks["placed_history_begun"];
  return history;
}

/// A first voter that starts after the first commit gets a history of its own, until the leader reaches it. So does an
/// only voter that has led with an earlier disk, because nobody remembers its term.
History& GroupWatch::history_to_found(const std::vector<Peer>& voters) {
  for (History& each : histories_) {
    const auto has_it = [&each](const ReplicaWatch& replica) { return replica.history() == &each; };
    if (each.checks.ledger().history.committed() == LogIndex{} &&
        (voters.size() > 1 || each.checks.ledger().leaderships.empty()) && each.has_first_voters(voters) &&
        std::any_of(replicas_.begin(), replicas_.end(), has_it)) {
      return each;
    }
  }
  History& history = add_history(true);
  history.first_voters = voters;
  return history;
}

History* GroupWatch::history_of(Incarnation member) const {
  const auto found = members_.find(member);
  return found != members_.end() ? found->second : nullptr;
}

void GroupWatch::give_up(History& history) {
  if (!history.is_checked) return;
  report();
  history.is_checked = false;
  stage_.trace(fmt::format("the checks of a history of group {} end", group_.value));
  stage_.waivers.insert(Waiver::history_unchecked);
  for (ReplicaWatch& replica : replicas_) replica.update_watchers();
}

/// See state_describer().
DescribeState GroupWatch::describer() {
  const Service& service = stage_.service;
  const bool do_snapshots_differ = service.describe_state || service.durable_machine || group_ == stage_.held_group;
  if (group_ == routing::kPlacementGroup || !do_snapshots_differ) return {};
  return [this, &service](NodeId host) -> std::optional<std::string> {
    const RecordedMachine& machine = *machines.at(host);
    // The description could meet the fault itself.
    if (!stage_.has_state_in_memory && machine.disk() != nullptr && machine.disk()->may_refuse_writes()) {
      stage_.waivers.insert(Waiver::state_unchecked);
      return std::nullopt;
    }
    if (service.describe_state) return service.describe_state(machine.inner());
    const Result<std::string> state = state_of(machine.inner());
    return state ? std::optional(*state) : std::nullopt;
  };
}

void GroupWatch::judge_first_entry(NodeId leader, const Entry& entry) {
  const Result<Configuration> first = decode_configuration(entry.data);
  if (!first || !known_ || !has_one_history_ || known_->restarted.contains(leader)) return;
  const auto has_joined = [this](const Peer& voter) { return known_->hosts.contains(voter.id); };
  if (first->versions.cluster >= known_->version || !std::ranges::all_of(first->voters, has_joined)) return;
  fail("iV7", leader,
       fmt::format("it begins with version {}, and the placement has {}", first->versions.cluster, known_->version));
}

// Events.

void GroupWatch::on_time(TimePoint now) {
  for (History& history : histories_) history.checks.on_time(now);
  if (trace_ != nullptr) trace_->on_time(now);
}

void GroupWatch::on_sent(const Message& message) {
  if (!is_between_nodes(message)) return;
  if (trace_ != nullptr) trace_->on_sent(message);
  History* const history = on(message.route.from).history();
  if (history == nullptr || !history->is_checked) return;
  const History* const receiver = history_of(message.route.to_incarnation);
  if (!is_request(message.body) && receiver != nullptr && receiver != history) return;
  // An old copy is recognized only by members that have seen a later start of it.
  const std::map<NodeId, DiskShadow>& disks = history->checks.ledger().disks;
  const auto disk = disks.find(message.route.from);
  if (disk != disks.end() && disk->second.is_old_copy && takes_part(message)) return give_up(*history);
  history->checks.on_sent(message);
}

void GroupWatch::on_delivered(const Message& message) {
  if (is_between_nodes(message)) on(message.route.to).watchers.on_delivered(message);
}

void GroupWatch::on_invoked(const Operation& operation) {
  open_.emplace(operation.id, operation);
  for (History& history : histories_) {
    if (history.is_checked) history.checks.on_invoked(operation);
  }
}

void GroupWatch::on_ended(const Operation& operation, const Outcome& outcome) {
  open_.erase(operation.id);
  const History* const source = outcome.error ? nullptr : source_of(operation, outcome.applied);
  for (History& history : histories_) {
    const bool is_told = outcome.error || &history == source;
    if (history.is_checked) history.checks.on_ended(operation, is_told ? outcome : Outcome{errc::interrupted, {}});
  }
  report();
}

const History* GroupWatch::source_of(const Operation& operation, const Applied& applied) const {
  if (histories_.size() == 1) return &histories_.front();
  const History* source = nullptr;
  for (const History& each : histories_) {
    const LogHistory& log = each.checks.ledger().history;
    const LogHistory::Made* const made = log.find({applied.index, applied.term});
    const bool is_committed = applied.index > log.unknown() && applied.index <= log.committed();
    const bool has_it = is_committed && (operation.kind != Operation::Kind::write ||
                                         (made != nullptr && log.find_applied(applied.index) != nullptr &&
                                          made->chain == log.committed_at(applied.index).chain &&
                                          made->command == content_hash(operation.command.view())));
    if (each.is_checked && !has_it) continue;
    if (source != nullptr) return nullptr;
    source = &each;
  }
  return source;
}

// Verdicts.

void GroupWatch::fail(std::string_view invariant, NodeId host, std::string_view sentence) {
  const std::string place = host == NodeId{} ? "" : fmt::format(" on host {}", host.value);
  stage_.fail(invariant, fmt::format("group {}{}: {}", group_.value, place, sentence));
}

void GroupWatch::report() {
  for (const History& history : histories_) {
    const std::optional<BrokenRule>& broken = history.checks.verdicts().first();
    if (broken && history.is_checked) fail(broken->invariant, broken->node, broken->sentence);
  }
}

bool GroupWatch::is_state_disk_to_blame(NodeId host, const Failure& failure) const {
  const SimulatedDisk* const disk = machines.at(host) != nullptr ? machines.at(host)->disk() : nullptr;
  return disk != nullptr && disk->has_had_fault() && fits_state_disk(failure);
}

void GroupWatch::check_durability(NodeId host) {
  const History* const history = on(host).history();
  if (history != nullptr && history->is_checked && !history->checks.ledger().is_committed_durable())
    fail("iD8", {}, "a committed entry is not durable on a quorum");
}

void GroupWatch::finish() {
  for (History& history : histories_) finish(history);
  report();
}

void GroupWatch::finish(History& history) {
  Checks& checks = history.checks;
  if (history.is_checked) checks.clients().finish();
  stage_.marks["host_group_slept"] += checks.sleep().sleeps();
  if (checks.space().has_excused()) stage_.waivers.insert(Waiver::small_log_kept);
  for (const auto& [mark, times] : checks.marks()) {
    if (times != 0) stage_.marks[std::string(mark)] += times;
  }
}

}  // namespace libraft::testkit::placed
