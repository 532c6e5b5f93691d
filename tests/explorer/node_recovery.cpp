// The faults of a disk, and the way from them to the next core: the start and the repair.
#include "base/overloaded.hpp"
#include "explorer/node_model.hpp"
#include "protocol/recovery/startup.hpp"

#include <libraft/error.hpp>

#include <utility>

namespace libraft::testkit::explore {

namespace {

/// More than a repair has rounds, so that the next one takes no answer for its own.
constexpr std::uint64_t kRoundsOfLife = 16;

RecoveredState stored_state(const Shape& shape, NodeId id, const Disk& disk) {
  RecoveredState state;
  state.identity.node = shape.id_of(id.value);
  state.identity.incarnation = shape.incarnation_of(id.value);
  state.hard_state = disk.hard_state;
  state.last = disk.log.last();
  state.loss = {disk.lost.last(), disk.is_torn};
  state.memo = disk.metadata;
  for (std::size_t index = 0; index <= disk.log.size(); ++index) {
    const LogId at{{index}, {disk.log.term_at(index)}};
    if (index != 0 && (state.term_runs.empty() || state.term_runs.back().term != at.term))
      state.term_runs.emplace_back();
    if (index != 0) state.term_runs.back() = at;
    if (index != 0 && !disk.log.is_configuration(index)) continue;
    state.configurations.push_back({at, configuration_of(shape, id, disk.log.prefix(index))});
  }
  return state;
}

Coverage coverage_of(protocol::Mark mark) {
  if (mark == protocol::Mark::repair_fetched_entries) return kEntryFetched;
  if (mark == protocol::Mark::repair_dropped_by_leader) return kDroppedByLeader;
  return mark == protocol::Mark::repair_dropped_minority ? kDroppedAsMinority : Coverage{};
}

}  // namespace

void NodeModel::restart(const Restart& why, Outcome& outcome) {
  writes_.clear();
  held_.clear();
  persisted_ = {};
  log_ = disk_.log;
  repair_.reset();
  requests_.clear();
  rounds_ = 0;
  absence_ = {};
  if (shape_.has_metadata) {
    now_ = {};  // equal states then have equal times
    ++lives_;
  }

  const NodeOptions& options = options_of(shape_);
  CoreStart start;
  start.now = now_;
  start.seed = id_.value;
  start.bootstraps_with_majority = shape_.bootstraps_with_majority;
  start.recovered = stored_state(shape_, id_, disk_);
  protocol::Metadata metadata = protocol::adopt_metadata(start.recovered, why.is_suspicion_refuted).value();
  start.founder = metadata.founder;
  if (shape_.has_metadata && disk_.unreadable == 0) {
    const std::uint64_t random = why.is_rolled_back ? shape_.second_incarnation() : lives_;
    metadata = protocol::record_start(start.recovered, metadata, why.is_rolled_back, random);
    disk_.metadata = protocol::encode_metadata(metadata);
  }
  protocol_.emplace(options, start, protocol::Protocol::Setup{.metadata = metadata, .omits_replies = true});

  if (disk_.unreadable != 0) {
    const LogIndex index{disk_.unreadable};
    const Damage damage{stored_state(shape_, id_, disk_), {{index, index}}, {}};
    repair_.emplace(options, protocol::Repair::Self{metadata, start.versions, kRoundsOfLife * lives_}, damage,
                    LogIndex{});
    begin_round([&](const auto& context) { repair_->start(context, false); }, outcome);
  } else if (shape_.has_metadata) {
    step(protocol::Tick{}, outcome);  // the first handshakes
  }
}

// Faults.

void NodeModel::forget(PackedLog log) {
  forgotten_ = std::exchange(disk_.log, log);
  acknowledged_ = {};
}

void NodeModel::tear(std::size_t kept, Outcome& outcome) {
  forget(kept == kUndoTruncation ? disk_.replaced : disk_.log.prefix(kept));
  disk_.replaced = {};
  disk_.is_torn = true;
  restart({}, outcome);
}

void NodeModel::roll_back(Outcome& outcome) {
  forget(backup_->log);
  disk_ = *std::exchange(backup_, std::nullopt);
  restart({}, outcome);
}

// The repair.

void NodeModel::begin_round(const RepairCall& call, Outcome& outcome) {
  step_repair(call, outcome);
  if (repair_) requests_ = outcome.sent;
}

void NodeModel::repeat_requests(Outcome& outcome) {
  const NodeOptions& options = options_of(shape_);
  outcome.sent = requests_;
  for (Message& message : repair_->announcer(options).on_time(options.core, now_)) send(std::move(message), outcome);
}

void NodeModel::step_repair(const RepairCall& call, Outcome& outcome) {
  using protocol::Repair;
  std::vector<Repair::Action> actions;
  call({options_of(shape_), now_, actions});
  const auto unexpected = [&] { outcome.violation = "a repair without snapshots handles a snapshot"; };
  for (Repair::Action& action : actions) {
    std::visit(base::Overloaded{
                   [&](Message& message) { send(std::move(message), outcome); },
                   [&](protocol::Mark mark) { outcome.coverage |= coverage_of(mark); },
                   [&](const protocol::SupplyEntries& supply) {
                     const rpc::EntriesOffer offer = read(supply, outcome);
                     step_repair([&](const auto& context) { repair_->on_supplied(context, supply.route, offer); },
                                 outcome);
                   },
                   [&](const Repair::RebuildStorage& contents) { rebuild(contents, outcome); },
                   [](const protocol::Report&) {},
                   [](const protocol::CopyGivenUp&) {},
                   [](const Repair::Dropped&) {},
                   [](const Repair::Silent&) {},
                   [&](const protocol::SupplySnapshot&) { unexpected(); },
                   [&](const Repair::SaveState&) { unexpected(); },
                   [&](const Repair::StorePart&) { unexpected(); },
               },
               action);
  }
}

rpc::EntriesOffer NodeModel::read(const protocol::SupplyEntries& supply, Outcome& outcome) const {
  const auto [first, last] = supply.range;
  if (supply.offer.holding == rpc::Holding::damaged) outcome.coverage |= kLossAdmitted;
  if (first <= last && first.value == disk_.unreadable) return protocol::offer_after(supply, errc::corrupt_data);
  std::vector<Entry> entries;
  for (std::size_t index = first.value; index <= last.value && index != disk_.unreadable; ++index) {
    entries.push_back(entry_at(shape_, disk_.log, index));
  }
  return protocol::offer_after(supply, std::move(entries));
}

void NodeModel::rebuild(const protocol::Repair::RebuildStorage& contents, Outcome& outcome) {
  const std::size_t damaged = std::exchange(disk_.unreadable, 0);
  const auto fetched = contents.fetched.find(LogIndex{damaged});
  const bool is_restored = fetched != contents.fetched.end() && packed(fetched->second) == disk_.log.at(damaged);
  if (contents.last.value >= damaged && !is_restored)
    outcome.violation = "iD10: a repair restores the entry that it had";
  if (contents.loss.last > disk_.lost.last()) disk_.lost = disk_.log;
  disk_.log = disk_.log.prefix(contents.last.value);
  disk_.is_torn = contents.loss.is_suspected;
  disk_.replaced = {};
  acknowledged_ = acknowledged_.prefix(contents.last.value);
  restart({.is_suspicion_refuted = contents.refutes_suspicion}, outcome);
}

}  // namespace libraft::testkit::explore
