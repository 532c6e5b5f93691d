#include "explorer/node_model.hpp"

#include "core/queries.hpp"
#include "explorer/hashing.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

namespace libraft::testkit::explore {

namespace {

// Far apart, so that heartbeats alone never bring a leader to its quorum check.
constexpr Duration kElectionTimeout = std::chrono::seconds(1000);
constexpr Duration kHeartbeatInterval = std::chrono::milliseconds(1);
/// So short that the announcement of a commit has no grid, which would make the time of day a part of the state.
constexpr Duration kQuiescentHeartbeatInterval{20};

constexpr Duration kTick = 2 * kElectionTimeout;

/// A cluster with recorded disks has been founded, and empty nodes would only await it.
Disk first_disk(const Shape& shape, NodeId id) {
  if (!shape.records_disks() || shape.is_twin(id.value)) return {};
  Disk disk{{{1}, std::nullopt}, PackedLog{0x10}};
  if (!shape.has_metadata) return disk;
  protocol::Metadata metadata;
  metadata.founder = shape.incarnation_of(1);
  for (std::uint64_t peer = 1; peer <= shape.voters; ++peer) {
    if (peer != id.value) metadata.seen.push_back({{peer}, shape.incarnation_of(peer), {1, 1}});  // the first start
  }
  disk.metadata = protocol::encode_metadata(metadata);
  return disk;
}

Coverage coverage_between(const core::Marks& before, const core::Marks& after) {
  const auto is_hit = [&](core::Mark mark) { return after.count(mark) != before.count(mark); };
  Coverage coverage = 0;
  if (is_hit(core::Mark::vote_denied_by_suspicion) || is_hit(core::Mark::vote_denied_by_loss))
    coverage |= kVoteWithheld;
  if (is_hit(core::Mark::suspicion_timed_out)) coverage |= kPatienceEnded;
  if (is_hit(core::Mark::leader_connection_lost)) coverage |= kElectionHurried;
  return coverage;
}

bool is_of_older_term(const Message& message, Term term) {
  return !std::holds_alternative<PreVote>(message.body) && term_of(message.body) < term;
}

}  // namespace

const NodeOptions& options_of(const Shape& shape) {
  static const auto all = [] {
    std::array<NodeOptions, 8> each;
    for (std::size_t i = 0; i < each.size(); ++i) {
      CoreOptions& options = each.at(i).core;
      options.election_timeout = kElectionTimeout;
      options.heartbeat_interval = (i & 4) != 0 ? kQuiescentHeartbeatInterval : kHeartbeatInterval;
      options.snapshot_after_bytes = 0;
      options.pre_vote = (i & 1) != 0;
      options.torn_write_patience = (i & 2) != 0 ? kPatienceTicks * kTick : Duration::max();
      each.at(i).compare_interval = Duration::max();  // the model has no state machine to compare
      if ((i & 4) != 0) each.at(i).sleep_interval = 2 * kTick;
    }
    return each;
  }();
  return all.at((shape.pre_vote ? 1U : 0U) + (shape.has_patience ? 2U : 0U) + (shape.quiesces ? 4U : 0U));
}

std::size_t parts_of(const PersistBatch& batch) {
  return (batch.hard_state ? 1u : 0u) + (batch.truncate_from ? 1u : 0u) + batch.entries.size();
}

void write_parts(Disk& disk, const PersistBatch& batch, std::size_t parts) {
  const auto take = [&] { return parts > 0 && parts-- > 0; };
  if (batch.hard_state && take()) disk.hard_state = *batch.hard_state;
  if (batch.truncate_from && take()) disk.log = disk.log.prefix(batch.truncate_from->value - 1);
  for (const Entry& entry : batch.entries) {
    if (!take()) return;
    disk.log.append(packed(entry));
    disk.is_torn = false;
    if (disk.log.last() >= disk.lost.last()) disk.lost = {};
  }
}

NodeModel::NodeModel(const Shape& shape, NodeId id) : shape_(shape), id_(id), disk_(first_disk(shape, id)) {
  Outcome ignored;
  restart({}, ignored);
}

Outcome NodeModel::happen(Happening what, std::uint32_t argument, const Message* message) {
  Outcome outcome;
  try {
    dispatch(what, argument, message, outcome);
    if (shape_.quiesces) step(RoundEnded{}, outcome);
    if (!suspects_loss()) absence_ = {};
    check_core(outcome);
  } catch (const InvariantViolation& violation) {
    outcome.violation = violation.what();
  }
  return outcome;
}

void NodeModel::dispatch(Happening what, std::uint32_t argument, const Message* message, Outcome& outcome) {
  switch (what) {
    case Happening::deliver_late:
      tick(outcome);
      return receive(*message, outcome);
    case Happening::deliver:
      return receive(*message, outcome);
    case Happening::election_timeout:
      if (shape_.quiesces) tick(outcome);  // the next deadline may be that of a probe
      return time_out(outcome);
    case Happening::heartbeat_due:
      return time_out(outcome);
    case Happening::quorum_lost:
      now_ += 3 * kElectionTimeout;
      return step(TimeAdvanced{}, outcome);
    case Happening::propose:
      return step(Propose{{command_bytes(argument)}, std::nullopt}, outcome);
    case Happening::read:
      return step(ReadIndexRequested{{1}}, outcome);
    case Happening::change_members:
      return step(ChangeRequested{{1}, goal_of(shape_), std::nullopt, false}, outcome);
    case Happening::write_completes:
      return persist_oldest(outcome);
    case Happening::lose_entries:
      return lose_entries(argument, outcome);
    case Happening::crash:
      return crash(argument, outcome);
    case Happening::connection_lost:
      return step(PeerChanged{NodeId{argument}, PeerEvent::unreachable}, outcome);
    case Happening::tear:
      return tear(argument, outcome);
    case Happening::damage:
      disk_.unreadable = argument;
      return restart({}, outcome);
    case Happening::back_up:
      backup_ = disk_;
      return;
    case Happening::roll_back:
      return roll_back(outcome);
    case Happening::end_round:
      ++rounds_;
      now_ = repair_->next_deadline();
      return begin_round([&](const auto& context) { repair_->on_time(context); }, outcome);
    case Happening::repeat:
      return repeat_requests(outcome);
  }
}

void NodeModel::tick(Outcome& outcome) {
  now_ += kTick;
  absence_.tick();
  outcome.has_ticked = suspects_loss();
}

void NodeModel::time_out(Outcome& outcome) {
  if (suspects_loss() && core().next_deadline() > now_) tick(outcome);
  if (core().next_deadline() != kNever) now_ = std::max(now_, core().next_deadline());
  // The polls of a loading member only anticipate the heartbeat, and their number depends on the time.
  const core::State& state = core::state_of(core());
  const auto loads = [](const auto& follower) { return follower.second.readiness().is_loading; };
  if (const auto* leader = std::get_if<core::Leader>(&state.role); leader != nullptr && !shape_.quiesces) {
    if (std::any_of(leader->followers.begin(), leader->followers.end(), loads))
      now_ = std::max(now_, state.timers.heartbeat);
  }
  step(TimeAdvanced{}, outcome);
}

void NodeModel::receive(const Message& message, Outcome& outcome) {
  if (repair_) return step_repair([&](const auto& context) { repair_->on_message(context, message); }, outcome);
  if (shape_.has_patience) absence_.on_message(message, forgotten_.last());
  step(MessageReceived{message}, outcome);
}

void NodeModel::step(protocol::Input input, Outcome& outcome) {
  // The state machine and reads of the log answer at once: no move comes between.
  Jobs jobs;
  jobs.push_back(std::move(input));
  while (!jobs.empty()) {
    protocol::Input next = std::move(jobs.front());
    jobs.pop_front();
    Effects effects;
    protocol::Output out;
    const core::Marks marks = core::state_of(core()).marks;
    const auto* const received = std::get_if<MessageReceived>(protocol_->step(now_, next, effects, out));
    if (shape_.quiesces && received != nullptr && effects.messages.empty() &&
        std::holds_alternative<AppendEntries>(received->message.body)) {
      check_omitted_reply(received->message, outcome);
    }
    outcome.coverage |= coverage_between(marks, core::state_of(core()).marks);
    carry_out(effects, outcome, jobs);
    carry_out(out, outcome, jobs);
  }
}

void NodeModel::carry_out(protocol::Output& out, Outcome& outcome, Jobs& jobs) {
  for (const protocol::Action& action : out.actions) {
    if (const auto* store = std::get_if<protocol::StoreMetadata>(&action); store != nullptr && shape_.has_metadata) {
      disk_.metadata = store->bytes.view();
    } else if (const auto* find = std::get_if<protocol::FindSnapshot>(&action)) {
      jobs.emplace_back(protocol::SnapshotFound{*find});
    } else if (const auto* supply = std::get_if<protocol::SupplyEntries>(&action)) {
      jobs.emplace_back(protocol::Supplied{supply->route, read(*supply, outcome)});
    } else if (std::holds_alternative<protocol::Revelation>(action)) {
      if (forgotten_ == PackedLog{}) outcome.violation = "iS15: only a rolled-back disk takes a new incarnation";
      outcome.coverage |= kRollbackDetected;
      return restart({.is_rolled_back = true}, outcome);
    }
  }
  jobs.insert(jobs.end(), out.events.begin(), out.events.end());
  for (Outgoing& outgoing : out.messages) send(std::move(outgoing.message), outcome);
}

void NodeModel::carry_out(const Effects& effects, Outcome& outcome, Jobs& jobs) {
  if (effects.persist) {
    const PersistBatch& batch = *effects.persist;
    if (batch.hard_state) {
      std::erase_if(held_, [&](const Outgoing& out) { return is_of_older_term(out.message, batch.hard_state->term); });
    }
    Disk memory{{}, log_};
    write_parts(memory, batch, std::numeric_limits<std::size_t>::max());
    log_ = memory.log;
    writes_.push_back(batch);
  }
  for (const Outgoing& out : effects.messages) {
    if (std::find(held_.begin(), held_.end(), out) == held_.end()) held_.push_back(out);
  }
  for (const ReadLog& read : effects.log_reads) jobs.emplace_back(log_read(read));
  for (const Entries& entries : effects.apply) jobs.emplace_back(EntriesApplied{entries.back().id.index});
  outcome.reads.insert(outcome.reads.end(), effects.reads.begin(), effects.reads.end());
  release(outcome);
}

Event NodeModel::log_read(const ReadLog& read) const {
  std::vector<Entry> entries;
  for (std::size_t index = read.first.value; index <= std::min<std::size_t>(read.last.value, disk_.log.size()); ++index)
    entries.push_back(entry_at(shape_, disk_.log, index));
  if (entries.empty()) return LogRead{read.id, errc::unavailable, {}};
  return LogRead{read.id, {}, Entries(std::move(entries))};
}

void NodeModel::release(Outcome& outcome) {
  const auto waits = [&](const Outgoing& out) { return out.after > persisted_; };
  const auto free = std::stable_partition(held_.begin(), held_.end(), waits);
  for (auto out = free; out != held_.end(); ++out) send(std::move(out->message), outcome);
  held_.erase(free, held_.end());
}

void NodeModel::send(Message message, Outcome& outcome) {
  check_promise(message, outcome);
  message.route.from = protocol_->self().node;
  message.route.from_incarnation = protocol_->self().incarnation;
  outcome.sent.push_back(std::move(message));
}

void NodeModel::persist_oldest(Outcome& outcome) {
  const PersistBatch batch = writes_.front();
  writes_.pop_front();
  const HardState before = disk_.hard_state;
  if (shape_.has_metadata && batch.truncate_from) disk_.replaced = disk_.log;
  if (!shape_.disks_lie) write_parts(disk_, batch, parts_of(batch));
  check_disk(before, outcome);
  persisted_ = batch.id;
  release(outcome);
  step(Persisted{batch.id}, outcome);
}

void NodeModel::crash(std::size_t parts, Outcome& outcome) {
  const HardState before = disk_.hard_state;
  if (!writes_.empty()) write_parts(disk_, writes_.front(), parts);
  check_disk(before, outcome);
  restart({}, outcome);
}

void NodeModel::lose_entries(std::size_t kept, Outcome& outcome) {
  if (disk_.log.last() > disk_.lost.last()) disk_.lost = disk_.log;
  disk_.log = disk_.log.prefix(kept);
  acknowledged_ = acknowledged_.prefix(kept);
  crash(0, outcome);
}

NodeView NodeModel::view() const {
  const CoreStatus status = core().status();
  NodeView view;
  view.id = static_cast<std::uint8_t>(id_.value);
  view.role = status.role;
  view.knows_leader = status.leader.has_value();
  view.has_timeout = !repair_ && core().next_deadline() != kNever;
  view.is_writing = !writes_.empty();
  view.is_quiescent = core::is_quiescent(core());
  view.parts = writes_.empty() ? std::uint8_t{0} : static_cast<std::uint8_t>(parts_of(writes_.front()));
  view.term = static_cast<std::uint8_t>(status.term.value);
  view.commit = static_cast<std::uint8_t>(status.commit.value);
  view.last = static_cast<std::uint8_t>(status.log_last.index.value);
  view.log = log_;
  view.disk = disk_.log;
  view.lost = disk_.lost;
  view.disk_term = static_cast<std::uint8_t>(disk_.hard_state.term.value);
  view.disk_vote = static_cast<std::uint8_t>(disk_.hard_state.vote.value_or(NodeId{}).value);
  view.leader = static_cast<std::uint8_t>(status.leader.value_or(NodeId{}).value);
  view.forgotten = forgotten_;
  view.has_replaced = disk_.replaced != PackedLog{};
  view.has_backup = backup_.has_value();
  view.is_new_incarnation = protocol_->self().incarnation != shape_.incarnation_of(id_.value);
  view.suspects_loss = suspects_loss();
  view.is_repairing = repair_.has_value();
  view.rounds = rounds_;
  view.absent = absence_.absent();
  return view;
}

}  // namespace libraft::testkit::explore
